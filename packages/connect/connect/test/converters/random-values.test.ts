import type { Registry } from '@millrace/registry-server'
import { afterAll, beforeAll, expect, inject, it } from 'vitest'
import type { Converter } from '../../src/converters/converter.ts'
import { JSON_SCHEMA_CONFIG, JsonSchemaConverter } from '../../src/converters/json-schema-converter.ts'
import { PROTOBUF_CONFIG, ProtobufConverter } from '../../src/converters/protobuf-converter.ts'
import { DATE, DECIMAL, type Field, type Schema, TIME, TIMESTAMP } from '../../src/schema.ts'
import { validConfig } from '../../src/settings/config-values.ts'
import { type Draw, drawOf } from '../draw.ts'
import { startTestRegistry } from './test-registry.ts'

const ROUNDS = 3 * inject('depth')
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

/** A schema with a function that draws its values. */
interface Drawn {
  readonly schema: Schema
  readonly value: () => unknown
}

const NAMES = ['id', 'unit_price', 'unitPrice', 'value', 'key', 'Row', 'type', 'message', 'größe', 'toString']

function simple(draw: Draw): Drawn {
  const text = (): string => 'ü"\\\n€a'.slice(draw(0, 6))
  const kinds: readonly (() => Drawn)[] = [
    () => ({ schema: { type: 'int8' }, value: () => draw(-128, 127) }),
    () => ({ schema: { type: 'int32' }, value: () => draw(-(2 ** 31), 2 ** 31 - 1) }),
    () => ({ schema: { type: 'int64' }, value: () => [0, -5, 2 ** 40, 2n ** 62n, -(2n ** 63n)][draw(0, 4)] }),
    () => ({ schema: { type: 'float32' }, value: () => draw(-100, 100) / 4 }),
    () => ({ schema: { type: 'float64' }, value: () => draw(-100, 100) / 10 }),
    () => ({ schema: { type: 'boolean' }, value: () => draw(0, 1) === 1 }),
    () => ({ schema: { type: 'string' }, value: text }),
    () => ({ schema: { type: 'bytes' }, value: () => Buffer.from(text()) }),
    () => ({ schema: { type: 'int32', name: DATE, version: 1 }, value: () => draw(-400_000, 400_000) }),
    () => ({ schema: { type: 'int32', name: TIME, version: 1 }, value: () => draw(0, 86_399_999) }),
    () => ({ schema: { type: 'int64', name: TIMESTAMP, version: 1 }, value: () => draw(-(2 ** 40), 2 ** 40) }),
    () => ({
      schema: { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '2' } },
      value: () => `${draw(-9_999, 9_999)}.${draw(10, 99)}`,
    }),
  ]
  return (kinds[draw(0, kinds.length - 1)] as () => Drawn)()
}

function orNull(draw: Draw, { schema, value }: Drawn): Drawn {
  if (draw(0, 1) === 0) return { schema, value }
  return { schema: { ...schema, optional: true }, value: () => (draw(0, 2) === 0 ? null : value()) }
}

function list(draw: Draw, { value }: Drawn): readonly unknown[] {
  return Array.from({ length: draw(0, 3) }, value)
}

function anything(draw: Draw, depth: number): Drawn {
  const kind = depth === 0 ? 0 : draw(0, 5)
  if (kind === 1) {
    const one = draw(0, 1) === 0 ? simple(draw) : struct(draw, depth - 1)
    return orNull(draw, { schema: { type: 'array', values: one.schema }, value: () => list(draw, one) })
  }
  if (kind === 2) {
    const one = struct(draw, depth - 1)
    const key: Drawn =
      draw(0, 1) === 0
        ? { schema: { type: 'string' }, value: () => `k${draw(0, 9)}` }
        : { schema: { type: 'int32' }, value: () => draw(-9, 9) }
    const value = (): unknown => new Map(list(draw, one).map((each) => [key.value(), each]))
    return orNull(draw, { schema: { type: 'map', keys: key.schema, values: one.schema }, value })
  }
  return orNull(draw, kind === 3 ? struct(draw, depth - 1) : simple(draw))
}

function struct(draw: Draw, depth: number): Drawn {
  const names = NAMES.filter(() => draw(0, 1) === 0)
  const parts = names.map((name) => ({ name, ...anything(draw, depth) }))
  const named = draw(0, 1) === 0 && { name: `shop.${['Row', 'Order', 'value'][draw(0, 2)]}` }
  const fields = parts.map(({ name, schema }): Field => ({ name, schema }))
  return {
    schema: { type: 'struct', ...named, fields },
    value: () => Object.fromEntries(parts.map(({ name, value }) => [name, value()])),
  }
}

/** What Protobuf makes of a value: a list and a map are never null, and names have no accents. */
function inProtobuf(schema: Schema, value: unknown): unknown {
  if (schema.type === 'array')
    return ((value ?? []) as unknown[]).map((one) => inProtobuf(schema.values as Schema, one))
  if (schema.type === 'map')
    return new Map(
      [...((value ?? []) as Map<unknown, unknown>)].map(([key, one]) => [
        key,
        inProtobuf(schema.values as Schema, one),
      ]),
    )
  if (schema.type !== 'struct' || value === null) return value
  const parts = (schema.fields ?? []).map((field) => [
    field.name === 'größe' ? 'gr_C3_B6_C3_9Fe' : field.name,
    inProtobuf(field.schema, (value as Record<string, unknown>)[field.name]),
  ])
  return Object.fromEntries(parts) as unknown
}

/** Returns how many records came back. */
async function roundTrips(make: () => Converter, expected: typeof inProtobuf): Promise<number> {
  let count = 0
  for (let seed = FIRST; seed < FIRST + ROUNDS; seed++) {
    const draw = drawOf(seed)
    const { schema, value } = struct(draw, 3)
    // The second one begins as after a restart.
    const [writer, reader] = [make(), make()]
    for (let record = 0; record < 3; record++) {
      const one = value()
      const bytes = (await writer.encode(`t${seed}`, { schema, value: one })) as Uint8Array
      const read = await reader.decode(`t${seed}`, bytes)
      expect(read.value, `seed ${seed}`).toEqual(expected(schema, one))
      // What was read can be written and read again.
      const copy = (await reader.encode(`copy${seed}`, read)) as Uint8Array
      expect((await writer.decode(`copy${seed}`, copy)).value, `copy with seed ${seed}`).toEqual(read.value)
      count++
    }
  }
  return count
}

it('random structs come back from Protobuf', async () => {
  const settings = { 'schema.registry.url': registry.url, 'optional.for.nullables': 'true' }
  const make = (): Converter => new ProtobufConverter(validConfig(PROTOBUF_CONFIG, settings), 'value')
  expect(await roundTrips(make, inProtobuf)).toBe(3 * ROUNDS)
})

it('random structs come back from JSON with a schema', async () => {
  const settings = { 'schema.registry.url': registry.url }
  const make = (): Converter => new JsonSchemaConverter(validConfig(JSON_SCHEMA_CONFIG, settings), 'key')
  expect(await roundTrips(make, (_, value) => value)).toBe(3 * ROUNDS)
})
