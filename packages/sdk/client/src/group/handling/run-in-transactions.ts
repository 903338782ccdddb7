import { isRetriable } from '@millrace/base'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Cursor } from '../../consumer/cursor.ts'
import type { RecordLoop } from '../../consumer/record-loop.ts'
import type { Task } from '../../consumer/scheduler.ts'
import { reactionTo } from '../../error-reactions.ts'
import { KafkaError, TransactionTimeoutError } from '../../errors.ts'
import { decide, type Decision, scopeOf } from '../../failure-scope.ts'
import type { Producer } from '../../producer/producer.ts'
import type { GroupProgress, Transaction } from '../../producer/transactions/transaction.ts'
import { isUndecided } from '../../producer/transactions/transactions.ts'
import type { ConsumedRecord } from '../../records/record.ts'
import { backoff } from '../../retry.ts'
import { sleep } from '../../world.ts'
import type { FailedRecords } from '../../records/failed-records.ts'
import type { Shutdown } from '../shutdown.ts'
import { CallSizes } from './call-sizes.ts'
import { logFailedCall, reportHealth } from './failure-log.ts'
import type { HandlerContext } from './options.ts'
import { type Call, TransactionAttempts } from './transaction-attempts.ts'

/** Handles input records and sends output records in the same transaction. */
export type TransactionHandler<K, V, OutK, OutV> = (
  records: readonly ConsumedRecord<K, V>[],
  transaction: Transaction<OutK, OutV>,
  context: HandlerContext,
) => unknown

export interface TransactionDeps<K, V> {
  readonly cluster: Cluster
  readonly group: string
  readonly loop: RecordLoop<K, V>
  readonly progress: GroupProgress
  readonly shutdown: Pick<Shutdown, 'reportFailure'>
  /** Aborted when the consumer begins to close. */
  readonly signal: AbortSignal
  /** Aborted when the consumer stops waiting for the handler, at the latest when `close` times out. */
  readonly closed: AbortSignal
}

const RETRY = { backoffMs: 50, backoffMaxMs: 1_000 }
/** How long a new transaction accepts further batches. Only batches that are already buffered are added. */
const JOIN_MS = 100
/**
 * For this long after an abort, each batch runs in its own transaction, so that a failing batch cannot abort others.
 */
const ISOLATION_MS = 10_000

/**
 * Handles batches in transactions. After a retriable error, or when partitions are revoked, the records since the last
 * commit are redelivered.
 */
export async function handleInTransactions<K, V, OutK, OutV>(
  { cluster, group, loop, progress, shutdown, signal, closed }: TransactionDeps<K, V>,
  producer: Producer<OutK, OutV>,
  handler: TransactionHandler<K, V, OutK, OutV>,
): Promise<void> {
  const { world } = cluster
  let failures = 0
  let failedAt = Number.NEGATIVE_INFINITY
  const sizes = new CallSizes(producer.transactionTimeoutMs)
  const attempts = new TransactionAttempts()
  // On a retry, pass the handler only one record batch from the log at a time. A handler that gives up after several
  // attempts then drops only the failing batch, and not the batches around it.
  const targetRecords = ({ owner }: Cursor, offset: number): number =>
    attempts.next(owner, offset) > 1 ? 1 : sizes.next(owner)
  const options = { yieldsSkipped: true, targetRecords, maxRecords: ({ topic }: Cursor) => sizes.limit(topic) }
  for await (const first of { [Symbol.asyncIterator]: () => loop.batches(options) }) {
    const calls: (Call & { readonly count: number; ms: number })[] = []
    let hasHandlerFailed = false
    const handleAll = async (transaction: Transaction<OutK, OutV>): Promise<void> => {
      const isIsolated = world.now() - failedAt <= ISOLATION_MS
      const untilMs = world.now() + JOIN_MS
      transaction.commitOffsets({ progress })
      for (let records: typeof first | null = first; records !== null; records = await loop.joinBatch()) {
        if (records.length === 0 && (world.now() >= untilMs || transaction.signal.aborted)) return
        if (records.length === 0) continue
        const { cursor, isMerged } = loop.current as Task
        const { owner } = cursor
        const call = { owner, ...offsetRange(records), count: records.length, ms: 0 }
        calls.push(call)
        const calledMs = world.now()
        try {
          await handler(records, transaction, { attempt: attempts.next(owner, call.first), signal: owner.signal })
        } catch (error) {
          hasHandlerFailed = true
          cluster.options.telemetry.counts.handlerErrors++
          if (!transaction.signal.aborted) keepSeek(cursor)
          throw error
        } finally {
          call.ms = world.now() - calledMs
        }
        sizes.adjust(owner, { count: call.count, ms: call.ms, isMerged })
        if (isIsolated || transaction.signal.aborted || world.now() >= untilMs) return
      }
    }
    try {
      await producer.transaction(handleAll, { signal: closed })
      for (const call of calls) attempts.committed(call)
      failures = 0
    } catch (error) {
      failedAt = world.now()
      sizes.reset()
      if (error instanceof TransactionTimeoutError) for (const call of calls) sizes.timedOut(call.owner.topic, call)
      const { action, health } = afterAbort(error, calls)
      if (action !== 'wait') for (const call of calls) attempts.aborted(call)
      // If it is unknown whether this transaction committed, wait for the outcome.
      //
      // This does not apply if the handler threw the error. The error is then about a transaction that the handler ran
      // on another producer. Calling the handler again could duplicate that transaction's records, so the consumer
      // stops.
      if (isUndecided(error) && !hasHandlerFailed) {
        await producer.wasCommitted(error, { signal: closed })
        continue
      }
      // Report the abort even if the transaction never began.
      progress.aborted()
      if (closed.aborted) continue
      if (action === 'stop') {
        // The exit from the loop closes the consumer, so its reason for leaving must be known before.
        if (!signal.aborted) shutdown.reportFailure(error, hasHandlerFailed ? recordsOf(calls.at(-1)) : null)
        throw error
      }
      reportRetry({ cluster, group }, calls, { attempt: failures + 1, error, health })
      await sleep(world, backoff({ ...RETRY, world }, failures++), signal)
    }
  }
}

/** Makes an aborted transaction visible in the log and in `health()`, unless its partitions have been lost. */
function reportRetry(
  deps: { readonly cluster: Cluster; readonly group: string },
  calls: readonly Call[],
  { health, ...failure }: Pick<Decision, 'health'> & { readonly attempt: number; readonly error: unknown },
): void {
  const call = calls.findLast(({ owner }) => owner.isHeld)
  if (call === undefined) return
  const { owner, first: offset } = call
  const { handled } = owner.cursor.queue
  owner.failedOffset = handled <= offset ? handled : -1
  reportHealth(owner.cursor, health, { offset, error: failure.error })
  logFailedCall(deps, { at: { topic: owner.topic, partition: owner.partition, offset }, ...failure })
}

function recordsOf(call: Call | undefined): FailedRecords | null {
  if (call === undefined) return null
  return { topic: call.owner.topic, partition: call.owner.partition, offset: call.first, lastOffset: call.last }
}

function offsetRange(records: readonly { readonly offset: number }[]): Pick<Call, 'first' | 'last'> {
  return { first: records[0]?.offset as number, last: records.at(-1)?.offset as number }
}

/**
 * A handler can skip its batch by seeking past it and then throwing. This function keeps the resulting abort from
 * undoing that seek. If the transaction also contains earlier batches of the partition, the seek is undone anyway,
 * because those batches must be redelivered.
 */
function keepSeek({ owner, queue, isLive }: Cursor): void {
  if (!isLive && owner.firstUncommitted?.offset === queue.handled) owner.firstUncommitted = null
}

/** Decides what follows an aborted transaction. A `retriable` error has unlimited attempts, and any other has one. */
function afterAbort(error: unknown, calls: readonly Call[]): Decision {
  const isRebalance = error instanceof KafkaError && ['join', 'rebalance'].includes(reactionTo(error.code))
  // The loss of a partition may have caused the error. A handler that always outlasts its transaction is a stall.
  const isInterrupted =
    isRebalance || error instanceof TransactionTimeoutError || calls.some(({ owner }) => !owner.isHeld)
  if (isInterrupted && scopeOf(error) !== 'process') return { action: 'retry', health: 'working' }
  return decide(error, 1, { attempts: isRetriable(error) ? Number.POSITIVE_INFINITY : 1, exhausted: 'stop' })
}
