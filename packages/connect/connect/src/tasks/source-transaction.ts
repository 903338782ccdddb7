import { ErrorCode } from '@millrace/base'
import {
  KafkaError,
  type Producer,
  type ProducerRecord,
  SendAllError,
  type SentRecord,
  type Transaction,
} from '@millrace/client'
import type { ErrorHandling } from './error-handling.ts'
import { isRejection } from './record-faults.ts'
import {
  convertInBatches,
  type ConvertedBatch,
  type DeliveryDeps,
  Positions,
  waitForCapacity,
} from './source-delivery.ts'
import type { SourceItem } from './source-loop.ts'

/**
 * The records and offsets that a source task commits together.
 *
 * A rejected record aborts the producer's transaction. To skip that record, all the other records must be resent in a
 * new transaction. So with `errors.tolerance=all`, the records are kept in memory until the commit. The records of a
 * single poll are always kept. Those of several polls are kept only if the task has enough memory.
 */
export class SourceTransaction {
  readonly positions = new Positions()
  private readonly deps: DeliveryDeps
  private attempt: Attempt
  /** The records written so far, kept in case they must be resent. Null if rejected records cannot be skipped. */
  private retained: (readonly ProducerRecord[])[] | null
  private retainedBytes = 0
  private wasRewritten = false

  static async begin(deps: DeliveryDeps): Promise<SourceTransaction> {
    return new SourceTransaction(deps, await beginAttempt(deps.producer, deps.fail))
  }

  private constructor(deps: DeliveryDeps, attempt: Attempt) {
    this.deps = deps
    this.attempt = attempt
    this.retained = deps.errors.toleratesAll ? [] : null
  }

  /**
   * Whether to commit before the usual boundary. This is the case if the records kept for resending have reached the
   * memory limit, or have already been resent once.
   */
  get shouldEnd(): boolean {
    return this.wasRewritten || this.isFull
  }

  async write(items: readonly SourceItem[]): Promise<void> {
    if (this.isFull) this.retained = null
    for await (const part of convertInBatches(items, this.deps)) {
      await waitForCapacity(part.bytes, this.deps)
      this.positions.addAll(part.positions.all)
      const sending = this.send(part)
      // If records may have to be resent, send one batch at a time. Otherwise a later batch could overtake the resent
      // records.
      if (this.retained !== null) await sending
      else sending.catch(() => undefined)
    }
  }

  /**
   * Writes the records that store the source offsets, and commits the transaction. Resolves with the partition and
   * offset of each of those records.
   */
  async commit(offsets: readonly ProducerRecord[]): Promise<readonly SentRecord[]> {
    const sending = this.attempt.transaction.sendAll(offsets)
    // If sending fails, the commit fails too and reports the error.
    sending.catch(() => undefined)
    await this.attempt.commit()
    return sending
  }

  abort(): Promise<void> {
    return this.attempt.abort()
  }

  private get isFull(): boolean {
    return this.retainedBytes > this.deps.budget.bytesPerTask
  }

  private async send({ records, bytes }: ConvertedBatch): Promise<void> {
    try {
      const written = await this.sendOrSkip(records)
      this.deps.written(written.length)
      if (this.retained === null) return
      this.retained.push(written)
      this.retainedBytes += bytes
    } catch (error) {
      // Fail the transaction now rather than at commit time.
      this.attempt.fail(error)
      throw error
    } finally {
      this.deps.budget.release(bytes)
    }
  }

  /** Sends records, skipping rejected ones if allowed. Resolves with the records that were written. */
  private async sendOrSkip(records: readonly ProducerRecord[]): Promise<readonly ProducerRecord[]> {
    const { errors } = this.deps
    let left = records
    let splits = 0
    for (let earlier: readonly (readonly ProducerRecord[])[] = []; ; earlier = await this.restart()) {
      let isRewriting = true
      try {
        for (const part of earlier) await this.attempt.transaction.sendAll(part)
        isRewriting = false
        await this.attempt.transaction.sendAll(left)
        return left
      } catch (error) {
        if (this.retained === null && errors.toleratesAll) throw tooLargeToSkip(error)
        if (hasRejection(error) && !isRewriting) left = withoutRejected(left, error, errors)
        else if (this.retained === null || !isAbortedBySplit(error) || ++splits > MAX_SPLITS) throw error
      }
    }
  }

  /** Replaces the producer's transaction with a new one, and resolves with the records to write again. */
  private async restart(): Promise<readonly (readonly ProducerRecord[])[]> {
    await this.attempt.abort()
    this.attempt = await beginAttempt(this.deps.producer, this.deps.fail)
    this.wasRewritten = true
    return this.retained ?? []
  }
}

/**
 * The maximum number of batch splits. Each split halves a partition's batches, so this is enough to isolate any record.
 */
const MAX_SPLITS = 32

/**
 * Whether the transaction was aborted because the producer had to split an oversized batch. In that case it is not
 * known yet which record is too large.
 */
function isAbortedBySplit(error: unknown): boolean {
  return (
    error instanceof SendAllError &&
    error.outcomes.some((outcome) => outcome instanceof KafkaError && outcome.code === ErrorCode.TRANSACTION_ABORTABLE)
  )
}

function tooLargeToSkip(error: unknown): unknown {
  if (!hasRejection(error)) return error
  return new Error(
    `A record cannot be skipped, because its transaction does not fit into the memory of the task: ${error.message}. Set transaction.boundary=poll to get past it.`,
    { cause: error },
  )
}

/** An open producer transaction to which records are added incrementally. */
interface Attempt {
  readonly transaction: Transaction
  commit(): Promise<void>
  /** Aborts the transaction, and fails the task. */
  fail(error: unknown): void
  abort(): Promise<void>
}

async function beginAttempt(producer: Producer, failTask: (error: unknown) => void): Promise<Attempt> {
  const begun = Promise.withResolvers<Transaction>()
  const end = Promise.withResolvers<void>()
  let isAborted = false
  const ended = producer.transaction((transaction) => {
    begun.resolve(transaction)
    return end.promise
  })
  ended.catch((error: unknown) => {
    begun.reject(error)
    if (!isAborted) failTask(error)
  })
  return {
    transaction: await begun.promise,
    commit() {
      end.resolve()
      return ended
    },
    fail: end.reject,
    abort() {
      isAborted = true
      end.reject(new Error('the source task has aborted its transaction'))
      return ended.catch(() => undefined)
    },
  }
}

function hasRejection(error: unknown): error is SendAllError {
  return error instanceof SendAllError && error.outcomes.some(isRejection)
}

/**
 * After a failed `sendAll`, returns the records that were not permanently rejected. Throws if no record was rejected,
 * or if skipping is not allowed.
 */
function withoutRejected(
  records: readonly ProducerRecord[],
  error: unknown,
  errors: ErrorHandling,
): readonly ProducerRecord[] {
  if (!hasRejection(error)) throw error
  for (const [at, outcome] of error.outcomes.entries())
    if (isRejection(outcome)) errors.skipOrThrow(outcome, { where: { topic: records[at]?.topic }, record: records[at] })
  return records.filter((_, at) => !isRejection(error.outcomes[at]))
}
