import type { Client, ConsumedRecord, PartitionBatch } from '@millrace/client'
import { KafkaJSError } from '../errors.ts'
import type { Logger } from '../logger.ts'
import { parseOffset } from './arguments.ts'
import type { Commits } from './commits.ts'
import { fields } from './failures.ts'
import { toBatch, toMessage } from './messages.ts'
import type { PartitionControls } from './partition-controls.ts'
import type { ConsumerRunConfig, EachBatchHandler, EachMessageHandler, EachMessagePayload } from './types.ts'

export interface HandlerDeps {
  readonly client: Client
  readonly group: string
  readonly logger: Logger
  readonly commits: Commits
  readonly controls: PartitionControls
  readonly heartbeat: (batch: PartitionBatch) => Promise<void>
  /** Called when a handler throws, with the records that may have caused it. */
  readonly onError: (error: unknown, records: readonly ConsumedRecord[]) => void
  /** Whether the application has called `stop` or `disconnect`. */
  readonly isStopRequested: () => boolean
}

/**
 * Passes a batch to the application's `eachMessage` or `eachBatch` handler, and marks the resolved messages as handled.
 */
export async function callHandler(deps: HandlerDeps, batch: PartitionBatch, config: ConsumerRunConfig): Promise<void> {
  const { eachMessage, eachBatch, eachBatchAutoResolve: autoResolve = true } = config
  if (eachMessage) await callEachMessage(deps, batch, eachMessage)
  else if (eachBatch) await callEachBatch(deps, batch, { eachBatch, autoResolve })
}

async function callEachMessage(
  deps: HandlerDeps,
  batch: PartitionBatch,
  eachMessage: EachMessageHandler,
): Promise<void> {
  const { client, group, logger, commits } = deps
  const { topic, partition, records } = batch
  const { heartbeat, pause } = handlerControls(deps, batch)
  const { isTracing } = client
  const call = (record: ConsumedRecord): Promise<void> =>
    eachMessage({ topic, partition, message: toMessage(record), heartbeat, pause })
  const traced = (record: ConsumedRecord): Promise<void> => client.trace(record, () => call(record), { group })
  // Use an index, because an iterator in a loop that awaits would allocate for each message.
  for (let at = 0; at < records.length; at++) {
    const record = records[at] as ConsumedRecord
    const turn = batch.yieldIfNeeded()
    if (turn !== null) await turn
    if (batch.interruption !== null) return
    try {
      await (isTracing ? traced(record) : call(record))
    } catch (error) {
      logFailure(logger, 'eachMessage', { record, error })
      deps.onError(error, [record])
      throw error
    }
    batch.markHandled(record.offset)
    commits.countResolved(batch, 1)
    if (commits.isAutomatic && commits.isDue) await commits.commitResolved()
  }
}

async function callEachBatch(
  deps: HandlerDeps,
  batch: PartitionBatch,
  { eachBatch, autoResolve }: { readonly eachBatch: EachBatchHandler; readonly autoResolve: boolean },
): Promise<void> {
  const { client, group, logger, commits, controls } = deps
  const { topic, partition, records, nextOffset } = batch
  const first = records[0] as ConsumedRecord
  const last = records.at(-1) as ConsumedRecord
  let resolved: number | null = null
  let hasEnded = false
  const hasSought = controls.watchSeeks(batch)
  // While the handler runs, any seek makes the batch stale. After the handler returns, this package may itself seek, to
  // redeliver unresolved messages or to skip those that were resolved late. So from then on, only the application's
  // seeks make the batch stale.
  const isStale = (): boolean => hasSought() || (!hasEnded && batch.interruption === 'seek')
  const seekPast = (offset: number): void => {
    if (!isStale() && !(hasEnded && batch.interruption === 'rebalance'))
      controls.resolve({ topic, partition, offset: Math.max(0, offset + 1) })
  }
  const resolve = (offset: number): void => {
    commits.countResolved(batch, offset - (resolved ?? first.offset - 1))
    resolved = offset
    if (!hasEnded && offset >= first.offset) batch.markHandled(Math.min(offset, last.offset))
    // Some handlers pause the partition and return at once. They call `resolveOffset` later, from background work.
    else if (hasEnded && !autoResolve) seekPast(offset)
  }
  const call = (): Promise<void> =>
    eachBatch({
      batch: toBatch(batch),
      ...handlerControls(deps, batch),
      resolveOffset: (offset) => resolve(parseOffset(offset)),
      async commitOffsetsIfNecessary(offsets) {
        if (offsets?.topics) await commits.commit(offsets)
        else if (offsets || commits.isDue) await commits.commitResolved()
      },
      uncommittedOffsets: () => commits.uncommitted(controls.resolving),
      // Keep returning true while the consumer is crashing, so that the handler finishes its batch. A handler that saw
      // false would return early, and `eachBatchAutoResolve` would then mark the remaining messages as handled.
      isRunning: () => batch.interruption !== 'close' || !(hasEnded || deps.isStopRequested()),
      isStale,
    })
  try {
    await client.trace(records, call, { group })
    if (autoResolve) resolve(last.offset)
  } catch (error) {
    logFailure(logger, 'eachBatch', { record: first, error })
    deps.onError(
      error,
      records.filter(({ offset }) => offset > (resolved ?? -1)),
    )
    throw error
  } finally {
    const isOutside = (offset: number): boolean => offset < first.offset || offset >= nextOffset
    if (resolved !== null && isOutside(resolved)) seekPast(resolved)
    hasEnded = true
  }
}

function handlerControls(
  { controls, heartbeat }: HandlerDeps,
  batch: PartitionBatch,
): Pick<EachMessagePayload, 'heartbeat' | 'pause'> {
  const selection = { topic: batch.topic, partitions: [batch.partition] }
  return {
    heartbeat: () => heartbeat(batch),
    pause() {
      controls.apply('pause', selection)
      return () => controls.apply('resume', selection)
    },
  }
}

function logFailure(
  logger: Logger,
  handler: string,
  { record, error }: { readonly record: ConsumedRecord; readonly error: unknown },
): void {
  if (error instanceof KafkaJSError) return
  const { topic, partition, offset } = record
  logger.error(`Error when calling ${handler}`, {
    topic,
    partition,
    offset: String(offset),
    stack: fields(error).stack,
    error,
  })
}
