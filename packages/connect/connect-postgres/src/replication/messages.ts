import type { Row } from '@millrace/cdc'
import type { LoggedColumn, LoggedTable } from '../tables/catalog.ts'
import type { ByteReader } from './byte-reader.ts'
import type { RowReader } from './rows.ts'

// The logical replication messages of the `pgoutput` plugin. Each function parses what follows the type byte of one
// message.

export const KEEPALIVE = 0x6b
const NEW_ROW = 0x4e
const FULL_OLD_ROW = 0x4f
/** The microseconds between the Unix epoch and 2000-01-01, the epoch of the protocol's timestamps. */
export const MICROS_TO_2000 = 946_684_800_000_000

/** Reads a keepalive, in which an idle server reports the end of the WAL. */
export function readKeepalive(reader: ByteReader): { readonly end: number; readonly isReplyRequested: boolean } {
  const end = reader.int64()
  reader.skip(8)
  return { end, isReplyRequested: reader.uint8() === 1 }
}

/** Reads the LSN of a change, and skips the WAL end and server time that follow it. */
export function readLsn(reader: ByteReader): number {
  const lsn = reader.int64()
  reader.skip(16)
  return lsn
}

interface Begin {
  readonly commitLsn: number
  /** The commit timestamp, in microseconds since the Unix epoch. */
  readonly timeMicros: number
  readonly transaction: number
}

export function readBegin(reader: ByteReader): Begin {
  const commitLsn = reader.int64()
  return { commitLsn, timeMicros: reader.int64() + MICROS_TO_2000, transaction: reader.uint32() }
}

/** Reads a Commit message, and returns the end LSN of the transaction. */
export function readCommit(reader: ByteReader): number {
  reader.skip(9)
  return reader.int64()
}

/** The replication origin of a transaction. */
export function readOrigin(reader: ByteReader): { readonly originLsn: number; readonly origin: string } {
  return { originLsn: reader.int64(), origin: reader.text() }
}

/** Reads a Relation message, which describes a table. */
export function readTable(reader: ByteReader): LoggedTable {
  const id = reader.uint32()
  const path = [reader.text() || 'pg_catalog', reader.text()] as const
  const identity = String.fromCharCode(reader.uint8())
  return { id, path, identity, columns: Array.from({ length: reader.int16() }, () => readColumn(reader)) }
}

/**
 * Reads a Type message, which precedes a Relation message that uses a custom type. A domain over a built-in type is
 * reported under the base type's name.
 */
export function readType(reader: ByteReader): { readonly id: number; readonly name: string } {
  const [id, schema, name] = [reader.uint32(), reader.text(), reader.text()]
  return { id, name: schema === '' ? name : 'text' }
}

function readColumn(reader: ByteReader): LoggedColumn {
  const isIdentity = (reader.uint8() & 1) === 1
  return { isIdentity, name: reader.text(), typeId: reader.uint32(), modifier: reader.int32() }
}

/**
 * Reads the old row of an update or delete. An update includes it only with REPLICA IDENTITY FULL, or if the identity
 * columns changed.
 */
export function readOldRow(reader: ByteReader, rows: RowReader): Row | null {
  if (reader.bytes[reader.at] === NEW_ROW) return null
  return reader.uint8() === FULL_OLD_ROW ? rows.readTuple(reader, null) : rows.identity(reader)
}

export function readNewRow(reader: ByteReader, rows: RowReader, before: Row | null): Row {
  reader.skip(1)
  return rows.readTuple(reader, before)
}

/** The OIDs of the truncated tables. */
export function readTruncated(reader: ByteReader): readonly number[] {
  const count = reader.int32()
  reader.skip(1)
  return Array.from({ length: count }, () => reader.uint32())
}

/** A logical decoding message, written with `pg_logical_emit_message`. */
export interface LogicalMessage {
  readonly isTransactional: boolean
  readonly lsn: number
  readonly prefix: string
  readonly content: Buffer
}

export function readLogicalMessage(reader: ByteReader): LogicalMessage {
  const isTransactional = reader.uint8() === 1
  const [lsn, prefix, length] = [reader.int64(), reader.text(), reader.int32()]
  return { isTransactional, lsn, prefix, content: Buffer.from(reader.bytes.subarray(reader.at, reader.at + length)) }
}
