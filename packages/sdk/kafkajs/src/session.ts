import { type Client, createClient } from '@millrace/client'
import { type ClientWorld, createClientIn, PROCESS, sleep } from '@millrace/client/internal'
import { clientOptions, type KafkaConfig } from './config.ts'
import { toKafkaJSError } from './error-mapping.ts'
import { KafkaJSError, KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from './errors.ts'
import { commonEvents, Emitter, type Role } from './events.ts'
import type { Logger } from './logger.ts'
import { requestListener } from './request-events.ts'
import { numberOption, resolveRetry, type Retry, retryBudgetMs, type RetryOptions, retryTime } from './retry.ts'
import { fallbackTracing } from './tracing.ts'
import type { TransactionOffsets } from './transaction-offsets.ts'

/** What a `Kafka` passes to the objects that it creates. */
export interface KafkaContext {
  readonly config: KafkaConfig
  readonly logger: Logger
  readonly transactionOffsets: TransactionOffsets
  /** Whether an external tracer instruments the producer, consumer or admin client. */
  readonly hasTracer?: boolean
  /** The clock, timers and sockets of a simulator. Default: those of this process. */
  readonly world?: ClientWorld
}

export interface SessionOptions {
  readonly role: Role
  /** The event names that listeners may subscribe to. Default: `CommonEvents`. */
  readonly events?: Readonly<Record<string, string>>
  readonly retry?: RetryOptions | undefined
  readonly metadataMaxAge?: number | undefined
  readonly rackId?: string | undefined
}

/**
 * The minimum retry timeout. Lookups need retries even on a healthy cluster, such as while a topic is created or a
 * coordinator loads.
 */
const MIN_RETRY_MS = 3_000
const NAMESPACES = { producer: 'Producer', consumer: 'Consumer', admin: 'Admin' }

/** The native client of one producer, consumer or admin client, from `connect` to `disconnect`. */
export class Session {
  readonly logger: Logger
  readonly emitter: Emitter
  readonly retry: Retry
  readonly world: ClientWorld
  private readonly context: KafkaContext
  private readonly options: SessionOptions
  private current: Client | null = null
  /** The value that the `connectionsLost` metric had at the last successful `connect`, or null while disconnected. */
  private lostAtConnect: number | null = null
  /** Ends the retries of `connect`. */
  private disconnecting = new AbortController()
  private closed: Promise<unknown> = Promise.resolve()

  constructor(context: KafkaContext, options: SessionOptions) {
    this.context = context
    this.options = options
    this.world = context.world ?? PROCESS
    this.logger = context.logger.namespace(NAMESPACES[options.role])
    const { logger, world } = this
    this.emitter = new Emitter(options.role, options.events ?? commonEvents(options.role), { logger, world })
    this.retry = resolveRetry(context.config.retry, options.retry)
  }

  /** The native client, which is created on first use and again after `disconnect`. */
  get client(): Client {
    return (this.current ??= this.createClient())
  }

  get transactionOffsets(): TransactionOffsets {
    return this.context.transactionOffsets
  }

  get isConnected(): boolean {
    return this.lostAtConnect !== null
  }

  /**
   * Connects to the cluster. Repeated calls must be cheap, because applications call `connect` before every send. They
   * must also detect an outage, because applications use `connect` as a health check. So a repeated call sends a
   * request only if a connection has been lost.
   */
  async connect(): Promise<void> {
    if (this.lostAtConnect !== this.client.metrics().connectionsLost) await this.reachCluster()
    this.emitter.emit(`${this.options.role}.connect`)
  }

  async disconnect(): Promise<void> {
    this.closed = Promise.all([this.closed, this.current?.close()]).then(() => undefined)
    this.current = null
    this.lostAtConnect = null
    this.disconnecting.abort()
    this.disconnecting = new AbortController()
    await this.closed
    this.emitter.emit(`${this.options.role}.disconnect`)
  }

  /** Resolves in the next turn of the event loop. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => void this.world.afterReading(resolve))
  }

  /** Calls `run` with the native client, and converts a failure to a KafkaJS error. */
  async call<T>(run: (client: Client) => Promise<T>): Promise<T> {
    try {
      return await run(this.client)
    } catch (error) {
      throw this.failure(error)
    }
  }

  /**
   * Converts a call's error to a KafkaJS error. A retriable error is wrapped in `KafkaJSNumberOfRetriesExceeded`,
   * because the native client throws it only after exhausting its retries.
   */
  failure(error: unknown): Error {
    const translated = toKafkaJSError(error)
    if (translated === error || !(translated instanceof KafkaJSError && translated.retriable)) return translated
    const retryCount = this.retry.retries
    return new KafkaJSNumberOfRetriesExceeded(translated, { retryCount, retryTime: retryTime(this.retry, retryCount) })
  }

  private async reachCluster(): Promise<void> {
    const { client, retry } = this
    const { signal } = this.disconnecting
    for (let retryCount = 0; ; retryCount++) {
      try {
        await client.connect({ retryTimeoutMs: 0 })
        if (client === this.current) this.lostAtConnect = client.metrics().connectionsLost
        return
      } catch (error) {
        const { message, retriable } = toKafkaJSError(error) as KafkaJSError
        if (signal.aborted) throw new KafkaJSNonRetriableError('disconnect() was called before connect() completed')
        const backoffMs = retryTime(retry, retryCount)
        this.logger.error(`Failed to connect: ${message}`, { retryCount, retryTime: backoffMs })
        if (!retriable || retryCount >= retry.retries) throw this.failure(error)
        // Use a derived signal, because Node warns when one signal has many listeners.
        await sleep(this.world, backoffMs, AbortSignal.any([signal]))
      }
    }
  }

  private createClient(): Client {
    const { config, world, hasTracer = false } = this.context
    const { role, metadataMaxAge, rackId } = this.options
    const openTelemetry = hasTracer ? null : fallbackTracing(config.openTelemetry)
    try {
      const shared = clientOptions(config, this.logger)
      const options = {
        ...shared,
        retryTimeoutMs: Math.max(MIN_RETRY_MS, retryBudgetMs(this.retry)),
        // Enforce a minimum, because the native client refreshes at this interval even while idle.
        metadataMaxAgeMs: Math.max(100, numberOption('metadataMaxAge', metadataMaxAge, 300_000)),
        rack: rackId || undefined,
        onRequest: requestListener(this, role, shared.clientId),
        ...(openTelemetry && { openTelemetry }),
      }
      return world === undefined ? createClient(options) : createClientIn(world, options)
    } catch (error) {
      throw toKafkaJSError(error)
    }
  }
}
