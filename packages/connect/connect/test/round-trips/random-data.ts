// Seeded random schemas and values, biased toward edge cases.
import { expect, inject } from 'vitest'
import type { Data } from '../../src/record.ts'
import { DATE, DECIMAL, type Schema, TIME, TIMESTAMP } from '../../src/schema.ts'
import { type Draw, drawOf } from '../draw.ts'

/** The seeds of this run. `MILLRACE_SEED` is the first. */
export function seeds(count: number): number[] {
  return Array.from({ length: count * inject('depth') }, (_, at) => Number(process.env['MILLRACE_SEED'] ?? 1) + at)
}

const FIELD_NAMES = [
  'id',
  'unit_price',
  'unitPrice',
  'value',
  'key',
  'Row',
  'type',
  'message',
  'größe',
  'toString',
  'key.id',
  '1st',
]
const STRUCT_NAMES = ['Row', 'Row2', 'shop.Row', 'other.Row', 'shop.value', 'my-shop.Row', 'RecordKey']
const TEXTS = [
  '',
  ' ',
  '007',
  '1.10',
  'null',
  '1e400',
  '2024-02-30',
  '{"id":9007199254740993}',
  'ü"\\\r\n€🎉',
  '\\u001f\0',
  '\uFEFFa',
  '__proto__',
]
const BYTES = ['', '00', '0261', '80ff', '0d0a', '1f8b08', 'c3'].map((hex) => Buffer.from(hex, 'hex'))

const decimal = (scale: number): Schema => ({
  type: 'bytes',
  name: DECIMAL,
  version: 1,
  parameters: { scale: String(scale) },
})

const PRIMITIVES: readonly (readonly [Schema, readonly unknown[]])[] = [
  [{ type: 'int8' }, [0, -128, 127]],
  [{ type: 'int16' }, [0, -32_768, 32_767]],
  [{ type: 'int32' }, [0, -1, -(2 ** 31), 2 ** 31 - 1]],
  [{ type: 'int64' }, [0, -5, 2 ** 53 - 1, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)]],
  [{ type: 'float32' }, [0, Math.fround(0.1), 2 ** 127, 2 ** -149, Number.NaN]],
  [{ type: 'float64' }, [0, 0.1 + 0.2, 1e21, Number.MAX_VALUE, Number.MIN_VALUE, Number.NaN, -Infinity]],
  [{ type: 'boolean' }, [true, false]],
  [{ type: 'string' }, TEXTS],
  [{ type: 'bytes' }, BYTES],
  [{ type: 'int32', name: DATE, version: 1 }, [0, -1, 19_782, -719_162, 2_932_896]],
  [{ type: 'int32', name: TIME, version: 1 }, [0, 1, 86_399_999]],
  [{ type: 'int64', name: TIMESTAMP, version: 1 }, [0, -1, 1_709_210_096_789, 253_402_300_799_999]],
  [decimal(2), ['0.00', '-0.01', '1.28', '-1.28', '12345678901234567890.10']],
  [decimal(0), ['0', '-129', '9007199254740993']],
  [decimal(-2), ['100', '-12300']],
]

/** A schema, with a generator of random values for it. */
export interface Drawn {
  readonly schema: Schema
  readonly value: () => unknown
}

export class RandomData {
  readonly draw: Draw

  constructor(seed: number) {
    this.draw = drawOf(seed)
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.draw(0, choices.length - 1)] as T
  }

  list<T>(item: () => T): T[] {
    return Array.from({ length: this.draw(0, 3) }, item)
  }

  bytes(): Buffer {
    const random = Buffer.from(this.list(() => this.draw(0, 255)))
    return this.pick([Buffer.from(this.pick(TEXTS)), this.pick(BYTES), random])
  }

  primitive(): Drawn {
    const [schema, values] = this.pick(PRIMITIVES)
    return { schema, value: () => this.pick(values) }
  }

  struct(depth = 2): Drawn {
    const names = new Set(Array.from({ length: this.draw(1, 6) }, () => this.pick(FIELD_NAMES)))
    const parts = Array.from(names, (name) => ({ name, ...this.withDefault(this.nullable(this.any(depth))) }))
    const fields = parts.map(({ name, schema }) => ({ name, schema }))
    return {
      schema: { type: 'struct', ...(this.draw(0, 3) > 0 && { name: this.pick(STRUCT_NAMES) }), fields },
      value: () => Object.fromEntries(parts.map(({ name, value }) => [name, value()])),
    }
  }

  private any(depth: number): Drawn {
    const kind = depth === 0 ? 'primitive' : this.pick(['primitive', 'primitive', 'struct', 'struct', 'array', 'map'])
    if (kind === 'primitive') return this.primitive()
    if (kind === 'struct') return this.struct(depth - 1)
    const item = this.nullable(this.any(depth - 1))
    if (kind === 'array') return { schema: { type: 'array', values: item.schema }, value: () => this.list(item.value) }
    const key = this.pick<Drawn>([this.primitive(), { schema: { type: 'string' }, value: () => this.pick(TEXTS) }])
    return {
      schema: { type: 'map', keys: key.schema, values: item.schema },
      value: () => new Map(this.list(() => [key.value(), item.value()] as const)),
    }
  }

  private nullable({ schema, value }: Drawn): Drawn {
    if (this.draw(0, 2) > 0) return { schema, value }
    return { schema: { ...schema, optional: true }, value: () => (this.draw(0, 2) === 0 ? null : value()) }
  }

  private withDefault({ schema, value }: Drawn): Drawn {
    const given = this.draw(0, 3) === 0 ? value() : null
    return { schema: given === null ? schema : { ...schema, default: given }, value }
  }
}

export function sample({ schema, value }: Drawn): Data {
  return { schema, value: value() }
}

/** Maps the sanitized field names of Avro and Protobuf back to the originals. */
const SCRUBBED: Readonly<Record<string, string>> = {
  gr_C3_B6_C3_9Fe: 'größe',
  key_id: 'key.id',
  x1st: '1st',
  a_Item: 'a.Item',
  b_Item: 'b.Item',
}

/** Matches any non-null value in an expectation. */
export const NOT_NULL: unknown = expect.anything()

/**
 * Normalizes a value for comparison. The result includes the logical types, so two values are equal only if those match
 * too.
 */
export function comparable({ schema, value }: Data): unknown {
  if (value === null || value === NOT_NULL || schema === null) return value
  const part = (own: Schema | undefined, item: unknown): unknown => comparable({ schema: own ?? null, value: item })
  if (value instanceof Uint8Array) return { bytes: Buffer.from(value).toString('hex') }
  if (Array.isArray(value)) return value.map((item) => part(schema.values, item))
  if (value instanceof Map)
    return new Map(Array.from(value, ([key, one]) => [part(schema.keys, key), part(schema.values, one)]))
  if (schema.fields === undefined) return schema.name?.startsWith('org.apache') ? [schema.name, value] : value
  return schema.fields.map(({ name, schema: own }) => [
    Object.hasOwn(SCRUBBED, name) ? SCRUBBED[name] : name,
    part(own, (value as Record<string, unknown>)[name]),
  ])
}
