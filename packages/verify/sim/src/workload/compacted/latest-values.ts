import { getOrInsert } from '@millrace/base'

/** A record of the compacted topic. A value of null deletes the key. */
export interface KeyedValue {
  readonly key: string
  readonly value: string | null
}

/** What a reader has found as the last value of a key. */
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

/** Which value of each key readers may find last. One client after the other writes them, one request at a time, and no value twice. */
export class LatestValues {
  /** Records below this offset may have been deleted, whatever their keys. */
  deletable = 0
  /** The offset after the last acknowledged record. */
  end = 0
  private readonly keys = new Map<string, Key>()

  /** The records are being written. Without a later call it stays unknown whether they were. */
  sent(records: readonly KeyedValue[]): void {
    for (const record of records) this.of(record.key).unsure.add(record)
  }

  /** The records were acknowledged, the first one at `offset`. */
  written(records: readonly KeyedValue[], offset: number): void {
    this.dropped(records)
    records.forEach(({ key, value }, at) => (this.of(key).last = { value, offset: offset + at }))
    this.end = offset + records.length
  }

  /** No `read_committed` consumer will ever see them. */
  dropped(records: readonly KeyedValue[]): void {
    for (const record of records) this.of(record.key).unsure.delete(record)
  }

  /** Describes what is wrong with the last values of all keys that a reader of the whole log has found, or returns null. */
  problem(found: ReadonlyMap<string, FoundValue>): string | null {
    for (const [key, { last, unsure }] of this.keys) {
      const { value, offset } = found.get(key) ?? { value: null, offset: -1 }
      if (value === (last?.value ?? null) || [...unsure].some((one) => one.value === value)) continue
      if (value === null && (last?.offset ?? 0) < this.deletable) continue
      const where = offset < 0 ? 'is missing' : `is ${value} at offset ${offset}`
      return `the last value of ${key} ${where}, but ${last?.value ?? 'its deletion'} was acknowledged later, at offset ${last?.offset}`
    }
    return null
  }

  private of(name: string): Key {
    return getOrInsert(this.keys, name, () => ({ last: null, unsure: new Set() }))
  }
}
