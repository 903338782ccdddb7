import type { FormatContext } from '@millrace/client'
import type { Job } from './jobs.ts'
import { type KeyCodec, withFieldOrder } from './keys.ts'

/** Selects the first `limit` keys between two bounds in byte order, or the last ones with `reverse`. */
export interface ScanRange {
  readonly gte?: Uint8Array
  readonly lt?: Uint8Array
  readonly limit: number
  readonly reverse?: boolean
}

export type KeyPage = readonly Uint8Array[]

export interface KeyScanDeps<K> {
  readonly keys: KeyCodec<K>
  readonly context: FormatContext
  readonly pageSize: number
  /**
   * An example key that shows the original field order of object keys. `each` puts the fields of every scanned key into
   * this order.
   */
  readonly sample?: unknown
  readonly read: (range: ScanRange) => KeyPage | Promise<KeyPage>
  /** Returns the keys whose values may not have been written to the database yet. */
  readonly uncommitted: () => readonly K[]
}

/** Reads the keys of a store in pages. It can return a key that has been deleted. */
export class KeyScan<K> {
  readonly pageSize: number
  readonly uncommitted: () => readonly K[]
  private readonly deps: KeyScanDeps<K>

  constructor(deps: KeyScanDeps<K>) {
    this.deps = deps
    this.pageSize = deps.pageSize
    this.uncommitted = deps.uncommitted
  }

  /** Visits, at least once, each key that exists when the job begins. */
  *each(visit: (key: K) => void): Job {
    const { keys, context, pageSize: limit } = this.deps
    for (const key of this.uncommitted()) {
      visit(key)
      yield
    }
    for (let range: ScanRange = { limit }; ;) {
      const page = yield* this.read(range)
      for (const bytes of page) {
        visit(withFieldOrder(keys.decode(bytes, context), this.deps.sample))
        yield
      }
      if (page.length < limit) return
      range = { limit, gte: Buffer.concat([page.at(-1) as Uint8Array, Buffer.of(0)]) }
    }
  }

  /** Returns a page of the committed keys in the range [from, to). */
  *page(from: K, to: K, { reverse = false } = {}): Job<K[]> {
    const { keys, context, pageSize: limit } = this.deps
    const page = yield* this.read({ gte: keys.encode(from, context), lt: keys.encode(to, context), limit, reverse })
    return page.map((bytes) => keys.decode(bytes, context))
  }

  private *read(range: ScanRange): Job<KeyPage> {
    const found = this.deps.read(range)
    if (!(found instanceof Promise)) return found
    let page: KeyPage = []
    yield found.then((keys) => (page = keys))
    return page
  }
}

/** Scans a store that is in memory, whose keys are strings in Latin-1. */
export function scanInMemory(keys: Iterable<string>, { gte, lt, limit, reverse }: ScanRange): KeyPage {
  const [from = '', to] = [gte, lt].map((bound) => bound && Buffer.from(bound).toString('latin1'))
  const found = [...keys].filter((key) => key >= from && (to === undefined || key < to)).sort()
  return (reverse === true ? found.reverse() : found).slice(0, limit).map((key) => Buffer.from(key, 'latin1'))
}
