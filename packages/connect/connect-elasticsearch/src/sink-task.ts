import { isRetriable } from '@millrace/base'
import type { SinkContext, SinkOffset, SinkRecord, SinkTask, TopicPartition } from '@millrace/connect'
import type { Config } from './config.ts'
import { isOldKeyHalf } from './key-changes.ts'
import { RecordWriter } from './record-writer.ts'

/**
 * How long the sink holds back the delete of a primary key change while it waits for the new row. A limit is needed,
 * because a filter may have dropped the new row.
 */
const KEY_CHANGE_MS = 5 * 60_000
/** The maximum number of records held back for a key change: a flattened delete event and a tombstone. */
const MAX_HELD = 2

/**
 * Passes records to the writer. It keeps the two halves of a primary key change (the delete and the new row) in one
 * batch, so that no offset is committed between them.
 */
export class SearchSinkTask implements SinkTask<Config> {
  private readonly writer: RecordWriter
  /** The next offsets of the partitions that have advanced since the last flush. */
  private readonly stored = new Map<TopicPartition, number>()
  private readonly held = new Map<TopicPartition, { readonly records: readonly SinkRecord[]; readonly dueMs: number }>()

  constructor(context: SinkContext<Config>) {
    this.writer = new RecordWriter(context)
  }

  open(): void {
    this.writer.partitionsChanged()
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const continued = [...this.held].filter(([source]) => records.some((record) => record.source === source))
    const all = [...continued.flatMap(([, one]) => one.records), ...records]
    const later = await this.incompleteKeyChanges(all)
    await this.store(all.filter((record) => !later.includes(record)))
    for (const [source, own] of Map.groupBy(later, (record) => record.source))
      this.held.set(source, { records: own, dueMs: Date.now() + KEY_CHANGE_MS })
  }

  async flush(): Promise<readonly SinkOffset[]> {
    for (const { records, dueMs } of this.held.values())
      try {
        if (Date.now() >= dueMs) await this.store(records)
      } catch (error) {
        // Ignore a retriable error, because the next flush tries again.
        if (!isRetriable(error)) throw error
      }
    return this.takeOffsets()
  }

  /** Drops the held records of the partitions. Their next owner reads any unfinished key change again. */
  close(partitions: readonly TopicPartition[]): readonly SinkOffset[] {
    for (const partition of partitions) this.held.delete(partition)
    return this.takeOffsets()
  }

  stop(): void {
    this.writer.close()
  }

  /**
   * Finds the primary key changes that are cut off by the end of the batch, and returns their delete records. Only
   * single-partition topics are considered, because with several partitions the new row may go to another task.
   */
  private async incompleteKeyChanges(records: readonly SinkRecord[]): Promise<readonly SinkRecord[]> {
    const halves: SinkRecord[] = []
    for (const [{ topic }, own] of Map.groupBy(records, ({ source }) => source)) {
      const last = own.slice(own.findLastIndex((record) => !isOldKeyHalf(record)) + 1).slice(-MAX_HELD)
      if (last.length > 0 && (await this.writer.hasOnePartition(topic))) halves.push(...last)
    }
    return halves
  }

  private async store(records: readonly SinkRecord[]): Promise<void> {
    await this.writer.write(records)
    for (const { source, offset } of records) {
      this.stored.set(source, offset + 1)
      this.held.delete(source)
    }
  }

  private takeOffsets(): readonly SinkOffset[] {
    const offsets = Array.from(this.stored, ([source, offset]) => ({ ...source, offset }))
    this.stored.clear()
    return offsets
  }
}
