import type { ConsumedRecord } from '@millrace/client'
import { mergeOrder } from '../reading/merged-records.ts'
import { recordBytes, copyRecord, withoutData } from '../reading/sizes.ts'

export interface FoundLimits {
  readonly records: number
  readonly bytes: number
}

/**
 * Collects search matches, which arrive in offset order. Once a limit is exceeded, the oldest matches are discarded.
 */
export class NewestFound {
  private readonly limits: FoundLimits
  private readonly partitions: ReadonlyMap<number, PartitionFound>

  constructor(partitions: readonly number[], limits: FoundLimits) {
    this.limits = limits
    const share = { ...limits, bytes: limits.bytes / Math.max(1, partitions.length) }
    this.partitions = new Map(partitions.map((partition) => [partition, new PartitionFound(share)]))
  }

  add(record: ConsumedRecord): void {
    this.partitions.get(record.partition)?.add(record)
  }

  /** Returns the matches, newest first, and the offset of each partition's newest match that was left out. */
  take(): { readonly records: readonly ConsumedRecord[]; readonly leftOut: ReadonlyMap<number, number> } {
    const merged = mergeOrder(
      Array.from(this.partitions.values(), (matches) => matches.newestFirst()),
      'newest',
    )
    // The result must have no holes, so cut it off at the first match that was discarded.
    const forgotten = merged.findIndex((record) => this.partitions.get(record.partition)?.forgotten === record)
    const count = Math.min(this.limits.records, forgotten === -1 ? merged.length : forgotten)
    const leftOut = new Map<number, number>()
    for (const { partition, offset } of merged.slice(count)) if (!leftOut.has(partition)) leftOut.set(partition, offset)
    return { records: merged.slice(0, count), leftOut }
  }
}

class PartitionFound {
  /** The newest discarded record, without its data. */
  forgotten: ConsumedRecord | null = null
  private readonly limits: FoundLimits
  private readonly records: ConsumedRecord[] = []
  private bytes = 0

  constructor(limits: FoundLimits) {
    this.limits = limits
  }

  /** Adds a match. The newest match is always kept, however large it is. */
  add(record: ConsumedRecord): void {
    this.records.push(copyRecord(record))
    this.bytes += recordBytes(record)
    while (this.records.length > 1 && (this.records.length > this.limits.records || this.bytes > this.limits.bytes)) {
      const oldest = this.records.shift() as ConsumedRecord
      this.bytes -= recordBytes(oldest)
      this.forgotten = withoutData(oldest)
    }
  }

  newestFirst(): readonly ConsumedRecord[] {
    return [...this.records.toReversed(), ...(this.forgotten === null ? [] : [this.forgotten])]
  }
}
