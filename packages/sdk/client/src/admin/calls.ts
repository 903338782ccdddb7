import { ErrorCode, isRetriable } from '@millrace/base'
import type { Api } from '@millrace/protocol'
import { closingSignal } from '../closing.ts'
import type { ErrorFields } from '../cluster/check-response.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { ConnectionPool } from '../cluster/connection-pool.ts'
import type { Connection, Versioned } from '../cluster/connection.ts'
import type { OffsetOptions } from '../cluster/list-offsets.ts'
import { AbortError, ClosedError, ConnectionError, KafkaError, TimeoutError } from '../errors.ts'
import { withRetries, type RetryPolicy } from '../retry.ts'
import { type Outcome, toChangeOutcome, unwrapOne } from './outcomes.ts'

/** Per-call options, which every admin method takes as its last argument. */
export interface CallOptions {
  /**
   * Aborts the call, which then rejects with `AbortError`. A change that was already requested may still be applied.
   */
  readonly signal?: AbortSignal
  /**
   * The overall timeout of the call, including retries. If it is omitted, retriable errors are retried for the client's
   * `retryTimeoutMs`.
   */
  readonly timeoutMs?: number
}

/** Runs admin calls with their timeout and abort signal. */
export class AdminCalls {
  readonly cluster: Cluster
  readonly pool: ConnectionPool

  constructor(cluster: Cluster, pool: ConnectionPool) {
    this.cluster = cluster
    this.pool = pool
  }

  /**
   * Runs `work` as one admin call. Rejects with `AbortError` if `signal` is aborted first, or with `TimeoutError` if
   * `work` takes longer than `timeoutMs`.
   */
  async run<T>(options: CallOptions, work: (call: AdminCall) => Promise<T>): Promise<T> {
    const { signal, timeoutMs } = options
    if (signal === undefined && timeoutMs === undefined) return work(new AdminCall(this, this.cluster.retryPolicy()))
    const ending = new AbortController()
    if (signal?.aborted === true) throw new AbortError('the call was not started', signal)
    const abort = (): void => ending.abort(new AbortError('the call was cancelled', signal as AbortSignal))
    signal?.addEventListener('abort', abort, { once: true })
    const late = (): void =>
      ending.abort(new TimeoutError(`the call did not complete within ${timeoutMs} ms (timeoutMs)`))
    const timer = timeoutMs === undefined ? undefined : this.cluster.world.after(timeoutMs, late)
    const retryPolicy = this.cluster.retryPolicy(closingSignal(ending, this.cluster.signal))
    try {
      const limited = timeoutMs === undefined ? retryPolicy : { ...retryPolicy, timeoutMs, setting: 'timeoutMs' }
      return await work(new AdminCall(this, limited))
    } catch (error) {
      throw ending.signal.aborted ? ending.signal.reason : error
    } finally {
      timer?.cancel()
      signal?.removeEventListener('abort', abort)
    }
  }

  /** Runs an admin call that repeats `attempt` until it succeeds. */
  retry<T>(options: CallOptions, what: string, attempt: (call: AdminCall) => Promise<T>): Promise<T> {
    return this.run(options, (call) => call.retry(what, () => attempt(call)))
  }
}

/** The extra time to wait for a response after the controller's own timeout has expired. */
const RESPONSE_SLACK_MS = 5_000

/** One call: sends its requests, and retries them until it succeeds, times out or is aborted. */
export class AdminCall {
  readonly cluster: Cluster
  readonly pool: ConnectionPool
  readonly retryPolicy: RetryPolicy
  /** The errors of requests that were never sent. */
  private readonly unsent = new WeakSet<Error>()

  constructor({ cluster, pool }: AdminCalls, retryPolicy: RetryPolicy) {
    this.cluster = cluster
    this.pool = pool
    this.retryPolicy = retryPolicy
  }

  /** The broker-side timeout of a change. */
  get requestTimeoutMs(): number {
    return this.cluster.options.requestTimeoutMs
  }

  /**
   * Runs `attempt` with retries. The brokers and the controller are looked up again before each retry, because they may
   * have changed.
   */
  retry<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    return withRetries(what, this.retryPolicy, async (tries) => {
      if (tries > 0) await this.cluster.refreshBrokers().catch(() => undefined)
      return attempt()
    })
  }

  /**
   * Processes several items. `attempt` returns an outcome for each item that it is given; those with retriable errors
   * are retried. A failed item does not affect the others. Rejects only if the call was aborted or the client closed.
   */
  async runBatch<I, R>(
    what: string,
    items: readonly I[],
    attempt: (open: readonly I[]) => Promise<readonly Outcome<R>[]>,
  ): Promise<readonly Outcome<R>[]> {
    const outcomes = new Map<number, Outcome<R>>()
    const isOpen = (at: number): boolean => !outcomes.has(at) || isRetriable(outcomes.get(at))
    if (items.length === 0) return []
    try {
      await this.retry(what, async () => {
        const open = [...items.keys()].filter(isOpen)
        const found = await attempt(open.map((at) => items[at] as I))
        for (const [index, at] of open.entries()) outcomes.set(at, found[index] as Outcome<R>)
        const failure = found.find(isRetriable)
        if (failure !== undefined) throw failure
      })
    } catch (error) {
      for (const at of items.keys())
        if (isRetriable(error) ? !outcomes.has(at) : isOpen(at)) outcomes.set(at, error as Error)
    }
    if (this.retryPolicy.signal.aborted) throw new ClosedError(`${what}: the client was closed`)
    return items.map((_, at) => outcomes.get(at) as Outcome<R>)
  }

  /**
   * Like `runBatch`, for changes. If a response is lost, a retry may fail because the change was already applied.
   * `isDone` recognizes such errors, which then count as success.
   */
  async runMutations<I>(
    what: string,
    items: readonly I[],
    attempt: (open: readonly I[]) => Promise<readonly Outcome<void>[]>,
    isDone: ErrorCode | ((error: KafkaError, item: I) => Promise<boolean>),
  ): Promise<readonly Outcome<void>[]> {
    const uncertain = new Set<I>()
    const done = typeof isDone === 'function' ? isDone : async ({ code }: KafkaError) => code === isDone
    return this.runBatch(what, items, async (open) => {
      const outcomes = await attempt(open).catch((error: unknown) => {
        const isLost = error instanceof ConnectionError || error instanceof TimeoutError
        if (isLost && !this.unsent.has(error)) for (const item of open) uncertain.add(item)
        throw error
      })
      return Promise.all(
        outcomes.map(async (outcome, at) => {
          const item = open[at] as I
          if (!(outcome instanceof KafkaError)) return outcome
          if (uncertain.has(item) && (await done(outcome, item))) return
          if (outcome.code === ErrorCode.REQUEST_TIMED_OUT) uncertain.add(item)
          return outcome
        }),
      )
    })
  }

  /** Like `runMutations`, for a single request to the controller. Rejects with its error. */
  async mutate<Q, R extends ErrorFields>(what: string, api: Api<Q, R>, request: Q, isDone: ErrorCode): Promise<void> {
    const attempt = async () => [toChangeOutcome(await this.sendToController(api, request), what)]
    unwrapOne(await this.runMutations(what, [request], attempt, isDone))
  }

  /**
   * Returns the error, to be stored as the outcome of a single item. If the whole call was aborted, throws the error
   * instead.
   */
  toItemError(error: Error): Error {
    if (this.retryPolicy.signal.aborted) throw error
    return error
  }

  /**
   * Connects to a broker. Rejects if the call was aborted in the meantime, so that a call that has already failed makes
   * no changes.
   */
  async connection(broker: number): Promise<Connection> {
    const connection = await this.cluster.broker(this.pool, broker).catch((error: Error) => this.notSent(error))
    if (this.retryPolicy.signal.aborted) throw new ClosedError('the call was aborted')
    return connection
  }

  private notSent(error: Error): never {
    this.unsent.add(error)
    throw error
  }

  async sendToController<Q, R>(api: Api<Q, R>, request: Versioned<Q>): Promise<R> {
    const { cluster } = this
    if (!cluster.brokerIds.includes(cluster.controller))
      await cluster.refreshBrokers().catch((error: Error) => this.notSent(error))
    const connection = await this.connection(cluster.controller)
    requireApi(connection, api)
    return connection.send(api, request, this.requestTimeoutMs + RESPONSE_SLACK_MS)
  }

  async sendToBroker<Q, R>(id: number, api: Api<Q, R>, request: Versioned<Q>, timeoutMs?: number): Promise<R> {
    if (!this.cluster.brokerIds.includes(id)) await this.cluster.refreshBrokers()
    const connection = await this.connection(id)
    requireApi(connection, api)
    return connection.sendPromptly(api, request, timeoutMs)
  }

  /** Sends a request to any broker, moving on to the next one after `timeoutMs`. */
  sendToAny<Q, R>(api: Api<Q, R>, request: Versioned<Q>, timeoutMs = this.requestTimeoutMs): Promise<R> {
    return this.cluster.sendToAny(api, request, { pool: this.pool, timeoutMs })
  }
}

/** Returns the options for this call's offset lookups. */
export function offsetOptions({ pool, retryPolicy }: AdminCall): OffsetOptions {
  return { pool, committedOnly: false, signal: retryPolicy.signal, timeoutMs: retryPolicy.timeoutMs }
}

function requireApi<Q, R>(connection: Connection, api: Api<Q, R>): void {
  if (connection.supports(api)) return
  throw new KafkaError(
    ErrorCode.UNSUPPORTED_VERSION,
    api.name,
    'the brokers of this cluster do not support this request',
  )
}
