import type { Enum } from 'protobufjs'
import { mismatch, toEnumerable, writeAt } from './mismatch.ts'
import type { Library } from './protobuf-compiler.ts'
import { hasFields } from './values/record-value.ts'

/** Converts between protobufjs values and application values. `write` throws `SchemaMismatch` for an invalid value. */
export interface Mapping {
  read(value: unknown): unknown
  write(value: unknown): unknown
}

interface Long {
  readonly low: number
  readonly high: number
}

const same = (value: unknown): unknown => value

export function scalar(type: string): Mapping {
  const unsigned = isUnsigned(type)
  if (type.endsWith('64')) return long(unsigned)
  if (type.endsWith('32')) return unsigned ? integerMapping(0, 2 ** 32 - 1) : integerMapping(-(2 ** 31), 2 ** 31 - 1)
  if (type === 'bytes') return bytes
  const expected = { string: 'string', bool: 'boolean' }[type] ?? 'number'
  const shown = { string: 'a string', boolean: 'true or false' }[expected] ?? 'a number'
  return {
    read: same,
    write: (value) => {
      if (typeof value !== expected) throw mismatch(shown, value)
      return value
    },
  }
}

function isUnsigned(type: string): boolean {
  return /^u|^fixed/.test(type)
}

function integerMapping(min: number, max: number): Mapping {
  return {
    read: same,
    write: (value) => {
      if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) return value
      throw mismatch(`an integer from ${min} to ${max}`, value)
    },
  }
}

/** Maps a 64-bit integer to a number if it is a safe integer, and to a bigint if it is not. */
function long(unsigned: boolean): Mapping {
  const fits = (value: bigint): boolean => (unsigned ? BigInt.asUintN(64, value) : BigInt.asIntN(64, value)) === value
  return {
    read: (value) => {
      if (typeof value === 'number') return value
      const { low, high } = value as Long
      const number = (unsigned ? high >>> 0 : high) * 2 ** 32 + (low >>> 0)
      if (Number.isSafeInteger(number)) return number
      const bits = (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0)
      return unsigned ? bits : BigInt.asIntN(64, bits)
    },
    write: (value) => {
      if (Number.isSafeInteger(value) && (!unsigned || (value as number) >= 0)) return value
      if (typeof value !== 'bigint' || !fits(value))
        throw mismatch(
          `an integer${unsigned ? ' of at least 0' : ''}, as a bigint outside the safe integer range`,
          value,
        )
      return { low: Number(BigInt.asIntN(32, value)), high: Number(BigInt.asIntN(32, value >> 32n)) }
    },
  }
}

const bytes: Mapping = {
  read: (value) => (value instanceof Uint8Array ? value : Buffer.from(value as readonly number[])),
  write: (value) => {
    if (value instanceof Uint8Array) return value
    throw mismatch('bytes', value)
  },
}

/** Maps enum values to their names. An unknown value from a newer schema stays a number. */
export function enumMapping({ name, values, valuesById }: Enum): Mapping {
  return {
    read: (value) => valuesById[value as number] ?? value,
    write: (value) => {
      const number = typeof value === 'string' && Object.hasOwn(values, value) ? values[value] : value
      if (typeof number === 'number' && (number | 0) === number) return number
      throw mismatch(`a value of ${name} (${Object.keys(values).join(', ')})`, value)
    },
  }
}

export function listMapping({ read, write }: Mapping): Mapping {
  return {
    read: (value) => (value as readonly unknown[]).map((item) => read(item)),
    write: (value) => {
      if (!Array.isArray(value)) throw mismatch('a list', value)
      // Spreading turns the holes of a sparse array, which `map` skips, into undefined.
      return [...(value as readonly unknown[])].map((item, at) => writeAt(write, item, at))
    },
  }
}

/** Converts between the keys of a Protobuf map and the property names of an object. */
interface Keys {
  readonly read: (key: string) => string
  readonly write: (key: string) => string
}

/**
 * Converts the keys of a Protobuf map. 64-bit keys need special handling: protobufjs decodes them as an eight-character
 * hash, or as `0` if the map entry has no key, but encodes them from decimal strings.
 */
export function keyMapping({ util }: Library, type: string): Keys {
  if (!type.endsWith('64')) return { read: (key) => key, write: type === 'string' ? (key) => key : checkedKey(type) }
  const unsigned = isUnsigned(type)
  const { read, write } = long(unsigned)
  return {
    read: (key) => (key === '0' ? key : String(read(util.longFromHash(key, unsigned)))),
    write: (key) => {
      if (!/^-?\d+$/.test(key)) throw mismatch('an integer', key)
      write(BigInt(key))
      return String(BigInt(key))
    },
  }
}

/** Validates a numeric or boolean map key, because protobufjs would encode an invalid string as 0 or false. */
function checkedKey(type: string): Keys['write'] {
  const { write } = scalar(type)
  return (key) => {
    if (type !== 'bool') write(/^-?\d+$/.test(key) ? Number(key) : key)
    else if (!/^(?:true|false|0|1)$/.test(key)) throw mismatch('true or false', key)
    return key
  }
}

export function mapMapping({ read, write }: Mapping, keys: Keys): Mapping {
  return {
    read: (map) =>
      Object.fromEntries(Object.entries(map as object).map(([key, value]) => [keys.read(key), read(value)])),
    write: (map) => {
      if (!hasFields(map)) throw mismatch('an object', map)
      const entries = Object.entries(toEnumerable(map))
      return Object.fromEntries(
        entries.map(([key, value]) => [writeAt(keys.write as never, key, key), writeAt(write, value, key)]),
      )
    },
  }
}

/** The mapping for a map that the schema declares as a list of messages with `key` and `value`. */
export function entriesMapping({ read, write }: Mapping): Mapping {
  return {
    read: (list) =>
      Object.fromEntries(
        (list as readonly unknown[]).map((entry) => {
          const { key, value } = read(entry) as { key: string; value: unknown }
          return [key, value]
        }),
      ),
    write: (map) => {
      if (!hasFields(map)) throw mismatch('an object', map)
      return Object.entries(toEnumerable(map)).map(([key, value]) => writeAt(write, { key, value }, key))
    },
  }
}
