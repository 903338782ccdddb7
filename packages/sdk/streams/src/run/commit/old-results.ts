// A result has its event time as its timestamp, and brokers delete a segment once its highest timestamp has expired.
// The marker of the result's own transaction does not prevent that, because a much newer batch starts a new segment.
//
// Brokers delete the oldest segments first, however, and stop at the first one that has not expired. A recent marker
// therefore keeps everything that follows it. To get one, a task aborts a transaction with a copy of an old result.
// That changes no setting of the topic, and `read_committed` consumers see nothing of it.
import { getOrInsert } from '@millrace/base'
import { type Client, partitionOfKey } from '@millrace/client'

interface Result {
  readonly topic: string
  readonly partition?: number | undefined
  readonly key: Uint8Array | null
  readonly timestamp: number
}

/** What decides whether the results of a commit are old. */
export interface Retention {
  readonly now: number
  /** Returns the age at which a topic deletes a record, or Infinity. */
  readonly retentionMs: (topic: string) => number
}

/** The retention is divided into this many periods. A result can expire at most one period early. */
const PERIODS = 10
const MIN_PERIOD_MS = 60_000

/** Keeps retention from deleting the old results of a task as soon as they are written. */
export class OldResults<R extends Result> {
  private readonly client: Client
  private readonly writeAborted: (records: readonly R[]) => Promise<void>
  /** For each topic, the period of the last marker in each partition. */
  private readonly periods = new Map<string, Map<number, number>>()

  constructor(client: Client, writeAborted: (records: readonly R[]) => Promise<void>) {
    this.client = client
    this.writeAborted = writeAborted
  }

  /** Resolves when each partition that can get an old result has a recent marker. Discard the object if it rejects. */
  async protect(records: readonly R[], { now, retentionMs }: Retention): Promise<void> {
    for (const [topic, oldest] of oldestTimestamps(records)) {
      const periodMs = Math.max(MIN_PERIOD_MS, retentionMs(topic) / PERIODS)
      if (now - oldest <= periodMs) continue
      const isOld = (record: R): boolean => record.topic === topic && now - record.timestamp > periodMs
      const period = Math.floor(now / periodMs)
      for (;;) {
        // Look again after each write, because the producer may have learned of added partitions meanwhile.
        const { partitions } = this.client.cachedMetadata(topic) ?? (await this.client.admin.describeTopic(topic))
        const copies = this.takeCopies(records.values().filter(isOld), { topic, period, count: partitions.length })
        if (copies.length === 0) break
        await this.writeAborted(copies)
      }
    }
  }

  /** Returns the first result for each partition that needs a marker. One without a key can go to any partition. */
  private takeCopies(
    results: Iterable<R>,
    { topic, period, count }: { topic: string; period: number; count: number },
  ): R[] {
    const periods = getOrInsert(this.periods, topic, () => new Map<number, number>())
    const due = new Set(Array.from({ length: count }, (_, at) => at).filter((at) => periods.get(at) !== period))
    const copies: R[] = []
    for (const result of results) {
      if (due.size === 0) break
      const own = result.partition ?? (result.key === null ? null : partitionOfKey(result.key, count))
      for (const partition of own === null ? due : [own])
        if (due.delete(partition)) {
          periods.set(partition, period)
          copies.push({ ...result, partition })
        }
    }
    return copies
  }
}

function oldestTimestamps(records: readonly Result[]): Map<string, number> {
  const oldest = new Map<string, number>()
  let last: Result | undefined
  for (const record of records) {
    const { topic, timestamp } = record
    if (topic === last?.topic && timestamp >= last.timestamp) continue
    oldest.set(topic, Math.min(timestamp, oldest.get(topic) ?? Infinity))
    last = record
  }
  return oldest
}
