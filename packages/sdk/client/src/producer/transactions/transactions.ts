import { AsyncLocalStorage } from 'node:async_hooks'
import { argument, ErrorCode, isRetriable, MillraceError } from '@millrace/base'
import { AbortError, ClosedError, KafkaError, SendAllError } from '../../errors.ts'
import { abortSignal } from '../../options.ts'
import { backoff } from '../../retry.ts'
import { isAccessError } from '../../security/authorization-error.ts'
import { type ClientWorld, sleep } from '../../world.ts'
import { type GroupProgress, OpenTransaction, type Transaction, type TransactionRecords } from './transaction.ts'
import type { TransactionalId } from './transactional-id.ts'

const { objectOf, optional, wholeFrom } = argument

/** Options of `producer.transaction`. */
export interface TransactionOptions {
  /** Aborts the transaction, unless its commit has begun. */
  readonly signal?: AbortSignal
  /** How many times the function is retried if the transaction was aborted because of a `retriable` error. Default 0. */
  readonly retries?: number
}

export const TRANSACTION_OPTIONS = objectOf<TransactionOptions>('an options object', {
  signal: optional(abortSignal),
  retries: optional(wholeFrom(0)),
})

/** What the transactions of a producer need from it. */
export interface TransactionParts<K, V> {
  readonly world: ClientWorld
  readonly id: TransactionalId
  readonly records: TransactionRecords<K, V>
  /** Called before the first record. */
  readonly begin: () => void
  /** Fails the records that were not sent yet. */
  readonly discard: (error: () => Error) => void
  /** Resolves when all records have a result. */
  readonly flush: () => Promise<void>
}

/** Record errors that indicate that the transaction is no longer open. */
const NOT_OPEN_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_TXN_STATE,
])
/** Errors that may not affect the next transaction. */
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
  private readonly parts: TransactionParts<K, V>
  /** Resolves when the last transaction has completed. */
  private last: Promise<void> = Promise.resolve()
  private readonly inside = new AsyncLocalStorage<OpenTransaction<K, V>>()
  private current: OpenTransaction<K, V> | null = null
  private closed = false
  /** Consumers whose offsets may be committed, because the coordinator has not responded. */
  private undecided: readonly GroupProgress[] = []

  constructor(parts: TransactionParts<K, V>) {
    this.parts = parts
  }

  /** See `producer.transaction`. */
  async run<T>(work: Work<K, V, T>, { signal, retries = 0 }: TransactionOptions): Promise<T> {
    if (this.inside.getStore()?.isOpen === true)
      throw new MillraceError('REQUEST_REFUSED', 'Transactions of the same producer cannot be nested.', {
        fix: 'Use the open transaction, or another producer with its own transactionalId.',
      })
    const before = this.last
    const { promise, resolve } = Promise.withResolvers<void>()
    this.last = before.then(() => promise)
    try {
      await unlessAborted(before, signal)
      return await this.repeat(work, retries, signal)
    } finally {
      resolve()
    }
  }

  /** Aborts the open transaction, unless its commit has begun, and rejects others. */
  async close(): Promise<void> {
    this.closed = true
    this.current?.break(new ClosedError('the producer was closed during the transaction'))
    await this.last
    this.parts.id.close()
  }

  private async repeat<T>(work: Work<K, V, T>, retries: number, signal: AbortSignal | undefined): Promise<T> {
    const { world } = this.parts
    const consumers = new Set<GroupProgress>()
    for (let tries = 0; ; tries++) {
      try {
        return await this.attempt(work, consumers, signal)
      } catch (error) {
        const isFinal = !isRetriable(error) || isAccessError(error) || isUndecided(error)
        if (tries >= retries || isFinal || this.closed || signal?.aborted === true) {
          if (isUndecided(error) && this.parts.id.isUndecided) this.undecided = [...consumers]
          else for (const consumer of consumers) consumer.aborted()
          throw error
        }
        await sleep(world, backoff({ ...RETRY, world }, tries))
      }
    }
  }

  /** Adds the consumers of the transaction to `consumers`. */
  private async attempt<T>(
    work: Work<K, V, T>,
    consumers: Set<GroupProgress>,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    if (this.closed) throw new ClosedError('the producer was closed')
    this.settle(await this.parts.id.begin())
    this.parts.begin()
    const transaction = new OpenTransaction(this.parts.records)
    const stop = (): void => transaction.break(new AbortError('the transaction', signal as AbortSignal))
    this.current = transaction
    signal?.addEventListener('abort', stop, { once: true })
    if (signal?.aborted === true) stop()
    try {
      const result = await Promise.race([this.prepare(transaction, work), transaction.broken])
      await this.commit()
      for (const consumer of transaction.consumers) consumer.committed()
      return result
    } catch (error) {
      for (const consumer of transaction.consumers) consumers.add(consumer)
      // An error with `maybeCommitted` that the function throws is about a transaction of another producer.
      throw this.parts.id.isUndecided ? error : await this.abort(transaction, error)
    } finally {
      this.current = null
      signal?.removeEventListener('abort', stop)
    }
  }

  /** Notifies the consumers of the previous transaction's outcome; see `TransactionalId.begin`. */
  private settle(isCommitted: boolean | null): void {
    if (isCommitted === null) return
    const consumers = this.undecided
    this.undecided = []
    if (isCommitted) for (const consumer of consumers) consumer.committed()
    else if (consumers.length > 0) {
      for (const consumer of consumers) consumer.aborted()
      // The records of this transaction are redelivered, too, after those of the previous one.
      throw Object.assign(this.parts.id.timedOut(), { retriable: false })
    }
  }

  /** Everything up to the commit. */
  private async prepare<T>(transaction: OpenTransaction<K, V>, work: Work<K, V, T>): Promise<T> {
    const result = await this.inside.run(transaction, async () => work(transaction))
    // It may have been aborted long ago: another one can be open now.
    if (transaction.failure !== null) throw transaction.failure
    transaction.seal()
    const offsets = [...transaction.consumers].map((consumer) => consumer.offsets())
    const committing = offsets.filter((one) => one.offsets.length > 0).map((one) => this.parts.id.commitOffsets(one))
    await Promise.all([this.parts.flush(), ...committing])
    if (transaction.failure !== null) throw transaction.failure
    return result
  }

  private async commit(): Promise<void> {
    const { id } = this.parts
    try {
      if (await id.end('commit')) return
    } catch (error) {
      if (!id.isUndecided) throw error
      // Running the function again could write everything twice.
      throw Object.defineProperties(error as Error, { maybeCommitted: { value: true }, retriable: { value: false } })
    }
    throw id.timedOut()
  }

  /** Resolves with the error to report. An abort that could not be delivered is retried before the next transaction. */
  private async abort(transaction: OpenTransaction<K, V>, cause: unknown): Promise<unknown> {
    const { id, discard, flush } = this.parts
    transaction.seal()
    transaction.fail(cause as Error)
    discard(() => new MillraceError('REQUEST_REFUSED', 'the record was not sent, because its transaction was aborted'))
    await flush()
    try {
      await id.end('abort')
    } catch (error) {
      if (error instanceof KafkaError && error.code === ErrorCode.PRODUCER_FENCED) return error
    }
    const code = codeOf(cause)
    if (NOT_OPEN_ERRORS.has(code)) return id.timedOut(cause)
    return TRANSIENT_ERRORS.has(code) ? Object.assign(cause as Error, { retriable: true }) : cause
  }
}

/** Whether the cluster may have committed the transaction. */
function isUndecided(error: unknown): boolean {
  return (error as { readonly maybeCommitted?: boolean } | null)?.maybeCommitted === true
}

/** The broker's code of an error or, for several records, of the first one; -1 for other errors. */
function codeOf(error: unknown): number {
  const first = error instanceof SendAllError ? error.cause : error
  return first instanceof KafkaError ? first.code : -1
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
