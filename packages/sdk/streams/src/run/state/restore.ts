import { estimateRecords, MillraceError, restoreCount } from '@millrace/base'
import {
  type CallOptions,
  type Client,
  type ConsumedRecord,
  type Consumer,
  isAuthorizationError,
} from '@millrace/client'
import { isEnvironmentError } from '../../errors.ts'
import { DELETE_RETENTION_MS } from '../../graph/describe.ts'
import { changelogTopic, type SubTopology, tableSource } from '../../graph/topology.ts'
import { encodeAsRead } from '../../task/as-read.ts'
import { prepareRecord, readRow } from '../../task/source.ts'
import { extendedJson } from '../../json/extended-json.ts'
import { ROW_HEADERS, type StoreChange, type StoreSpec } from '../../task/store.ts'
import { ownTime } from '../../task/topic-limits.ts'
import { type StoreStartOffsets, FROM_SOURCE_TOPIC } from '../resume/changelog-start-offsets.ts'
import { type Logs, readLogs, type TaskScope } from '../input/logs.ts'
import type { State, StatePosition } from './state.ts'
import type { World } from '../world.ts'

/**
 * Whether compaction may have removed tombstones that the state has not seen, so that it would keep deleted entries
 * forever. The margin is one hour of each day of `retentionMs`.
 */
export function isTooOld(completeAt: number, now: number, retentionMs: number = DELETE_RETENTION_MS): boolean {
  return now - completeAt > (retentionMs * 23) / 24
}

/** Returns how long a topic keeps tombstones, but at most a day. Returns null if the user may not read its settings. */
export async function tombstoneRetentionMs(
  { admin }: Client,
  topic: string,
  options: CallOptions = {},
): Promise<number | null> {
  try {
    const configs = new Map((await admin.topicConfigs(topic, options)).map(({ name, value }) => [name, value]))
    const own = configs.get('cleanup.policy')?.includes('compact') ? configs.get('delete.retention.ms') : null
    return Math.min(Number(own ?? Infinity), DELETE_RETENTION_MS)
  } catch (error) {
    if (isAuthorizationError(error)) return null
    throw error
  }
}

/**
 * Throws unless a single-partition consumer has reached `end`. The check is needed because closing the client also ends
 * the consumer's iteration, without an error.
 */
export function checkReached({ position }: Consumer, topic: string, end: number): void {
  if ((position[0]?.offset ?? 0) >= end) return
  throw new MillraceError('REQUEST_REFUSED', `Reading ${topic} stopped before offset ${end}.`, {
    retriable: true,
    fix: 'Close the worker before its client. The next attempt reads the remaining records.',
  })
}

export interface RestoreContext extends TaskScope {
  readonly world: World
  readonly client: Client
  readonly logs: Logs
  readonly state: State
  /** The offset up to which the task has processed each source topic, for tables without a changelog. */
  readonly offsets: ReadonlyMap<string, number>
  readonly storeStarts: StoreStartOffsets
  /** Whether the changelogs are written in transactions, each of which ends with a marker. */
  readonly isTransactional: boolean
  readonly signal: AbortSignal
  /** Called with the number of records that are left to read. */
  readonly progress: (left: number) => void
  /** Returns the task's processed records of a topic, if they can be in any of its partitions. */
  readonly readMerged?: (topic: string) => AsyncIterable<readonly ConsumedRecord[]> | undefined
}

/** A store's changelog topic, with its current offset range. */
interface Changelog {
  /** The offset at which this store's changes start. See `StoreStartOffsets`. */
  readonly start: number
  readonly store: StoreSpec
  readonly topic: string
  readonly topicId: string
  readonly earliest: number
  /**
   * Where the restore stops. This is normally the last stable offset. A table that is loaded from its source topic
   * stops at the offset at which the task resumes.
   */
  readonly end: number
}

interface Missing extends Changelog {
  readonly from: number
}

/** Restores the state of a task to its last commit, by replaying the changelog records that it lacks. */
export async function restore(context: RestoreContext): Promise<void> {
  const { subTopology, state, progress } = context
  // Clear the local stores that this application version does not use. They waste disk space. They also count toward
  // this copy's number of applied changes, so a new standby, which lacks them, would never appear to be caught up.
  for (const store of Object.keys(state.position.changelogs))
    if (subTopology.stores.every(({ name }) => name !== store)) await state.clear(store)
  if (subTopology.stores.length === 0) return
  const startedAt = context.world.wallMs()
  const missing = await prepare(context, startedAt)
  let left = missing.reduce((sum, changelog) => sum + countChanges(context, changelog), 0)
  progress(left)
  for (const changelog of missing) {
    const merged = changelog.start === FROM_SOURCE_TOPIC ? context.readMerged?.(changelog.topic) : undefined
    if (merged !== undefined) await load(context, changelog.store, merged)
    else if (changelog.from < changelog.end) await read(context, changelog, (count) => progress((left -= count)))
  }
  await state.write([], {
    changelogs: Object.fromEntries(missing.map(({ store, end }) => [store.name, end])),
    completeAt: startedAt,
  })
}

function countChanges(
  { client }: RestoreContext,
  { topic, from, end }: Pick<Missing, 'topic' | 'from' | 'end'>,
): number {
  return estimateRecords([{ start: from, end, restores: restoreCount(client.cachedMetadata(topic)) }])
}

/** Whether the state is caught up with the changelogs. */
export async function isComplete(context: Omit<RestoreContext, 'signal' | 'progress'>): Promise<boolean> {
  const { position } = context.state
  const logs = await readLogs(context.client, context)
  return describeChangelogs({ ...context, logs }).every((changelog) => restoreLag(context, changelog, position) === 0)
}

/** Clears the stores that cannot catch up from their changelogs, and returns the range to replay for each store. */
async function prepare(context: RestoreContext, now: number): Promise<Missing[]> {
  const { state } = context
  const { position } = state
  const mayMissTombstones = isTooOld(position.completeAt, now)
  const missing: Missing[] = []
  let hasCleared = false
  for (const changelog of describeChangelogs(context)) {
    const lag = restoreLag(context, changelog, position)
    const isUsable = lag !== null && (lag === 0 || !mayMissTombstones)
    if (!isUsable) await state.clear(changelog.store.name)
    hasCleared ||= !isUsable
    const from = isUsable ? position.changelogs[changelog.store.name] : undefined
    missing.push({ ...changelog, from: from ?? changelog.earliest })
  }
  // State whose changelog was replaced starts over, so forget the IDs of the topics that it was computed from. A mix of
  // old and new IDs would look as if only some of the internal topics had been deleted.
  const isReplaced = ({ start, topic, topicId }: Changelog): boolean =>
    start !== FROM_SOURCE_TOPIC && (position.topicIds[topic] ?? topicId) !== topicId
  if (missing.some(isReplaced)) state.position = { ...state.position, topicIds: {} }
  await state.write([], {
    topicIds: Object.fromEntries(missing.map(({ topic, topicId }) => [topic, topicId])),
    begins: context.storeStarts,
    ...(hasCleared ? { offsets: null } : {}),
    // Reset `completeAt`, because the state is no longer at risk of missing tombstones. Each store was either already
    // up to date, or has been cleared and will be replayed from the start.
    ...(mayMissTombstones ? { completeAt: now } : {}),
  })
  return missing
}

/**
 * Returns an upper bound on the number of changelog records that a store still has to apply, or null if the store must
 * be restored from scratch.
 */
function restoreLag(
  { isTransactional }: Pick<RestoreContext, 'isTransactional'>,
  { store, topic, topicId, start, earliest, end }: Changelog,
  { changelogs, topicIds, begins: storeStarts = {} }: StatePosition,
): number | null {
  const from = changelogs[store.name]
  // A different start offset means that the local state belongs to another store with the same name.
  if ((storeStarts[store.name] ?? (store.seed === undefined ? 0 : FROM_SOURCE_TOPIC)) !== start) return null
  if (from === undefined || from < earliest || from > end || (topicIds[topic] ?? topicId) !== topicId) return null
  const isMarker = isTransactional && start !== FROM_SOURCE_TOPIC && end - from === 1
  return isMarker ? 0 : end - from
}

function describeChangelogs(context: Omit<RestoreContext, 'signal' | 'progress'>): Changelog[] {
  const { topology, subTopology, logs, offsets, storeStarts } = context
  return subTopology.stores.flatMap((store) => {
    const start = storeStarts[store.name] ?? 0
    const topic =
      start === FROM_SOURCE_TOPIC && store.topic !== undefined ? store.topic : changelogTopic(topology.name, store)
    const log = logs.get(topic)
    // A task that exists only for another input of its sub-topology has none of the store's keys.
    if (log === undefined) return []
    const { topicId, earliest, stable } = log
    const end = start === FROM_SOURCE_TOPIC ? Math.min(stable, offsets.get(topic) ?? earliest) : Math.max(stable, start)
    return { store, topic, topicId, start, earliest: Math.max(earliest, start), end }
  })
}

async function read(
  context: RestoreContext,
  { store, topic, start, from, end }: Missing,
  done: (count: number) => void,
): Promise<void> {
  const { client, partition, state, signal } = context
  const change = start === FROM_SOURCE_TOPIC ? tableChange(context.subTopology, store) : toChange(store)
  const consumer = client.consumer({ assign: [{ topic, partition, from: { offset: from } }], until: 'end', signal })
  let next = from
  for await (const records of consumer.batches()) {
    const changes: StoreChange[] = []
    for (const record of records) if (record.offset < end) changes.push(...(await change(record)))
    const after = Math.min(end, (records.at(-1)?.offset ?? next) + 1)
    const isAhead = changes.length > 0
    await state.write(changes, { changelogs: { [store.name]: after }, ...(isAhead ? { offsets: null } : {}) })
    done(countChanges(context, { topic, from: next, end: after }))
    next = after
    if (next >= end) break
  }
  signal.throwIfAborted()
  if (next < end) checkReached(consumer, topic, end)
  done(countChanges(context, { topic, from: next, end }))
}

/** Loads a table from several partitions. One offset cannot record the progress, so it always starts over. */
async function load(
  { subTopology, state }: RestoreContext,
  store: StoreSpec,
  batches: AsyncIterable<readonly ConsumedRecord[]>,
): Promise<void> {
  const change = tableChange(subTopology, store)
  await state.clear(store.name)
  for await (const records of batches) {
    const changes: StoreChange[] = []
    for (const record of records) changes.push(...(await change(record)))
    await state.write(changes, { offsets: null })
  }
}

type ReadChange = (record: ConsumedRecord) => readonly StoreChange[] | Promise<readonly StoreChange[]>

function toChange({ name: store, keepsHeaders }: StoreSpec): ReadChange {
  return (record) => {
    const { key, value, headers } = record
    const rowHeaders = keepsHeaders ? (headers.find((header) => header.key === ROW_HEADERS)?.value ?? null) : undefined
    return key === null ? [] : [{ store, key, value, timestamp: ownTime(record).timestamp, rowHeaders }]
  }
}

/**
 * Returns a function that converts a record of a table's source topic to a store change. It skips the same records that
 * the running task would skip, such as undecodable ones.
 */
function tableChange(
  subTopology: SubTopology,
  { name: store, topic = '', keys, value: format, keepsHeaders }: StoreSpec,
): ReadChange {
  const source = tableSource(subTopology, store)
  if (source === undefined) throw new Error(`no source reads the table ${topic}`)
  return async (record) => {
    if (record.key === null) return []
    try {
      await prepareRecord(source, record)
      const row = readRow(source, record, 0)
      if (row === null) return []
      const key = keys.encode(row.key, { topic, part: 'key' })
      const value =
        row.value === null
          ? null
          : encodeAsRead(row.value, format, { read: row.bytes, context: { topic, part: 'value' } })
      const rowHeaders = keepsHeaders ? value && extendedJson.encode(row.headers) : undefined
      return [{ store, key, value, timestamp: row.timestamp, rowHeaders }]
    } catch (error) {
      // Rethrow errors such as an unavailable schema registry. The record itself may be fine, so it must not be
      // skipped.
      if (isEnvironmentError(error)) throw error
      return []
    }
  }
}
