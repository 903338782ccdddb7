import { assert } from '@millrace/base'
import { DecodeError, EncodeError } from './errors.ts'
import { DEFAULT_LIMITS, Reader } from './reader.ts'
import type { DecodeLimits } from './reader.ts'
import { structCodec } from './struct.ts'
import type { Codec, FieldMap, StructOf, Typed } from './type.ts'
import { Writer } from './writer.ts'

/** The declaration of all versions of a message, created by {@link message} or `record`. */
export interface Schema<T> extends Typed<T> {
  readonly name: string
  /** The first and the last version, both inclusive. */
  readonly versions: readonly [min: number, max: number]
  /** The first flexible version; null if there is none. */
  readonly flexible: number | null
  readonly fields: FieldMap
  /** Returns the codec for a version, creating it on first use. Throws `RangeError` for an undeclared version. */
  codec(version: number): Codec<T>
}

/** A message of the protocol. */
export interface Message<T> extends Schema<T> {
  /** The API key, or null if the message is not a request or response. */
  readonly key: number | null
}

/** The argument of {@link message}. */
export interface MessageDeclaration<F extends FieldMap> {
  readonly key?: number
  readonly name: string
  readonly versions: readonly [min: number, max: number]
  /** The first flexible version, if there is one. */
  readonly flexible?: number
  readonly fields: F
}

/** Declares all versions of a message. Throws `BrokenInvariant` if the declaration of a version is contradictory. */
export function message<const F extends FieldMap>(declaration: MessageDeclaration<F>): Message<StructOf<F>> {
  return Object.freeze({ ...schema<F>(declaration), key: declaration.key ?? null })
}

/** The common part of `message` and `record`. */
export function schema<F extends FieldMap>(declaration: Omit<MessageDeclaration<F>, 'key'>): Schema<StructOf<F>> {
  const { name, versions, fields } = declaration
  const [min, max] = versions
  assert(min >= 0 && min <= max, `${name} has the invalid version range ${min} to ${max}`)
  const flexible = declaration.flexible ?? null
  // Codecs are cached, because they depend only on the declaration.
  const codecs: Codec<StructOf<F>>[] = []
  const codec = (version: number): Codec<StructOf<F>> => {
    const known = codecs[version]
    if (known !== undefined) return known
    if (!Number.isInteger(version) || version < min || version > max)
      throw new RangeError(`${name} has no version ${version}, only ${min} to ${max}`)
    const binding = { version, flexible: flexible !== null && version >= flexible, tagged: false }
    const made = structCodec(fields, binding) as Codec<StructOf<F>>
    codecs[version] = made
    return made
  }
  return { name, versions, flexible, fields, codec }
}

/**
 * Decodes a value. Throws {@link DecodeError} if the bytes are invalid or if some are left over. Byte fields are views
 * of `bytes`.
 */
export function decode<T>(
  schema: Schema<T>,
  version: number,
  bytes: Uint8Array,
  limits: DecodeLimits = DEFAULT_LIMITS,
): T {
  const reader = new Reader(bytes, limits)
  const value = decodeFrom(schema, version, reader)
  reader.expectEnd()
  return value
}

/** Like {@link decode}, but begins at the position of the reader and allows more bytes after the value. */
export function decodeFrom<T>(schema: Schema<T>, version: number, reader: Reader): T {
  if (version < schema.versions[0] || version > schema.versions[1])
    throw new DecodeError(`${schema.name} has no version ${version}`)
  return schema.codec(version).read(reader)
}

/**
 * Encodes a value as parts for one vectored write. Byte fields of 1 KiB or more are not copied, so they must not change
 * until they are sent. Throws {@link EncodeError} if the version cannot represent the value.
 */
export function encode<T>(schema: Schema<T>, version: number, value: T): Uint8Array[] {
  const writer = new Writer()
  encodeTo(schema, version, value, writer)
  return writer.parts()
}

/** Encodes a value as a single array. */
export function encodeToBytes<T>(schema: Schema<T>, version: number, value: T): Uint8Array {
  const writer = new Writer()
  encodeTo(schema, version, value, writer)
  return writer.bytes()
}

/** Encodes a value with an existing writer. */
export function encodeTo<T>(schema: Schema<T>, version: number, value: T, writer: Writer): void {
  if (version < schema.versions[0] || version > schema.versions[1])
    throw new EncodeError(`${schema.name} has no version ${version}`)
  schema.codec(version).write(writer, value)
}
