interface Heartbeat {
  readonly sentUs: number
  /** How many pauses the process had before. */
  readonly pauses: number
}

/**
 * What the responses to heartbeats confirm. A response may overtake a long backlog of metadata, in which other brokers lead the partitions of this
 * one. So it counts only once the broker has reacted to all entries that were committed before it.
 */
export class HeartbeatConfirmations {
  /** The monotonic send time of the last heartbeat of this session whose response counts. */
  confirmedUs = Number.NEGATIVE_INFINITY
  /** Both the oldest first. */
  private outstanding: Heartbeat[] = []
  private answered: (Heartbeat & { readonly committedIndex: number })[] = []
  private pauses = 0
  private confirmedPauses = 0

  sent(sentUs: number): void {
    this.outstanding.push({ sentUs, pauses: this.pauses })
  }

  /** Returns when the heartbeat was sent; null if the response is unsolicited. */
  responded(committedIndex: number): number | null {
    const heartbeat = this.outstanding.shift()
    if (heartbeat !== undefined) this.answered.push({ ...heartbeat, committedIndex })
    return heartbeat?.sentUs ?? null
  }

  /** The process was paused: only a heartbeat that is sent from now on confirms the broker epoch. */
  processPaused(): void {
    this.pauses++
  }

  /** The session ended. */
  sessionLost(): void {
    this.outstanding = []
    this.answered = []
    this.confirmedUs = Number.NEGATIVE_INFINITY
  }

  /** What is newly confirmed for a broker that has the metadata up to `index`. `epoch`: also that its epoch has outlasted the last pause. */
  reached(index: number): 'nothing' | 'metadata' | 'epoch' {
    let last: Heartbeat | undefined
    while ((this.answered[0]?.committedIndex ?? Infinity) <= index) last = this.answered.shift()
    if (last === undefined) return 'nothing'
    this.confirmedUs = last.sentUs
    if (last.pauses < this.pauses || this.confirmedPauses === this.pauses) return 'metadata'
    this.confirmedPauses = this.pauses
    return 'epoch'
  }
}
