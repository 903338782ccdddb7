import { getOrInsert } from '@millrace/base'

/** A record of the compacted topic. A value of null deletes the key. */
export interface KeyedValue {
  readonly key: string
  readonly value: string | null
}

/** The last value that a reader found for a key. */
export interface FoundValue {
  readonly value: string | null
  readonly offset: number
}

interface Key {
  /** The last acknowledged value, and its offset. */
  last: FoundValue | null
  /** Records of requests with an indeterminate outcome, which may be written at any time. */
  readonly unsure: Set<KeyedValue>
}

/**
 * Tracks, for each key, which values a reader may legitimately see as the latest. Assumes that all values are unique,
 * and that a single writer sends one request at a time.
 */
export class LatestValues {
  /** Records below this offset may have been deleted, whatever their keys. */
  deletable = 0
  /** The offset after the last acknowledged record. */
  end = 0
  private readonly keys = new Map<string, Key>()

  /** Marks the records as in flight. Their outcome is unknown until `written` or `dropped` is called. */
  sent(records: readonly KeyedValue[]): void {
    for (const record of records) this.of(record.key).unsure.add(record)
  }

  /** Marks the records as acknowledged, starting at `offset`. */
  written(records: readonly KeyedValue[], offset: number): void {
    this.dropped(records)
    records.forEach(({ key, value }, at) => (this.of(key).last = { value, offset: offset + at }))
    this.end = offset + records.length
  }

  /** Forgets records that no `read_committed` consumer will ever see. */
  dropped(records: readonly KeyedValue[]): void {
    for (const record of records) this.of(record.key).unsure.delete(record)
  }

  /**
   * Checks the latest values found by a full read of the log. Returns a description of the problem, or null.
   *
   * `compacted` has the offsets that were first compacted during the read. As in Kafka, a read that outlasts
   * `delete.retention.ms` can see a value and miss its tombstone there. The next read must not see the value.
   */
  problem(found: ReadonlyMap<string, FoundValue>, compacted = { from: 0, below: 0 }): string | null {
    for (const [key, { last, unsure }] of this.keys) {
      const { value, offset } = found.get(key) ?? { value: null, offset: -1 }
      if (value === (last?.value ?? null) || [...unsure].some((record) => record.value === value)) continue
      if (value === null && (last?.offset ?? 0) < this.deletable) continue
      if (last?.value === null && last.offset >= compacted.from && last.offset < compacted.below) continue
      const where = offset < 0 ? 'is missing' : `is ${value} at offset ${offset}`
      return `the last value of ${key} ${where}, but ${last?.value ?? 'its deletion'} was acknowledged later, at offset ${last?.offset}`
    }
    return null
  }

  private of(name: string): Key {
    return getOrInsert(this.keys, name, () => ({ last: null, unsure: new Set() }))
  }
}
