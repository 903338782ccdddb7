import { AFTER_GAP, wantsRows } from '@millrace/cdc'
import { type Logger, pause, type SourceMap } from '@millrace/connect'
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
  enableFailover,
  findSlot,
  gapAfter,
  identifySystem,
  type Server,
  type ServerLink,
  type Slot,
} from './replication/slot.ts'
import { closeClient, connect, backendPid } from './server/connection.ts'
import { LostConnection } from './server/errors.ts'
import { PendingSnapshot, type TaskDeps, topicsAt } from './snapshot/pending-snapshot.ts'
import { beginWith } from './snapshot/snapshot.ts'
import { tableFilter } from './tables/table-filter.ts'
import { publishedTables } from './tables/published-tables.ts'
import { StoredKeys } from './tables/table-keys.ts'

export interface StartDeps extends TaskDeps {
  /** The position that this task had reached before it lost its connection. Null unless its snapshot is complete. */
  readonly last: Position | null
  /** The last offset that this task has returned, or else the committed one. It counts only without `last`. */
  readonly offset: SourceMap | null
}

export interface Start {
  /** Where streaming starts. */
  readonly position: Position
  /** The snapshot to read, or null if the rows are already in the topics. */
  readonly snapshot: PendingSnapshot | null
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
  const { config } = deps.context
  const replication = await connect(deps.context, 'replication')
  try {
    const server = await identifySystem(replication)
    const slot = await findSlot(deps.sql, config['slot.name'])
    checkSlot(config, slot)
    if (slot?.isPending === true) throw await stillPending(deps, slot)
    if (slot !== null) await enableFailover(replication, config, slot)
    const offset = deps.last === null ? deps.offset : null
    const before = deps.last ?? knownPosition(offset, slot, deps.context)
    const position = before === null ? null : await usablePosition(before, slot, { deps, server, replication })
    if (before !== null && position === null) return { gapOffset: { ...snapshotOffset(before), [AFTER_GAP]: true } }
    const isWanted = deps.last === null ? isSnapshotWanted(config, position) : position === null
    // Adopt the server's current identity, because after a failover the next changes belong to a new timeline.
    if (position !== null && !isWanted)
      return {
        position: { ...position, identity: serverIdentity(server), keys: await keysAt(deps, position) },
        snapshot: null,
      }
    const tables = deps.last?.tables ?? storedTables(offset)
    const fresh = { ...deps, server, replication, tables }
    const isInterrupted = before === null && offset !== null
    const earlier = isInterrupted ? await afterInterruption(fresh, slot, offset) : { position, hasGap: false }
    return await freshStart(fresh, { slot, isWanted, ...earlier })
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
 * Returns the position of an incomplete snapshot, unless the topics have missed changes before or since it. The slot
 * may have been dropped, or be further ahead because the Kafka cluster was restored to a point during the snapshot.
 */
async function afterInterruption(deps: FreshDeps, slot: Slot | null, offset: SourceMap): Promise<Earlier> {
  if (offset[AFTER_GAP] === true) return { position: null, hasGap: true }
  if (slot === null) return { position: null, hasGap: deps.context.config['snapshot.mode'] !== 'initial_only' }
  if (offset['system_id'] === undefined) return { position: null, hasGap: false }
  const stored = parsePosition(offset)
  const position = { ...stored, committed: stored.committed || stored.change }
  const hasGap = (await gapAfter(position, slot, deps)) !== null
  return { position: hasGap ? null : position, hasGap }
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
  const gap = (await gapAfter(position, slot, link)) ?? unpublishedAfter(position, slot, deps.publications)
  if (gap === null) {
    await checkUnprovenSlot(position, slot, deps)
    // The topics can have changes from after the committed offset, which the promoted server has never received.
    if (deps.last === null && (position.identity ?? link.server).timeline !== link.server.timeline)
      await markAll(deps, 'the task has started after a failover')
    return position
  }
  if (mode !== 'when_needed' && (mode !== 'always' || deps.last !== null))
    throw new Error(
      `Changes are missing: ${gap}. Take a new snapshot with snapshot.mode=when_needed, or reset the offsets of the connector.`,
    )
  log.warn({ gap }, 'changes are missing: starting a new snapshot')
  deps.states.onGap(gap)
  return null
}

/**
 * Handles a slot that is ahead of Debezium's offset. It may be a new slot, but Debezium also advances its own slot
 * while the tables are idle. A comparison of all tables tells which.
 */
async function checkUnprovenSlot(position: Position, slot: Slot | null, deps: StartDeps): Promise<void> {
  const reached = Math.max(position.committed, position.change)
  // The restart LSN of Debezium's own slot stays behind the offset for much longer than the confirmed LSN does.
  if (position.identity !== null || slot === null || slot.restart <= reached) return
  const reason = `the slot begins at ${formatLsn(slot.confirmed)}, after Debezium's offset ${formatLsn(reached)}, and may have been recreated`
  await markAll(deps, reason)
}

/**
 * Handles a slot that has advanced although the connector has no offset. After a restore of the Kafka cluster the
 * topics lack changes. After a reset of the offsets, nothing tells which tables were replaced or unpublished before it.
 */
async function checkLostOffset(deps: StartDeps, { confirmed }: Slot): Promise<void> {
  const { offset, publications } = deps
  if (offset !== null || publications.own === null || confirmed <= publications.since) return
  const reason = `the connector has no offset, but has advanced its slot to ${formatLsn(confirmed)}, as after a restore of the Kafka cluster`
  await markAll(deps, reason)
}

async function markAll({ context, events, publications, sql, states }: StartDeps, reason: string): Promise<void> {
  const includes = tableFilter(context.config, events)
  for (const { path } of await publishedTables(sql, publications))
    if (includes(path) && !events.signals.has(path)) states.mark(path.join('.'), 'missed', reason)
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

function isSnapshotWanted(config: PostgresConfig, position: Position | null): boolean {
  return config['snapshot.mode'] === 'always' || (position === null && wantsRows(config))
}

interface FreshDeps extends StartDeps, ServerLink {
  /** The serialized mapping of topics to tables from the last offset. */
  readonly tables: string | null
}

/** What an earlier run has left. */
interface Earlier {
  /** The position up to which the topics have all changes, or null if it is unknown. */
  readonly position: Position | null
  /** Whether the topics have missed changes, and so may still contain deleted rows. */
  readonly hasGap: boolean
}

/**
 * Creates a slot, which exports a snapshot at a known LSN so that streaming can follow without a gap. If the connector
 * already has a slot, the new one is temporary, and the changes in the old one precede the snapshot's rows.
 */
async function freshStart(
  deps: FreshDeps,
  { slot, isWanted, position: last, hasGap }: Earlier & { readonly slot: Slot | null; readonly isWanted: boolean },
): Promise<Start> {
  const { context, publications, replication, sql, tables } = deps
  const { config } = context
  // New publications mean that this is the first snapshot, so the topics are still empty.
  const isAgain = isWanted && !publications.isNew
  const added = (await publications.own?.assignAll(sql, isAgain)) ?? []
  const state = { keys: await keysAt(deps, last), identity: serverIdentity(deps.server), ...(tables && { tables }) }
  // An existing slot can replay its changes only if the publications already existed when those changes were made.
  // After an interrupted start, the publications may have been created later.
  const isUsable = slot !== null && !slot.isLost
  const hasChanges = isUsable && (last?.committed ?? slot.confirmed) >= publications.since
  const resumed = hasChanges ? { ...(last ?? startAt(slot.confirmed)), ...state } : null
  if (hasChanges) await checkLostOffset(deps, slot)
  if (resumed !== null && !isWanted) return { position: resumed, snapshot: null }
  if (slot?.isLost === true) await sql.query('SELECT pg_drop_replication_slot($1)', [config['slot.name']])
  if (isWanted) await pause(config['snapshot.delay.ms'], { signal: context.signal })
  context.signal.throwIfAborted()
  // Also use a temporary slot in `initial_only` mode, which never streams. PostgreSQL would retain WAL forever for a
  // permanent slot.
  const isStreamed = config['snapshot.mode'] !== 'initial_only'
  const { start: lsn, snapshot } = await whileWaiting(deps, () =>
    createSlot(replication, config, isUsable || !isStreamed),
  )
  const { rows } = await sql.query<{ next: string }>(
    'SELECT txid_snapshot_xmax(txid_current_snapshot()) % (2^32)::bigint AS next',
  )
  const transaction = Number(rows[0]?.next)
  if (isUsable && !hasChanges)
    await sql.query('SELECT pg_replication_slot_advance($1, $2)', [config['slot.name'], formatLsn(lsn)])
  if (!hasChanges) await publications.own?.beginAt(sql, lsn)
  const position = (isStreamed ? resumed : null) ?? { ...startAt(lsn), transaction, ...state }
  if (!isWanted) {
    const { after } = await topicsAt(deps, { reached: position, hasGap, isRead: () => false })
    return { position: { ...position, ...after }, snapshot: null }
  }
  const reader = await connect(context, 'sql')
  await reader.query(beginWith(snapshot)).catch(async (error: unknown) => {
    await closeClient(reader)
    throw error
  })
  const newTables = isAgain ? added.map(({ id }) => id) : []
  const newDeletes = added
    .filter(({ present, wanted }) => present !== wanted && wanted === publications.names[0])
    .map(({ id }) => id)
  const open = { reader, lsn, transaction, hasGap, newTables, newDeletes, from: position }
  return { position, snapshot: new PendingSnapshot(deps, open) }
}

function startAt(committed: number): Position {
  const timeMicros = Date.now() * 1000
  return { committed, transaction: null, change: committed, done: 0, identity: null, timeMicros, progress: {} }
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
