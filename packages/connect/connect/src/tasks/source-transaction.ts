import { ErrorCode } from '@millrace/base'
import {
  KafkaError,
  type Producer,
  type ProducerRecord,
  SendAllError,
  type SentRecord,
  type Transaction,
} from '@millrace/client'
import { hasRejection, withoutRejected } from './rejected-records.ts'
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
 * A record that its topic rejects aborts the producer's transaction. To skip it, the other records are written again in a new one. With
 * `errors.tolerance=all` they are therefore retained until the commit: those of one poll, and more while they fit into the memory of the task.
 */
export class SourceTransaction {
  readonly positions = new Positions()
  private readonly deps: DeliveryDeps
  private attempt: Attempt
  /** Everything that was written, in order. Null if no record can be skipped. */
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

  /** Whether skipping another record would be impossible, or would write the same records yet again. */
  get shouldEnd(): boolean {
    return this.wasRewritten || this.isFull
  }

  async write(items: readonly SourceItem[]): Promise<void> {
    if (this.isFull) this.retained = null
    for await (const part of convertInBatches(items, this.deps)) {
      await waitForCapacity(part.bytes, this.deps)
      this.positions.addAll(part.positions.all)
      const sending = this.send(part)
      // A part must not overtake those that are written again.
      if (this.retained !== null) await sending
      else sending.catch(() => undefined)
    }
  }

  /** Commits with the records of the offsets, and resolves with their positions. */
  async commit(offsets: readonly ProducerRecord[]): Promise<readonly SentRecord[]> {
    const sending = this.attempt.transaction.sendAll(offsets)
    // The commit fails, too.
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
      // The transaction fails at once, and not only at its end.
      this.attempt.fail(error)
      throw error
    } finally {
      this.deps.budget.release(bytes)
    }
  }

  /** Resolves with the records that were not skipped. */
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

  /** Begins a new transaction of the producer, and resolves with what it must write again. */
  private async restart(): Promise<readonly (readonly ProducerRecord[])[]> {
    await this.attempt.abort()
    this.attempt = await beginAttempt(this.deps.producer, this.deps.fail)
    this.wasRewritten = true
    return this.retained ?? []
  }
}

/** Each split halves the batches of a partition, so this many isolate any record. */
const MAX_SPLITS = 32

/** Splitting a batch that is too large can end the transaction before the producer knows which record is to blame. */
function isAbortedBySplit(error: unknown): boolean {
  return (
    error instanceof SendAllError &&
    error.outcomes.some((one) => one instanceof KafkaError && one.code === ErrorCode.TRANSACTION_ABORTABLE)
  )
}

function tooLargeToSkip(error: unknown): unknown {
  if (!hasRejection(error)) return error
  return new Error(
    `A record cannot be skipped, because its transaction does not fit into the memory of the task: ${error.message}. Set transaction.boundary=poll to get past it.`,
    { cause: error },
  )
}

/** A transaction of the producer whose records arrive piece by piece. */
interface Attempt {
  readonly transaction: Transaction
  commit(): Promise<void>
  /** Aborts it, and fails the task. */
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
