import { partitionKey } from '@millrace/base'
import type { SinkOffset, TopicPartition } from '../record.ts'
import type { SinkItem } from './sink-delivery.ts'

/**
 * Tracks the log truncations that the consumer has passed, but the task has not. Until it has, the task reports the
 * offsets of lost records. The consumer would commit them with the leader epoch of the new records at those offsets,
 * and the next task would skip these records.
 */
export class Truncations {
  private readonly ends = new WeakMap<TopicPartition, number>()
  /** The first item after each truncation. */
  private pending: readonly SinkItem[] = []

  /** Called for each item in the order of reading, before it is converted. */
  read(item: SinkItem): void {
    if (item.next <= (this.ends.get(item.source) ?? 0)) this.pending = [...this.pending, item]
    this.ends.set(item.source, item.next)
  }

  delivered(items: readonly SinkItem[]): void {
    this.pending = this.pending.filter((item) => !items.includes(item))
  }

  /** Lowers an offset to the truncation point of its partition. */
  limit(stored: SinkOffset): SinkOffset {
    const own = this.pending.filter(({ source }) => partitionKey(source) === partitionKey(stored))
    return { ...stored, offset: Math.min(stored.offset, ...own.map(({ next }) => next - 1)) }
  }
}
