import { errorMessage } from '@millrace/base'
import protobuf from 'protobufjs/minimal.js'

const { Reader, Writer } = protobuf

type Reader = protobuf.Reader
type Writer = protobuf.Writer

/** How a protobuf scalar or a nested message is read and written. */
export interface WireType<T> {
  readonly name: string
  readonly wire: 0 | 1 | 2 | 5
  readonly fallback: T
  isFallback(value: T): boolean
  write(to: Writer, value: T): void
  read(from: Reader): T
}

export interface Field<T> {
  readonly tag: number
  readonly type: WireType<unknown>
  readonly rule: 'single' | 'optional' | 'repeated'
  readonly value?: T
}

export type Fields = Readonly<Record<string, Field<unknown>>>
export type ValueOf<F extends Fields> = { readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never }

/**
 * The codec for one message of `proto/millrace`. It converts between typed objects and protobuf bytes, and skips
 * unknown fields.
 */
export interface ProtoMessage<T> extends WireType<T> {
  readonly fields: Fields
  encode(value: T): Uint8Array
  /** Throws `RpcDecodeError` if the bytes are not a valid message. Byte fields are slices of `bytes`. */
  decode(bytes: Uint8Array): T
}

export type TypeOf<M> = M extends WireType<infer T> ? T : never

/** Thrown if a message from another node cannot be decoded. */
export class RpcDecodeError extends Error {
  override readonly name = 'RpcDecodeError'
}

function scalar<T>(
  name: string,
  wire: 0 | 1 | 2 | 5,
  fallback: T,
  write: (to: Writer, value: T) => void,
  read: (from: Reader) => T,
): WireType<T> {
  return { name, wire, fallback, isFallback: (value) => value === fallback, write, read }
}

function exactNumber(value: unknown): number {
  const number = typeof value === 'number' ? value : (value as { toNumber(): number }).toNumber()
  if (!Number.isSafeInteger(number)) throw new RpcDecodeError(`${number} is too large for an exact integer`)
  return number
}

export const int32: WireType<number> = scalar(
  'int32',
  0,
  0,
  (to, value) => to.int32(value),
  (from) => from.int32(),
)
export const uint32: WireType<number> = scalar(
  'uint32',
  0,
  0,
  (to, value) => to.uint32(value),
  (from) => from.uint32(),
)
/** A zig-zag encoded 32-bit integer, for values that are often -1. */
export const sint32: WireType<number> = scalar(
  'sint32',
  0,
  0,
  (to, value) => to.sint32(value),
  (from) => from.sint32(),
)
export const int64: WireType<number> = scalar(
  'int64',
  0,
  0,
  (to, value) => to.int64(value),
  (from) => exactNumber(from.int64()),
)
export const uint64: WireType<number> = scalar(
  'uint64',
  0,
  0,
  (to, value) => to.uint64(value),
  (from) => exactNumber(from.uint64()),
)
/** A zig-zag encoded 64-bit integer, for values that are often -1. */
export const sint64: WireType<number> = scalar(
  'sint64',
  0,
  0,
  (to, value) => to.sint64(value),
  (from) => exactNumber(from.sint64()),
)
export const bool: WireType<boolean> = scalar(
  'bool',
  0,
  false,
  (to, value) => to.bool(value),
  (from) => from.bool(),
)
export const string: WireType<string> = scalar(
  'string',
  2,
  '',
  (to, value) => to.string(value),
  (from) => from.string(),
)
const NO_BYTES = new Uint8Array(0)
export const bytes: WireType<Uint8Array> = {
  name: 'bytes',
  wire: 2,
  fallback: NO_BYTES,
  isFallback: (value) => value.length === 0,
  write: (to, value) => to.bytes(value),
  read: (from) => from.bytes(),
}

export interface ProtoEnum<Word extends string> extends WireType<Word> {
  readonly words: readonly Word[]
}

/** An enum: a fixed set of strings, numbered from 0 in this order. The first one is the default. */
export function enumeration<const W extends readonly string[]>(name: string, words: W): ProtoEnum<W[number]> {
  const read = (from: Reader): W[number] => {
    const word = words[from.int32()]
    if (word === undefined) throw new RpcDecodeError(`unknown value of ${name}`)
    return word
  }
  return {
    ...scalar<W[number]>(name, 0, words[0] as W[number], (to, value) => to.int32(words.indexOf(value)), read),
    words,
  }
}

export function field<T>(tag: number, type: WireType<T>): Field<T> {
  return { tag, type, rule: 'single' }
}
/** Declares an optional field, which decodes to null if it is missing. */
export function optional<T>(tag: number, type: WireType<T>): Field<T | null> {
  return { tag, type, rule: 'optional' }
}
export function repeated<T>(tag: number, type: WireType<T>): Field<readonly T[]> {
  return { tag, type, rule: 'repeated' }
}

export function proto<F extends Fields>(name: string, fields: F): ProtoMessage<ValueOf<F>> {
  const list = Object.entries(fields).map(([key, declared]) => ({ key, ...declared }))
  const byTag = new Map(list.map((entry) => [entry.tag, entry]))
  const blank: Record<string, unknown> = {}
  for (const entry of list)
    blank[entry.key] = entry.rule === 'single' ? entry.type.fallback : entry.rule === 'optional' ? null : EMPTY

  function write(to: Writer, value: ValueOf<F>): void {
    for (const { key, tag, type, rule } of list) {
      const present = (value as Record<string, unknown>)[key]
      if (rule === 'repeated')
        for (const item of (present ?? EMPTY) as readonly unknown[]) type.write(to.uint32((tag << 3) | type.wire), item)
      else if (rule === 'optional' ? (present ?? null) !== null : !type.isFallback(present))
        type.write(to.uint32((tag << 3) | type.wire), present)
    }
  }

  function readUntil(from: Reader, end: number): ValueOf<F> {
    const value: Record<string, unknown> = { ...blank }
    while (from.pos < end) {
      const head = from.uint32()
      const entry = byTag.get(head >>> 3)
      if (entry === undefined) from.skipType(head & 7)
      else readField(from, head & 7, entry, value)
    }
    if (from.pos !== end) throw new RpcDecodeError(`${name}: a field is longer than the message`)
    return value as ValueOf<F>
  }

  const message: ProtoMessage<ValueOf<F>> = {
    name,
    fields,
    wire: 2,
    fallback: blank as ValueOf<F>,
    isFallback: () => false,
    write(to, value) {
      write(to.fork(), value)
      to.ldelim()
    },
    read: (from) => {
      const length = from.uint32()
      const end = from.pos + length
      if (end > from.len) throw new RpcDecodeError(`${name}: the message is longer than the frame`)
      return readUntil(from, end)
    },
    encode(value) {
      const to = Writer.create()
      write(to, value)
      return to.finish()
    },
    decode: (raw) => wrapDecodeErrors(name, () => readUntil(Reader.create(raw), raw.length)),
  }
  return message
}

const EMPTY: readonly never[] = Object.freeze([])

function readField(
  from: Reader,
  wire: number,
  entry: { key: string; type: WireType<unknown>; rule: string },
  value: Record<string, unknown>,
): void {
  const { key, type, rule } = entry
  if (rule === 'repeated') {
    const items = value[key] === EMPTY ? [] : (value[key] as unknown[])
    value[key] = items
    if (wire === 2 && type.wire !== 2)
      for (const end = from.uint32() + from.pos; from.pos < end;) items.push(type.read(from))
    else if (wire === type.wire) items.push(type.read(from))
    else throw new RpcDecodeError(`${key}: wrong wire type ${wire}`)
    return
  }
  if (wire !== type.wire) throw new RpcDecodeError(`${key}: wrong wire type ${wire}`)
  value[key] = type.read(from)
}

function wrapDecodeErrors<T>(name: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof RpcDecodeError) throw error
    throw new RpcDecodeError(`${name}: ${errorMessage(error)}`)
  }
}

export type Cases = Readonly<Record<string, readonly [tag: number, message: ProtoMessage<object>]>>
export type OneOf<C extends Cases> = {
  [K in keyof C & string]: { readonly kind: K } & Omit<TypeOf<C[K][1]>, never>
}[keyof C & string]

/**
 * The codec for a frame that holds exactly one of several message types. The value's `kind` field says which. In the
 * .proto file, a frame is a message with a single `oneof`.
 */
export interface ProtoFrame<T> {
  readonly name: string
  readonly cases: Cases
  encode(value: T): Uint8Array
  decode(bytes: Uint8Array): T
}

export function frame<const C extends Cases>(name: string, cases: C): ProtoFrame<OneOf<C>> {
  const byTag = new Map(Object.entries(cases).map(([kind, [tag, message]]) => [tag, { kind, message }]))
  return {
    name,
    cases,
    encode(value) {
      const [tag, message] = cases[value.kind] as Cases[string]
      const to = Writer.create().uint32((tag << 3) | 2)
      message.write(to, value)
      return to.finish()
    },
    decode: (raw) =>
      wrapDecodeErrors(name, () => {
        const from = Reader.create(raw)
        const head = from.uint32()
        const entry = byTag.get(head >>> 3)
        if (entry === undefined || (head & 7) !== 2)
          throw new RpcDecodeError(`${name}: unknown message number ${head >>> 3}`)
        const value = { kind: entry.kind, ...entry.message.read(from) }
        if (from.pos !== from.len) throw new RpcDecodeError(`${name}: unexpected bytes after the message`)
        return value as unknown as OneOf<C>
      }),
  }
}

export type Declaration = ProtoMessage<object> | ProtoFrame<object> | ProtoEnum<string>

/** Collects the messages, frames and enums in `values`, including nested ones, without duplicates. */
export function declarationsIn(values: readonly unknown[]): Declaration[] {
  const open = new Set(values.filter((value) => typeof value === 'object') as (Declaration | WireType<unknown>)[])
  for (const item of open)
    if ('cases' in item) for (const [, message] of Object.values(item.cases)) open.add(message)
    else if ('fields' in item) for (const { type } of Object.values(item.fields)) open.add(type)
  return [...open].filter((item): item is Declaration => 'cases' in item || 'fields' in item || 'words' in item)
}
