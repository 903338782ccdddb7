import { logName, type TopicPartition } from '@millrace/history-checker'
import type { NamedValue } from './values.ts'

/** Consecutive records of a partition that a client has read. */
export interface ReadRange extends TopicPartition {
  /** The previous position of the client; null if it was not known. */
  readonly from: number | null
  next: number
  readonly values: NamedValue[]
  readonly invokedUs: number
  endedUs: number
}

const MAX_RANGE_US = 1_000_000

/** Merges the batches that a client reads from a partition within one second into a single history operation. */
export class ReadRanges {
  private readonly nowUs: () => number
  private readonly keep: (range: ReadRange) => void
  private readonly open = new Map<string, ReadRange>()
  private readonly positions = new Map<string, number>()

  /** `keep` is called with each completed range. */
  constructor(nowUs: () => number, keep: (range: ReadRange) => void) {
    this.nowUs = nowUs
    this.keep = keep
  }

  /** The offset after the last record that was read. */
  position(topicPartition: TopicPartition): number | null {
    return this.positions.get(logName(topicPartition)) ?? null
  }

  /** Records that the client's position has jumped to an unknown offset. */
  forget(topicPartition: TopicPartition): void {
    this.close(logName(topicPartition))
    this.positions.delete(logName(topicPartition))
  }

  /** Adds a batch, which must not be empty. */
  add({ topic, partition }: TopicPartition, values: readonly NamedValue[]): void {
    const nowUs = this.nowUs()
    for (const [name, { invokedUs }] of this.open) if (nowUs - invokedUs > MAX_RANGE_US) this.close(name)
    const name = logName({ topic, partition })
    const next = (values.at(-1)?.offset ?? -1) + 1
    const range = this.open.get(name)
    if (range === undefined) {
      const from = this.positions.get(name) ?? null
      this.open.set(name, { topic, partition, from, next, values: [...values], invokedUs: nowUs, endedUs: nowUs })
    } else {
      range.values.push(...values)
      range.next = next
      range.endedUs = nowUs
    }
    this.positions.set(name, next)
  }

  /** Completes all ranges. */
  end(): void {
    for (const name of this.open.keys()) this.close(name)
  }

  private close(name: string): void {
    const range = this.open.get(name)
    this.open.delete(name)
    if (range !== undefined) this.keep(range)
  }
}
