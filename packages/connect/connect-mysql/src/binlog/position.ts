import type { SourceMap } from '@millrace/connect'
import { type GtidSet, MariaDbGtidSet, MySqlGtidSet } from './gtid-set.ts'

/**
 * How far the binlog was read, with the keys of Debezium's offsets. Within a transaction it is the position of its first event, and how many events and
 * rows after that are done: the server can only send whole transactions again.
 */
export interface BinlogPosition {
  readonly file: string
  readonly pos: number
  /** The transactions that are done; null if the server does not count them. */
  readonly gtids: string | null
  /** The transaction that `event` and `row` belong to, if it has a name. */
  readonly gtid: string | null
  /** Events of the transaction that are done, its beginning included. */
  readonly event: number
  /** Rows of the next event that are done. */
  readonly row: number
  /** How many rows of captured tables are done in the transaction. Another server may have other events, but it has the same rows. Missing in older offsets. */
  readonly rows?: number
}

/** That of the first event in a file. */
export const FIRST_POSITION = 4

export function startOf(file: string, pos: number, gtids: string | null): BinlogPosition {
  return { file, pos, gtids, gtid: null, event: 0, row: 0 }
}

export function gtidSet(text: string, isMariaDb: boolean): GtidSet {
  return isMariaDb ? new MariaDbGtidSet(text) : new MySqlGtidSet(text)
}

/** Where and when a change was made. */
export interface Origin {
  readonly serverId: number
  readonly seconds: number
}

export function offsetOf(position: BinlogPosition, { serverId, seconds }: Origin): SourceMap {
  const { file, pos, gtids, gtid, event, row, rows } = position
  return {
    ts_sec: seconds,
    file,
    pos,
    ...(gtids !== null && { gtids }),
    ...(row !== 0 && { row }),
    ...(serverId !== 0 && { server_id: serverId }),
    ...(event !== 0 && { event }),
    ...(event !== 0 && gtid !== null && { gtid, ...(rows !== undefined && { transaction_rows: rows }) }),
  }
}

/** Reads an offset of this connector or of Debezium. Throws if it is neither. */
export function positionOf(offset: SourceMap): BinlogPosition {
  const { file, gtids = null, gtid = null } = offset
  const whole = (key: string, least: number): number => {
    const value = Number(offset[key] ?? 0)
    if (Number.isSafeInteger(value) && value >= least) return value
    throw new Error(`The offset has no valid ${key}. ${FORM}`)
  }
  if (typeof file !== 'string') throw new Error(`The offset has no file. ${FORM}`)
  if (gtids !== null) gtidSet(String(gtids), !String(gtids).includes(':'))
  return {
    file,
    pos: whole('pos', 0),
    gtids: gtids === null ? null : String(gtids),
    gtid: gtid === null ? null : String(gtid),
    event: whole('event', 0),
    row: whole('row', 0),
    ...(offset['transaction_rows'] !== undefined && { rows: whole('transaction_rows', 0) }),
  }
}

const FORM =
  'An offset of this connector is { "file": "binlog.000001", "pos": 4 }, and "gtids" where the server has them.'

/** Whether a snapshot of all tables had begun and was not done. */
export function isWithinSnapshot({ snapshot, snapshot_completed: isDone }: SourceMap): boolean {
  if (/^incremental$/i.test(String(snapshot))) return false
  return snapshot !== undefined && snapshot !== null && snapshot !== false && String(isDone) !== 'true'
}

/** Whether the first position is not after the other. File names end in a number that grows. */
export function isReached(
  first: Pick<BinlogPosition, 'file' | 'pos' | 'gtids'>,
  other: Pick<BinlogPosition, 'file' | 'pos' | 'gtids'>,
): boolean {
  if (first.gtids !== null && other.gtids !== null) {
    const isMariaDb = !`${first.gtids}${other.gtids}`.includes(':')
    return gtidSet(other.gtids, isMariaDb).hasAll(gtidSet(first.gtids, isMariaDb))
  }
  const [one, two] = [numberOf(first.file), numberOf(other.file)]
  return one < two || (one === two && first.pos <= other.pos)
}

function numberOf(file: string): number {
  return Number(/\d+$/.exec(file)?.[0] ?? 0)
}
