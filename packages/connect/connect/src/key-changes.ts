// CDC sources write a primary key change as a delete and a create, which headers mark. The new row may lack large
// values that only the old one has, so a sink must store both halves together.
import { isRetriable } from '@millrace/base'
import type { SinkOffset, SinkRecord, TopicPartition } from './record.ts'

/** How long a delete waits for its create, which a filter may have dropped. */
const KEY_CHANGE_MS = 5 * 60_000

/** Whether the record is the half of a key change that deletes the old key. */
export function isOldKeyHalf({ headers }: SinkRecord): boolean {
  return headers.some(({ key }) => key === '__debezium.newkey')
}

/** Whether the record is the half of a key change that creates the new key. */
export function isNewKeyHalf({ headers }: SinkRecord): boolean {
  return headers.some(({ key }) => key === '__debezium.oldkey')
}

/** A sink task that keeps the halves of a key change in one batch, and commits no offset between them. */
export abstract class KeyChangeTask {
  /** The next offsets of the partitions that have advanced since the last flush. */
  private readonly stored = new Map<TopicPartition, number>()
  private readonly held = new Map<TopicPartition, { readonly records: readonly SinkRecord[]; readonly dueMs: number }>()

  /** Returns the last records of each partition, if they belong to a key change whose create is still to come. */
  protected abstract findIncomplete(records: readonly SinkRecord[]): Promise<readonly SinkRecord[]>
  /** Stores the records, and passes them to `onStored`. */
  protected abstract store(records: readonly SinkRecord[]): Promise<void>

  async put(records: readonly SinkRecord[]): Promise<void> {
    const continued = [...this.held].filter(([source]) => records.some((record) => record.source === source))
    const all = [...continued.flatMap(([, one]) => one.records), ...records]
    const later = await this.findIncomplete(all)
    await this.store(later.length === 0 ? all : all.filter((record) => !later.includes(record)))
    for (const [source, own] of Map.groupBy(later, (record) => record.source))
      this.held.set(source, { records: own, dueMs: Date.now() + KEY_CHANGE_MS })
  }

  async flush(): Promise<readonly SinkOffset[]> {
    for (const { records, dueMs } of this.held.values())
      try {
        if (Date.now() >= dueMs) await this.store(records)
      } catch (error) {
        // The next flush tries again.
        if (!isRetriable(error)) throw error
      }
    return this.close([])
  }

  /** Drops the held records of the partitions. Their next owner reads any unfinished key change again. */
  close(partitions: readonly TopicPartition[]): readonly SinkOffset[] {
    for (const partition of partitions) this.held.delete(partition)
    const offsets = Array.from(this.stored, ([{ topic, partition }, offset]) => ({ topic, partition, offset }))
    this.stored.clear()
    return offsets
  }

  protected onStored({ source, offset }: SinkRecord): void {
    this.stored.set(source, offset + 1)
    this.held.delete(source)
  }
}
