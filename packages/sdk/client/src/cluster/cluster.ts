import {
  type Address,
  ErrorCode,
  LogLimiter,
  MillraceError,
  namedCommand,
  scheduleTarget,
  ZERO_UUID,
} from '@millrace/base'
import type { Api } from '@millrace/protocol'
import { closingSignal } from '../closing.ts'
import { ConnectionError, KafkaError, MissingTopicError } from '../errors.ts'
import { Outages } from '../health/outages.ts'
import { withRetries, type RetryPolicy } from '../retry.ts'
import type { Tracing } from '../telemetry/tracing.ts'
import { type ClientWorld, inTurns } from '../world.ts'
import { Bootstrap, type BootstrapOptions } from './bootstrap.ts'
import { Brokers } from './brokers.ts'
import { ConnectionPool } from './connection-pool.ts'
import type { Connection, ConnectionOptions, Versioned } from './connection.ts'
import { MetadataCache, listedTopics, type TopicMetadata } from './metadata-cache.ts'
import { MetadataRequests, type TopicErrors } from './metadata-requests.ts'

export interface ClusterOptions extends ConnectionOptions, BootstrapOptions {
  readonly metadataMaxAgeMs: number
  readonly rack?: string | undefined
  readonly maxRequestBytes?: number
  readonly maxDecompressedBytes?: number
  readonly retryBackoffMs: number
  readonly retryBackoffMaxMs: number
  /** How long a call is retried after retriable errors. */
  readonly retryTimeoutMs: number
  /** The tracing support, or null if OpenTelemetry is not configured. */
  readonly tracing: Tracing | null
}

/** Every broker knows a new topic within this time. A topic that is unknown for longer does not exist. */
export const UNKNOWN_TOPIC_TIMEOUT_MS = 3_000
const WARNING_INTERVAL_US = 30_000_000

/**
 * Limits a lookup's retries: either an abort signal alone, in which case the client's retry timeout applies, or an
 * object with both a signal and a timeout.
 */
export type LookupLimit = AbortSignal | Pick<RetryPolicy, 'signal' | 'timeoutMs' | 'setting'>

/** The client's metadata of the cluster: brokers, topics and partition leaders. */
export class Cluster {
  readonly options: ClusterOptions
  readonly outages: Outages
  private readonly warnings: LogLimiter
  private readonly pool: ConnectionPool
  /** Aborted when the client is closed. */
  readonly signal: AbortSignal
  private readonly closing = new AbortController()
  private readonly topics: MetadataCache
  private readonly brokers: Brokers
  private readonly metadata: MetadataRequests
  private refreshing: { readonly names: ReadonlySet<string>; readonly response: Promise<TopicErrors> } | null = null

  constructor(options: ClusterOptions) {
    this.options = options
    this.outages = new Outages(options.world, options.telemetry, () => this.refreshBrokers())
    this.warnings = new LogLimiter({ monotonicUs: () => options.world.now() * 1000 }, WARNING_INTERVAL_US)
    this.pool = new ConnectionPool(options)
    this.topics = new MetadataCache(options.world)
    this.signal = closingSignal(this.closing)
    this.brokers = new Brokers(options, new Bootstrap(options, this.signal))
    const { pool, topics, brokers, signal } = this
    this.metadata = new MetadataRequests({ options, pool, topics, brokers, signal })
  }

  get world(): ClientWorld {
    return this.options.world
  }

  get controller(): number {
    return this.metadata.controllerId
  }

  get brokerIds(): readonly number[] {
    return this.brokers.ids
  }

  /**
   * Warns about a subject such as `group billing` at once, and then at most every 30 s for the same code and subject.
   * `describe` gets the number of warnings omitted since the last.
   */
  warn(code: string, subject: string, describe: (omitted: number) => string): void {
    const omitted = this.warnings.admit(`${code} ${subject}`)
    if (omitted !== null) this.world.warn(code, `${subject}: ${describe(omitted)}`)
  }

  /**
   * Returns a topic's metadata, fetching it if the cached copy is missing or stale. Rejects with `KafkaError`
   * UNKNOWN_TOPIC_OR_PARTITION if the topic is still unknown after three seconds, and with `TimeoutError` if no broker
   * responds within the retry timeout.
   */
  async topic(name: string, limit: LookupLimit = this.signal): Promise<TopicMetadata> {
    const cachedTopic = this.topics.get(name)
    if (cachedTopic !== undefined && !this.isStale(name)) return cachedTopic
    let deadline: number | undefined
    return withRetries(`topic ${name}`, this.retryPolicy(limit), async () => {
      await this.refresh([name])
      const found = this.topics.get(name)
      if (found !== undefined) return found
      deadline ??= this.world.now() + UNKNOWN_TOPIC_TIMEOUT_MS
      const error = this.missingTopicError(name)
      throw this.world.now() < deadline ? error : Object.assign(error, { retriable: false })
    })
  }

  /**
   * Returns the error for a missing topic. For a schedule topic (which holds a target topic's delayed records), the
   * error names the cause: either the target does not exist, or no scheduler serves it.
   */
  private missingTopicError(name: string): KafkaError {
    const target = scheduleTarget(name)
    if (target === null || this.missingForMs(target) > 0)
      return new MissingTopicError(target ?? name, 'the topic does not exist')
    const error = new MissingTopicError(name, `no scheduler serves it: there is no topic ${name}`, `topic ${target}`)
    const fix = `On Apache Kafka, run: ${namedCommand('scheduler', target)}. On Millrace, upgrade all nodes, and promote a mirror topic first.`
    return Object.assign(error, { fix })
  }

  /** Like `topic`, but lets a cluster with `auto.create.topics.enable` create a missing topic. */
  async topicOrNew(name: string, signal: AbortSignal): Promise<TopicMetadata> {
    await withRetries(`topic ${name}`, this.retryPolicy(signal), () => this.metadata.update([name], { creates: true }))
    return this.topic(name, signal)
  }

  /**
   * Like `topic`, but if the metadata lacks `partition`, keeps refreshing for a while, because a newly added partition
   * takes time to reach all brokers. Pass `Infinity` as `partition` to force a single refresh.
   */
  async topicWith(partition: number, name: string, limit: LookupLimit = this.signal): Promise<TopicMetadata> {
    const isNew = this.cachedTopic(name) === null
    const cachedTopic = await this.topic(name, limit)
    if (partition < cachedTopic.partitions.length || (isNew && partition === Number.POSITIVE_INFINITY))
      return cachedTopic
    let deadline: number | undefined
    await withRetries(`topic ${name}`, this.retryPolicy(limit), async () => {
      await this.refresh([name])
      deadline ??= this.world.now() + UNKNOWN_TOPIC_TIMEOUT_MS
      const isMissing =
        partition !== Number.POSITIVE_INFINITY && partition >= (this.cachedTopic(name)?.partitions.length ?? 0)
      if (isMissing && this.world.now() < deadline)
        throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${name} partition ${partition}`)
    })
    return this.topic(name, limit)
  }

  /** The cached metadata, without a request. */
  cachedTopic(name: string): TopicMetadata | null {
    return this.topics.get(name) ?? null
  }

  /** Whether the topic with this id was deleted and recreated under the same name. */
  isRecreated({ topic, topicId }: { readonly topic: string; readonly topicId: string }): boolean {
    return areOfDifferentTopics(topicId, this.cachedTopic(topic)?.topicId ?? ZERO_UUID)
  }

  /** The leader according to the cached metadata; -1 for none. */
  leader(topic: string, partition: number): number {
    return this.topics.get(topic)?.partitions[partition]?.leader ?? -1
  }

  /** Whether a topic's cached metadata is missing, or older than `share * metadataMaxAgeMs`. */
  isStale(name: string, share = 1): boolean {
    const cachedTopic = this.topics.get(name)
    return (
      cachedTopic === undefined || this.world.now() - cachedTopic.fetchedAt >= share * this.options.metadataMaxAgeMs
    )
  }

  /** Returns how long brokers have been reporting the topic as missing, or 0 if it exists or was never requested. */
  missingForMs(name: string): number {
    return this.topics.missingForMs(name)
  }

  /**
   * Updates a partition's cached leader from the hint in an error response (KIP-951). Returns false if the hint is
   * ignored because its leader epoch is not newer than the cached one, its broker is unknown, or the topic has been
   * recreated.
   */
  updateLeader(
    topicPartition: { readonly topic: string; readonly topicId: string; readonly partition: number },
    current: { readonly leaderId: number; readonly leaderEpoch: number },
  ): boolean {
    if (this.isRecreated(topicPartition) || this.brokers.addressOf(current.leaderId) === undefined) return false
    return this.topics.updateLeader(topicPartition.topic, topicPartition.partition, current)
  }

  /** Like `update`, but rejects with the first `KafkaError` for any of these topics. */
  async refresh(names: readonly string[]): Promise<void> {
    const errors = await this.update(names)
    for (const name of names) {
      const error = errors.get(name)
      if (error !== undefined) throw error
    }
  }

  /**
   * Refreshes the metadata of these topics. A topic that does not exist is dropped from the cache, and all other
   * per-topic errors are returned. Concurrent calls can share a request, so the errors may include topics that another
   * call requested.
   */
  async update(names: readonly string[]): Promise<TopicErrors> {
    const running = this.refreshing
    if (running !== null && names.every((name) => running.names.has(name))) return running.response
    const response = this.metadata.update(names)
    this.refreshing = { names: new Set(names), response }
    try {
      return await response
    } finally {
      if (this.refreshing?.response === response) this.refreshing = null
    }
  }

  /** The metadata of all topics. */
  async allTopics(retryPolicy = this.retryPolicy()): Promise<readonly TopicMetadata[]> {
    return withRetries('list of topics', retryPolicy, async () =>
      inTurns(this.world, listedTopics(await this.metadata.allTopics(), this.world.now())),
    )
  }

  /** Updates the list of brokers and the controller. */
  async refreshBrokers(): Promise<void> {
    await this.metadata.update([])
  }

  /** Returns a broker's address. Throws `ConnectionError` if the broker is unknown. */
  addressOf(id: number): Address {
    const address = this.brokers.addressOf(id)
    if (address !== undefined) return address
    throw new ConnectionError(id < 0 ? 'no leader is available' : `broker ${id} is not running`)
  }

  /** A connection to a broker from the caller's pool. Rejects with `ConnectionError` if the broker is unknown. */
  async broker(pool: ConnectionPool, id: number): Promise<Connection> {
    return pool.connect(this.addressOf(id))
  }

  /**
   * Gives a pool the existing metadata connection, if that connection goes to the broker's advertised address. A
   * connection to a different bootstrap address is not reused, because that address may be a load balancer that leads
   * to any broker.
   */
  giveConnection(pool: ConnectionPool, id: number): void {
    pool.adopt(this.pool, this.addressOf(id))
  }

  /** Makes lookups try other brokers first, because a response from this address is overdue. */
  avoid(address: Address): void {
    this.brokers.markFailed(address)
  }

  /**
   * Sends a request to one broker after another until one responds. The request may therefore be executed by several
   * brokers. Brokers that failed recently are tried last.
   */
  async sendToAny<Q, R>(
    api: Api<Q, R>,
    request: Versioned<Q>,
    { pool = this.pool, timeoutMs }: { pool?: ConnectionPool; timeoutMs?: number } = {},
  ): Promise<R> {
    const send = (connection: Connection): Promise<R> => connection.sendPromptly(api, request, timeoutMs)
    return (await this.brokers.sendToAny({ pool, send })).response
  }

  /**
   * Sends a lookup request, such as FindCoordinator. Consecutive lookups with the same `subject` go to different
   * brokers, in case one broker has stale metadata.
   */
  async lookUp<Q, R>(subject: string, api: Api<Q, R>, request: Versioned<Q>): Promise<R> {
    const send = (connection: Connection): Promise<R> => connection.sendPromptly(api, request, connection.promptMs)
    return (await this.brokers.lookUp([subject], { pool: this.pool, send, mayBorrow: true })).response
  }

  /**
   * Lets lookups borrow a pool's idle connections. Use this only for a pool whose own requests are safe to retry.
   * Returns a function that stops the lending.
   */
  lend(pool: ConnectionPool): () => void {
    return this.brokers.lend(pool)
  }

  /**
   * Returns a retry policy with the client's backoff settings. The timeout is the client's retry timeout, unless
   * `limit` has its own.
   */
  retryPolicy(limit: LookupLimit = this.signal): RetryPolicy {
    const { retryBackoffMs: backoffMs, retryBackoffMaxMs: backoffMaxMs, retryTimeoutMs: timeoutMs } = this.options
    return { world: this.world, backoffMs, backoffMaxMs, timeoutMs, ...('signal' in limit ? limit : { signal: limit }) }
  }

  close(): void {
    this.closing.abort()
    this.metadata.close()
    this.pool.close()
  }
}

/** Whether two topic IDs are known to differ. `ZERO_UUID` means unknown, and matches any ID. */
export function areOfDifferentTopics(one: string, other: string): boolean {
  return one !== ZERO_UUID && other !== ZERO_UUID && one !== other
}

/**
 * Guards the constructors of exported classes. If an application calls one directly, throws a `MillraceError` that
 * names the factory function to use.
 */
export function requireCluster(cluster: unknown, maker: string): void {
  if (cluster instanceof Cluster) return
  throw new MillraceError('CONFIG_INVALID', `Do not create this class with "new": use ${maker}.`)
}
