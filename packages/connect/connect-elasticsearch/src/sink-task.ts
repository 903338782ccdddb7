import { KeyChangeTask, type SinkContext, type SinkRecord, type SinkTask } from '@millrace/connect'
import type { Config } from './config.ts'
import { deletesOldKey } from './key-changes.ts'
import { RecordWriter } from './record-writer.ts'

/** The maximum number of records held back for a key change: a flattened delete event and a tombstone. */
const MAX_HELD = 2

export class SearchSinkTask extends KeyChangeTask implements SinkTask<Config> {
  private readonly writer: RecordWriter

  constructor(context: SinkContext<Config>) {
    super()
    this.writer = new RecordWriter(context)
  }

  open(): void {
    this.writer.partitionsChanged()
  }

  stop(): void {
    this.writer.close()
  }

  /** With several partitions, the new row may go to another task. */
  protected async findIncomplete(records: readonly SinkRecord[]): Promise<readonly SinkRecord[]> {
    const halves: SinkRecord[] = []
    for (const [{ topic }, own] of Map.groupBy(records, ({ source }) => source)) {
      const last = own.slice(own.findLastIndex((record) => !deletesOldKey(record)) + 1).slice(-MAX_HELD)
      if (last.length > 0 && (await this.writer.hasOnePartition(topic))) halves.push(...last)
    }
    return halves
  }

  protected async store(records: readonly SinkRecord[]): Promise<void> {
    await this.writer.write(records)
    for (const record of records) this.onStored(record)
  }
}
