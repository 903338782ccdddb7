import type { Cursor } from '../../consumer/cursor.ts'
import type { FetchLoop } from '../../consumer/fetch-loop.ts'
import type { Task } from '../../consumer/scheduler.ts'
import { DecodingError } from '../../records/formats.ts'
import { BatchPace } from './batch-pace.ts'
import { BatchRetries } from './batch-retries.ts'
import { logFailedCall, reportHealth } from './failure-log.ts'
import type { HandlerContext, RunBatchesOptions, SkippedOffsets } from './options.ts'
import { type PartitionBatch, TaskBatch } from './partition-batch.ts'
import type { RunDeps } from './run-handler.ts'

/** Handles the batches of `runBatches`. `attempt` counts the attempts at the batch's first record. */
export type BatchHandler<K = Uint8Array, V = Uint8Array> = (
  batch: PartitionBatch<K, V>,
  context: HandlerContext,
) => unknown

/**
 * Calls a handler with batches, one at a time for each partition, until the consumer stops; see
 * `GroupConsumer.runBatches`.
 */
export async function runBatches<K, V>(
  { cluster, group, fetchLoop, decoder, fail, close }: Omit<RunDeps<K, V>, 'signal'>,
  { concurrency = 1, mark = 'auto', retry = { attempts: 1 }, onSkipped }: RunBatchesOptions,
  handler: BatchHandler<K, V>,
): Promise<void> {
  const { counts } = cluster.options.telemetry
  const retries = new BatchRetries(cluster.world, retry)
  const { maxBatchRecords } = fetchLoop.settings
  const pace = maxBatchRecords === undefined ? new BatchPace(cluster.world, fetchLoop.scheduler) : null
  let running = 0

  /** Makes one attempt to handle a task. A rejection stops the consumer. */
  const attempt = async (task: Task): Promise<void> => {
    const { cursor, entry } = task
    const [{ owner }, { records }] = [cursor, entry]
    const earlier = retries.begin(task)
    const failure = await deliver(task, { fetchLoop, decoder }, mark, handler).then(
      () => null,
      (error: unknown) => ({ error }),
    )
    if (failure === null) pace?.onHandled(task)
    const handled = cursor.isLive ? cursor.queue.splitAtHandled(entry) : 0
    counts.recordsHandled += handled
    owner.failedOffset = failure === null || handled === records.length ? -1 : cursor.queue.handled
    if (failure === null) {
      if (handled > 0 || !cursor.isLive) return
      // The handler returned without marking any record, perhaps because it needs a larger batch, so raise the batch
      // size. Fetch the records again, because redelivering them from memory at once could become a busy loop.
      pace?.grow(task)
      fetchLoop.refetch(cursor)
      return
    }
    counts.handlerErrors++
    const failed = records.find(({ offset }) => offset >= cursor.queue.handled)
    const { error } = failure
    if (!owner.isHeld) throw error
    const { delayMs, health, attempt: failedAttempt } = retries.failed(owner, { earlier, failed, error })
    const at = { topic: owner.topic, partition: owner.partition, offset: cursor.queue.handled }
    logFailedCall({ cluster, group }, { at, attempt: failedAttempt, error })
    const hasSought = !cursor.isLive || owner.seeking !== null
    // The handler may have modified the records, so fetch them again for the next attempt.
    if (failed !== undefined && cursor.isLive) fetchLoop.refetch(cursor)
    if (hasSought) await fetchLoop.until(() => owner.state !== 'reading', delayMs)
    else if (failed !== undefined) {
      reportHealth(owner.cursor, health, { offset: failed.offset, error })
      void delayRetry(fetchLoop, owner.cursor, delayMs)
    }
  }
  const handle = (task: Task): Promise<void> => {
    const { records } = task.entry
    const isUnhandled = ({ offset }: { readonly offset: number }): boolean => offset >= task.cursor.queue.handled
    return attempt(task).then(
      () => fetchLoop.end(task),
      (error: unknown) => fetchLoop.failed(task, error, records.filter(isUnhandled)),
    )
  }
  // The next batch is decoded only after `handle` has returned, so that the garbage collector need not keep this one.
  const next = (): void => {
    running--
    begin()
  }
  const begin = (): boolean => {
    for (let task; running < concurrency && (task = fetchLoop.take()) !== null; void handle(task).then(next)) running++
    return fetchLoop.isStopped
  }

  fetchLoop.scheduler.mode = {
    records: maxBatchRecords ?? Number.POSITIVE_INFINITY,
    targetRecords: pace?.targetRecords,
    order: 'partition',
    isInterruptible: true,
    asBuffers: true,
    skipped: (cursor, from) => void Promise.resolve(skippedOffsets(cursor, from)).then(onSkipped).catch(fail),
  }
  await fetchLoop.until(begin)
  await close()
}

function skippedOffsets({ topic, partition, queue, highWatermark }: Cursor, firstOffset: number): SkippedOffsets {
  return { topic, partition, firstOffset, nextOffset: queue.handled, highWatermark }
}

/** Holds back the records of a cursor while other partitions continue. A seek ends the delay. */
async function delayRetry(fetchLoop: FetchLoop, cursor: Cursor, delayMs: number): Promise<void> {
  cursor.awaitsRetry = true
  await fetchLoop.until(() => !cursor.isLive, delayMs)
  cursor.awaitsRetry = false
  fetchLoop.changed()
}

async function deliver<K, V>(
  task: Task,
  { fetchLoop, decoder }: Pick<RunDeps<K, V>, 'fetchLoop' | 'decoder'>,
  mark: RunBatchesOptions['mark'],
  handler: BatchHandler<K, V>,
): Promise<void> {
  const { cursor, entry } = task
  const records = decoder.decodePrefix(entry.records)
  if (records instanceof DecodingError) {
    await decoder.undecodable(records)
    return cursor.queue.markHandled(entry, records.record.offset)
  }
  const batch = new TaskBatch(fetchLoop, task, records)
  try {
    await handler(batch, { attempt: entry.failures + 1, signal: cursor.owner.signal })
    if (mark === 'auto') batch.markAllHandled()
  } finally {
    batch.end()
  }
}
