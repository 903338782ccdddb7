import { AFTER_GAP, type ChangeEvents, selectOverride, snapshotFilter } from '@millrace/cdc'
import { hasStrictGuards, type Logger, pause, type SourceContext, type SourceMap } from '@millrace/connect'
import type { Client } from 'pg'
import { NO_OVERLAP, type Overlap } from './changes/logged-tables.ts'
import type { PostgresConfig } from './config.ts'
import type { Publications } from './publications/own-publications.ts'
import {
  type Identity,
  isPartOfSnapshot,
  formatLsn,
  type Position,
  parsePosition,
  snapshotOffset,
  storedTables,
} from './replication/position.ts'
import {
  describeBlockers,
  type CreatedSlot,
  createSlot,
  findSlot,
  gapAfter,
  identifySystem,
  type Server,
  type ServerLink,
  type Slot,
} from './replication/slot.ts'
import { closeClient, connect, backendPid } from './server/connection.ts'
import { batchBytes } from './server/copy-reader.ts'
import { LostConnection } from './server/errors.ts'
import { beginWith, Snapshot } from './snapshot/snapshot.ts'
import { capturedTables, hasTruncations, tableFilter } from './tables/table-filter.ts'
import { type CurrentTable, currentTables, slotHorizon } from './tables/current-tables.ts'
import { publishedTables } from './tables/published-tables.ts'
import { TableFiles } from './tables/table-files.ts'
import { StoredKeys } from './tables/table-keys.ts'
import type { TableWarnings } from './tables/table-warnings.ts'
import { tableKey, TopicTables } from './tables/topic-tables.ts'

export interface StartDeps {
  readonly context: SourceContext<PostgresConfig>
  readonly events: ChangeEvents
  readonly partition: SourceMap
  readonly publications: Publications
  readonly warnings: TableWarnings
  /** A connection for queries about the database. */
  readonly sql: Client
  /** The position that this task had reached before it lost its connection, or null on its first start. */
  readonly last: Position | null
}

export interface Start {
  /** Where streaming starts. */
  readonly position: Position
  /** The snapshot to read before streaming, or null if the rows are already in the topics. */
  readonly snapshot: Snapshot | null
  readonly overlap: Overlap
}

/**
 * Changes are missing, and this offset must be committed before the slot is replaced. After a crash, the old offset
 * could otherwise be taken for a position in the new slot.
 */
export interface Gap {
  readonly gapOffset: SourceMap
}

const BLOCKERS_MS = 1_000

/** Decides between a snapshot and streaming, and prepares the publication and the slot. */
export async function prepareStart(deps: StartDeps): Promise<Start | Gap> {
  const { config, offset: committedOffset } = deps.context
  const replication = await connect(deps.context, 'replication')
  try {
    const server = await identifySystem(replication)
    const slot = await findSlot(deps.sql, config['slot.name'])
    checkSlot(config, slot)
    if (slot?.isPending === true) throw await stillPending(deps, slot)
    const offset = deps.last === null ? await committedOffset(deps.partition) : null
    const before = deps.last ?? knownPosition(offset, slot, deps.context)
    const position = before === null ? null : await usablePosition(before, slot, { deps, server, replication })
    if (before !== null && position === null) return { gapOffset: { ...snapshotOffset(before), [AFTER_GAP]: true } }
    const isWanted = deps.last === null ? isSnapshotWanted(config['snapshot.mode'], position) : position === null
    // Adopt the server's current identity, because after a failover the next changes belong to a new timeline.
    if (position !== null && !isWanted)
      return {
        position: { ...position, identity: serverIdentity(server), keys: await keysAt(deps, position) },
        snapshot: null,
        overlap: NO_OVERLAP,
      }
    const tables = deps.last?.tables ?? storedTables(offset)
    const hasGap = before === null && offset !== null && hasGapInSnapshot(config, slot, offset)
    return await freshStart({ ...deps, server, replication, tables, hasGap }, { slot, isWanted, position })
  } finally {
    await closeClient(replication)
  }
}

function checkSlot(config: PostgresConfig, slot: Slot | null): void {
  const name = config['slot.name']
  if (slot === null) return
  if (slot.plugin !== 'pgoutput')
    throw new Error(
      `The replication slot ${name} has the plugin ${slot.plugin} instead of pgoutput. Set another slot.name.`,
    )
  if (slot.database !== config['database.dbname'])
    throw new Error(`The replication slot ${name} belongs to the database ${slot.database}. Set another slot.name.`)
}

/**
 * Returns the error for a slot that the server is still creating for an earlier, interrupted start. The error is
 * retriable, because the slot will eventually be either complete or gone.
 */
async function stillPending({ context, sql }: StartDeps, { activePid }: Slot): Promise<Error> {
  const blockers = await describeBlockers(sql, activePid ?? 0)
  return new LostConnection(
    `The replication slot ${context.config['slot.name']} is still being created for an earlier connection (pid ${activePid})${blockers === null ? '' : `, which is ${blockers}`}.`,
  )
}

/**
 * Returns the key columns of tables whose key cannot be derived from their Relation messages. Keys stored in the offset
 * take precedence over the catalog, because they were valid at the offset's position.
 */
async function keysAt({ publications, sql }: StartDeps, position: Position | null): Promise<string | null> {
  const keys = new StoredKeys(position?.keys ?? null)
  const tables = await publishedTables(sql, publications)
  await keys.add(
    sql,
    tables.map(({ id }) => id),
  )
  return keys.text
}

/** Returns the position of the previous run. Null if there was no previous run, or its snapshot did not finish. */
function knownPosition(
  offset: SourceMap | null,
  slot: Slot | null,
  { config, log }: StartDeps['context'],
): Position | null {
  if (offset !== null && !isPartOfSnapshot(offset)) return atMessageEnd(parsePosition(offset), slot, log)
  if (offset !== null && offset[AFTER_GAP] !== true && slot?.isLost === true) throw slotLostError(config, slot)
  return null
}

/**
 * Whether the topics have missed changes before or since an incomplete snapshot. The slot may have been dropped, or be
 * further ahead because the Kafka cluster was restored to a point during the snapshot.
 */
function hasGapInSnapshot(config: PostgresConfig, slot: Slot | null, offset: SourceMap): boolean {
  if (offset[AFTER_GAP] === true) return true
  if (slot === null) return config['snapshot.mode'] !== 'initial_only'
  return offset['system_id'] !== undefined && slot.confirmed > parsePosition(offset).change
}

/**
 * Corrects an offset from earlier releases, which pointed one byte past the end of a logical message and could
 * therefore skip a commit. WAL records start at multiples of 8, so such an offset is recognized by a remainder of 1.
 */
function atMessageEnd(position: Position, slot: Slot | null, log: Logger): Position {
  const { committed, done, identity, transaction } = position
  if (identity === null || slot === null || committed % 8 !== 1) return position
  if (slot.confirmed < committed) return { ...position, committed: committed - 1 }
  if (done !== 0)
    log.warn(
      { transaction, lsn: formatLsn(committed) },
      'an earlier version advanced the slot past a logical decoding message, and may have skipped the rest of a transaction; read its tables again with a signal',
    )
  return position
}

/**
 * Returns the position if streaming can resume there. If changes are missing, returns null when the configuration
 * allows a new snapshot, and throws otherwise.
 */
async function usablePosition(
  position: Position,
  slot: Slot | null,
  { deps, ...link }: ServerLink & { readonly deps: StartDeps },
): Promise<Position | null> {
  const { config, log } = deps.context
  const mode = config['snapshot.mode']
  if (mode === 'initial_only') return position
  const gap =
    (await gapAfter(position, slot, link)) ??
    unpublishedAfter(position, slot, deps.publications) ??
    (await unprovenSlot(position, slot, deps))
  if (gap === null) return position
  if (mode !== 'when_needed' && (mode !== 'always' || deps.last !== null))
    throw new Error(
      `Changes are missing: ${gap}. Take a new snapshot with snapshot.mode=when_needed, or reset the offsets of the connector.`,
    )
  log.warn({ gap }, 'changes are missing: starting a new snapshot')
  return null
}

/**
 * Handles a slot that is ahead of Debezium's offset. It may be a new slot, but Debezium also advances its own slot
 * while the tables are idle. So this counts as a gap only with strict guards, and otherwise leaves a warning.
 */
async function unprovenSlot(position: Position, slot: Slot | null, deps: StartDeps): Promise<string | null> {
  const { context, events, publications, sql, warnings } = deps
  const reached = Math.max(position.committed, position.change)
  // The restart LSN of Debezium's own slot stays behind the offset for much longer than the confirmed LSN does.
  if (position.identity !== null || slot === null || slot.restart <= reached) return null
  const reason = `the slot begins at ${formatLsn(slot.confirmed)}, after Debezium's offset ${formatLsn(reached)}, and may have been recreated`
  if (hasStrictGuards(context.properties)) return reason
  const includes = tableFilter(context.config, events)
  for (const { path } of await publishedTables(sql, publications))
    if (includes(path) && !events.signals.has(path)) warnings.missedChanges(tableKey(path), reason)
  return null
}

/**
 * Returns an error text if the publication was created after this position, so that some changes cannot be streamed.
 * Otherwise returns null.
 */
function unpublishedAfter({ committed }: Position, slot: Slot | null, { names, since }: Publications): string | null {
  // After a Debezium snapshot, only the slot knows where streaming starts.
  const next = Math.max(committed, slot?.confirmed ?? 0)
  if (next >= since) return null
  return `the publication ${names[0]} was created at ${formatLsn(since)}, after the offset ${formatLsn(next)}, and PostgreSQL cannot send earlier changes through it`
}

/**
 * The error for a slot that was lost during a snapshot. It is not retriable, because the same snapshot would lose the
 * slot again.
 */
export function slotLostError(config: PostgresConfig, { limit }: Slot): Error {
  const name = config['slot.name']
  return new Error(
    `The snapshot took so long that PostgreSQL has deleted the changes since its start. Raise ${limit}, then run SELECT pg_drop_replication_slot('${name}').`,
  )
}

function isSnapshotWanted(mode: PostgresConfig['snapshot.mode'], position: Position | null): boolean {
  if (mode === 'always') return true
  return position === null && mode !== 'no_data' && mode !== 'never'
}

interface FreshDeps extends StartDeps, ServerLink {
  /** The serialized mapping of topics to tables from the last offset. */
  readonly tables: string | null
  /** Whether the topics have missed changes, and so may still contain deleted rows. */
  readonly hasGap: boolean
}

/**
 * Creates a slot, which exports a snapshot at a known LSN so that streaming can follow without a gap.
 *
 * If the connector already has a slot, the new one is temporary. The old slot is not advanced until the snapshot is in
 * the topics, and its changes are then replayed. The replay is needed because an earlier, interrupted snapshot may have
 * emitted rows that have since been deleted.
 */
async function freshStart(
  deps: FreshDeps,
  {
    slot,
    isWanted,
    position: last,
  }: { readonly slot: Slot | null; readonly isWanted: boolean; readonly position: Position | null },
): Promise<Start> {
  const { context, publications, replication, sql } = deps
  const { config } = context
  // New publications mean that this is the first snapshot, so the topics are still empty.
  const isAgain = isWanted && !publications.isNew
  const added = (await publications.own?.assignAll(sql, isAgain)) ?? []
  const keys = await keysAt(deps, last)
  // An existing slot can replay its changes only if the publications already existed when those changes were made.
  // After an interrupted start, the publications may have been created later.
  const isUsable = slot !== null && !slot.isLost
  const hasChanges = isUsable && (last?.committed ?? slot.confirmed) >= publications.since
  if (hasChanges && !isWanted)
    return { position: { ...startAt(deps, slot.confirmed), keys }, snapshot: null, overlap: NO_OVERLAP }
  if (slot?.isLost === true) await sql.query('SELECT pg_drop_replication_slot($1)', [config['slot.name']])
  if (isWanted) await pause(config['snapshot.delay.ms'], { signal: context.signal })
  context.signal.throwIfAborted()
  // Also use a temporary slot in `initial_only` mode, which never streams. PostgreSQL would retain WAL forever for a
  // permanent slot.
  const isTemporary = isUsable || config['snapshot.mode'] === 'initial_only'
  const created = await whileWaiting(deps, () => createSlot(replication, config, isTemporary))
  const { rows } = await sql.query<{ next: string }>(
    'SELECT txid_snapshot_xmax(txid_current_snapshot()) % (2^32)::bigint AS next',
  )
  const start = hasChanges ? (last?.committed ?? slot.confirmed) : created.start
  if (isUsable && !hasChanges)
    await sql.query('SELECT pg_replication_slot_advance($1, $2)', [config['slot.name'], formatLsn(start)])
  const position = { ...startAt(deps, start), transaction: Number(rows[0]?.next), keys }
  if (!isWanted) return withoutRows(deps, position)
  return beginSnapshot(deps, created, { position, newTables: isAgain ? added.map(({ id }) => id) : [] })
}

async function withoutRows(deps: FreshDeps, position: Position): Promise<Start> {
  const { after, files } = await topicsAt(deps.sql, deps, () => false)
  return { position: { ...position, tables: after, files }, snapshot: null, overlap: NO_OVERLAP }
}

interface SnapshotTopics {
  /**
   * The serialized mapping of topics to tables. Offsets carry `during` while the snapshot runs, and `after` once it is
   * complete.
   */
  readonly during: string
  readonly after: string
  readonly files: string
  /** The tables whose topics contain rows of an earlier table, or have missed deletes. */
  readonly replaced: readonly { readonly id: number; readonly name: string }[]
}

/**
 * Maps each topic to its table, using the catalog as `sql` sees it. `isRead` selects the tables that the snapshot
 * includes. A replaced table that is not included is read later.
 */
async function topicsAt(
  sql: Client,
  { context, events, publications, tables, hasGap, warnings }: FreshDeps,
  isRead: (table: CurrentTable) => boolean,
): Promise<SnapshotTopics> {
  const { config } = context
  const horizon = await slotHorizon(sql, config['slot.name'])
  const captured = capturedTables(await currentTables(sql, horizon, publications.names), config, events)
  const published = captured.filter(({ isPublished }) => isPublished)
  const topics = new TopicTables(tables)
  topics.compare(published, { filled: new Set(), hasTruncations: true })
  for (const table of published.filter(({ path }) => !topics.hasFormerRows(tableKey(path)))) {
    topics.follow(table)
    if (!hasGap) continue
    // Truncate the topic only if the snapshot will emit all of the table's rows afterwards.
    if (isRead(table) && selectOverride(context.properties, table.path) === null) topics.release(tableKey(table.path))
    else warnings.missedChanges(tableKey(table.path), 'the snapshot after a gap does not read all its rows')
  }
  const replaced = published.filter(({ path }) => topics.hasFormerRows(tableKey(path)))
  const during = topics.text
  const read = replaced.filter(isRead)
  for (const table of read) topics.follow(table)
  const files = await TableFiles.textOf(sql, captured)
  return { during, after: topics.text, files, replaced: read.map(({ id, path }) => ({ id, name: tableKey(path) })) }
}

function startAt({ server }: FreshDeps, committed: number): Position {
  const timeMicros = Date.now() * 1000
  return {
    committed,
    transaction: null,
    change: committed,
    done: 0,
    identity: serverIdentity(server),
    timeMicros,
    progress: {},
  }
}

function serverIdentity({ systemId, timeline }: Server): Identity {
  return { systemId, timeline }
}

/** Reports in the status which transactions block the creation of a slot. */
async function whileWaiting(
  { context, replication, sql }: FreshDeps,
  create: () => Promise<CreatedSlot>,
): Promise<CreatedSlot> {
  const timer = setInterval(() => {
    describeBlockers(sql, backendPid(replication)).then(
      (blockers) => blockers !== null && context.status(blockers),
      () => undefined,
    )
  }, BLOCKERS_MS)
  try {
    return await create()
  } finally {
    clearInterval(timer)
  }
}

async function beginSnapshot(
  deps: FreshDeps,
  created: CreatedSlot,
  { position: start, newTables }: Pick<Start, 'position'> & Pick<Overlap, 'newTables'>,
): Promise<Start> {
  const { context, events, partition, publications, sql: present, warnings } = deps
  const { config, properties, log, signal } = context
  const sql = await connect(context, 'sql')
  try {
    await sql.query(beginWith(created.snapshot))
    const { during, after, files, replaced } = await topicsAt(sql, deps, snapshotFilter(config, events))
    if (!hasTruncations(config))
      for (const { name } of replaced) warnings[deps.hasGap ? 'missedDeletions' : 'replaced'](name)
    const position = { ...start, tables: after, files }
    const offset = snapshotOffset({ ...start, tables: during })
    const truncated = [...newTables, ...replaced.map(({ id }) => id)]
    const about = { config, properties, events, partition, publications, position, offset, truncated, log, signal }
    const includes = tableFilter(config, events)
    const snapshot = new Snapshot({ ...about, includes, sql, present, bufferBytes: batchBytes(context) })
    return { position, snapshot, overlap: { lsn: created.start, newTables } }
  } catch (error) {
    await closeClient(sql)
    throw error
  }
}
