import type { ClientWorld } from '@millrace/client/internal'

/**
 * How many bytes of backlog are copied in one round, between two pauses. A client request queues behind at most about
 * this much data.
 */
const ROUND_BYTES = 1024 * 1024
/**
 * The pause after each round of backlog writes, as a multiple of the round's duration. The goal is that most client
 * requests arrive while no node is writing backlog. Several nodes write to the same followers, so each node must be
 * paused most of the time.
 */
const BACKOFF_FACTOR = 5
const POLL_MS = 2
/** Limits the wait for replication, so that a partition whose followers are down does not block the others. */
const MAX_ROUND_MS = 200

/**
 * Throttles mirroring in favor of clients. While the node has clients, the backlog is written in rounds, each followed
 * by a wait for replication and a pause. The rate thus adapts to the spare capacity of disks, network and CPUs.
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

  /**
   * Returns null if a partition may copy its backlog now. Otherwise returns a promise for the end of the current pause.
   * The caller must await it, and then call `wait` again.
   */
  wait(): Promise<void> | null {
    return this.pause
  }

  /** Records a write of backlog data that began at `beganMs`. */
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

/** If copying fails for this long, the records that reach the source meanwhile count as backlog. */
const OUTAGE_MS = 5_000

/**
 * Distinguishes a mirror's backlog from newly produced records. Only the backlog is throttled. If new records were
 * throttled too, the mirror of a busy topic would never catch up.
 */
export class Backlog {
  /** Whether the partition is currently copying its backlog. */
  isAtWork = false
  /** The number of offsets that may be copied unthrottled. */
  private news = 0
  private last: { readonly sourceEnd: number; readonly atMs: number } | null = null

  /**
   * Called when copying fails. If the source's last response is at least `OUTAGE_MS` old, the records produced since
   * then count as backlog. This is checked only on failure, because a healthy partition can wait just as long behind
   * other throttled partitions.
   */
  failed(atMs: number): void {
    if (this.last !== null && atMs - this.last.atMs >= OUTAGE_MS) this.last = null
  }

  /** Called when the source has responded, before the offsets from `from` to `to` are copied. */
  advance({ from, to, sourceEnd }: { from: number; to: number; sourceEnd: number }, atMs: number): void {
    const { last } = this
    this.last = { sourceEnd, atMs }
    if (last !== null) this.news += sourceEnd - last.sourceEnd
    this.news = Math.max(0, Math.min(this.news, sourceEnd - from))
    this.isAtWork = this.news < (to > from ? to : sourceEnd) - from
    if (!this.isAtWork) this.news -= to - from
  }
}
