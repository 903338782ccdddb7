import { LIMITS, type Retained, type Timer, type World } from '@millrace/base'
import type { PendingEntry } from './group.ts'

/** The bytes counted for each entry in addition to its batches. */
const ENTRY_BYTES = 256
/** A backlog that lasts this long is logged, because the disk may hang. */
const LOGGED_AFTER_US = 5_000_000

/**
 * The journal's unwritten entries. They are all in memory, so callers should apply backpressure while there are too
 * many. Appends resume when half of the backlog is written, so that the state does not flap.
 */
export class JournalBacklog {
  isTooLarge = false
  private bytes = 0
  private timer: Timer | null = null
  private logged = false
  private readonly world: World
  private readonly path: string
  private readonly onDrain: () => void

  /** `onDrain` is called when the backlog is no longer too large. */
  constructor(world: World, path: string, onDrain: () => void) {
    this.world = world
    this.path = path
    this.onDrain = onDrain
  }

  add(bytes: number): void {
    this.bytes += bytes + ENTRY_BYTES
    if (this.isTooLarge || this.bytes <= LIMITS.journalBacklogBytes) return
    this.isTooLarge = true
    this.timer = this.world.timers.after(LOGGED_AFTER_US, () => this.log())
  }

  /**
   * Returns how many more bytes a log may add, given that it has `queuedBytes` waiting. While the backlog is too large,
   * each log is limited to a share of a small reserve, so that quiet logs can still append.
   */
  room(queuedBytes: number, partitionCount: number): number {
    if (!this.isTooLarge) return Infinity
    const reserve = LIMITS.journalBacklogBytes / 4
    const share = Math.min(reserve / (partitionCount + 1), LIMITS.largeAppendBytes)
    return Math.min(share - queuedBytes, LIMITS.journalBacklogBytes + reserve - this.bytes)
  }

  /** Subtracts bytes that the journal need not write, because they were synced directly in their segment. */
  skipped(bytes: number): void {
    this.bytes -= bytes
  }

  written(entries: readonly { readonly bytes: number }[]): void {
    for (const { bytes } of entries) this.bytes -= bytes + ENTRY_BYTES
    if (!this.isTooLarge || this.bytes > LIMITS.journalBacklogBytes / 2) return
    this.isTooLarge = false
    this.end()
    if (this.logged)
      this.world.log.info({ path: this.path }, `the disk of ${this.path} has caught up: producers resume`)
    this.logged = false
    this.onDrain()
  }

  end(): void {
    this.timer?.cancel()
  }

  private log(): void {
    this.logged = true
    const { path, bytes } = this
    const event = `the disk of ${path} cannot keep up: producers are blocked until it has written their records; check the disk and its load`
    this.world.log.warn({ path, bytes }, event)
  }
}

/**
 * Reports the memory that queued journal entries retain, and its expected limit.
 *
 * That limit is above the backlog limit. Only producers get backpressure, so each leader may still fill its replication
 * window, and some slabs are shared with the tail cache. The spare buffers cover coordinators and requests that were
 * already admitted.
 */
export function retainedBy(pending: readonly PendingEntry[]): Retained {
  const views = pending.flatMap(({ slab, batches }) => (slab === null ? batches : [slab.bytes]))
  const limitBytes = LIMITS.journalBacklogBytes + LIMITS.tailCacheBytes + 4 * LIMITS.replicationWindowBytes
  return { views, limitBytes, spareBuffers: 32 }
}
