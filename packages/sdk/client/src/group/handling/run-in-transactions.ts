import { isRetriable } from '@millrace/base'
import type { Cursor, OwnedPartition } from '../../consumer/cursor.ts'
import type { RecordLoop } from '../../consumer/record-loop.ts'
import type { Task } from '../../consumer/scheduler.ts'
import { reactionTo } from '../../error-reactions.ts'
import { KafkaError, TimeoutError } from '../../errors.ts'
import type { Producer } from '../../producer/producer.ts'
import type { GroupProgress, Transaction } from '../../producer/transactions/transaction.ts'
import { isUndecided } from '../../producer/transactions/transactions.ts'
import type { ConsumedRecord } from '../../records/record.ts'
import { backoff, orAborted } from '../../retry.ts'
import { isAccessError } from '../../security/authorization-error.ts'
import { type ClientWorld, sleep } from '../../world.ts'
import { CallSizes } from './call-sizes.ts'
import type { HandlerContext } from './options.ts'

/** Handles records and sends others in the same transaction. */
export type TransactionHandler<K, V, OutK, OutV> = (
  records: readonly ConsumedRecord<K, V>[],
  transaction: Transaction<OutK, OutV>,
  context: HandlerContext,
) => unknown

export interface TransactionDeps<K, V> {
  readonly world: ClientWorld
  readonly loop: RecordLoop<K, V>
  readonly progress: GroupProgress
  /** Aborted when the consumer begins to close. */
  readonly signal: AbortSignal
  /** Aborted when the consumer no longer waits for the handler, at the deadline of its close at the latest. */
  readonly closed: AbortSignal
}

const RETRY = { backoffMs: 50, backoffMaxMs: 1_000 }
/** A transaction accepts further buffered batches for this long after its start. */
const JOIN_MS = 100
/** After an abort, each batch gets its own transaction for this long, so that one that keeps failing does not abort the others. */
const ISOLATION_MS = 10_000

/** Handles batches in transactions. After a retriable error, or when partitions are revoked, the records since the last commit are redelivered. */
export async function handleInTransactions<K, V, OutK, OutV>(
  { world, loop, progress, signal, closed }: TransactionDeps<K, V>,
  producer: Producer<OutK, OutV>,
  handler: TransactionHandler<K, V, OutK, OutV>,
): Promise<void> {
  let failures = 0
  let failedAt = Number.NEGATIVE_INFINITY
  const sizes = new CallSizes(producer.transactionTimeoutMs)
  // By partition, because batches of other partitions come between two attempts.
  const attempts = new WeakMap<OwnedPartition, Map<number, number>>()
  for await (const first of { [Symbol.asyncIterator]: () => loop.batches({ yieldsSkipped: true }) }) {
    const begun: (readonly [OwnedPartition, number])[] = []
    const begin = (owner: OwnedPartition, batch: typeof first): number => {
      const { offset } = batch[0] as ConsumedRecord<K, V>
      const tried = attempts.get(owner) ?? new Map<number, number>()
      const attempt = (tried.get(offset) ?? 0) + 1
      attempts.set(owner, tried.set(offset, attempt))
      begun.push([owner, offset])
      return attempt
    }
    let hasHandlerFailed = false
    const handleAll = async (transaction: Transaction<OutK, OutV>): Promise<void> => {
      const isIsolated = world.now() - failedAt <= ISOLATION_MS
      const untilMs = world.now() + JOIN_MS
      transaction.commitOffsets({ progress })
      for (let records: typeof first | null = first; records !== null; records = await loop.joinBatch()) {
        if (records.length === 0 && (world.now() >= untilMs || transaction.signal.aborted)) return
        if (records.length === 0) continue
        const { cursor } = loop.current as Task
        const attempt = begin(cursor.owner, records)
        // A handler that gives up after some attempts must not give up the neighbors of a failing batch.
        const size = attempt === 1 ? sizes.next(cursor.owner) : 1
        let isMerged = false
        for (; records.length < size; isMerged = true) {
          const next = await loop.joinBatch(cursor)
          if (next === null) break
          begin(cursor.owner, next)
          records = records.concat(next)
        }
        const calledMs = world.now()
        try {
          await handler(records, transaction, { attempt, signal: cursor.owner.signal })
        } catch (error) {
          hasHandlerFailed = true
          if (!transaction.signal.aborted) keepSeek(cursor)
          throw error
        }
        if (isIsolated || transaction.signal.aborted) return
        if (world.now() < untilMs) continue
        sizes.adjust(cursor.owner, { records: records.length, durationMs: world.now() - calledMs, isMerged })
        return
      }
      sizes.reset()
    }
    try {
      await producer.transaction(handleAll, { signal: closed })
      for (const [owner, offset] of begun) attempts.get(owner)?.delete(offset)
      failures = 0
    } catch (error) {
      failedAt = world.now()
      sizes.reset()
      // If the handler has thrown it, it is about another producer, whose records a second call could write twice.
      if (isUndecided(error) && !hasHandlerFailed) {
        await awaitOutcome(producer, error, { world, signal: closed })
        continue
      }
      // Even if the transaction could not begin.
      progress.aborted()
      if (closed.aborted) continue
      if (stopsRun(error, begun)) throw error
      await sleep(world, backoff({ ...RETRY, world }, failures++), signal)
    }
  }
}

/** A handler that seeks and then throws skips its batch. The abort still undoes the seek if it must redeliver earlier batches of the partition. */
function keepSeek({ owner, queue, isLive }: Cursor): void {
  if (!isLive && owner.firstUncommitted?.offset === queue.handled) owner.firstUncommitted = null
}

/**
 * Retries until the coordinator reports the outcome of the last transaction. The producer passes it to the consumer, whose records are redelivered if it was
 * aborted. Rejects with `undecided` if the outcome cannot be determined: the consumer or the producer was closed, or the producer was fenced.
 */
async function awaitOutcome<K, V>(
  producer: Producer<K, V>,
  undecided: Error,
  { world, signal }: { readonly world: ClientWorld; readonly signal: AbortSignal },
): Promise<void> {
  for (let failures = 0; !signal.aborted; failures++)
    try {
      // Each transaction resolves the previous one first.
      return await orAborted(
        producer.transaction(() => undefined),
        signal,
      )
    } catch (error) {
      // An abort by the cluster is also reported as such an error.
      if (!isRetriable(error) && !(error instanceof TimeoutError)) throw undecided
      await sleep(world, backoff({ ...RETRY, world }, failures), signal)
    }
  throw undecided
}

/** Whether the error of an aborted transaction stops the run. Most errors may be a mere consequence of losing a partition. */
function stopsRun(error: unknown, begun: readonly (readonly [OwnedPartition, number])[]): boolean {
  return isAccessError(error) || isUndecided(error) || (!isTransient(error) && begun.every(([owner]) => owner.isHeld))
}

/** Whether the transaction was aborted for a reason that may not affect the next one. */
function isTransient(error: unknown): boolean {
  if (isRetriable(error)) return true
  const reaction = error instanceof KafkaError ? reactionTo(error.code) : null
  // The group has assigned partitions to other members, or will do so.
  return reaction === 'join' || reaction === 'rebalance'
}
