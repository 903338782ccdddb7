import type { ClientWorld } from '@millrace/client/internal'

/** Roughly the most copied data that a client request waits behind. */
const ROUND_BYTES = 1024 * 1024
/** Copies pause for this multiple of a round's duration. Several nodes copy to the same followers, and most requests must still avoid all of them. */
const BACKOFF_FACTOR = 5
const POLL_MS = 2
/** A partition whose followers are down must not stop the others. */
const MAX_ROUND_MS = 200

/**
 * Throttles copies in favor of clients. While the node has clients, copies write their backlog in rounds: after each, they wait for the followers to
 * replicate it and then pause. Their rate thus adapts to the current capacity of disks, network and CPUs.
 */
export class BacklogThrottle {
  private readonly clock: ClientWorld
  private readonly isNeeded: () => boolean
  private bytes = 0
  private pause: Promise<void> | null = null

  constructor(clock: ClientWorld, isNeeded: () => boolean) {
    this.clock = clock
    this.isNeeded = isNeeded
  }

  /** Null if a copy may continue with its backlog now. Otherwise it asks again after this pause, which all copies share. */
  wait(): Promise<void> | null {
    return this.pause
  }

  /** A copy has written a part of its backlog, from `beganMs` on. */
  wrote(bytes: number, beganMs: number, isReplicated: () => boolean): void {
    this.bytes = this.isNeeded() ? this.bytes + bytes : 0
    if (this.bytes < ROUND_BYTES) return
    this.bytes = 0
    this.pause = this.backOff(beganMs, isReplicated).then(() => void (this.pause = null))
  }

  private async backOff(beganMs: number, isReplicated: () => boolean): Promise<void> {
    const tookMs = (): number => Math.min(this.clock.now() - beganMs, MAX_ROUND_MS)
    do await this.sleep(POLL_MS)
    while (!isReplicated() && tookMs() < MAX_ROUND_MS)
    await this.sleep(Math.ceil(tookMs() * BACKOFF_FACTOR))
  }

  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.after(ms, resolve).unref())
  }
}

/** Records that reach the source during a copy outage of this length count as backlog. */
const OUTAGE_MS = 5_000

/** Separates a copy's backlog from new records at the source. Only the backlog is throttled: otherwise the copy of a busy topic would never catch up. */
export class Backlog {
  /** Whether the copy works on its backlog at the moment. */
  isAtWork = false
  /** The number of offsets that may be copied unthrottled. */
  private news = 0
  private last: { readonly sourceEnd: number; readonly atMs: number } | null = null

  /** The copy has failed. Elapsed time alone does not indicate an outage: among many throttled partitions, a turn can take as long. */
  failed(atMs: number): void {
    if (this.last !== null && atMs - this.last.atMs >= OUTAGE_MS) this.last = null
  }

  /** The source has responded, and the copy is about to go from one end to another. */
  advance({ from, to, sourceEnd }: { from: number; to: number; sourceEnd: number }, atMs: number): void {
    const { last } = this
    this.last = { sourceEnd, atMs }
    if (last !== null) this.news += sourceEnd - last.sourceEnd
    this.news = Math.max(0, Math.min(this.news, sourceEnd - from))
    this.isAtWork = this.news < (to > from ? to : sourceEnd) - from
    if (!this.isAtWork) this.news -= to - from
  }
}
