import { Heap } from '@millrace/base'
import type { Job, Jobs } from './jobs.ts'
import type { KeyScan } from './key-scan.ts'
import type { PartKey } from './keys.ts'

/** Timers that are due in the same second are stored in one list. */
export const BUCKET_MS = 1000

/**
 * A bucket's start time must lie strictly between `-BUCKET_LIMIT` and `BUCKET_LIMIT`. This is the largest double that
 * fits in a store key.
 */
export const BUCKET_LIMIT = 2 ** 63 - 1024

/** At most this many pages of buckets are in memory. */
const MAX_PAGES = 4

/**
 * A sorted index of the one-second time buckets that contain timers, for one `TimerClock`. Only the earliest few
 * hundred buckets are kept in memory, and later ones are loaded from the store as needed.
 */
export class TimerBuckets {
  private readonly clock: string
  private readonly scan: KeyScan<PartKey<string>>
  private readonly jobs: Pick<Jobs, 'load'>
  private readonly heap = new Heap<number>((a, b) => a - b)
  private readonly known = new Set<number>()
  /** Every bucket before this time is in the heap, or has been taken. */
  private horizon = -BUCKET_LIMIT
  private isLoading = false

  constructor(clock: string, scan: KeyScan<PartKey<string>>, jobs: Pick<Jobs, 'load'>) {
    this.clock = clock
    this.scan = scan
    this.jobs = jobs
    jobs.load(this.load())
  }

  /** A lower bound for the start of the next bucket. */
  get next(): number {
    return Math.min(this.heap.peek() ?? Infinity, this.horizon)
  }

  /** Removes and returns the first bucket, or returns undefined while it is being read from the database. */
  take(): number | undefined {
    if (this.next >= this.horizon) return undefined
    const bucket = this.heap.pop() as number
    this.known.delete(bucket)
    if (this.isLow && !this.isLoading) this.jobs.load(this.load())
    return bucket
  }

  /**
   * Adds a bucket to the in-memory index. A bucket at or after `horizon` is normally skipped, because a later load will
   * find it in the store. It is added if a load is in progress, since that load may have missed it.
   */
  add(bucket: number): void {
    if ((bucket >= this.horizon && !this.isLoading) || this.known.has(bucket)) return
    this.known.add(bucket)
    this.heap.push(bucket)
    if (!this.isLoading && this.heap.size > MAX_PAGES * this.scan.pageSize)
      this.setHorizon([...this.known].sort((a, b) => a - b)[this.scan.pageSize] as number)
  }

  private get isLow(): boolean {
    return this.horizon < Infinity && this.heap.size <= this.scan.pageSize / 16
  }

  private *load(): Job {
    const { clock, scan } = this
    const keyAt = (start: number): PartKey<string> => ({ key: clock, start, part: 0 })
    this.isLoading = true
    while (this.isLow) {
      const from = this.horizon
      const uncommitted = scan.uncommitted().filter(({ key, start }) => key === clock && start >= from)
      // Times before 1970 are scanned separately, because their bytes sort after all others.
      const page = yield* scan.page(keyAt(from), keyAt(from < 0 ? -1 : BUCKET_LIMIT))
      const last = page[scan.pageSize - 1]
      const horizon = last === undefined ? (from < 0 ? 0 : Infinity) : last.start + BUCKET_MS
      for (const { start } of [...page, ...uncommitted]) if (start < horizon) this.add(start)
      this.setHorizon(horizon)
    }
    this.isLoading = false
  }

  private setHorizon(horizon: number): void {
    this.horizon = horizon
    this.heap.retain((bucket) => bucket < horizon || !this.known.delete(bucket))
  }
}
