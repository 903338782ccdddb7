import { asBuffer, type Logger, MillraceError, namedCommand, restoreCount } from '@millrace/base'
import { type Client, type Consumer, isAccessError, type Producer, type TopicMetadata } from '@millrace/client'
import { DENIED_RETRY_MS, type WorkerDenials } from '../denials.ts'
import { pause } from '../pause.ts'
import { ensureTopic } from '../topics.ts'

export interface TopicLogSettings {
  readonly topic: string
  /** The partition count to use if the topic has to be created. */
  readonly partitions: number
  /** Whether the records need a total order, which only a single partition provides. */
  readonly isOrdered: boolean
  readonly replicationFactor: number
  /** Additional topic configs to use if the topic has to be created. */
  readonly configs: Readonly<Record<string, string>>
}

export interface TopicLogDeps {
  readonly client: Client
  readonly producer: Producer
  readonly log: Logger
  readonly denials: WorkerDenials
  /** Called for each record, in order per partition. It must not throw. */
  readonly apply: (record: StoredRecord) => void
  /**
   * Called when the cluster was restored to an earlier point. Records that were already applied may no longer be in the
   * topic, so the caller must start over with a new `TopicLog`.
   */
  readonly restored?: () => void
}

export interface StoredRecord {
  readonly key: string
  /** The value, or null to delete the key. */
  readonly value: string | null
  readonly partition: number
  readonly offset: number
}

export type NewRecord = Pick<StoredRecord, 'key' | 'value'>

const RETRY_MS = 500
const POLL_INTERVAL_MS = 50

/** A compacted topic that holds shared worker state. Every worker reads it from the beginning. */
export class TopicLog {
  readonly topic: string
  private readonly settings: TopicLogSettings
  private readonly deps: TopicLogDeps
  private readonly closeController = new AbortController()
  /** The next offset of each partition. */
  private readonly positions = new Map<number, number>()
  /** The records that `applyCommitted` has applied but the consumer has not reached yet, by key. */
  private readonly ahead = new Map<string, StoredRecord>()
  /** The topic's `restoreCount` at the first read. If the count rises later, the cluster was restored from a backup. */
  private restores: number | null = null
  private consumer: Consumer | null = null
  private waiting: PromiseWithResolvers<void>[] = []
  private reading: Promise<void> = Promise.resolve()
  /**
   * `search` is the running lookup of the topic's end offsets. Callers that arrive while it runs all share one
   * follow-up lookup, `nextSearch`.
   */
  private search: Promise<void> = Promise.resolve()
  private nextSearch: Promise<void> | null = null

  constructor(settings: TopicLogSettings, deps: TopicLogDeps) {
    this.settings = settings
    this.topic = settings.topic
    this.deps = deps
  }

  /** Creates the topic if it is missing, and begins to read it. */
  async start(): Promise<void> {
    await this.create()
    await this.checkCompaction()
    this.reading = this.read()
  }

  /** Resolves when the records are written to all in-sync replicas, and applied here. */
  async write(records: readonly NewRecord[], producer = this.deps.producer): Promise<void> {
    const { topic } = this
    // Before writing a task's offsets, check that the cluster has not been restored to an earlier point. The offsets
    // could cover records that the restore removed, and the source would never send those records again.
    if (producer !== this.deps.producer) await this.checkHistory()
    const sent = await producer.sendAll(records.map((record) => ({ topic, ...record })))
    await Promise.all(sent.map(({ partition, offset }) => this.waitForOffset(partition, offset + 1)))
  }

  /**
   * Applies the records of a committed transaction immediately. The consumer sees them only later, once all earlier
   * transactions in their partitions have ended.
   */
  applyCommitted(records: readonly StoredRecord[]): void {
    for (const record of records) {
      if ((this.positions.get(record.partition) ?? 0) > record.offset) continue
      this.ahead.set(record.key, record)
      this.deps.apply(record)
    }
  }

  /** Resolves once all records up to the current end of the topic have been applied. */
  readToEnd(): Promise<void> {
    this.nextSearch ??= this.search.then(() => {
      this.nextSearch = null
      return this.searchEnd()
    })
    this.search = this.nextSearch.catch(() => undefined)
    return this.nextSearch
  }

  /** Rejects if the cluster was restored since the topic was first read. */
  async checkHistory(): Promise<TopicMetadata> {
    const topic = await this.deps.client.admin.describeTopic(this.topic)
    this.restores ??= restoreCount(topic)
    if (restoreCount(topic) <= this.restores) return topic
    this.deps.restored?.()
    throw new MillraceError('UNREACHABLE', 'The cluster was restored, and the worker is reloading its state.', {
      retriable: true,
    })
  }

  async close(): Promise<void> {
    this.closeController.abort()
    this.consumer?.close()
    this.wake()
    await this.reading
  }

  private async searchEnd(): Promise<void> {
    const { partitions } = await this.checkHistory()
    const ends = await Promise.all(partitions.map((_, at) => this.deps.client.admin.offsets(this.topic, at)))
    await Promise.all(ends.map(({ latest }, at) => this.waitForOffset(at, latest)))
  }

  private async create(): Promise<void> {
    const { topic: name, partitions, replicationFactor, configs } = this.settings
    const topic = {
      name,
      configs: { ...configs, 'cleanup.policy': 'compact' },
      ...(partitions > 0 && { partitions }),
      ...(replicationFactor > 0 && { replicationFactor }),
    }
    const existing = await ensureTopic(this.deps.client.admin, topic)
    if (existing !== null) this.checkPartitions(existing)
  }

  private checkPartitions(count: number): void {
    const { topic, isOrdered } = this.settings
    if (!isOrdered || count === 1) return
    throw new MillraceError(
      'CONFIG_INVALID',
      `Topic ${topic} has ${count} partitions, but the config topic must have a single partition to keep its records in order.`,
      { fix: 'Name another topic in config.storage.topic: the worker creates it if it does not exist.' },
    )
  }

  /** Checks that the topic is compacted, because time-based retention would delete connector state. */
  private async checkCompaction(): Promise<void> {
    const configs = await this.deps.client.admin.topicConfigs(this.topic)
    const policy = configs.find(({ name }) => name === 'cleanup.policy')?.value
    if (policy === 'compact' || policy === undefined) return
    throw new MillraceError(
      'CONFIG_INVALID',
      `Topic ${this.topic} has cleanup.policy=${policy}, so it would lose the state of connectors.`,
      {
        fix: `Set it to compact: ${namedCommand('topic alter', this.topic, '--config cleanup.policy=compact')}.`,
      },
    )
  }

  private async read(): Promise<void> {
    const { signal } = this.closeController
    while (!signal.aborted) {
      try {
        await this.continueReading()
      } catch (error) {
        if (signal.aborted) return
        await pause(this.readFailed(error), { signal })
      }
    }
  }

  /**
   * Handles a read error, and returns the backoff. An authorization error also rejects the callers that are waiting for
   * records, because they might otherwise wait forever.
   */
  private readFailed(error: unknown): number {
    if (!isAccessError(error)) {
      this.deps.log.warn({ topic: this.topic, error }, 'cannot read state topic, retrying')
      return RETRY_MS
    }
    this.deps.denials.report(error as Error)
    for (const { reject } of this.waiting.splice(0)) reject(error)
    return DENIED_RETRY_MS
  }

  private async continueReading(): Promise<void> {
    const { topic, positions } = this
    const { partitions } = await this.checkHistory()
    if (this.closeController.signal.aborted) return
    const assign = partitions.map((_, partition) => ({
      topic,
      partition,
      from: { offset: positions.get(partition) ?? 0 },
    }))
    this.consumer = this.deps.client.consumer({ assign, onOutOfRange: 'earliest' })
    for await (const records of this.consumer.batches()) {
      for (const { key, value, partition, offset } of records) {
        positions.set(partition, offset + 1)
        if (key === null) continue
        this.applyRead({ key: asBuffer(key).toString(), value: value && asBuffer(value).toString(), partition, offset })
      }
      this.wake()
    }
  }

  /** Applies a consumed record, unless a newer record for its key was already applied by `applyCommitted`. */
  private applyRead(record: StoredRecord): void {
    const newer = this.ahead.get(record.key)
    if (newer !== undefined && (record.partition !== newer.partition || record.offset < newer.offset)) return
    this.ahead.delete(record.key)
    this.deps.apply(record)
  }

  private async waitForOffset(partition: number, offset: number): Promise<void> {
    while ((this.positions.get(partition) ?? 0) < offset) {
      if (this.closeController.signal.aborted) throw new MillraceError('REQUEST_REFUSED', 'The worker was stopped.')
      const waiter = Promise.withResolvers<void>()
      this.waiting.push(waiter)
      // If the partition was added after the consumer started, close the consumer so that it restarts with all
      // partitions.
      if (this.consumer?.position.some((assigned) => assigned.partition === partition) === false) this.consumer.close()
      // Also poll the consumer's position, because it moves past transaction markers without returning a record.
      const timer = setTimeout(() => this.updatePositions(), POLL_INTERVAL_MS)
      await waiter.promise.finally(() => clearTimeout(timer))
    }
  }

  private updatePositions(): void {
    for (const { partition, offset } of this.consumer?.position ?? [])
      this.positions.set(partition, Math.max(offset, this.positions.get(partition) ?? 0))
    this.wake()
  }

  private wake(): void {
    for (const { resolve } of this.waiting.splice(0)) resolve()
  }
}
