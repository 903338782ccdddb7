import type { CoordinatorRecord } from '@millrace/base'
import { decodeFrom, decodeVersioned, encodeTo, Reader, Writer } from '@millrace/codec'
import type { Schema } from '@millrace/codec'
import { KINDS } from './kinds.ts'
import type { AnyKind, GroupRecord } from './kinds.ts'

/** The key type that very old brokers used for offset commits; the fields are the same. */
const LEGACY_OFFSET_COMMIT = 0
const OFFSET_COMMIT = 1

const BY_NAME: ReadonlyMap<string, AnyKind> = new Map(KINDS.map((kind) => [kind.name, kind]))
const BY_TYPE: ReadonlyMap<number, AnyKind> = new Map(KINDS.map((kind) => [kind.key.type, kind]))

/** Encodes a record exactly as Kafka's coordinator does. Throws `EncodeError` if a value does not fit. */
export function encodeGroupRecord(record: GroupRecord): CoordinatorRecord {
  const { key, value, writes } = BY_NAME.get(record.name) as AnyKind
  // Key and value share one buffer, because records are many and small.
  const writer = new Writer()
  writer.int16(key.type)
  encodeTo(key as Schema<unknown>, 0, record.key, writer)
  if (record.value === null) return { key: writer.bytes(), value: null }
  const keyBytes = writer.size
  const version = (writes as (value: unknown) => number)(record.value)
  writer.int16(version)
  encodeTo(value as Schema<unknown>, version, record.value, writer)
  const bytes = writer.bytes()
  return { key: bytes.subarray(0, keyBytes), value: bytes.subarray(keyBytes) }
}

/**
 * Decodes a record. Returns null for unknown types, which newer brokers may write. Byte fields are views of the input.
 * Throws `DecodeError` if the bytes are invalid or the version is unknown.
 */
export function decodeGroupRecord(key: Uint8Array, value: Uint8Array | null): GroupRecord | null {
  const reader = new Reader(key)
  const type = reader.int16()
  const kind = BY_TYPE.get(type === LEGACY_OFFSET_COMMIT ? OFFSET_COMMIT : type)
  if (kind === undefined) return null
  const decodedKey = decodeFrom(kind.key as Schema<unknown>, 0, reader)
  reader.expectEnd()
  const decodedValue = value === null ? null : decodeVersioned(kind.value as Schema<unknown>, value).value
  return { name: kind.name, key: decodedKey, value: decodedValue } as GroupRecord
}
