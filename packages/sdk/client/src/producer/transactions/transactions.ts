import { AsyncLocalStorage } from 'node:async_hooks'
import { argument, ErrorCode, isRetriable, MillraceError } from '@millrace/base'
import { AbortError, ClosedError, KafkaError, SendAllError } from '../../errors.ts'
import { misuseError, scopeOf } from '../../failure-scope.ts'
import { abortSignal } from '../../options.ts'
import { backoff } from '../../retry.ts'
import { AuthorizationError } from '../../security/authorization-error.ts'
import { type ClientWorld, sleep } from '../../world.ts'
import { type GroupProgress, OpenTransaction, type Transaction, type TransactionRecords } from './transaction.ts'
import type { TransactionalId } from './transactional-id.ts'

const { objectOf, optional, integerAtLeast } = argument

/** Options of `producer.transaction`. */
export interface TransactionOptions {
  /** Aborts the transaction, unless its commit has begun. */
  readonly signal?: AbortSignal
  /**
   * How many times the function is retried if the transaction was aborted because of a `retriable` error. Default 0.
   */
  readonly retries?: number
}

export const TRANSACTION_OPTIONS = objectOf<TransactionOptions>('an options object', {
  signal: optional(abortSignal),
  retries: optional(integerAtLeast(0)),
})

export interface TransactionDeps<K, V> {
  readonly world: ClientWorld
  readonly id: TransactionalId
  readonly records: TransactionRecords<K, V>
  /** Called before the first record of each transaction. */
  readonly begin: () => void
  /** Fails the records that were not sent yet. */
  readonly discard: (error: () => Error) => void
  /** Resolves when all records have a result. */
  readonly flush: () => Promise<void>
}

/** If a record fails with one of these errors, its transaction is no longer open. */
const NOT_OPEN_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_TXN_STATE,
])
/** The errors after which a new transaction may succeed. */
const TRANSIENT_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
])
const RETRY = { backoffMs: 50, backoffMaxMs: 1_000 }

type Work<K, V, T> = (transaction: Transaction<K, V>) => T | Promise<T>

/** Runs the transactions of a producer sequentially. */
export class Transactions<K, V> {
  private readonly deps: TransactionDeps<K, V>
  /** Resolves when the last transaction has completed. */
  private last: Promise<void> = Promise.resolve()
  /** The latest `becomeReady` call. It keeps running even if its caller gives up. */
  private ready: Promise<void> = Promise.resolve()
  private readonly inside = new AsyncLocalStorage<OpenTransaction<K, V>>()
  private current: OpenTransaction<K, V> | null = null
  private closed = false
  /** The consumers whose offsets are in a transaction with an unknown outcome. */
  private undecided: readonly GroupProgress[] = []
  /** The error that reported the transaction whose outcome is still unknown. */
  private undecidedError: Error | null = null
  /** Whether a transaction committed, by the error with which it was rejected. */
  private readonly outcomes = new WeakMap<Error, boolean>()

  constructor(deps: TransactionDeps<K, V>) {
    this.deps = deps
  }

  /** See `producer.transaction`. */
  async run<T>(work: Work<K, V, T>, { signal, retries = 0 }: TransactionOptions): Promise<T> {
    if (this.inside.getStore()?.isOpen === true)
      throw misuseError(
        'Transactions of the same producer cannot be nested.',
        'Use the open transaction, or another producer with its own transactionalId.',
      )
    const before = this.last
    const { promise, resolve } = Promise.withResolvers<void>()
    this.last = before.then(() => promise)
    try {
      await unlessAborted(before, signal)
      return await this.runWithRetries(work, retries, signal)
    } catch (error) {
      if (error instanceof Error && !isUndecided(error)) this.outcomes.set(error, false)
      throw error
    } finally {
      resolve()
    }
  }

  /** Whether the transaction of this error did not commit, even if its cause is the unknown outcome of another. */
  hasAborted(error: unknown): boolean {
    return this.outcomes.get(error as Error) === false
  }

  /** Finds out whether the transaction of this error committed. Resolves with undefined if that is impossible. */
  async resolve(error: Error, signal: AbortSignal | undefined): Promise<boolean | undefined> {
    const { world } = this.deps
    for (let tries = 0; this.undecidedError === error; tries++)
      try {
        // Every transaction, even an empty one, begins by finding out how the previous one ended.
        await unlessAborted(
          this.run(() => undefined, {}),
          signal,
        )
      } catch (cause) {
        if (!isRetriable(cause)) break
        await sleep(world, backoff({ ...RETRY, world }, tries), signal)
      }
    return this.outcomes.get(error)
  }

  /** Aborts the open transaction, unless its commit has begun, and rejects all later transactions. */
  async close(): Promise<void> {
    this.closed = true
    this.current?.break(new ClosedError('the producer was closed during the transaction'))
    await this.last
    this.deps.id.close()
  }

  private async runWithRetries<T>(work: Work<K, V, T>, retries: number, signal: AbortSignal | undefined): Promise<T> {
    const { world } = this.deps
    const consumers = new Set<GroupProgress>()
    for (let tries = 0; ; tries++) {
      try {
        return await this.attempt(work, consumers, signal)
      } catch (error) {
        const isFinal = !isRetriable(error) || scopeOf(error) === 'process'
        if (tries >= retries || isFinal || this.closed || signal?.aborted === true) {
          if (isUndecided(error) && this.deps.id.state.isUndecided) this.undecided = [...consumers]
          else for (const consumer of consumers) consumer.aborted()
          throw error
        }
        await sleep(world, backoff({ ...RETRY, world }, tries))
      }
    }
  }

  /** Runs the transaction once. Each consumer whose offsets are part of the transaction is added to `consumers`. */
  private async attempt<T>(
    work: Work<K, V, T>,
    consumers: Set<GroupProgress>,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    const { id, records } = this.deps
    this.throwIfClosedOrAborted(signal)
    this.ready = this.becomeReady()
    // Ignore the abort signal while the outcome of the previous transaction is unknown. If that transaction turns out
    // to be aborted, its consumers are rewound, and that must not happen after this call has returned.
    await unlessAborted(this.ready, this.undecided.length === 0 ? signal : undefined)
    this.throwIfClosedOrAborted(signal)
    this.deps.begin()
    const transaction = new OpenTransaction(id.state, records)
    const stop = (): void => transaction.break(new AbortError('the transaction', signal as AbortSignal))
    this.current = transaction
    signal?.addEventListener('abort', stop, { once: true })
    try {
      const result = await Promise.race([this.prepare(transaction, work), transaction.broken])
      this.checkIntact(transaction)
      await this.commit(transaction)
      for (const consumer of transaction.consumers) consumer.committed()
      return result
    } catch (error) {
      for (const consumer of transaction.consumers) consumers.add(consumer)
      // Abort unless this transaction may have committed. Check the state rather than the error's `maybeCommitted`,
      // because the application's function may have thrown an error from another producer.
      throw id.state.isUndecided || this.isUnresolvable(transaction.consumers.size)
        ? error
        : await this.abort(transaction, error)
    } finally {
      this.current = null
      signal?.removeEventListener('abort', stop)
    }
  }

  private throwIfClosedOrAborted(signal: AbortSignal | undefined): void {
    if (this.closed) throw new ClosedError('the producer was closed')
    if (signal?.aborted === true) throw new AbortError('the transaction', signal)
  }

  /** Ends the previous transaction, and gets an epoch for the next one. */
  private async becomeReady(): Promise<void> {
    await this.ready.catch(() => undefined)
    this.notifyOutcome(await this.deps.id.end())
    await this.deps.id.acquireEpoch()
  }

  /** If the previous transaction's outcome was unknown until now, tells its consumers whether it committed. */
  private notifyOutcome(isCommitted: boolean): void {
    if (this.undecidedError !== null && !this.isUnresolvable(this.undecided.length))
      this.outcomes.set(this.undecidedError, isCommitted)
    this.undecidedError = null
    const consumers = this.undecided
    this.undecided = []
    if (isCommitted) for (const consumer of consumers) consumer.committed()
    else if (consumers.length > 0) {
      for (const consumer of consumers) consumer.aborted()
      // The previous transaction was aborted, so its consumers have rewound. Fail the transaction that is about to
      // start too, because its input records will be delivered again.
      throw Object.assign(this.deps.id.timedOut(), { retriable: false })
    }
  }

  /** Runs the application's function, then flushes its records and offsets, ready for the commit. */
  private async prepare<T>(transaction: OpenTransaction<K, V>, work: Work<K, V, T>): Promise<T> {
    const result = await this.inside.run(transaction, async () => work(transaction))
    // Stop if this transaction was aborted while the application's function ran. The steps below could otherwise affect
    // a newer transaction.
    transaction.signal.throwIfAborted()
    // If a batch has failed, its error may not have been reported yet, because `sendAll` first waits for all its other
    // records. Flush to get that error.
    if (!transaction.isOpen) await this.deps.flush()
    this.checkIntact(transaction)
    this.deps.id.state.moveTo('flushing')
    const offsets = [...transaction.consumers].map((consumer) => consumer.offsets())
    const committing = offsets
      .filter((source) => source.offsets.length > 0)
      .map((source) => this.deps.id.commitOffsets(source))
    await Promise.all([this.deps.flush(), ...committing])
    return result
  }

  private checkIntact(transaction: OpenTransaction<K, V>): void {
    transaction.signal.throwIfAborted()
    this.deps.id.checkWritable()
  }

  /**
   * Whether the application must be told that the outcome is lost. A transaction with offsets counts as aborted
   * instead, so that its consumers continue after a restore of the cluster.
   */
  private isUnresolvable(consumerCount: number): boolean {
    return this.deps.id.state.isOutcomeLost && consumerCount === 0
  }

  private async commit({ consumers }: OpenTransaction<K, V>): Promise<void> {
    const { id } = this.deps
    try {
      if (await id.end()) return
    } catch (error) {
      if (!id.state.isUndecided) throw error
      this.undecidedError = toUndecided(error as Error)
      throw this.undecidedError
    }
    if (!this.isUnresolvable(consumers.size)) throw id.timedOut()
    const why = 'the response to the commit was lost, and the coordinator cannot tell whether the transaction committed'
    throw toUndecided(new KafkaError(ErrorCode.INVALID_TXN_STATE, `transactionalId ${id.transactionalId}`, why))
  }

  /**
   * Aborts the transaction, and resolves with the error to report. A failed abort is retried before the next
   * transaction.
   */
  private async abort(transaction: OpenTransaction<K, V>, thrown: unknown): Promise<unknown> {
    const { id, discard, flush } = this.deps
    // Remember whether the transaction was still healthy. If it was, a stale-epoch error in `thrown` must come from a
    // different producer, and does not mean that this transaction timed out.
    const wasIntact = transaction.isOpen
    transaction.fail(thrown as Error)
    discard(() => new MillraceError('REQUEST_REFUSED', 'the record was not sent, because its transaction was aborted'))
    await flush()
    try {
      await id.end()
    } catch (error) {
      if (error instanceof KafkaError && error.code === ErrorCode.PRODUCER_FENCED) return error
    }
    const cause = isConsequence(thrown) ? transaction.failure : thrown
    const errors = recordErrors(cause)
    if (!errors.every(isTransient)) return cause
    if (errors.some((error) => NOT_OPEN_ERRORS.has(errorCode(error)))) return wasIntact ? cause : id.timedOut(cause)
    return isRetriable(cause) ? cause : Object.assign(cause as Error, { retriable: true })
  }
}

/**
 * Returns a copy of an error that stands for one transaction with an unknown outcome. The original may be shared by all
 * calls that used a connection. The copy is not retriable, because a second run could write everything twice.
 */
function toUndecided(error: Error): Error {
  const copy = error instanceof AuthorizationError ? error.with({}) : new Error(error.message)
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error) as object)
  const { stack: _, ...properties } = Object.getOwnPropertyDescriptors(error)
  Object.defineProperties(copy, { ...properties, maybeCommitted: { value: true } })
  return Object.assign(copy, { stack: error.stack ?? '', retriable: false })
}

/** Whether the cluster may have committed the transaction. */
export function isUndecided(error: unknown): error is Error {
  return (error as { readonly maybeCommitted?: boolean } | null)?.maybeCommitted === true
}

/** Unpacks a `SendAllError` into the errors of its failed records. Any other error is returned as a list of one. */
function recordErrors(error: unknown): readonly unknown[] {
  return error instanceof SendAllError ? error.outcomes.filter((outcome) => outcome instanceof Error) : [error]
}

/** Returns the Kafka error code, or -1 if the error did not come from a broker. */
function errorCode(error: unknown): number {
  return error instanceof KafkaError ? error.code : -1
}

function isTransient(error: unknown): boolean {
  return isRetriable(error) || TRANSIENT_ERRORS.has(errorCode(error)) || NOT_OPEN_ERRORS.has(errorCode(error))
}

/**
 * Whether the error merely follows from an earlier error in the transaction. If so, the earlier error determines
 * whether to retry.
 */
function isConsequence(error: unknown): boolean {
  return recordErrors(error).every((cause) => errorCode(cause) === ErrorCode.TRANSACTION_ABORTABLE)
}

/** Awaits the promise, but rejects immediately when the signal is aborted. */
async function unlessAborted(promise: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
  if (signal === undefined) return promise
  const { promise: aborted, reject } = Promise.withResolvers<never>()
  const stop = (): void => reject(new AbortError('the transaction', signal))
  signal.addEventListener('abort', stop, { once: true })
  if (signal.aborted) stop()
  try {
    await Promise.race([promise, aborted])
  } finally {
    signal.removeEventListener('abort', stop)
  }
}

export function outsideOfTransaction(): MillraceError {
  return misuseError(
    'A producer with a transactionalId sends only in transactions.',
    'Use producer.transaction(async (tx) => { await tx.send(record) }), or a producer without transactionalId.',
  )
}
