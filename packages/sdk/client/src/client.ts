import { argument, MillraceError, timerMs } from '@millrace/base'
import { Admin } from './admin/admin.ts'
import { BatchReader } from './batches/batch-reader.ts'
import { CLOSE_OPTIONS, closeOnAbort, type CloseOptions } from './closing.ts'
import { brokerAddresses, type DiscoverBrokers } from './cluster/bootstrap.ts'
import { Cluster, type ClusterOptions } from './cluster/cluster.ts'
import type { TopicMetadata } from './cluster/metadata-cache.ts'
import { CONNECTION_FIELDS, type ConnectionOptions } from './connection-options.ts'
import { Consumer } from './consumer/consumer.ts'
import type { ConsumerOptions } from './consumer/options.ts'
import { DeadLetters } from './dead-letters/dead-letters.ts'
import { GroupConsumer } from './group/group-consumer.ts'
import type { GroupConsumerOptions } from './group/options.ts'
import type { WorkGroupOptions } from './group/work-group-options.ts'
import { WorkGroup } from './group/work-group.ts'
import { HealthMonitor, type HealthSource } from './health/monitor.ts'
import { abortSignal, callback, check, validOrDefaults, withDefaults } from './options.ts'
import type { OutboxOptions } from './outbox/options.ts'
import { Outbox } from './outbox/outbox.ts'
import { type CreateSocket, PROCESS, withCustomSockets } from './process-world.ts'
import type { ProducerOptions } from './producer/options.ts'
import { Producer } from './producer/producer.ts'
import type { QueueOptions } from './queue/options.ts'
import { Queue } from './queue/queue.ts'
import type { ConsumedRecord, Data } from './records/record.ts'
import { withRetries } from './retry.ts'
import { NONE, refusedSecurity } from './security/options.ts'
import { createAuthenticator } from './security/sasl.ts'
import { tlsConnector } from './security/tls.ts'
import { type ClientLogger, createLog, LOGGER, withLoggedWarnings } from './telemetry/logger.ts'
import type { ClientMetrics } from './telemetry/metrics.ts'
import { OPEN_TELEMETRY, type OpenTelemetryApi } from './telemetry/open-telemetry.ts'
import { type RequestEvent, Telemetry } from './telemetry/telemetry.ts'
import { TRACE_OPTIONS, type TraceOptions, Tracing } from './telemetry/tracing.ts'
import type { ClientWorld } from './world.ts'

const { flag, numberAtLeast, objectOf, oneOf, optional } = argument

/** The connection options, plus options specific to one client. */
export interface ClientOptions extends ConnectionOptions {
  /** Aborting this signal closes the client. Consumers finish and commit their records, and producers flush theirs. */
  readonly signal?: AbortSignal
  /**
   * The module `@opentelemetry/api`. Enables `send` and `process` spans, trace context in the headers of records, and
   * metrics.
   */
  readonly openTelemetry?: OpenTelemetryApi
  /**
   * Whether the span of a handler is a `child` of the record's `send` span, which is the default, or only `linked` to
   * it.
   */
  readonly processSpans?: 'child' | 'linked'
  /**
   * Receives warnings, and events such as lost connections and rebalances. Default: warnings go to
   * `process.emitWarning`, and nothing else is logged.
   */
  readonly logger?: ClientLogger
  /** Called when a request of this client completes or fails. */
  readonly onRequest?: (event: RequestEvent) => void
  /**
   * A function that returns additional bootstrap addresses. If it is set, `bootstrap` may be empty. The client calls it
   * before the first request, and again whenever no broker could be reached.
   */
  readonly discoverBrokers?: DiscoverBrokers
  /**
   * A custom socket factory for `createClient`, for example to use a proxy. It must handle TLS itself, so it cannot be
   * combined with `tls`.
   */
  readonly createSocket?: CreateSocket
  /** The timeout of a SASL exchange. Default: `requestTimeoutMs`. */
  readonly authenticationTimeoutMs?: number
  /**
   * The client renews a SASL session at least this long before the session expires, but never in the first half of the
   * session's lifetime. With the default of 0, it renews after 85 to 95% of the lifetime.
   */
  readonly reauthenticationMarginMs?: number
}

const CLIENT_OPTIONS = objectOf<ClientOptions>(
  "options, as in createClient({ bootstrap: ['127.0.0.1:9092'] })",
  {
    ...CONNECTION_FIELDS,
    signal: optional(abortSignal),
    openTelemetry: optional(OPEN_TELEMETRY),
    processSpans: optional(oneOf('child', 'linked')),
    logger: optional(LOGGER),
    onRequest: optional(callback),
    discoverBrokers: optional(callback),
    createSocket: optional(callback),
    authenticationTimeoutMs: optional(numberAtLeast(1)),
    reauthenticationMarginMs: optional(numberAtLeast(0)),
  },
  {
    refusal: refusedSecurity,
    instead: {
      brokers: 'use bootstrap',
      'bootstrap.servers': 'use bootstrap, which is a list',
      'metadata.broker.list': 'use bootstrap, which is a list',
      connectionTimeout: 'use connectTimeoutMs',
      requestTimeout: 'use requestTimeoutMs',
      retry: 'use retryTimeoutMs',
      retries: 'use retryTimeoutMs',
      ssl: 'use tls',
      log: 'use logger',
      logLevel: 'use logger, and set its level',
      logCreator: 'use logger',
    },
  },
)

/** The options of `client.metadata`. */
export interface MetadataOptions {
  /** Lets a cluster with `auto.create.topics.enable` create a missing topic. Default false. */
  readonly create?: boolean
  /** Asks a broker even if the cached metadata is fresh. Default false. */
  readonly refresh?: boolean
}

const METADATA_OPTIONS = objectOf<MetadataOptions>('options', { create: optional(flag), refresh: optional(flag) })

/** A client for one cluster. Its producers, its consumers and `admin` share the metadata of brokers and topics. */
export class Client implements AsyncDisposable {
  /** Describes and changes topics and consumer groups. */
  readonly admin: Admin
  /** Lists dead letters and sends them back. */
  readonly deadLetters: DeadLetters
  private readonly cluster: Cluster
  private readonly forgetSignal: () => void
  private readonly producers = new Set<Pick<Producer, 'close' | 'flush' | 'stats'>>()
  private readonly consumers = new Set<{ close(options?: CloseOptions): Promise<void> | void }>()

  /** Called by `createClient`, which checks the options. */
  constructor(options: ClusterOptions, signal?: AbortSignal) {
    if (typeof options?.world !== 'object')
      throw new MillraceError('CONFIG_INVALID', 'Do not create this class with "new": use createClient({ bootstrap }).')
    this.cluster = new Cluster(options)
    this.admin = new Admin(this.cluster)
    this.deadLetters = new DeadLetters(this, this.cluster)
    this.forgetSignal = closeOnAbort(signal, () => void this.close())
  }

  /**
   * Creates a producer with its own connections. The `key` and `value` options take formats, such as `text` or
   * `json<Order>()`, which determine the types of keys and values. Without a format, keys and values are strings or
   * bytes.
   *
   * @throws `MillraceError` CONFIG_INVALID for invalid options.
   * @example
   * const producer = client.producer({ value: json<Order>(), compression: 'lz4' })
   * const { partition, offset } = await producer.send({ topic: 'orders', key: 'ada', value: { total: 20 } })
   */
  producer<K = Data, V = Data>(options: ProducerOptions<K, V> = {}): Producer<K, V> {
    const producer: Producer<K, V> = new Producer(this.cluster, options, () => this.producers.delete(producer))
    this.producers.add(producer)
    return producer
  }

  /**
   * Creates a consumer of the given partitions, without a group. It has its own connections, and reads nothing until it
   * is iterated.
   *
   * @throws `MillraceError` CONFIG_INVALID for invalid options.
   * @example
   * const consumer = client.consumer({ assign: [{ topic: 'orders' }], until: 'end', value: text })
   * for await (const { offset, value } of consumer) console.log(offset, value)
   */
  consumer<K = Uint8Array, V = Uint8Array>(options: ConsumerOptions<K, V>): Consumer<K, V>
  /**
   * Creates a consumer that shares the partitions of its topics with the other members of its group. It joins the group
   * when it is iterated or run.
   *
   * @throws `MillraceError` CONFIG_INVALID for invalid options.
   * @example
   * const consumer = client.consumer({ group: 'billing', topics: ['orders'], value: json<Order>() })
   * await consumer.run({ concurrency: 8 }, async ({ value }) => charge(value))
   */
  consumer<K = Uint8Array, V = Uint8Array>(options: GroupConsumerOptions<K, V>): GroupConsumer<K, V>
  consumer<K, V>(options: ConsumerOptions<K, V> | GroupConsumerOptions<K, V>): Consumer<K, V> | GroupConsumer<K, V> {
    const consumer: Consumer<K, V> | GroupConsumer<K, V> =
      typeof options === 'object' && options !== null && 'group' in options
        ? new GroupConsumer(this.cluster, options, () => this.consumers.delete(consumer))
        : new Consumer(this.cluster, options, () => this.consumers.delete(consumer))
    this.consumers.add(consumer)
    return consumer
  }

  /**
   * Creates a queue worker, which is a member of a share group. The group hands out individual records to any number of
   * workers, in no particular order. The worker joins the group when `run` is called.
   *
   * @throws `MillraceError` CONFIG_INVALID for invalid options.
   * @example
   * const queue = client.queue({ group: 'mailers', topics: ['emails'], value: json<Email>() })
   * await queue.run({ concurrency: 20 }, async ({ value }) => deliver(value))
   */
  queue<K = Uint8Array, V = Uint8Array>(options: QueueOptions<K, V>): Queue<K, V> {
    const queue: Queue<K, V> = new Queue(this.cluster, options, () => this.consumers.delete(queue))
    this.consumers.add(queue)
    return queue
  }

  /**
   * Creates a transactional outbox, which publishes records exactly once if a PostgreSQL transaction commits.
   *
   * @throws `MillraceError` CONFIG_INVALID for invalid options.
   * @example
   * const outbox = client.outbox({ name: 'billing-outbox', database: pool, value: json<Invoice>() })
   * await pool.query(outbox.schema)
   * await outbox.run()
   */
  outbox<K = Data, V = Data>(options: OutboxOptions<K, V>): Outbox<K, V> {
    const whenClosed = (): void => void this.consumers.delete(outbox)
    const outbox: Outbox<K, V> = new Outbox({ client: this, cluster: this.cluster, whenClosed }, options)
    this.consumers.add(outbox)
    return outbox
  }

  /**
   * Creates a member of a group of processes that distribute work among themselves. It joins when `share` is called.
   */
  workGroup(options: WorkGroupOptions): WorkGroup {
    const group: WorkGroup = new WorkGroup(this.cluster, options, () => this.consumers.delete(group))
    this.consumers.add(group)
    return group
  }

  /**
   * Creates a reader of raw batches. It is meant for tools that mirror topics, and other applications should use a
   * consumer. `partitionBytes` limits the bytes that one read returns.
   */
  batchReader(partitionBytes?: number): BatchReader {
    const reader: BatchReader = new BatchReader(this.cluster, () => this.consumers.delete(reader), partitionBytes)
    this.consumers.add(reader)
    return reader
  }

  /**
   * Connects and authenticates now instead of on the first call, so that a wrong address or password is noticed at
   * startup. Failures are retried for `retryTimeoutMs`, which defaults to the client's setting. With 0, each address is
   * tried once.
   */
  async connect({ retryTimeoutMs = this.cluster.options.retryTimeoutMs } = {}): Promise<void> {
    const policy = { ...this.cluster.retryPolicy(), timeoutMs: retryTimeoutMs }
    await withRetries('connect', policy, () => this.cluster.refreshBrokers())
  }

  /**
   * Returns a topic's metadata from the cache that producers and consumers use, fetching it first if it is missing or
   * stale. Rejects with `KafkaError` UNKNOWN_TOPIC_OR_PARTITION if the topic does not exist.
   */
  async metadata(topic: string, options: MetadataOptions = {}): Promise<TopicMetadata> {
    check('client.metadata', METADATA_OPTIONS, options)
    const { cluster } = this
    if (options.create === true && (options.refresh === true || cluster.isStale(topic)))
      return cluster.topicOrNew(topic, cluster.signal)
    return options.refresh === true ? cluster.topicWith(Number.POSITIVE_INFINITY, topic) : cluster.topic(topic)
  }

  /** The cached metadata of a topic, however old it is, or null if the client has none. It sends no request. */
  cachedMetadata(topic: string): TopicMetadata | null {
    return this.cluster.cachedTopic(topic)
  }

  /** The metrics of this client, as plain numbers for a library such as prom-client. It sends no request. */
  metrics(): ClientMetrics {
    const { counts, consumerMemory, requests, lag } = this.cluster.options.telemetry
    const bufferedBytes = [...this.producers].reduce((sum, { stats }) => sum + stats.bufferedBytes, 0)
    return { ...counts, bufferedBytes, ...consumerMemory, requests, lag }
  }

  /** @internal Starts monitoring a worker that is built on this client. The worker must close the monitor. */
  monitorHealth(source: HealthSource): HealthMonitor {
    return new HealthMonitor(this.cluster, source)
  }

  /** Whether the client was created with `openTelemetry`. */
  get isTracing(): boolean {
    return this.cluster.options.tracing !== null
  }

  /**
   * Calls `handle` in a `process` span, and returns the result. For a single record, the span continues the record's
   * trace. For a batch, the span links to the traces of its records. Without the `openTelemetry` option, no span is
   * created.
   *
   * Use this method in loops and batch handlers. `run` creates its spans automatically.
   */
  trace<T>(
    record: ConsumedRecord<unknown, unknown> | readonly ConsumedRecord<unknown, unknown>[],
    handle: () => T,
    options: TraceOptions = {},
  ): T {
    const { tracing } = this.cluster.options
    if (tracing === null) return handle()
    check('client.trace', TRACE_OPTIONS, options)
    if (options.requireParent === true && ![record].flat().some((consumed) => tracing.hasContext(consumed)))
      return handle()
    return tracing.process(options.group, record, handle)
  }

  /**
   * Closes the consumers, flushes the producers, then closes all connections. Never rejects. Afterwards nothing keeps
   * the process running.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    const closeOptions = validOrDefaults('client.close', CLOSE_OPTIONS, options)
    const deadline = this.cluster.world.now() + (closeOptions.timeoutMs ?? 0)
    this.forgetSignal()
    if (this.consumers.size > 0) {
      for (const producer of this.producers) void producer.flush()
      // Close the consumers first, because their running handlers may still need the producers.
      await Promise.all([...this.consumers].map(async (consumer) => consumer.close(closeOptions)))
    }
    const left =
      closeOptions.timeoutMs === undefined ? {} : { timeoutMs: Math.max(0, deadline - this.cluster.world.now()) }
    await Promise.all([...this.producers].map((producer) => producer.close(left)))
    this.admin.close()
    this.cluster.close()
    this.cluster.options.tracing?.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

const MAX_FRAME_BYTES = 128 * 1024 * 1024
const DEFAULTS = {
  clientId: 'millrace',
  connectTimeoutMs: 3_000,
  requestTimeoutMs: 30_000,
  retryTimeoutMs: 30_000,
  metadataMaxAgeMs: 300_000,
}

/**
 * Creates a client for a Millrace or Apache Kafka cluster. It connects when the first call needs it. One client is
 * enough for an application; close it at the end.
 *
 * @throws `MillraceError` CONFIG_INVALID for invalid options.
 * @example
 * const client = createClient({ bootstrap: ['127.0.0.1:9092'] })
 * await client.producer().send({ topic: 'orders', key: 'ada', value: 'first order' })
 * await client.close()
 */
export function createClient(options: ClientOptions): Client {
  if (options?.createSocket === undefined) return createClientIn(PROCESS, options)
  if (!NONE.has(options.tls))
    throw new MillraceError('CONFIG_INVALID', 'createClient: tls does not apply to the sockets of createSocket', {
      fix: 'Call tls.connect in createSocket, and remove the option tls.',
    })
  return createClientIn(withCustomSockets(options.createSocket), options)
}

/** Creates a client with its own clock, timers and sockets, for example in a simulator. */
export function createClientIn(world: ClientWorld, options: ClientOptions): Client {
  check('createClient', CLIENT_OPTIONS, options)
  const { tls, sasl, ...others } = options
  const given = withDefaults(DEFAULTS, others)
  const bootstrap =
    given.discoverBrokers !== undefined && given.bootstrap.length === 0 ? [] : brokerAddresses(given.bootstrap)
  const cluster = {
    ...given,
    ...observability(world, given, bootstrap),
    bootstrap,
    requestTimeoutMs: timerMs(given.requestTimeoutMs),
    maxFrameBytes: MAX_FRAME_BYTES,
    retryBackoffMs: 50,
    retryBackoffMaxMs: 1_000,
    // Some applications pass null, an empty string or PLAINTEXT to disable `tls` or `sasl`.
    tls: tls && !NONE.has(tls) ? tlsConnector(tls === true ? {} : tls) : null,
    authenticator: sasl && !NONE.has(sasl) ? createAuthenticator(sasl) : null,
  }
  return new Client(cluster, options.signal)
}

/** Sets up a client's logging, metrics and tracing. */
function observability(
  world: ClientWorld,
  { clientId, logger, onRequest, openTelemetry, processSpans = 'child' }: ClientOptions & { readonly clientId: string },
  [server]: ClusterOptions['bootstrap'],
): Pick<ClusterOptions, 'world' | 'telemetry' | 'tracing'> {
  const log = logger === undefined ? null : createLog(logger, world, clientId)
  const telemetry = new Telemetry(log, onRequest)
  const tracingOptions = {
    world,
    clientId,
    server,
    processSpans,
    lags: () => telemetry.lag,
    memory: () => telemetry.consumerMemory,
  }
  return {
    world: log === null ? world : withLoggedWarnings(world, log),
    telemetry,
    tracing: openTelemetry === undefined ? null : new Tracing(openTelemetry, tracingOptions),
  }
}
