import type { ChangeEvent, Fields } from './change-event.ts'

/** The position of a change in the log of its database. The numbers are strings, because JSON would round them. */
export interface LogPosition {
  /** Identifies the log. Only positions with the same origin can be compared. */
  readonly origin: string
  readonly transaction: string
  /** The numbers that order transactions. Each increases from one transaction to the next. */
  readonly outer: readonly string[]
  /** The number that orders changes within a transaction. */
  readonly inner: string
  /** The time of the change. A restored or replaced database reuses positions, but with later times. */
  readonly ms: number
}

/**
 * Extracts the log position from a PostgreSQL, MySQL or MariaDB change event. Returns null for other records, and for
 * truncations, which may be followed by a snapshot.
 */
export function parseLogPosition({ source, isFromLog }: ChangeEvent): LogPosition | null {
  const snapshot = source?.['snapshot'] ?? false
  if (source === null || !isFromLog || (snapshot !== false && snapshot !== 'false')) return null
  const coordinates = 'sequence' in source && 'lsn' in source ? walPosition(source) : binlogPosition(source)
  const ms = Number(source['ts_ms'] ?? Number.NaN)
  if (coordinates === null || Number.isNaN(ms)) return null
  const table = ['name', 'db', 'schema', 'table'].map((name) => String(source[name])).join()
  return { ...coordinates, origin: `${table},${coordinates.origin}`, ms }
}

/**
 * Parses a PostgreSQL position. A change's own LSN does not give the delivery order, because concurrent transactions
 * are interleaved in the WAL. Transactions are therefore ordered by the LSN of the preceding commit.
 */
function walPosition({ sequence, txId }: Fields): Omit<LogPosition, 'ms'> | null {
  const [, committed, inner] = /^\["(\d+)", ?"(\d+)"\]$/.exec(String(sequence)) ?? []
  if (committed === undefined || inner === undefined || (txId ?? null) === null) return null
  return { origin: '', transaction: String(txId), outer: [committed], inner }
}

/**
 * Parses a binlog position. The result includes the GTID, because binlog file offsets from before and after a failover
 * belong to different servers and cannot be compared.
 */
function binlogPosition({ file, pos, gtid, server_id: server }: Fields): Omit<LogPosition, 'ms'> | null {
  const [, files, number] = /^(.*)\.(\d+)$/.exec(String(file)) ?? []
  if (number === undefined || !/^\d+$/.test(String(pos))) return null
  const [, issuer = '', count] = /^(.*)[:-](\d+)$/.exec(String(gtid)) ?? []
  const coordinates = String((BigInt(number) << 64n) + BigInt(String(pos)))
  return {
    origin: `${String(server)},${files},${issuer}`,
    transaction: `${number},${count}`,
    outer: count === undefined ? [coordinates] : [coordinates, count],
    inner: String(pos),
  }
}

/** The maximum clock skew: timestamps that are further ahead are treated as wrong. */
const SKEW_MS = 60_000

/**
 * Returns a partition's source position after a new change. Its timestamp is the highest seen so far. The exception is
 * a previous timestamp far in the future, which is discarded because it came from a wrong clock.
 */
export function advancePosition(found: LogPosition | null, last: LogPosition | null): LogPosition | null {
  if (found === null || last === null || last.ms > Math.max(found.ms, Date.now()) + SKEW_MS) return found
  return { ...found, ms: Math.max(found.ms, last.ms) }
}

/**
 * Whether two positions are equal. That does not prove a duplicate, because the rows of one statement may share a
 * position.
 */
export function isSamePosition(one: LogPosition | null, other: LogPosition | null): boolean {
  if (one === null || other === null) return false
  return one.origin === other.origin && one.transaction === other.transaction && one.inner === other.inner
}

/** Whether a change certainly came before another one. */
export function isBefore(one: LogPosition | null, other: LogPosition | null): boolean {
  if (one === null || other === null || one.origin !== other.origin || one.ms > other.ms) return false
  if (one.transaction === other.transaction) return BigInt(one.inner) < BigInt(other.inner)
  return one.outer.every((number, at) => BigInt(number) < BigInt(other.outer[at] ?? 0))
}
