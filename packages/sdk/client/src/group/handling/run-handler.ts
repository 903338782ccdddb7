import type { Cluster } from '../../cluster/cluster.ts'
import type { FetchLoop } from '../../consumer/fetch-loop.ts'
import type { Task } from '../../consumer/scheduler.ts'
import { mayContinue } from '../../errors.ts'
import { decide } from '../../failure-scope.ts'
import { withDefaults } from '../../options.ts'
import type { RecordDecoder } from '../../records/decoder.ts'
import { DecodingError } from '../../records/formats.ts'
import type { ConsumedRecord } from '../../records/record.ts'
import { readRetried, type Retried } from '../../records/retried.ts'
import { backoff } from '../../retry.ts'
import { isAccessError } from '../../security/authorization-error.ts'
import { HANDLED } from '../../telemetry/telemetry.ts'
import { type DeadLetterTarget, DeadLetterWriter } from './dead-letters.ts'
import { type DelayedRetries, isUnknownTopic } from './delayed-retries.ts'
import { logFailedCall, reportHealth } from './failure-log.ts'
import {
  failurePolicy,
  type HandlerContext,
  type RecordHandler,
  RETRY_DEFAULTS,
  type RunOptions,
  WAIT_BACKOFF,
} from './options.ts'
import { RecordBackups } from './record-backups.ts'

/** The parts of a consumer that `run` needs. */
export interface RunDeps<K, V> {
  readonly cluster: Cluster
  readonly group: string
  readonly fetchLoop: FetchLoop
  readonly decoder: RecordDecoder<K, V>
  /** Aborted when the consumer begins to close. */
  readonly signal: AbortSignal
  readonly fail: (error: unknown) => void
  /** Closes the consumer. If an error has stopped the consumer, rejects with that error. */
  readonly close: () => Promise<void>
}

/** An error of an attempt, and the raw record that the attempt was given. */
type Failure = { readonly retried: Retried; readonly error: unknown; readonly given: ConsumedRecord }

/** The backoff while an undecodable record waits for the earlier records to be handled. */
const AWAIT_EARLIER = { backoffMs: 10, backoffMaxMs: 1_000 }

/** Calls a handler for the tasks of a fetch loop, concurrently, until the consumer stops; see `GroupConsumer.run`. */
export async function runHandler<K, V>(
  deps: RunDeps<K, V> & Pick<DeadLetterTarget, 'topics'> & { readonly retries: DelayedRetries | null },
  options: RunOptions,
  handler: RecordHandler<K, V>,
): Promise<void> {
  const { cluster, group, fetchLoop, retries, signal } = deps
  const { telemetry } = cluster.options
  const { concurrency = 1, orderBy = 'partition', deadLetter: topic } = options
  const deadLetters = topic === undefined ? null : new DeadLetterWriter({ cluster, group, topic, topics: deps.topics })
  const observed = observedHandler(deps, handler)
  const afterFailure = failureHandler(deps, options, deadLetters)
  const needsBackups = failurePolicy(options).attempts > 1 || retries !== null || deadLetters !== null
  const backups = needsBackups ? new RecordBackups() : null
  const unwrap: typeof withFailures = retries === null ? withFailures : readRetried
  let running = 0

  const handle = async (task: Task): Promise<void> => {
    const raw = task.entry.records[0] as ConsumedRecord
    // Back up the fetched record rather than the original inside it, because the next attempt starts from that.
    const backup = backups?.save(raw)
    const attempted = unwrap(backup?.copy ?? raw, task)
    const given = attempted.record
    let dueMs: number | null = null
    try {
      try {
        retries?.checkOrigin(attempted)
        await observed(given, raw, { attempt: attempted.failures + 1, signal: task.cursor.owner.signal })
        telemetry.counts.recordsHandled++
      } catch (error) {
        if (backup !== undefined) backups?.restore(backup)
        const retried = unwrap(raw, task)
        dueMs = await afterFailure(task, { retried, error, given })
        logFailedCall(deps, { at: retried.record, attempt: retried.failures + 1, error })
      }
      if (dueMs === null) fetchLoop.markHandled(task)
      fetchLoop.end(task, dueMs)
    } catch (error) {
      fetchLoop.failed(task, error)
    }
    if (backup !== undefined) backups?.release(backup)
    running--
    begin()
  }
  const begin = (): boolean => {
    for (let task; running < concurrency && (task = fetchLoop.take()) !== null; void handle(task)) running++
    return false
  }

  fetchLoop.scheduler.mode = { records: 1, order: orderBy }
  await deadLetters?.prepare().catch((error: unknown) => signal.aborted || deps.fail(error))
  // Keep dispatching while the consumer closes, because some records may still have to be handled before the final
  // commit.
  void fetchLoop.until(begin)
  await closeWhenStopped(deps, [deadLetters, retries])
}

/**
 * Returns the function that handles a failed attempt. It resolves with the time of the next attempt, or with null if
 * the record was written to the retry topic or the dead letter topic. It rejects if neither is possible.
 */
function failureHandler<K, V>(
  deps: RunDeps<K, V> & { readonly retries: DelayedRetries | null },
  options: RunOptions,
  deadLetters: DeadLetterWriter | null,
): (task: Task, failure: Failure) => Promise<number | null> {
  const { cluster, retries, signal } = deps
  const { world, telemetry } = cluster.options
  const { retry = {} } = options
  const policy = failurePolicy(options)
  const { delayMs: backoffMs, maxDelayMs: backoffMaxMs } = withDefaults(RETRY_DEFAULTS, retry)
  return async (task, { retried, error, given }) => {
    const { cursor, entry } = task
    const { failures, record } = retried
    // Hold back a `DecodingError` until all earlier records are handled. With key order, some may still be in progress.
    // An operator reacts to this error by moving the group past the bad record, which would skip those earlier records
    // too.
    const isUndecodable = error instanceof DecodingError && error.record === given
    if (isUndecodable && deadLetters === null && cursor.queue.entries.oldest !== entry)
      return world.now() + backoff({ world, ...AWAIT_EARLIER }, entry.failures)
    telemetry.counts.handlerErrors++
    if (!cursor.owner.isHeld) throw error
    const { action, health } = decide(error, failures + 1, policy)
    reportHealth(cursor, health, { offset: entry.next - 1, error })
    if (action === 'wait') return world.now() + backoff({ world, ...WAIT_BACKOFF }, entry.waits++)
    if (action === 'retry') {
      if (retries === null) return world.now() + backoff({ world, backoffMs, backoffMaxMs }, failures)
      const scheduled = await outlastOutage(deps, task, () => retries.scheduleOrRecreate(retried, error))
      if (scheduled !== false) return scheduled === 'interrupted' ? 0 : null
    }
    // Report the position in the retry topic, because that is where the group is stuck.
    if (deadLetters === null && isUndecodable && record !== entry.records[0])
      throw new DecodingError(entry.records[0] as ConsumedRecord, error.part, error.cause)
    if (deadLetters === null || isAccessError(error)) throw error
    // The shutdown may have caused the failure, so leave the record for redelivery instead of dead-lettering it.
    if (signal.aborted) return 0
    if (action === 'stop') throw error
    const written = await outlastOutage(deps, task, () => deadLetters.write(record, { error, attempts: failures + 1 }))
    return written === 'interrupted' ? 0 : null
  }
}

function withFailures(record: ConsumedRecord, { entry }: Task): Retried {
  return { record, failures: entry.failures - entry.waits }
}

/**
 * Repeats the write of a dead letter or a delayed retry until a broker accepts or refuses it. Resolves with
 * `interrupted` if the partition is no longer read, in which case the record is left to its next owner.
 */
async function outlastOutage<T>(
  { cluster: { world }, fetchLoop }: Pick<RunDeps<unknown, unknown>, 'cluster' | 'fetchLoop'>,
  { cursor, entry }: Task,
  write: () => Promise<T>,
): Promise<T | 'interrupted'> {
  const isInterrupted = (): boolean => cursor.owner.state !== 'reading'
  for (let waits = 0; ; waits++)
    try {
      return await write()
    } catch (error) {
      if (!mayContinue(error) || isUnknownTopic(error)) throw error
      reportHealth(cursor, 'waiting', { offset: entry.next - 1, error })
      await fetchLoop.until(isInterrupted, backoff({ world, ...WAIT_BACKOFF }, waits))
      if (isInterrupted()) return 'interrupted'
    }
}

/**
 * Once the consumer has stopped, closes it, and then the dead letter and retry writers. The writers are closed last
 * because records can still fail while the consumer finishes its work.
 */
async function closeWhenStopped<K, V>(
  { fetchLoop, close }: RunDeps<K, V>,
  writers: readonly (DeadLetterWriter | DelayedRetries | null)[],
): Promise<void> {
  await fetchLoop.until(() => fetchLoop.isStopped)
  try {
    await close()
  } finally {
    await Promise.all(writers.map(async (writer) => writer?.close()))
  }
}

/**
 * A handler of undecoded records. For a delayed retry, `raw` is the original record and `fetched` is the record in the
 * retry topic. Otherwise they are the same.
 */
export type RawHandler = (raw: ConsumedRecord, fetched: ConsumedRecord, context: HandlerContext) => unknown

/** Wraps the application's handler to decode each record, trace the call if enabled, and report each attempt. */
export function observedHandler<K, V>(
  { cluster, group, decoder }: Pick<RunDeps<K, V>, 'cluster' | 'group' | 'decoder'>,
  handler: RecordHandler<K, V>,
): RawHandler {
  const { world, tracing } = cluster.options
  const handle: RawHandler = (raw, fetched, context) => {
    const record = decoder.decode(raw, fetched)
    return record instanceof DecodingError ? decoder.undecodable(record) : handler(record, context)
  }
  const traced: RawHandler =
    tracing === null
      ? handle
      : (raw, fetched, context) => tracing.process(group, raw, () => handle(raw, fetched, context))
  const reported: RawHandler = async (raw, fetched, context) => {
    const start = world.now()
    const { topic, partition, offset } = raw
    const report = (error: unknown): void =>
      HANDLED.publish({ group, topic, partition, offset, durationMs: world.now() - start, error })
    try {
      await traced(raw, fetched, context)
    } catch (error) {
      report(error)
      throw error
    }
    report(null)
  }
  return (raw, fetched, context) =>
    HANDLED.hasSubscribers ? reported(raw, fetched, context) : traced(raw, fetched, context)
}
