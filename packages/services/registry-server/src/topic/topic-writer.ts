import { ErrorCode, jitteredBackoff, isRetriable, MillraceError } from '@millrace/base'
import { type Client, KafkaError, type Producer, type Transaction } from '@millrace/client'
import type { ClientClock } from '@millrace/client/internal'
import { unlessAborted } from './waits.ts'
import { type Decide, runDecision, runDecisions, type Outcome } from './decisions.ts'
import { type Decision, encodeRecord, type NewRecord, type Preview } from './registry-log.ts'
import type { TopicReader } from './topic-reader.ts'

export interface WriterDeps {
  readonly client: Client
  readonly clock: ClientClock
  readonly reader: TopicReader
  readonly preview: Preview
  readonly topic: string
  readonly transactionalId: string
  readonly transactionTimeoutMs: number
}

/** Records that were sent in a transaction whose commit was requested. */
interface Written {
  readonly first: number
  readonly last: number
  /** The outcome of the write. `lost` means that the topic was recreated, or has lost the records. */
  state: 'unknown' | 'committed' | 'lost'
}

/** One call of `write`. */
interface Call {
  readonly decide: Decide
  readonly signal: AbortSignal
  readonly settled: PromiseWithResolvers<unknown>
  batch: WriteBatch | null
  /** Whether the call is retried in its own transaction, because a shared transaction was rejected. */
  isAlone: boolean
}

/**
 * A group of write calls that share one transaction. Each batch has its own state, so that an abandoned attempt that is
 * still running cannot affect the next batch.
 */
interface WriteBatch {
  calls: Call[]
  /** The outcome of each call once the transaction is committed. */
  outcomes: readonly Outcome[]
  written: Written | null
  /** Aborted when one of the calls is abandoned. */
  readonly abandoned: AbortController
}

/**
 * The maximum number of write calls per transaction. The limit is needed because their `decide` callbacks all run
 * without yielding to other requests.
 */
const MAX_CALLS = 50

/**
 * The backoff after being fenced by another instance. The fenced instance retries once it sees the other instance's
 * write, or after this backoff in case the other instance has died. Jitter keeps several instances from retrying
 * together.
 */
const PAUSES = { first: 200, max: 2_000, jitter: 2 }

/**
 * Writes to the schemas topic in transactions. All instances share one transactional ID, so a new writer aborts any
 * transaction that a dead instance left open.
 *
 * A transaction commits only if its records were appended exactly at this instance's read position. Any other offset
 * means that the change may be based on stale state. Calls that arrive during a transaction share the next transaction.
 */
export class TopicWriter {
  private readonly deps: WriterDeps
  private producer: Producer | null = null
  /** Whether another instance has written since our last write, which makes our producer epoch stale. */
  private isOutdated = false
  private waiting: Call[] = []
  private batch: WriteBatch | null = null
  private lastError: Error | null = null
  /** The number of records that were applied. */
  private seen = 0
  private restarts = 0

  constructor(deps: WriterDeps) {
    this.deps = deps
  }

  /** The error of the last write attempt, or null if it did not fail. */
  get failure(): Error | null {
    return this.lastError
  }

  /** See `RegistryLog.write`. Rejects with the reason of the signal. */
  async write<T>(decide: () => Decision<T>, signal: AbortSignal): Promise<T> {
    const call: Call = { decide, signal, settled: Promise.withResolvers(), batch: null, isAlone: false }
    this.waiting.push(call)
    if (this.batch === null) void this.work()
    try {
      return (await unlessAborted(call.settled.promise, signal)) as T
    } catch (error) {
      if (!signal.aborted) throw error
      const { batch } = call
      if (batch !== null && !batch.calls.some(isAwaited)) batch.abandoned.abort(signal.reason)
      throw explainError(call, signal.reason)
    }
  }

  /** Called for each record of the log, in order. */
  applied(offset: number): void {
    this.seen++
    const written = this.batch?.written ?? null
    if (written === null || offset < written.first || offset > written.last) this.isOutdated = true
    else if (offset === written.last) {
      written.state = 'committed'
      this.isOutdated = false
    }
  }

  /** Called when the state is reset to replay the log. */
  restarted(): void {
    this.restarts++
    const written = this.batch?.written ?? null
    if (written !== null) written.state = 'lost'
  }

  close(): void {
    this.resetProducer()
  }

  private async work(): Promise<void> {
    while (this.waiting.length > 0) {
      const batch: WriteBatch = { calls: [], outcomes: [], written: null, abandoned: new AbortController() }
      this.batch = batch
      try {
        let failures = 0
        while (!(await this.tryWrite(batch, failures))) failures++
        for (const [at, call] of batch.calls.entries()) settle(call, batch.outcomes[at] as Outcome)
      } catch (error) {
        this.fail(batch, error)
      }
    }
    this.batch = null
  }

  /** Handles a failed batch. Retries each call alone, so that one call's bad records do not fail the others. */
  private fail({ calls, abandoned }: WriteBatch, error: unknown): void {
    if (abandoned.signal.aborted) return
    if (calls.length === 1) return calls[0]?.settled.reject(error)
    for (const call of calls) call.isAlone = true
    this.waiting.unshift(...calls)
  }

  /** Makes one attempt to write the batch. After a retriable error, backs off and resolves with false. */
  private async tryWrite(batch: WriteBatch, failures: number): Promise<boolean> {
    const { signal } = batch.abandoned
    signal.throwIfAborted()
    try {
      if (batch.written === null) this.join(batch)
      if (batch.calls.length > 0) await unlessAborted(this.attempt(batch), signal)
      this.lastError = null
      return true
    } catch (error) {
      this.resetProducer()
      // If the commit has already been requested, retry even after a non-retriable error. The commit may have
      // succeeded, and the next attempt finds that out from the log.
      if (signal.aborted || !(batch.written !== null || isRetriable(error) || isFenced(error))) throw error
      this.lastError = isFenced(error) ? interrupted('other instances were writing') : (error as Error)
      await this.backOff(failures, signal)
      return false
    }
  }

  /**
   * Moves waiting calls into the batch. Calls at the head of the queue complete at once if they no longer need a write,
   * for example because another instance made the same change.
   */
  private join(batch: WriteBatch): void {
    const calls = [...batch.calls, ...this.waiting].filter(isAwaited)
    while (calls[0] !== undefined && this.deps.reader.isWhole) {
      const { records, outcome } = runDecision(calls[0].decide)
      if (records.length > 0) break
      settle(calls[0], outcome)
      calls.shift()
    }
    batch.calls = calls.splice(0, calls[0]?.isAlone === true ? 1 : MAX_CALLS)
    this.waiting = calls
    for (const call of batch.calls) call.batch = batch
  }

  /** Waits before a retry. Otherwise two instances would keep fencing each other. */
  private async backOff(failures: number, signal: AbortSignal): Promise<void> {
    const { clock, reader } = this.deps
    const { seen } = this
    let isOver = false
    const timer = clock.after(
      jitteredBackoff(PAUSES, failures, () => clock.random()),
      () => (isOver = true),
    )
    await reader.until(() => isOver || this.seen > seen, signal).finally(() => timer.cancel())
  }

  private async attempt(batch: WriteBatch): Promise<void> {
    const { signal } = batch.abandoned
    if (this.isOutdated) this.resetProducer()
    this.producer ??= this.newProducer()
    await this.producer.transaction((transaction) => this.inTransaction(transaction, batch), { signal })
    const { written } = batch
    if (written === null) return
    await this.deps.reader.until(() => written.state !== 'unknown', signal)
    if (written.state === 'lost') throw interrupted('the topic was deleted')
  }

  /** The body of a transaction: catches up with the log, decides, and sends the records. */
  private async inTransaction(transaction: Transaction, batch: WriteBatch): Promise<void> {
    const { reader } = this.deps
    await reader.readToEnd(batch.abandoned.signal)
    const { written } = batch
    if (written?.state === 'committed') return
    // The previous transaction has ended, but its outcome is unknown until its marker has been read.
    if (written?.state === 'unknown' && reader.position <= written.last)
      throw interrupted('the previous transaction has not completed')
    batch.written = null
    const records = this.decide(batch)
    if (records.length > 0) batch.written = { ...(await this.send(transaction, records)), state: 'unknown' }
  }

  /**
   * Runs the batch's `decide` callbacks. Each must see the uncommitted changes of the earlier callbacks. If `preview`
   * cannot apply a change temporarily, the remaining calls are deferred to the next transaction.
   */
  private decide(batch: WriteBatch): readonly NewRecord[] {
    const { preview, reader } = this.deps
    batch.calls = batch.calls.filter(isAwaited)
    const all = runDecisions(
      batch.calls.map(({ decide }) => decide),
      { preview, offset: reader.position },
    )
    this.waiting.unshift(...batch.calls.splice(all.length))
    batch.outcomes = all.map(({ outcome }) => outcome)
    return all.flatMap(({ records }) => records)
  }

  /** Sends the records, and resolves with their first and last offset. */
  private async send(
    transaction: Transaction,
    records: readonly NewRecord[],
  ): Promise<Pick<Written, 'first' | 'last'>> {
    const { reader, topic } = this.deps
    const first = reader.position
    const { restarts } = this
    const sent = await transaction.sendAll(records.map((record) => ({ topic, partition: 0, ...encodeRecord(record) })))
    if (this.restarts !== restarts) throw interrupted('the topic was deleted')
    if (sent.some(({ offset }, at) => offset !== first + at))
      throw interrupted('another client has written to the topic meanwhile')
    return { first, last: first + records.length - 1 }
  }

  /**
   * Closes the producer without waiting. If its transaction is still open, the next producer aborts that transaction.
   */
  private resetProducer(): void {
    void this.producer?.close({ timeoutMs: 0 })
    this.producer = null
    this.isOutdated = false
  }

  private newProducer(): Producer {
    const { client, transactionalId, transactionTimeoutMs } = this.deps
    return client.producer({ transactionalId, transactionTimeoutMs, lingerMs: 0 })
  }
}

function isAwaited({ signal }: Call): boolean {
  return !signal.aborted
}

function settle({ settled }: Call, outcome: Outcome): void {
  try {
    settled.resolve(outcome())
  } catch (error) {
    settled.reject(error)
  }
}

function explainError(call: Call, error: unknown): unknown {
  const isSent = call.batch !== null && call.batch.written !== null && call.batch.calls.includes(call)
  if (!isSent || !(error instanceof MillraceError)) return error
  return new MillraceError(error.code, `${error.message} It is not known whether the change was made.`, {
    cause: error.cause,
    retriable: error.retriable,
    ...(error.fix !== null && { fix: error.fix }),
  })
}

/** Whether the error means that another instance has fenced this producer. */
function isFenced(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.PRODUCER_FENCED
}

function interrupted(why: string): MillraceError {
  return new MillraceError('UNREACHABLE', why, { retriable: true })
}
