// Merges the partitions of a scattered topic so that each key's records keep the order in which they were written.
import { type ConsumedRecord, murmur2 } from '@millrace/client'
import { type Partitioner, PARTITIONERS } from '../../graph/placement.ts'
import { hashOf } from './key-encoder.ts'

/** How many partition counts may be inferred. A partitioner that needs more does not explain the records. */
const MAX_INFERRED = 4
/** Limits the memory for the moved keys of a backlog. The records of further keys are ordered by their timestamps. */
const MAX_MOVED_KEYS = 4_000_000

/** The position of a task in one partition. */
export interface Cursor {
  readonly head: ConsumedRecord | undefined
  readonly offset: number
}

/** The earlier partition counts with which one partitioner explains all records so far. */
interface Explanation {
  readonly partitioner: Partitioner
  /** For each count that was inferred, the values that are still possible. */
  readonly inferred: number[][]
  /** Whether a record needs an inferred count, and cannot instead come from a producer with another partitioner. */
  isProven: boolean
}

export interface KeyOrderOptions {
  /** The partition counts that the topic is known to have had, of which the last is the present one. */
  readonly counts: readonly number[]
  /** The time by which a record is ordered. */
  readonly writtenAt: (record: ConsumedRecord) => number
  /** Orders the records of one millisecond. */
  readonly rank: (record: ConsumedRecord) => number
  readonly warn: (message: string) => void
}

/**
 * Picks the next record among the heads of a topic's partitions. Timestamps decide, unless a key has an unread record
 * in a partition that only a lower partition count explains. That record is older, whatever its timestamp says.
 */
export class KeyOrder {
  private readonly options: KeyOrderOptions
  private readonly size: number
  private explanations: Explanation[] = PARTITIONERS.map((partitioner) => ({
    partitioner,
    inferred: [],
    isProven: false,
  }))
  /** For each partition, the last offset of each key that has moved away from it, by the hash of the key. */
  private readonly moved = new Map<number, { readonly keys: Map<number, number>; last: number }>()
  private movedKeys = 0

  constructor(options: KeyOrderOptions) {
    this.options = options
    this.size = options.counts.at(-1) ?? 1
  }

  /** Notes records that the task has yet to reach. */
  observe(records: readonly ConsumedRecord[]): void {
    for (const { key, partition, offset } of records) {
      if (key === null) continue
      const strayFor = this.explanations.filter(({ partitioner }) => hashOf(partitioner, key) % this.size !== partition)
      if (strayFor.length === 0) continue
      const refuted = strayFor.filter((explanation) => !this.explain(explanation, key, partition))
      if (refuted.length > 0) this.explanations = this.explanations.filter((other) => !refuted.includes(other))
      if (refuted.length < strayFor.length) this.noteMoved(murmur2(key), partition, offset)
    }
  }

  /** Returns the next record, or undefined if there is none or it is still being fetched. */
  next(cursors: readonly Cursor[]): ConsumedRecord | undefined {
    let first: ConsumedRecord | undefined
    for (const { head } of cursors) if (head !== undefined && (!first || this.precedes(head, first))) first = head
    if (this.moved.size === 0) return first
    this.forgetPassed(cursors)
    const visited = new Set<number>()
    for (let record = first; record !== undefined;) {
      const older = this.olderPartition(record, cursors)
      if (older === undefined) return record
      // Partitions can wait for each other only if producers have overtaken each other, which defines no order.
      if (visited.has(older)) return first
      visited.add(older)
      record = cursors[older]?.head
    }
    return undefined
  }

  private precedes(record: ConsumedRecord, other: ConsumedRecord): boolean {
    const { writtenAt, rank } = this.options
    return (writtenAt(record) - writtenAt(other) || rank(record) - rank(other)) < 0
  }

  /** Adds a record to an explanation, and returns false if it does not fit. */
  private explain(explanation: Explanation, key: Uint8Array, partition: number): boolean {
    const { partitioner, inferred } = explanation
    const hash = hashOf(partitioner, key)
    const fits = (count: number): boolean => hash % count === partition
    if (this.options.counts.some(fits)) return true
    explanation.isProven ||= PARTITIONERS.every((other) => hashOf(other, key) % this.size !== partition)
    if (inferred.some((counts) => counts.every(fits))) return true
    const at = inferred.findIndex((counts) => counts.some(fits))
    const possible = (inferred[at] ?? Array.from({ length: this.size - 1 }, (_, less) => less + 1)).filter(fits)
    inferred[at < 0 ? inferred.length : at] = possible
    return possible.length > 0 && inferred.length <= MAX_INFERRED
  }

  private noteMoved(id: number, partition: number, offset: number): void {
    const moved = this.moved.get(partition) ?? { keys: new Map<number, number>(), last: offset }
    const known = moved.keys.get(id)
    if (known === undefined && this.movedKeys >= MAX_MOVED_KEYS) return
    if (known === undefined && ++this.movedKeys === MAX_MOVED_KEYS)
      this.options.warn(`the backlog has ${MAX_MOVED_KEYS} moved keys, so further ones are ordered by timestamp`)
    moved.keys.set(id, Math.max(offset, known ?? 0))
    moved.last = Math.max(moved.last, offset)
    this.moved.set(partition, moved)
  }

  private forgetPassed(cursors: readonly Cursor[]): void {
    for (const [partition, { keys, last }] of this.moved)
      if ((cursors[partition]?.offset ?? 0) > last && this.moved.delete(partition)) this.movedKeys -= keys.size
  }

  /** Returns a partition in which the key of a record has an unread record from a time with fewer partitions. */
  private olderPartition({ key, partition }: ConsumedRecord, cursors: readonly Cursor[]): number | undefined {
    const best = this.explanations.toSorted((a, b) => a.inferred.length - b.inferred.length)[0]
    if (key === null || best === undefined) return undefined
    const [hash, id] = [hashOf(best.partitioner, key), murmur2(key)]
    const counts = [...this.options.counts, ...(best.isProven ? best.inferred.flat() : [])].sort((a, b) => a - b)
    const since = counts.find((count) => hash % count === partition) ?? 0
    const isOlder = (other: number): boolean =>
      (this.moved.get(other)?.keys.get(id) ?? -1) >= (cursors[other]?.offset ?? 0) &&
      counts.every((count) => count < since || hash % count !== other)
    return counts.map((count) => hash % count).find(isOlder)
  }
}
