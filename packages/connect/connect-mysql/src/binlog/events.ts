import { crc32 } from 'node:zlib'
import { isUtf8 } from 'node:buffer'
import { ByteReader } from './byte-reader.ts'
import type { Charsets } from './charsets.ts'
import { inflate } from './compression.ts'
import { type RowsEvent, readRowsEvent } from './rows.ts'
import { readTableMap, type TableMap } from './table-map.ts'

const SQL_MODE = 1
const NO_BACKSLASH_ESCAPES = 1 << 20
const STRICT_MODES = (1 << 21) | (1 << 22)
const CLIENT_CHARSET = 4
const CATALOG = 6
/**
 * The sizes of the fixed-length status variables that precede the character set: flags, SQL mode and auto-increment.
 */
const SIZES: Readonly<Record<number, number>> = { 0: 4, 1: 8, 3: 4 }

/** The common header of all events. */
export interface EventHeader {
  /** The event time in seconds since the epoch, or 0 for artificial events that are not in the file. */
  readonly timestamp: number
  readonly type: number
  readonly serverId: number
  /** The event's length in the file. */
  readonly size: number
  /** The file position after the event, or 0 for artificial events that are not in the file. */
  readonly end: number
}

/** The parts of an event that the connector needs. */
export type EventData =
  /** The next events are in another file. */
  | { readonly kind: 'rotate'; readonly file: string; readonly position: number }
  /**
   * A transaction begins. `isStandalone` marks a statement with an implicit commit, which has no `begin` or `commit`
   * event.
   */
  | {
      readonly kind: 'gtid'
      readonly gtid: string | null
      readonly committedUs: number
      readonly isStandalone: boolean
      /**
       * MariaDB only: whether the statement after this event changes nothing, because it only marks the start or
       * failure of a two-phase `ALTER TABLE`.
       */
      readonly isWithoutEffect?: boolean
    }
  | { readonly kind: 'begin'; readonly thread: number | null }
  | {
      readonly kind: 'commit'
      /** Whether the transaction is only prepared, and a later `XA COMMIT` or `XA ROLLBACK` decides its outcome. */
      readonly isPrepare?: true
      readonly xa?: XaChange
    }
  | {
      readonly kind: 'query'
      readonly thread: number
      readonly database: string
      readonly sql: string
      readonly hasLiteralBackslashes?: true
      /** Set if the session's `sql_mode` is not strict. */
      readonly isLenient?: true
    }
  /** The statement that produced the next rows, if the server logs it. */
  | { readonly kind: 'statement'; readonly sql: string }
  /** The table map for the next rows. `description` stays the same until the table changes, and `read` parses it. */
  | { readonly kind: 'table'; readonly id: number; readonly description: string; readonly read: () => TableMap }
  | { readonly kind: 'rows'; readonly rows: RowsEvent }
  /** A transaction as one compressed event. */
  | { readonly kind: 'compressed'; readonly bytes: Buffer }
  | { readonly kind: 'heartbeat' }
  | { readonly kind: 'incident' }
  | { readonly kind: 'other' }

/** Tells whether rows of an XA transaction are held back from now on. `PreparedTransactions` adds it to an event. */
export interface XaChange {
  readonly xid: string
  readonly isPrepared: boolean
}

export interface BinlogEvent {
  readonly header: EventHeader
  readonly data: EventData
  /** The XID, on the first event of a transaction that ends with `XA PREPARE`. `filterCommitted` sets it. */
  readonly prepares?: string
}

const HEADER_BYTES = 19
const CHECKSUM_BYTES = 4
/** The flags of MariaDB's GTID events. */
const IS_STANDALONE = 1
const HAS_COMMIT_ID = 2
const IS_XA = 64 | 128
const BEGINS_ALTER = 2
const UNDOES_ALTER = 8
/** The number of extra bytes that a `LOAD DATA` event has between its fixed fields and its status variables. */
const LOAD_FIELDS_BYTES = 13
const OTHER: EventData = { kind: 'other' }

/**
 * Decodes the events of one binlog dump. The first event of a binlog file indicates whether the following events have
 * checksums.
 */
export class EventDecoder {
  private hasChecksums: boolean
  private isMariaDb = false
  private readonly charsets: Charsets | null

  constructor(hasChecksums: boolean, charsets: Charsets | null = null) {
    this.charsets = charsets
    this.hasChecksums = hasChecksums
  }

  /** Decodes an event. Throws if its checksum is invalid. */
  read(bytes: Buffer): BinlogEvent {
    const reader = new ByteReader(bytes)
    const header = readHeader(reader)
    if (header.type === 15) this.readFormat(bytes)
    if (!this.hasChecksums) return { header, data: this.readData(header, reader) }
    const end = bytes.length - CHECKSUM_BYTES
    if (crc32(bytes.subarray(0, end)) !== bytes.readUInt32LE(end))
      throw new Error(`The checksum of the binlog event before position ${header.end} is invalid.`)
    return { header, data: this.readData(header, new ByteReader(bytes, HEADER_BYTES, end)) }
  }

  /** Reads an event from inside a compressed transaction. Such events have no checksum. */
  readInner(bytes: Buffer): BinlogEvent {
    const reader = new ByteReader(bytes)
    const header = readHeader(reader)
    return { header, data: this.readData(header, reader) }
  }

  private readFormat(bytes: Buffer): void {
    const version = bytes.toString('latin1', HEADER_BYTES + 2, HEADER_BYTES + 52)
    this.isMariaDb = version.includes('MariaDB')
    this.hasChecksums = bytes[bytes.length - CHECKSUM_BYTES - 1] === 1
  }

  private readData(header: EventHeader, reader: ByteReader): EventData {
    const { type } = header
    switch (type) {
      case 2:
        return readQuery(reader, this.charsets)
      case 165:
        return readQuery(reader, this.charsets, { isCompressed: true })
      case 18:
        // `LOAD DATA` under statement-based logging.
        return readQuery(reader, this.charsets, { moreBytes: LOAD_FIELDS_BYTES })
      case 4: {
        const position = Number(reader.u64())
        return { kind: 'rotate', position, file: reader.text(reader.remaining) }
      }
      case 16:
        return { kind: 'commit' }
      case 38:
        // The first byte tells `XA PREPARE` from `XA COMMIT … ONE PHASE`.
        return reader.u8() === 0 ? { kind: 'commit', isPrepare: true } : { kind: 'commit' }
      case 19:
        return this.readTable(reader)
      case 26:
        return { kind: 'incident' }
      case 27:
      case 41:
        return { kind: 'heartbeat' }
      case 29:
        reader.skip(1)
        return { kind: 'statement', sql: reader.text(reader.remaining) }
      case 160:
        return { kind: 'statement', sql: reader.text(reader.remaining) }
      case 33:
      case 34:
        return readGtid(reader, type === 33)
      case 42:
        return readTaggedGtid(reader)
      case 162:
        return readMariaDbGtid(reader, header.serverId)
      case 40:
        return { kind: 'compressed', bytes: reader.slice(reader.remaining) }
      default: {
        const rows = readRowsEvent(type, reader)
        return rows === null ? OTHER : { kind: 'rows', rows }
      }
    }
  }

  private readTable(reader: ByteReader): EventData {
    const id = reader.uint(6)
    reader.skip(2)
    const bytes = reader.slice(reader.remaining)
    const { isMariaDb } = this
    const read = (): TableMap => readTableMap(new ByteReader(bytes), isMariaDb)
    return { kind: 'table', id, description: bytes.toString('latin1'), read }
  }
}

function readHeader(reader: ByteReader): EventHeader {
  const header = {
    timestamp: reader.u32(),
    type: reader.u8(),
    serverId: reader.u32(),
    size: reader.u32(),
    end: reader.u32(),
  }
  reader.skip(2)
  return header
}

function readQuery(
  reader: ByteReader,
  charsets: Charsets | null,
  { isCompressed = false, moreBytes = 0 } = {},
): EventData {
  const thread = reader.u32()
  reader.skip(4)
  const nameBytes = reader.u8()
  reader.skip(2)
  const statusBytes = reader.u16()
  reader.skip(moreBytes)
  const status = reader.slice(statusBytes)
  const database = reader.text(nameBytes)
  reader.skip(1)
  const sql = statementText(isCompressed ? inflate(reader) : reader.slice(reader.remaining), status, charsets)
  if (sql === 'BEGIN') return { kind: 'begin', thread }
  if (sql === 'COMMIT') return { kind: 'commit' }
  return { kind: 'query', thread, database, sql, ...readSqlMode(status) }
}

function readGtid(reader: ByteReader, hasNumber: boolean): EventData {
  reader.skip(1)
  const gtid = `${formatUuid(reader.slice(16))}:${reader.u64()}`
  let committedUs = 0
  // MySQL 8.0.1 and later log a commit timestamp. If its highest bit is set, the original server's timestamp follows.
  if (reader.remaining >= 24 && reader.u8() === 2) {
    reader.skip(16)
    committedUs = microseconds(reader)
    if (committedUs >= 2 ** 55) committedUs = microseconds(reader)
  }
  return { kind: 'gtid', gtid: hasNumber ? gtid : null, committedUs, isStandalone: false }
}

function microseconds(reader: ByteReader): number {
  return reader.uint(4) + reader.uint(3) * 2 ** 32
}

/** Reads a tagged GTID event, which is encoded as a list of numbered fields. */
function readTaggedGtid(reader: ByteReader): EventData {
  for (let header = 0; header < 3; header++) readVariable(reader)
  const found = new Map<number, bigint>()
  let uuid = ''
  let tag = ''
  while (reader.remaining > 0 && !found.has(7)) {
    const field = Number(readVariable(reader))
    if (field === 1) uuid = formatUuid(Buffer.from(Array.from({ length: 16 }, () => Number(readVariable(reader)))))
    else if (field === 3) tag = reader.text(Number(readVariable(reader)))
    else if (field <= 7) found.set(field, readVariable(reader))
    else break
  }
  // Signed numbers have their sign in the lowest bit.
  const number = (found.get(2) ?? 0n) >> 1n
  const committedUs = Number(found.get(7) ?? found.get(6) ?? 0n)
  return { kind: 'gtid', gtid: `${uuid}:${tag}:${number}`, committedUs, isStandalone: false }
}

/** A varint of 1 to 9 bytes: the trailing 1 bits of the first byte count the bytes that follow. */
function readVariable(reader: ByteReader): bigint {
  const first = reader.u8()
  let more = 0
  while (more < 8 && ((first >> more) & 1) === 1) more++
  let value = BigInt(more >= 7 ? 0 : first >> (more + 1))
  const shift = more >= 7 ? 0 : 7 - more
  for (let at = 0; at < more; at++) value |= BigInt(reader.u8()) << BigInt(shift + 8 * at)
  return value
}

export function formatUuid(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

function readMariaDbGtid(reader: ByteReader, serverId: number): EventData {
  const sequence = reader.u64()
  const domain = reader.u32()
  const flags = reader.u8()
  const isStandalone = (flags & IS_STANDALONE) !== 0
  const isWithoutEffect = (readMoreFlags(reader, flags) & (BEGINS_ALTER | UNDOES_ALTER)) !== 0
  return { kind: 'gtid', gtid: `${domain}-${serverId}-${sequence}`, committedUs: 0, isStandalone, isWithoutEffect }
}

/** The second byte of flags, which older servers do not write. */
function readMoreFlags(reader: ByteReader, flags: number): number {
  if ((flags & HAS_COMMIT_ID) !== 0) reader.skip(8)
  if ((flags & IS_XA) !== 0) {
    reader.skip(4)
    reader.skip(reader.u8() + reader.u8())
  }
  return reader.remaining > 0 ? reader.u8() : 0
}

/**
 * Decodes a statement with the client's character set, which the event's status variables name. Valid UTF-8 is always
 * decoded as UTF-8, because the server ignores the client's character set in statements that it generates itself.
 */
function statementText(bytes: Buffer, status: Buffer, charsets: Charsets | null): string {
  const collation = isUtf8(bytes) ? null : (findVariable(status, CLIENT_CHARSET)?.u16() ?? null)
  if (collation === null || charsets === null) return bytes.toString('utf8')
  return charsets.decoding(charsets.nameOf(collation))(bytes)
}

/** Reads the parts of the session's `sql_mode` that change the meaning of a statement. */
function readSqlMode(status: Buffer): { readonly hasLiteralBackslashes?: true; readonly isLenient?: true } {
  const mode = findVariable(status, SQL_MODE)?.u32() ?? STRICT_MODES
  return {
    ...((mode & NO_BACKSLASH_ESCAPES) !== 0 && { hasLiteralBackslashes: true }),
    ...((mode & STRICT_MODES) === 0 && { isLenient: true }),
  }
}

/** Returns a reader at the value of a status variable. */
function findVariable(variables: Buffer, wanted: number): ByteReader | null {
  const status = new ByteReader(variables)
  while (status.remaining > 0) {
    const code = status.u8()
    if (code === wanted) return status
    const size = code === CATALOG ? status.u8() : SIZES[code]
    if (size === undefined) break
    status.skip(size)
  }
  return null
}
