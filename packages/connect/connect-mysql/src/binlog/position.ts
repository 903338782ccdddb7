import { getOrInsert } from '@millrace/base'
import type { SourceMap } from '@millrace/connect'
import { type GtidSet, MariaDbGtidSet, MySqlGtidSet } from './gtid-set.ts'

/**
 * A binlog position, with the same keys as Debezium's offsets. The server can only resend whole transactions. So a
 * position inside a transaction is that transaction's start, plus the number of events and rows already processed.
 */
export interface BinlogPosition {
  readonly file: string
  readonly pos: number
  /** The completed transactions; null if the server does not use GTIDs. */
  readonly gtids: string | null
  /** The transaction that `event` and `row` belong to, if it has a GTID. */
  readonly gtid: string | null
  /** How many events of the transaction have been processed, counting its first event. */
  readonly event: number
  /** How many rows of the next event have been processed. */
  readonly row: number
  /**
   * How many rows of captured tables have been processed in the transaction. Unlike the event count, this is the same
   * on every server. Older offsets lack it.
   */
  readonly rows?: number
  /** The prepared XA transactions whose rows are not delivered yet, oldest first. Absent if there are none. */
  readonly prepared?: readonly PreparedTransaction[]
}

/** An XA transaction, with the position before its rows. */
export interface PreparedTransaction extends Pick<BinlogPosition, 'file' | 'pos' | 'gtids'> {
  readonly xid: string
}

/** The position of the first event in a file. */
export const FIRST_POSITION = 4

export function startPosition(file: string, pos: number, gtids: string | null): BinlogPosition {
  return { file, pos, gtids, gtid: null, event: 0, row: 0 }
}

export function withPrepared(position: BinlogPosition, prepared: BinlogPosition['prepared']): BinlogPosition {
  return prepared === undefined || prepared.length === 0 ? position : { ...position, prepared }
}

/** The position at the start of the partially read transaction. */
export function wholeTransactions({ file, pos, gtids, prepared }: BinlogPosition): BinlogPosition {
  return withPrepared(startPosition(file, pos, gtids), prepared)
}

export function gtidSet(text: string, isMariaDb: boolean): GtidSet {
  return isMariaDb ? new MariaDbGtidSet(text) : new MySqlGtidSet(text)
}

/** Where and when a change was made. */
export interface Origin {
  readonly serverId: number
  readonly seconds: number
}

/** The serialized lists of prepared transactions, cached because many rows share each. */
const PREPARED_TEXTS = new WeakMap<object, string>()

/**
 * Converts a position to an offset. While XA transactions are prepared, Debezium's fields point before the oldest of
 * them. Debezium and earlier releases ignore the other fields, so they repeat rows instead of losing the prepared ones.
 */
export function toOffset(position: BinlogPosition, origin: Origin): SourceMap {
  const { prepared } = position
  if (prepared?.[0] === undefined) return positionFields(position, origin)
  const { file, pos, gtids } = prepared[0]
  return {
    ...positionFields(startPosition(file, pos, gtids), origin),
    xa_position: JSON.stringify(positionFields(position, origin)),
    xa_prepared: getOrInsert(PREPARED_TEXTS, prepared, () => JSON.stringify(prepared)),
  }
}

function positionFields(position: BinlogPosition, { serverId, seconds }: Origin): SourceMap {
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

/** Parses an offset written by this connector or by Debezium. Throws for any other format. */
export function parsePosition(offset: SourceMap): BinlogPosition {
  const position = parseFields(offset)
  const prepared = JSON.parse(String(offset['xa_prepared'] ?? '[]')) as readonly PreparedTransaction[]
  // The XA fields do not apply to an offset that an operator has moved.
  if ((['file', 'pos', 'gtids'] as const).some((key) => prepared[0]?.[key] !== position[key])) return position
  return { ...parseFields(JSON.parse(String(offset['xa_position'])) as SourceMap), prepared }
}

function parseFields(offset: SourceMap): BinlogPosition {
  const { file, gtids = null, gtid = null } = offset
  const whole = (key: string, min: number): number => {
    const value = Number(offset[key] ?? 0)
    if (Number.isSafeInteger(value) && value >= min) return value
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

/** Whether an initial snapshot was started and not completed. */
export function isWithinSnapshot({ snapshot, snapshot_completed: isDone }: SourceMap): boolean {
  if (/^incremental$/i.test(String(snapshot))) return false
  return snapshot !== undefined && snapshot !== null && snapshot !== false && String(isDone) !== 'true'
}

/** Whether `first` is at or before `other`. Files are ordered by the number at the end of their names. */
export function isReached(
  first: Pick<BinlogPosition, 'file' | 'pos' | 'gtids'>,
  other: Pick<BinlogPosition, 'file' | 'pos' | 'gtids'>,
): boolean {
  if (first.gtids !== null && other.gtids !== null) {
    const isMariaDb = !`${first.gtids}${other.gtids}`.includes(':')
    return gtidSet(other.gtids, isMariaDb).hasAll(gtidSet(first.gtids, isMariaDb))
  }
  const [one, two] = [fileNumber(first.file), fileNumber(other.file)]
  return one < two || (one === two && first.pos <= other.pos)
}

function fileNumber(file: string): number {
  return Number(/\d+$/.exec(file)?.[0] ?? 0)
}
