import { partitionKey, restoreCount, undeleteCount } from '@millrace/base'
import {
  type Client,
  type ConsumedRecord,
  type GroupConsumer,
  type GroupConsumerOptions,
  isAccessError,
  KafkaError,
  type RebalanceEvent,
} from '@millrace/client'
import { internalsOf } from '@millrace/client/internal'
import type { FailureMode, SinkContext, SinkTask, TaskContext } from '../connector.ts'
import { pause } from '../pause.ts'
import type { SinkOffset, SinkRecord, TopicPartition } from '../record.ts'
import type { DeadLetters } from './dead-letters.ts'
import { partitionOrigin } from './partition-origin.ts'
import type { SinkConversion } from './sink-conversion.ts'
import { type SinkItem, SinkDelivery } from './sink-delivery.ts'
import { Truncations } from './truncations.ts'

/** A sink task's consumer options: its group, its topics and any overrides. */
export type SinkSubscription = Pick<GroupConsumerOptions, 'group' | 'topics'> & Partial<GroupConsumerOptions>

export interface SinkLoopDeps<Config> {
  readonly client: Client
  readonly task: SinkTask<Config>
  readonly context: TaskContext<Config>
  /** Aborts the signal of the context. */
  readonly abort: () => void
  readonly conversion: SinkConversion
  readonly deadLetters: DeadLetters
  readonly reading: SinkSubscription
  /** See `SinkContext.lastReset`. */
  readonly lastReset: string | undefined
  readonly flushIntervalMs: number
  /** How long a task method may keep running after the task is asked to stop. */
  readonly graceMs: number
  /** The maximum number of records per `put`. */
  readonly maxPollRecords: number
  /** Called once for each topic that the task reads. */
  readonly used: (topic: string) => void
  readonly started: () => void
  /** Called with the number of records that were stored. */
  readonly stored: (records: number) => void
}

/** Runs a sink task: reads its share of the topics, delivers the records in batches, and commits what is stored. */
export class SinkLoop<Config> {
  private readonly deps: SinkLoopDeps<Config>
  private readonly delivery: SinkDelivery<Config>
  private readonly consumer: GroupConsumer
  /** The task's partitions, as the objects that records carry in `source`. */
  private readonly sources = new Map<string, TopicPartition>()
  private readonly pausedByTask = new Set<string>()
  /** Partitions with a seek that has not completed yet. Records that are read from them meanwhile are dropped. */
  private readonly seeking = new Set<string>()
  private readonly usedTopics = new Set<string>()
  private readonly truncations = new Truncations()
  private inbox: SinkItem[] = []
  private inboxBytes = 0
  private isFull = false
  /** How many times the task has lost all its partitions. */
  private exclusions = 0
  private wake: (() => void) | null = null
  private commitRequest = new AbortController()
  private failure: { readonly error: unknown } | null = null

  constructor(deps: SinkLoopDeps<Config>) {
    this.deps = deps
    this.delivery = new SinkDelivery(deps.task, this.context(), {
      graceMs: deps.graceMs,
      membershipConfirmed: () => this.consumer.membershipConfirmed(),
    })
    this.consumer = deps.client.consumer({
      ...deps.reading,
      commit: 'manual',
      onRebalance: (event) => this.onRebalance(event),
      onRevoke: (partitions) => this.revoke(partitions),
      onRecreated: (partition) => this.onTopicRecreated(partition),
    })
    deps.context.signal.addEventListener('abort', () => this.end(), { once: true })
    if (deps.context.signal.aborted) this.end()
  }

  /** Runs the task until its signal is aborted, then commits what is stored. Rejects if the task fails. */
  async run(): Promise<void> {
    try {
      await this.delivery.start()
      this.deps.started()
      const loops = [this.read(), this.putAll(), this.flushPeriodically()]
      for (const loop of loops) loop.catch((error: unknown) => this.fail(error))
      await Promise.allSettled(loops)
    } catch (error) {
      this.fail(error)
    }
    await this.closeConsumer()
    await this.delivery.stop().catch((error: unknown) => this.fail(error))
    if (this.failure !== null) throw this.failure.error
  }

  private async read(): Promise<void> {
    for await (const records of this.consumer.batches()) {
      const [first] = records
      if (first !== undefined && !this.seeking.has(partitionKey(first)))
        await this.accept(records, this.ensureOpen(first))
    }
  }

  private async accept(records: readonly ConsumedRecord[], source: TopicPartition): Promise<void> {
    const from = { source, epochs: internalsOf(this.consumer).leaderEpochs(source) }
    for (const record of records) {
      const item = { record: null as SinkRecord | null, source, next: record.offset + 1 }
      this.truncations.read(item)
      const converted = this.deps.conversion.convert(record, from)
      item.record = converted instanceof Promise ? await converted : converted
      this.inboxBytes += estimateSize(record)
      this.inbox.push(item)
    }
    if (this.inboxBytes > Math.min(MAX_INBOX_BYTES, this.deps.context.bufferBytes)) this.pauseAll()
    this.notify()
  }

  private async putAll(): Promise<void> {
    const { maxPollRecords } = this.deps
    const { signal } = this.deps.context
    while (!signal.aborted) {
      const items = this.inbox.splice(0)
      this.inboxBytes = 0
      for (let at = 0; at < items.length && !signal.aborted; at += maxPollRecords) {
        const part = items.slice(at, at + maxPollRecords)
        await this.delivery.put(part)
        this.truncations.delivered(part)
        this.deps.stored(part.length)
      }
      this.resumeAll()
      if (this.inbox.length === 0 && !signal.aborted) await new Promise<void>((resolve) => (this.wake = resolve))
    }
  }

  private async flushPeriodically(): Promise<void> {
    const { signal } = this.deps.context
    while (!signal.aborted) {
      const early = AbortSignal.any([signal, this.commitRequest.signal])
      await pause(this.deps.flushIntervalMs, { signal: early })
      this.commitRequest = new AbortController()
      if (!signal.aborted) await this.commit(() => this.delivery.flush())
    }
  }

  private async commit(store: () => Promise<readonly SinkOffset[]>): Promise<void> {
    const sources = new Map(this.sources)
    const stored = await store()
    const limited = stored.map((entry) => this.truncations.limit(entry))
    await this.deps.deadLetters.flush()
    // Drop the offsets of any topic that was recreated in the meantime, because they are not valid in the new topic.
    const isCurrent = (entry: SinkOffset): boolean =>
      this.sources.get(partitionKey(entry)) === sources.get(partitionKey(entry))
    const offsets = stored.filter(isCurrent)
    if (offsets.length === 0) return
    try {
      // Limit the offsets again, because the consumer has read on while the dead letters were written.
      await this.consumer.commit(limited.filter(isCurrent).map((entry) => this.truncations.limit(entry)))
      // Filter again, because a topic can also be recreated during the commit.
      const isReplaced = (key: string): boolean => this.sources.has(key) && this.sources.get(key) !== sources.get(key)
      this.delivery.committed(offsets.filter((entry) => !isReplaced(partitionKey(entry))))
    } catch (error) {
      if (isAccessError(error)) this.fail(error)
      // The group is rebalancing, or its coordinator is unavailable. At worst, the uncommitted records are read again.
      this.deps.context.log.warn({ error }, 'offsets cannot be committed now')
    }
  }

  /** Stores and commits as much as possible for revoked partitions. The rebalance waits for this. */
  private async revoke(partitions: readonly TopicPartition[]): Promise<void> {
    await this.consumer.membershipConfirmed()
    const lost = this.forget(partitions)
    const { exclusions } = this
    if (lost.length > 0) await this.commit(() => this.delivery.revoke(lost, () => this.exclusions > exclusions))
  }

  private onRebalance({ assigned, revoked, reason }: RebalanceEvent): void {
    if (reason === 'fenced') {
      this.exclusions++
      this.delivery.lose(this.forget(revoked)).catch((error: unknown) => this.fail(error))
    }
    for (const topicPartition of assigned) this.ensureOpen(topicPartition)
  }

  /**
   * Handles a topic that was deleted and recreated. The partition is closed and opened again, because it is a new
   * partition despite its unchanged name.
   */
  private onTopicRecreated(partition: TopicPartition): void {
    const lost = this.forget([partition])
    if (lost.length === 0) return
    this.delivery.close(lost, { isLate: false, isDeleted: true }).catch((error: unknown) => this.fail(error))
    this.setPaused(this.ensureOpen(partition), this.isFull)
  }

  private forget(partitions: readonly TopicPartition[]): readonly TopicPartition[] {
    return partitions.flatMap((topicPartition) => {
      const source = this.sources.get(partitionKey(topicPartition))
      this.sources.delete(partitionKey(topicPartition))
      this.pausedByTask.delete(partitionKey(topicPartition))
      return source === undefined ? [] : [source]
    })
  }

  /**
   * Returns the `TopicPartition` object that all records of a partition share. For a new partition, this also calls the
   * task's `open`.
   */
  private ensureOpen({ topic, partition }: TopicPartition): TopicPartition {
    const known = this.sources.get(partitionKey({ topic, partition }))
    if (known !== undefined) return known
    const source = { topic, partition }
    this.sources.set(partitionKey(source), source)
    this.delivery.open(source).catch((error: unknown) => this.fail(error))
    if (!this.usedTopics.has(topic)) this.deps.used(topic)
    this.usedTopics.add(topic)
    return source
  }

  /**
   * Pauses all partitions while the sink is behind. The consumer keeps running, so that the task stays in its group.
   */
  private pauseAll(): void {
    this.isFull = true
    for (const source of this.sources.values()) this.setPaused(source, true)
  }

  private resumeAll(): void {
    if (!this.isFull) return
    this.isFull = false
    for (const [name, source] of this.sources) if (!this.pausedByTask.has(name)) this.setPaused(source, false)
  }

  private setPaused(topicPartition: TopicPartition, isPaused: boolean): void {
    try {
      if (isPaused) this.consumer.pause(topicPartition)
      else this.consumer.resume(topicPartition)
    } catch (error) {
      // Ignore the `KafkaError` that occurs while the partition's start offset is still being looked up. It is
      // harmless, because nothing is fetched from the partition yet.
      if (!(error instanceof KafkaError)) throw error
    }
  }

  private context(): SinkContext<Config> {
    const { context, conversion, client } = this.deps
    const each = (
      partitions: readonly TopicPartition[],
      change: (topicPartition: TopicPartition, name: string) => void,
    ): void =>
      partitions.forEach(
        (topicPartition) =>
          this.sources.has(partitionKey(topicPartition)) && change(topicPartition, partitionKey(topicPartition)),
      )
    return Object.assign(Object.create(context) as TaskContext<Config>, {
      lastReset: this.deps.lastReset,
      pause: (partitions: readonly TopicPartition[]) =>
        each(partitions, (topicPartition, name) => {
          this.pausedByTask.add(name)
          this.setPaused(topicPartition, true)
        }),
      resume: (partitions: readonly TopicPartition[]) =>
        each(partitions, (topicPartition, name) => {
          this.pausedByTask.delete(name)
          if (!this.isFull) this.setPaused(topicPartition, false)
        }),
      seek: (position: SinkOffset) => this.seek(position),
      reject: (record: SinkRecord, error: Error, mode?: FailureMode | null) => conversion.reject(record, error, mode),
      topic: async (name: string) => {
        const topic = await client.admin.describeTopic(name)
        const restores = restoreCount(topic)
        const undeletes = undeleteCount(topic)
        return {
          id: topic.topicId,
          partitions: topic.partitions.length,
          ...(restores > 0 && { restores }),
          ...(undeletes > 0 && { undeletes }),
        }
      },
      origin: (partition: TopicPartition) => partitionOrigin({ admin: client.admin, log: context.log }, partition),
      requestCommit: () => this.commitRequest.abort(),
      certainty: () => this.delivery.confirmOwnership(),
    })
  }

  /**
   * Seeks to an offset, and replaces the partition's `source` object. Records fetched before the seek still refer to
   * the old object, which is how `SinkDelivery` recognizes and drops them.
   */
  private seek({ topic, partition, offset }: SinkOffset): void {
    const topicPartition = { topic, partition }
    if (!this.sources.has(partitionKey(topicPartition))) return
    this.sources.set(partitionKey(topicPartition), topicPartition)
    void this.delivery.restart(topicPartition)
    this.seeking.add(partitionKey(topicPartition))
    this.consumer.seek(topicPartition, { offset }).then(
      () => this.seeking.delete(partitionKey(topicPartition)),
      (error: unknown) => this.fail(error),
    )
  }

  private fail(error: unknown): void {
    if (!this.deps.context.signal.aborted) this.failure ??= { error }
    this.deps.abort()
  }

  private end(): void {
    void this.closeConsumer()
    this.notify()
  }

  /** Closes the consumer, with a timeout long enough for the task to store its last records. */
  private closeConsumer(): Promise<void> {
    return this.consumer.close({ timeoutMs: CLOSE_MS + this.deps.graceMs })
  }

  private notify(): void {
    this.wake?.()
    this.wake = null
  }
}

/** The time allowed for closing the consumer, in addition to the task's grace period. */
const CLOSE_MS = 30_000
/**
 * The maximum size of the records buffered for the next `put`, measured before conversion. It is low because converted
 * records take several times as much memory.
 */
const MAX_INBOX_BYTES = 16 << 20
/** The memory overhead of a record, and of each of its headers. */
const RECORD_BYTES = 200

function estimateSize({ key, value, headers }: ConsumedRecord): number {
  let bytes = RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += RECORD_BYTES + header.key.length + (header.value?.length ?? 0)
  return bytes
}
