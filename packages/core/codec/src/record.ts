import { assert } from '@millrace/base'
import { DecodeError } from './errors.ts'
import { decodeFrom, encodeTo, schema } from './message.ts'
import type { MessageDeclaration, Schema } from './message.ts'
import { Reader } from './reader.ts'
import type { FieldMap, StructOf } from './type.ts'
import { Writer } from './writer.ts'

/** The declaration of all versions of a record in the metadata, group or transaction log. */
export interface RecordSchema<T, N extends string = string> extends Schema<T> {
  /** The record type's number. It is unique within a log, and must never be reused. */
  readonly type: number
  readonly name: N
}

/** The argument of {@link record}. */
export interface RecordDeclaration<N extends string, F extends FieldMap> extends Omit<MessageDeclaration<F>, 'key'> {
  readonly type: number
  readonly name: N
}

/** Declares all versions of a record. */
export function record<const N extends string, const F extends FieldMap>(
  declaration: RecordDeclaration<N, F>,
): RecordSchema<StructOf<F>, N> {
  return Object.freeze({ ...schema<F>(declaration), type: declaration.type, name: declaration.name })
}

/** The record types of one log, by their number. */
export interface RecordRegistry<S extends RecordSchema<unknown>> {
  readonly schemas: readonly S[]
  byType(type: number): S | undefined
}

/** A decoded record; `name` is its type. */
export type DecodedRecord<S> =
  S extends RecordSchema<infer T, infer N>
    ? { readonly name: N; readonly type: number; readonly version: number; readonly value: T }
    : never

/** Collects the record types of a log. Throws `BrokenInvariant` if two have the same number. */
export function recordRegistry<const S extends RecordSchema<unknown>>(schemas: readonly S[]): RecordRegistry<S> {
  const types = new Map<number, S>()
  for (const recordSchema of schemas) {
    assert(!types.has(recordSchema.type), `record type ${recordSchema.type} is used twice`)
    types.set(recordSchema.type, recordSchema)
  }
  return { schemas, byType: (type) => types.get(type) }
}

/** Encodes a record of the metadata log: type and version as varints, then the body. */
export function encodeRecord<T>(schema: RecordSchema<T>, version: number, value: T): Uint8Array {
  const writer = new Writer()
  writer.uvarint(schema.type)
  writer.uvarint(version)
  encodeTo(schema, version, value, writer)
  return writer.bytes()
}

/** Decodes a record. Throws {@link DecodeError} if the bytes are invalid or if the type or version is unknown. */
export function decodeRecord<const S extends RecordSchema<unknown>>(
  registry: RecordRegistry<S>,
  bytes: Uint8Array,
): DecodedRecord<S> {
  const reader = new Reader(bytes)
  const type = reader.uvarint()
  const version = reader.uvarint()
  const found = registry.byType(type)
  if (found === undefined) throw new DecodeError(`unknown record type ${type}`)
  const value = decodeFrom(found, version, reader)
  reader.expectEnd()
  return { name: found.name, type, version, value } as unknown as DecodedRecord<S>
}

/**
 * Encodes the version as an int16, followed by the value. Kafka uses this format in its group and transaction logs, and
 * for consumer subscriptions.
 */
export function encodeVersioned<T>(schema: Schema<T>, version: number, value: T): Uint8Array {
  const writer = new Writer()
  writer.int16(version)
  encodeTo(schema, version, value, writer)
  return writer.bytes()
}

/** Decodes the result of {@link encodeVersioned}. Throws {@link DecodeError} for an unknown version. */
export function decodeVersioned<T>(
  schema: Schema<T>,
  bytes: Uint8Array,
): { readonly version: number; readonly value: T } {
  const reader = new Reader(bytes)
  const version = reader.int16()
  const value = decodeFrom(schema, version, reader)
  reader.expectEnd()
  return { version, value }
}

/**
 * Encodes a record key for Kafka's group and transaction logs: the record type as an int16, followed by the key's
 * fields. Kafka calls that int16 the key's "version", but it identifies the type, and each type of key has only one
 * version.
 */
export function encodeKey<T>(schema: RecordSchema<T>, value: T): Uint8Array {
  const writer = new Writer()
  writer.int16(schema.type)
  encodeTo(schema, schema.versions[0], value, writer)
  return writer.bytes()
}

/**
 * Decodes the result of {@link encodeKey}. For an unknown record type, returns null instead of throwing, because a
 * newer release may have written the record.
 */
export function decodeKey<const S extends RecordSchema<unknown>>(
  registry: RecordRegistry<S>,
  bytes: Uint8Array,
): DecodedRecord<S> | null {
  const reader = new Reader(bytes)
  const type = reader.int16()
  const found = registry.byType(type)
  if (found === undefined) return null
  const version = found.versions[0]
  const value = decodeFrom(found, version, reader)
  reader.expectEnd()
  return { name: found.name, type, version, value } as unknown as DecodedRecord<S>
}
