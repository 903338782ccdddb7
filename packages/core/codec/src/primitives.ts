import { isUuid, uuidFromBytes, uuidToBytes, ZERO_UUID } from '@millrace/base'
import type { Uuid } from '@millrace/base'
import { EncodeError } from './errors.ts'
import type { Reader } from './reader.ts'
import type { Codec, Type, TypeKind } from './type.ts'
import type { Writer } from './writer.ts'

function fixed<T>(kind: TypeKind, codec: Codec<T>): Type<T> {
  return Object.freeze({ kind, nullableSince: null, element: null, fields: null, bind: () => codec })
}

/** One byte; every byte except 0 means true. */
export const bool: Type<boolean> = fixed('bool', {
  minBytes: 1,
  read: (reader) => reader.uint8() !== 0,
  write(writer, value) {
    if (typeof value !== 'boolean') throw new EncodeError(`${String(value)} is not a bool`)
    writer.uint8(value ? 1 : 0)
  },
})

/** A signed byte. Writing a number outside its range is an EncodeError. */
export const int8: Type<number> = fixed('int8', {
  minBytes: 1,
  read: (reader) => reader.int8(),
  write: (writer, value) => writer.int8(value),
})

/** A signed 16-bit number. Writing a number outside its range is an EncodeError. */
export const int16: Type<number> = fixed('int16', {
  minBytes: 2,
  read: (reader) => reader.int16(),
  write: (writer, value) => writer.int16(value),
})

/** An unsigned 16-bit integer, such as a port. Writing a number outside its range is an EncodeError. */
export const uint16: Type<number> = fixed('uint16', {
  minBytes: 2,
  read: (reader) => reader.uint16(),
  write: (writer, value) => writer.uint16(value),
})

/** A signed 32-bit number. Writing a number outside its range is an EncodeError. */
export const int32: Type<number> = fixed('int32', {
  minBytes: 4,
  read: (reader) => reader.int32(),
  write: (writer, value) => writer.int32(value),
})

/** An unsigned 32-bit number. Writing a number outside its range is an EncodeError. */
export const uint32: Type<number> = fixed('uint32', {
  minBytes: 4,
  read: (reader) => reader.uint32(),
  write: (writer, value) => writer.uint32(value),
})

/**
 * A signed 64-bit integer, limited to safe integers, `LONG_MIN` and `LONG_MAX`. Any other value causes a DecodeError or
 * EncodeError.
 */
export const int64: Type<number> = fixed('int64', {
  minBytes: 8,
  read: (reader) => reader.int64(),
  write: (writer, value) => writer.int64(value),
})

/** A 64-bit IEEE 754 number. */
export const float64: Type<number> = fixed('float64', {
  minBytes: 8,
  read: (reader) => reader.float64(),
  write: (writer, value) => writer.float64(value),
})

/** A 16-byte UUID, represented as a string (see `Uuid` in the base package). */
export const uuid: Type<Uuid> = fixed('uuid', { minBytes: 16, read: readUuid, write: writeUuid })

const ZERO_BYTES = new Uint8Array(16)
/** The size of the UUID caches. The same topic IDs and log directory IDs appear in messages again and again. */
const RECENT_IDS = 1024
/** Recently decoded UUIDs, indexed by a few bits of their bytes. */
const recentlyRead: (KnownId | undefined)[] = Array.from({ length: RECENT_IDS })
/** Recently encoded UUIDs, indexed by a few bits of their text. */
const recentlyWritten: (KnownId | undefined)[] = Array.from({ length: RECENT_IDS })

interface KnownId {
  id: Uuid
  readonly bytes: Uint8Array
}

function cacheSlot(recent: (KnownId | undefined)[], hash: number): KnownId {
  return (recent[hash & (RECENT_IDS - 1)] ??= { id: ZERO_UUID, bytes: new Uint8Array(16) })
}

function readUuid(reader: Reader): Uuid {
  const { bytes, at } = reader
  reader.skip(16)
  if (hasId(bytes, at, ZERO_BYTES)) return ZERO_UUID
  const last = cacheSlot(recentlyRead, ((bytes[at + 14] as number) << 8) | (bytes[at + 15] as number))
  if (hasId(bytes, at, last.bytes)) return last.id
  for (let i = 0; i < 16; i++) last.bytes[i] = bytes[at + i] as number
  last.id = uuidFromBytes(last.bytes)
  return last.id
}

function hasId(bytes: Uint8Array, at: number, id: Uint8Array): boolean {
  for (let i = 0; i < 16; i++) if (bytes[at + i] !== id[i]) return false
  return true
}

function writeUuid(writer: Writer, value: Uuid): void {
  if (value === ZERO_UUID) return writer.raw(ZERO_BYTES)
  const last = cacheSlot(
    recentlyWritten,
    typeof value === 'string' ? value.charCodeAt(19) * 37 + value.charCodeAt(20) : 0,
  )
  if (value !== last.id) {
    if (typeof value !== 'string' || !isUuid(value)) throw new EncodeError(`${value} is not a valid id`)
    uuidToBytes(value, last.bytes)
    last.id = value
  }
  writer.raw(last.bytes)
}
