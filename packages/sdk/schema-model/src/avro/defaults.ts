// Decides whether an Avro default value is valid. The client's decoders and the registry's compatibility check both use
// this code, so they accept the same defaults.
import { unwrapNumber } from '../json-text.ts'
import type { AvroType, Field as AvroField } from './types.ts'

/**
 * The maximum number of steps for encoding one default value. A record's default includes the defaults of its fields,
 * recursively, so a small schema can describe a huge value.
 */
const MAX_STEPS = 100_000
const JAVA_DOUBLE = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?[fd]?$/i
const END = Buffer.of(0)

/**
 * Encodes a field's default value in Avro's binary format. Returns null if the default is missing or invalid. Invalid
 * defaults do occur, because registries do not validate them. A union's default uses the first matching branch, as in
 * Avro 1.12. `floatsAs` selects whether `float` values are encoded as floats or as doubles.
 */
export function defaultBytes(field: AvroField, floatsAs: 'float' | 'double'): Buffer | null {
  return new DefaultWriter(floatsAs).encodeDefault(field)
}

/**
 * Whether the field has a valid default, which a reader needs if the writer's schema lacks the field. `onStep` is
 * called for each value inside the default, and may throw to limit the work.
 */
export function hasValidDefault(field: AvroField, onStep?: () => void): boolean {
  return new DefaultWriter('float', onStep).encodeDefault(field) !== null
}

/** Encodes a number or a length as Avro does. */
export function writeLong(value: number | bigint): Buffer {
  const bytes: number[] = []
  const long = BigInt(value)
  let rest = BigInt.asUintN(64, (long << 1n) ^ (long >> 63n))
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  bytes.push(Number(rest))
  return Buffer.from(bytes)
}

class DefaultWriter {
  /** The fields whose defaults are being encoded, used to detect a default that depends on itself. */
  private readonly open = new Set<AvroField>()
  private readonly floatsAs: 'float' | 'double'
  private readonly onStep: (() => void) | undefined
  private steps = 0

  constructor(floatsAs: 'float' | 'double', onStep?: () => void) {
    this.onStep = onStep
    this.floatsAs = floatsAs
  }

  encodeDefault(field: AvroField): Buffer | null {
    if (field.default === undefined || this.open.has(field)) return null
    this.open.add(field)
    const bytes = this.bytes(field.type, declaredDefault(field))
    this.open.delete(field)
    return bytes
  }

  private bytes(type: AvroType, json: unknown): Buffer | null {
    this.onStep?.()
    if (++this.steps > MAX_STEPS) return null
    if (type.type === 'float') return encodeFloat(json, this.floatsAs)
    if (type.type === 'union') return this.branch(type.branches, json)
    if (type.type === 'array')
      return Array.isArray(json) ? block(json.map((item) => this.bytes(type.items, item))) : null
    if (type.type !== 'map' && !('fields' in type)) return simple(type, json)
    if (!isObject(json)) return null
    if (type.type === 'map')
      return block(Object.entries(json).map(([key, one]) => concat([text(key, 'utf8'), this.bytes(type.values, one)])))
    return concat(
      type.fields.map((field) =>
        Object.hasOwn(json, field.name) ? this.bytes(field.type, json[field.name]) : this.encodeDefault(field),
      ),
    )
  }

  private branch(branches: readonly AvroType[], json: unknown): Buffer | null {
    for (const [index, branch] of branches.entries()) {
      const bytes = this.bytes(branch, json)
      if (bytes !== null) return concat([writeLong(index), bytes])
    }
    return null
  }
}

/**
 * Returns a field's default. As in Avro for Java, a quoted number such as "0.0" is accepted only if the field's type is
 * exactly `float` or `double`. A union that contains one does not count.
 */
function declaredDefault({ type: { type }, default: json }: AvroField): unknown {
  const isQuoted = (type === 'float' || type === 'double') && typeof json === 'string' && JAVA_DOUBLE.test(json.trim())
  return isQuoted ? Number.parseFloat(json) : json
}

function simple(type: AvroType, json: unknown): Buffer | null {
  if (type.type === 'null') return json === null ? Buffer.alloc(0) : null
  if (type.type === 'boolean') return typeof json === 'boolean' ? Buffer.of(Number(json)) : null
  if (type.type === 'int' || type.type === 'long') return encodeInteger(json, type.type === 'int' ? 32 : 64)
  if (type.type === 'double') return encodeFloat(json, type.type)
  if (typeof json !== 'string') return null
  if (type.type === 'enum') return type.symbols.includes(json) ? writeLong(type.symbols.indexOf(json)) : null
  if (type.type === 'fixed') return json.length === type.size ? Buffer.from(json, 'latin1') : null
  return text(json, type.type === 'bytes' ? 'latin1' : 'utf8')
}

function encodeInteger(json: unknown, bits: number): Buffer | null {
  const number = toNumber(json)
  if (number === null || (typeof number === 'number' && !Number.isInteger(number))) return null
  return BigInt.asIntN(bits, BigInt(number)) === BigInt(number) ? writeLong(number) : null
}

/** Encodes a float. JSON has no NaN or infinities, so they are accepted as strings, as Avro for Java writes them. */
function encodeFloat(json: unknown, type: 'float' | 'double'): Buffer | null {
  const number = json === 'NaN' || json === 'Infinity' || json === '-Infinity' ? json : toNumber(json)
  if (number === null) return null
  const bytes = Buffer.alloc(type === 'float' ? 4 : 8)
  if (type === 'float') bytes.writeFloatLE(Number(number))
  else bytes.writeDoubleLE(Number(number))
  return bytes
}

function toNumber(json: unknown): number | bigint | null {
  const number = unwrapNumber(json)
  return typeof number === 'number' || typeof number === 'bigint' ? number : null
}

function text(value: string, encoding: BufferEncoding): Buffer {
  const bytes = Buffer.from(value, encoding)
  return Buffer.concat([writeLong(bytes.length), bytes])
}

function block(elements: readonly (Buffer | null)[]): Buffer | null {
  return elements.length === 0 ? END : concat([writeLong(elements.length), ...elements, END])
}

function concat(parts: readonly (Buffer | null)[]): Buffer | null {
  return parts.every((part) => part !== null) ? Buffer.concat(parts) : null
}

function isObject(json: unknown): json is Readonly<Record<string, unknown>> {
  return typeof json === 'object' && json !== null && !Array.isArray(json) && toNumber(json) === null
}
