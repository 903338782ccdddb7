import type { Row } from '@millrace/cdc'
import type { LoggedColumn, LoggedTable } from '../tables/catalog.ts'
import type { ByteReader } from './byte-reader.ts'
import type { RowReader } from './rows.ts'

// The messages of a replication, in the format of the plugin `pgoutput`. Each function reads what follows the letter of one kind.

export const KEEPALIVE = 0x6b
const NEW_ROW = 0x4e
const WHOLE_OLD_ROW = 0x4f
/** From 1970 to 2000, where the times of the protocol begin. */
export const MICROS_TO_2000 = 946_684_800_000_000

/** The end of the log, which the server tells when there is nothing to send. */
export function readKeepalive(reader: ByteReader): { readonly end: number; readonly isQuestion: boolean } {
  const end = reader.int64()
  reader.skip(8)
  return { end, isQuestion: reader.uint8() === 1 }
}

/** The place of a change in the log. The end of the log and the time of the server follow it. */
export function readPlace(reader: ByteReader): number {
  const lsn = reader.int64()
  reader.skip(16)
  return lsn
}

interface Begin {
  /** The place of the commit. */
  readonly commitLsn: number
  /** When it was committed, in microseconds since 1970. */
  readonly timeMicros: number
  readonly transaction: number
}

export function readBegin(reader: ByteReader): Begin {
  const commitLsn = reader.int64()
  return { commitLsn, timeMicros: reader.int64() + MICROS_TO_2000, transaction: reader.uint32() }
}

/** The end of the transaction in the log. */
export function readCommit(reader: ByteReader): number {
  reader.skip(9)
  return reader.int64()
}

/** The server on which a transaction was made first. */
export function readOrigin(reader: ByteReader): { readonly originLsn: number; readonly origin: string } {
  return { originLsn: reader.int64(), origin: reader.text() }
}

/** The description of a table. */
export function readTable(reader: ByteReader): LoggedTable {
  const id = reader.uint32()
  const path = [reader.text() || 'pg_catalog', reader.text()] as const
  const identity = String.fromCharCode(reader.uint8())
  return { id, path, identity, columns: Array.from({ length: reader.int16() }, () => readColumn(reader)) }
}

/** A type that is not built in, before the description of a table that has it. A domain has the name of its base type, if that is built in. */
export function readType(reader: ByteReader): { readonly id: number; readonly name: string } {
  const [id, schema, name] = [reader.uint32(), reader.text(), reader.text()]
  return { id, name: schema === '' ? name : 'text' }
}

function readColumn(reader: ByteReader): LoggedColumn {
  const isIdentity = (reader.uint8() & 1) === 1
  return { isIdentity, name: reader.text(), typeId: reader.uint32(), modifier: reader.int32() }
}

/** The row before an update or a deletion. An update has it only if the replica identity is the whole row, or has changed. */
export function readOldRow(reader: ByteReader, rows: RowReader): Row | null {
  if (reader.bytes[reader.at] === NEW_ROW) return null
  return reader.uint8() === WHOLE_OLD_ROW ? rows.logged(reader, null) : rows.identity(reader)
}

export function readNewRow(reader: ByteReader, rows: RowReader, before: Row | null): Row {
  reader.skip(1)
  return rows.logged(reader, before)
}

/** The ids of the tables that a statement has emptied. */
export function readTruncated(reader: ByteReader): readonly number[] {
  const count = reader.int32()
  reader.skip(1)
  return Array.from({ length: count }, () => reader.uint32())
}

/** What a program has written into the log with `pg_logical_emit_message`. */
export interface LogicalMessage {
  readonly isOfTransaction: boolean
  readonly lsn: number
  readonly prefix: string
  readonly content: Buffer
}

export function readLogicalMessage(reader: ByteReader): LogicalMessage {
  const isOfTransaction = reader.uint8() === 1
  const [lsn, prefix, length] = [reader.int64(), reader.text(), reader.int32()]
  return { isOfTransaction, lsn, prefix, content: Buffer.from(reader.bytes.subarray(reader.at, reader.at + length)) }
}
