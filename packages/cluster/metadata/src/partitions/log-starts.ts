import type { Uuid } from '@millrace/base'
import type { MetadataRecord } from '../records/records.ts'

/** A partition's log start offset. The records below `offset` are deleted. */
export interface LogStart {
  readonly topicId: Uuid
  readonly partition: number
  readonly offset: number
}

/** The record that moves the log start of a partition. */
export function logStartRecord(value: LogStart): MetadataRecord {
  return { name: 'logStart', value }
}

/**
 * The log start offsets that DeleteRecords has set in topics without tiered storage. A topic without such an offset has
 * no entry.
 */
export class LogStarts {
  /** The offsets, keyed by topic id and indexed by partition number. */
  private readonly offsets = new Map<Uuid, (number | undefined)[]>()
  private count = 0

  get recordCount(): number {
    return this.count
  }

  get(topicId: Uuid, partition: number): number {
    return this.offsets.get(topicId)?.[partition] ?? 0
  }

  set({ topicId, partition, offset }: LogStart): void {
    let offsets = this.offsets.get(topicId)
    if (offsets === undefined) this.offsets.set(topicId, (offsets = []))
    if (offsets[partition] === undefined) this.count++
    offsets[partition] = offset
  }

  removeTopic(topicId: Uuid): void {
    for (const offset of this.offsets.get(topicId) ?? []) if (offset !== undefined) this.count--
    this.offsets.delete(topicId)
  }

  clone(): LogStarts {
    const copy = new LogStarts()
    copy.count = this.count
    for (const [topicId, offsets] of this.offsets) copy.offsets.set(topicId, offsets.slice())
    return copy
  }

  /** Yields the records that represent this state in a snapshot. */
  *records(): Iterable<MetadataRecord> {
    for (const [topicId, offsets] of this.offsets)
      for (const [partition, offset] of offsets.entries())
        if (offset !== undefined) yield logStartRecord({ topicId, partition, offset })
  }
}
