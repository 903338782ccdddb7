import { getOrInsert } from '@millrace/base'
import { type Client, type ConsumedRecord, type NewOffset, partitionOfKey, type TopicPartition } from '@millrace/client'
import type { Log } from '../../src/run/input/logs.ts'
import type { Commit, CommitRecord } from '../../src/run/commit/outputs.ts'
import { NO_LIMITS, type TopicLimits } from '../../src/task/topic-limits.ts'
import type { Random } from './random.ts'

export const PARTITIONS = 2

export type Written = ConsumedRecord & { readonly writtenAt: number }

export interface TopicOptions {
  readonly random: Random
  /** Returns a topic's limits. By default, topics accept every record. */
  readonly limits?: (topic: string) => TopicLimits
}

interface ReadOptions {
  readonly assign: readonly [TopicPartition & { readonly from: { readonly offset: number } }]
}

/** A fake cluster that holds the partitions of all topics and the offsets of one group. */
export class MemoryTopics {
  inputPartitions = PARTITIONS
  /** The largest number of foreign-key join responses in a single commit. */
  largestCommit = 0
  /** All commits of offsets, the oldest first. */
  private commits: NewOffset[] = []
  private readonly logs = new Map<string, Written[][]>()
  private readonly clock: { now(): number }
  private readonly options: TopicOptions

  constructor(clock: { now(): number }, options: TopicOptions) {
    this.clock = clock
    this.options = options
  }

  get offsets(): NewOffset[] {
    return [...new Map(this.commits.map((commit) => [`${commit.topic} ${commit.partition}`, commit])).values()]
  }

  partitionCount(topic: string): number {
    return topic.endsWith('-repartition') ? PARTITIONS : this.inputPartitions
  }

  records(topic: string): Written[] {
    return this.logs.get(topic)?.flat() ?? []
  }

  describe(at: TopicPartition): Log {
    const { length } = this.log(at)
    return { topicId: at.topic, partitionCount: PARTITIONS, earliest: 0, stable: length, latest: length }
  }

  append({ topic, key, value, timestamp, headers = [], partition: given }: CommitRecord): Written {
    const partition = given ?? (key === null ? 0 : partitionOfKey(key, this.partitionCount(topic)))
    const log = this.log({ topic, partition })
    const written = {
      topic,
      partition,
      key,
      value,
      timestamp,
      headers,
      offset: log.length,
      writtenAt: this.clock.now(),
    }
    log.push(written)
    return written
  }

  /** Applies a commit, or throws if a topic rejects a record. */
  commit({ records, changes, offsets }: Commit): Written[] {
    const all = [...records, ...changes.flat()]
    for (const record of all) this.validate(record)
    const responses = records.filter(({ topic, key }) => key !== null && topic.endsWith('-answers-repartition'))
    this.largestCommit = Math.max(this.largestCommit, responses.length)
    this.commits.push(...offsets)
    return all.map((record) => this.append(record))
  }

  /**
   * Simulates a crash in the middle of the last non-transactional commit. The commit's output records survive, but its
   * offsets and some of its changelog records are removed.
   */
  interrupt({ changes, offsets }: Commit): void {
    const { random } = this.options
    this.commits = this.commits.filter((offset) => !offsets.includes(offset))
    const groups = changes.filter(({ length }) => length > 0)
    const [partial = [], ...unsent] = groups.slice(random.int(0, groups.length))
    const lost = [...Map.groupBy(partial, ({ topic }) => topic).values()].map((own) =>
      own.slice(random.int(0, own.length)),
    )
    for (const { topic, partition = 0 } of [...lost, ...unsent].flat()) this.log({ topic, partition }).pop()
  }

  /** Returns a fake client for a task. A consumer that has caught up receives new records at the next `deliver`. */
  connect(): { readonly client: Client; readonly deliver: () => void } {
    const waiting = new Map<() => void, () => boolean>()
    const consumer = ({ assign: [at] }: ReadOptions): object => {
      const [log, position] = [this.log(at), { ...at.from }]
      const hasMore = (): boolean => position.offset < log.length
      const next = async (): Promise<IteratorResult<Written[]>> => {
        if (!hasMore()) await new Promise<void>((resolve) => void waiting.set(resolve, hasMore))
        const value = log.slice(position.offset)
        position.offset = log.length
        return { value }
      }
      return {
        position: [position],
        batches: () => ({ [Symbol.asyncIterator]: () => ({ next }) }),
        close: () => undefined,
      }
    }
    const admin = {
      partitionOffsets: async (partitions: readonly TopicPartition[]) => partitions.map((at) => this.log(at).length),
      deleteRecordsOf: async () => undefined,
    }
    const deliver = (): void => {
      for (const [resolve, hasMore] of waiting) if (hasMore() && waiting.delete(resolve)) resolve()
    }
    return { client: { consumer, admin, cachedMetadata: () => null } as unknown as Client, deliver }
  }

  private validate({ topic, key, value, timestamp }: CommitRecord): void {
    const { maxBytes, isCompacted, beforeMs, afterMs } = this.options.limits?.(topic) ?? NO_LIMITS
    const aheadMs = timestamp - this.clock.now()
    const isValidTime = Number.isInteger(timestamp) && aheadMs >= -beforeMs && aheadMs <= afterMs
    if ((value?.length ?? 0) > maxBytes || (isCompacted && key === null) || !isValidTime)
      throw new Error(`${topic} rejects a commit for the size, key or timestamp of a record`)
  }

  private log({ topic, partition }: TopicPartition): Written[] {
    return (getOrInsert(this.logs, topic, () => [])[partition] ??= [])
  }
}
