import type { Client, QueryArrayConfig } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { backendPid, queryWithTimeout } from '../server/connection.ts'
import { LostConnection } from '../server/errors.ts'
import { type Identity, parseLsn, formatLsn, type Position } from './position.ts'

/** The current state of a replication slot. */
export interface Slot {
  readonly plugin: string
  readonly database: string
  /** The PID of the process that is consuming the slot, or null if the slot is free. */
  readonly activePid: number | null
  /** The confirmed LSN. Transactions committed before it are not sent again. */
  readonly confirmed: number
  /** The oldest LSN that the slot still needs. */
  readonly restart: number
  /** Whether the slot's creation is still waiting for open transactions, so that it has no LSN yet. */
  readonly isPending: boolean
  /** Whether the server has removed WAL that the slot needs. */
  readonly isLost: boolean
  /** Whether the slot is synchronized to standbys, or null before PostgreSQL 17. */
  readonly hasFailover: boolean | null
  /** For a lost slot, the name of the server setting whose limit it exceeded. */
  readonly limit: string
  /** How many more bytes of WAL can be written before the slot is lost, or null if there is no limit. */
  readonly safeBytes: number | null
}

/** The server's identity, and the end of its WAL. */
export interface Server extends Identity {
  readonly end: number
  readonly isStandby: boolean
}

const IDLE_LIMIT = 'idle_replication_slot_timeout'

export async function findSlot(sql: Client, name: string): Promise<Slot | null> {
  // Select `*`, because the columns differ between PostgreSQL versions.
  const { rows } = await sql.query<Record<string, string | number | boolean | null>>(
    queryWithTimeout('SELECT * FROM pg_replication_slots WHERE slot_name = $1', [name]),
  )
  const [row] = rows
  if (row === undefined) return null
  return {
    plugin: String(row['plugin']),
    database: String(row['database']),
    activePid: row['active_pid'] as number | null,
    confirmed: parseLsn(String(row['confirmed_flush_lsn'] ?? '0/0')),
    restart: parseLsn(String(row['restart_lsn'] ?? '0/0')),
    isPending: row['confirmed_flush_lsn'] === null && row['active_pid'] !== null,
    isLost: row['wal_status'] === 'lost',
    hasFailover: (row['failover'] ?? null) as boolean | null,
    limit: row['invalidation_reason'] === 'idle_timeout' ? IDLE_LIMIT : 'max_slot_wal_keep_size',
    safeBytes: typeof row['safe_wal_size'] === 'string' ? Number(row['safe_wal_size']) : null,
  }
}

/** Resets the idle timeout of a slot that has no consumer, by advancing the slot to its current position. */
export async function keepSlot(sql: Client, name: string): Promise<void> {
  // PostgreSQL 12 has no column `wal_status`.
  await sql.query(
    queryWithTimeout(
      `SELECT pg_replication_slot_advance(slot_name, confirmed_flush_lsn) FROM pg_replication_slots s
       WHERE slot_name = $1 AND NOT active AND to_jsonb(s) ->> 'wal_status' <> 'lost'
         AND EXISTS (SELECT 1 FROM pg_settings WHERE name = '${IDLE_LIMIT}' AND setting::bigint > 0)`,
      [name],
    ),
  )
}

export async function identifySystem(replication: Client): Promise<Server> {
  // Check whether the server is a standby before reading its WAL position. In the opposite order, a promotion between
  // the two queries could make a standby's position look like a primary's.
  const recovery = await replication.query<{ standby: boolean }>('SELECT pg_is_in_recovery() AS standby')
  const isStandby = recovery.rows[0]?.standby === true
  const { rows } = await replication.query<{ systemid: string; timeline: number | string; xlogpos: string }>(
    'IDENTIFY_SYSTEM',
  )
  const [row] = rows
  if (row === undefined) throw new Error('PostgreSQL returned no row for IDENTIFY_SYSTEM.')
  return { systemId: row.systemid, timeline: Number(row.timeline), end: parseLsn(row.xlogpos), isStandby }
}

export interface CreatedSlot {
  /** The LSN that separates snapshot and stream. Earlier commits are in the snapshot, and the slot sends later ones. */
  readonly start: number
  /**
   * The name of the exported snapshot. Other transactions can import it until this connection runs its next command.
   */
  readonly snapshot: string
}

/**
 * Creates a slot. The server first waits for all open write transactions, and closing the connection does not cancel
 * that wait.
 */
export async function createSlot(
  replication: Client,
  config: PostgresConfig,
  isTemporary: boolean,
): Promise<CreatedSlot> {
  const name = config['slot.name']
  const own = isTemporary ? `${name.slice(0, 40)}_snapshot_${backendPid(replication)}` : name
  const options = config['slot.failover'] && !isTemporary ? "(SNAPSHOT 'export', FAILOVER)" : 'EXPORT_SNAPSHOT'
  const text = `CREATE_REPLICATION_SLOT "${own}" ${isTemporary ? 'TEMPORARY ' : ''}LOGICAL pgoutput ${options}`
  const { rows } = await replication.query<{ consistent_point: string; snapshot_name: string }>(text)
  const [row] = rows
  if (row === undefined) throw new Error(`PostgreSQL did not create the replication slot ${own}.`)
  return { start: parseLsn(row.consistent_point), snapshot: row.snapshot_name }
}

/** Applies `slot.failover=true` to a slot that was created without it. */
export async function enableFailover(replication: Client, config: PostgresConfig, slot: Slot): Promise<void> {
  const name = config['slot.name']
  if (!config['slot.failover'] || slot.hasFailover === true || slot.isLost) return
  if (slot.hasFailover === null) throw new Error('slot.failover needs PostgreSQL 17 or later. Remove the setting.')
  if (slot.activePid !== null)
    throw new LostConnection(`slot.failover cannot be applied while pid ${slot.activePid} uses the slot ${name}.`)
  await replication.query(`ALTER_REPLICATION_SLOT "${name}" (FAILOVER true)`)
}

/** Describes the transactions that block a backend process, or returns null if it is not blocked. */
export async function describeBlockers(sql: Client, pid: number): Promise<string | null> {
  const { rows } = await sql.query<{ pid: number; since: Date | null }>(
    'SELECT pid, xact_start AS since FROM pg_stat_activity WHERE pid = ANY (pg_blocking_pids($1)) ORDER BY xact_start',
    [pid],
  )
  if (rows.length === 0) return null
  const each = rows.map((row) => `pid ${row.pid}${row.since === null ? '' : ` since ${row.since.toISOString()}`}`)
  return `waiting for the transaction of ${each.join(', ')} to end`
}

/**
 * Checks that the slot still has all changes after a position. Returns null if so, and otherwise the reason. Rejects
 * with a retriable error while a standby is behind the position.
 */
export async function gapAfter(
  position: Position,
  slot: Slot | null,
  { server, replication }: ServerLink,
): Promise<string | null> {
  const at = formatLsn(position.committed)
  if (slot === null) return `its replication slot no longer exists, so the changes after ${at} are lost`
  if (slot.isLost)
    return `PostgreSQL has deleted changes after ${at}, because the slot ${slot.limit === IDLE_LIMIT ? 'was idle for longer' : 'retained more WAL'} than ${slot.limit}`
  const { identity } = position
  if (identity === null) return null
  if (identity.systemId !== server.systemId)
    return `the offset is from the database system ${identity.systemId}, and this is ${server.systemId}`
  // Retry, because a restarted standby accepts connections before it has replayed all the WAL that it sent earlier.
  if (server.end < position.committed && server.isStandby)
    throw new LostConnection(`The standby is at ${formatLsn(server.end)}, and has not reached the offset ${at} yet.`)
  if (server.end < position.committed) return `the WAL ends at ${formatLsn(server.end)}, before the offset ${at}`
  if (identity.timeline !== server.timeline && (await hasLeft(position, identity, { server, replication })))
    return `the database was restored to a time before the offset ${at}`
  if (slot.confirmed <= position.committed) return null
  return `the slot begins at ${formatLsn(slot.confirmed)}, after the offset ${at}: it was recreated, or another client has consumed it, or the offset went back in a restore or failover of the Kafka cluster`
}

export interface ServerLink {
  readonly server: Server
  readonly replication: Client
}

/** Whether the server's history diverged from the position's timeline before reaching that position. */
async function hasLeft(
  { committed }: Position,
  { timeline }: Identity,
  { server, replication }: ServerLink,
): Promise<boolean> {
  if (server.timeline < timeline) return true
  // The content is declared as bytea, but is text.
  const query: QueryArrayConfig = {
    text: `TIMELINE_HISTORY ${server.timeline}`,
    rowMode: 'array',
    types: { getTypeParser: () => String },
  }
  const { rows } = await replication.query<[string, string]>(query)
  const line = (rows[0]?.[1] ?? '').split('\n').find((candidate) => Number.parseInt(candidate, 10) === timeline)
  const [, end] = /^\s*\d+\s+([\dA-F]+\/[\dA-F]+)/i.exec(line ?? '') ?? []
  return end === undefined || parseLsn(end) < committed
}
