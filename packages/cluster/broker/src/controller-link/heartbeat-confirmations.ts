interface Heartbeat {
  readonly sentUs: number
  /** The number of process pauses before this heartbeat was sent. */
  readonly pauses: number
}

/**
 * Tracks which heartbeats the controller has confirmed. A heartbeat response alone is not enough, because it can
 * overtake queued metadata that revokes this broker's leaderships. Each response carries the controller's committed
 * index, and the heartbeat is confirmed once this broker has applied the metadata up to that index.
 */
export class HeartbeatConfirmations {
  /** The monotonic send time of this session's last confirmed heartbeat. */
  confirmedUs = Number.NEGATIVE_INFINITY
  /** The heartbeats that await a response. This list and the next are ordered oldest first. */
  private outstanding: Heartbeat[] = []
  private answered: (Heartbeat & { readonly committedIndex: number })[] = []
  private pauses = 0
  private confirmedPauses = 0

  get unanswered(): number {
    return this.outstanding.length
  }

  sent(sentUs: number): void {
    this.outstanding.push({ sentUs, pauses: this.pauses })
  }

  /** Records a response. Returns the send time of its heartbeat, or null if the response is unsolicited. */
  responded(committedIndex: number): number | null {
    const heartbeat = this.outstanding.shift()
    if (heartbeat !== undefined) this.answered.push({ ...heartbeat, committedIndex })
    return heartbeat?.sentUs ?? null
  }

  /** Called after a process pause. Only heartbeats sent from now on can confirm the broker epoch. */
  processPaused(): void {
    this.pauses++
  }

  sessionLost(): void {
    this.outstanding = []
    this.answered = []
    this.confirmedUs = Number.NEGATIVE_INFINITY
  }

  /**
   * Called when metadata up to `index` has been applied. Returns what this confirms:
   *
   * - `nothing`: no further heartbeat is confirmed.
   * - `metadata`: a heartbeat is confirmed, so our metadata is at least as recent as that heartbeat.
   * - `epoch`: the broker epoch is also confirmed as still valid.
   *
   * After a process pause, `epoch` is returned once, for the first confirmed heartbeat that was sent after the pause.
   */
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
