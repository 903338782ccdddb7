import type { ClientWorld } from '@millrace/client'

/** A client waits for at most about so much that was copied. */
const ROUND_BYTES = 1024 * 1024
/** Copies rest so many times as long as a round took. Several nodes copy to the same followers, and most requests must still meet none of them. */
const REST_FACTOR = 5
const LOOK_MS = 2
/** A partition whose followers are down must not stop the others. */
const LONGEST_ROUND_MS = 200

/**
 * Leaves most of the time of a node to its clients. While it has some, its copies write their backlog in rounds: after each they wait until the followers have
 * it, and then rest. So their speed follows from what the disks, the network and the processors can do at the moment.
 */
export class GiveWay {
  private readonly clock: ClientWorld
  private readonly isNeeded: () => boolean
  private bytes = 0
  private pause: Promise<void> | null = null

  constructor(clock: ClientWorld, isNeeded: () => boolean) {
    this.clock = clock
    this.isNeeded = isNeeded
  }

  /** Null if a copy may go on with its backlog now. Otherwise it asks again after this pause, which all copies share. */
  wait(): Promise<void> | null {
    return this.pause
  }

  /** A copy has written a part of its backlog, from `beganMs` on. */
  wrote(bytes: number, beganMs: number, isReplicated: () => boolean): void {
    this.bytes = this.isNeeded() ? this.bytes + bytes : 0
    if (this.bytes < ROUND_BYTES) return
    this.bytes = 0
    this.pause = this.rest(beganMs, isReplicated).then(() => void (this.pause = null))
  }

  private async rest(beganMs: number, isReplicated: () => boolean): Promise<void> {
    const tookMs = (): number => Math.min(this.clock.now() - beganMs, LONGEST_ROUND_MS)
    do await this.sleep(LOOK_MS)
    while (!isReplicated() && tookMs() < LONGEST_ROUND_MS)
    await this.sleep(Math.ceil(tookMs() * REST_FACTOR))
  }

  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.after(ms, resolve).unref())
  }
}

/** What a source has got while the copy failed for so long belongs to the backlog. */
const OUTAGE_MS = 5_000

/** Tells the backlog of a copy from what its source gets meanwhile. Only the backlog gives way: otherwise the copy of a busy topic would never be in step. */
export class Backlog {
  /** Whether the copy works on its backlog at the moment. */
  isAtWork = false
  /** So many offsets may be copied without giving way. */
  private news = 0
  private last: { readonly sourceEnd: number; readonly atMs: number } | null = null

  /** The copy has failed. Time alone shows no outage: among many partitions that give way, a turn can take as long. */
  failed(atMs: number): void {
    if (this.last !== null && atMs - this.last.atMs >= OUTAGE_MS) this.last = null
  }

  /** The source has answered, and the copy is about to go from one end to another. */
  advance({ from, to, sourceEnd }: { from: number; to: number; sourceEnd: number }, atMs: number): void {
    const { last } = this
    this.last = { sourceEnd, atMs }
    if (last !== null) this.news += sourceEnd - last.sourceEnd
    this.news = Math.max(0, Math.min(this.news, sourceEnd - from))
    this.isAtWork = this.news < (to > from ? to : sourceEnd) - from
    if (!this.isAtWork) this.news -= to - from
  }
}
