import type { Draw } from '@millrace/base'
import { Ajv } from 'ajv'
import { expect, test } from 'vitest'
import { jsonSchema } from '../../src/languages/json-schema/json-schema.ts'
import { eachDrawn } from './drawn.ts'

interface Schema {
  readonly type?: string
  readonly anyOf?: readonly Schema[]
  readonly enum?: readonly unknown[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema | boolean
  readonly patternProperties?: Readonly<Record<string, Schema>>
  readonly items?: Schema | readonly Schema[]
  readonly additionalItems?: Schema | boolean
}

const TYPES = ['string', 'integer', 'number', 'boolean', 'null', 'array', 'object', 'object']
const NAMES = ['a', 'b', 'c']

function limits(draw: Draw, ...keywords: readonly string[]): object {
  return Object.fromEntries(draw.subset(keywords, 30).map((keyword) => [keyword, draw.between(0, 3)]))
}

function schema(draw: Draw, depth: number): Schema {
  if (depth > 0 && draw.chance(15)) {
    const types = draw.subset(['string', 'number', 'boolean', 'object'], 50)
    if (types.length > 0) return { anyOf: types.map((type) => ofType(draw, type, depth - 1)) }
  }
  return ofType(draw, draw.pick(depth === 0 ? TYPES.slice(0, 5) : TYPES), depth)
}

function ofType(draw: Draw, type: string, depth: number): Schema {
  if (type === 'string')
    return {
      type,
      ...limits(draw, 'minLength', 'maxLength'),
      ...(draw.chance(20) ? { enum: ['x', ...draw.subset(['', 'xx', 'xxx'], 70)] } : {}),
    }
  if (type === 'integer' || type === 'number') return { type, ...limits(draw, 'minimum', 'maximum') }
  if (type === 'array') return { type, ...elements(draw, depth - 1), ...limits(draw, 'minItems', 'maxItems') }
  if (type !== 'object') return { type }
  const names = draw.subset(NAMES, 60)
  const content: Schema = {
    type,
    properties: Object.fromEntries(names.map((name) => [name, schema(draw, depth - 1)])),
    ...(draw.chance(30) ? { required: draw.subset(names, 50) } : {}),
    ...(draw.chance(15) ? { patternProperties: { [draw.pick(['^z', 'z$'])]: schema(draw, depth - 1) } } : {}),
    ...others(draw, depth - 1, 'additionalProperties'),
  }
  return content
}

function elements(draw: Draw, depth: number): object {
  if (draw.chance(50)) return { items: schema(draw, depth) }
  return {
    items: [schema(draw, depth), schema(draw, depth)].slice(draw.between(0, 1)),
    ...others(draw, depth, 'additionalItems'),
  }
}

function others(draw: Draw, depth: number, keyword: string): object {
  return draw.chance(40) ? {} : { [keyword]: draw.chance(50) ? false : schema(draw, depth) }
}

/** Evolves a schema by changing random parts. */
function changed(draw: Draw, part: unknown, depth: number): unknown {
  if (typeof part !== 'object' || part === null)
    return typeof part === 'number' && draw.chance(20) ? draw.between(0, 3) : part
  if (Array.isArray(part)) return part.map((item) => changed(draw, item, depth))
  if ('type' in part && draw.chance(10)) return schema(draw, Math.max(0, depth))
  const kept = Object.entries(part).filter(([key]) => key === 'type' || key === 'properties' || draw.chance(93))
  return Object.fromEntries(kept.map(([key, value]) => [key, changed(draw, value, depth - 1)]))
}

/** Generates a value that probably matches the schema. */
function value(draw: Draw, { type, anyOf, enum: values, ...schema }: Schema): unknown {
  if (anyOf !== undefined) return value(draw, draw.pick(anyOf))
  if (values !== undefined) return draw.pick(values)
  if (type === 'string') return 'x'.repeat(draw.between(0, 4))
  if (type === 'integer') return draw.between(-1, 4)
  if (type === 'number') return draw.between(-1, 4) + draw.pick([0, 0.5])
  if (type === 'boolean') return draw.chance(50)
  if (type === 'array') return Array.from({ length: draw.between(0, 4) }, (_, at) => value(draw, elementAt(schema, at)))
  if (type !== 'object') return null
  const known = Object.entries(schema.properties ?? {}).map(([name, one]) => [name, value(draw, one)])
  const { additionalProperties = {} } = schema
  const further = [...NAMES, 'z'].filter((name) => !Object.hasOwn(schema.properties ?? {}, name))
  const added =
    additionalProperties === false ? [] : further.map((name) => [name, value(draw, any(draw, additionalProperties))])
  return Object.fromEntries(draw.subset([...known, ...added], 70) as [string, unknown][])
}

function elementAt({ items, additionalItems = true }: Schema, at: number): Schema {
  if (items === undefined) return {}
  return 'length' in items ? (items[at] ?? (typeof additionalItems === 'boolean' ? {} : additionalItems)) : items
}

function any(draw: Draw, schema: Schema | boolean): Schema {
  return typeof schema === 'boolean' || Object.keys(schema).length === 0
    ? { type: draw.pick(TYPES.slice(0, 5)) }
    : schema
}

test("compatible readers accept all of a writer's values, and most incompatible readers reject some", async () => {
  const ajv = new Ajv({ strict: false })
  const seen = { compatible: 0, refused: 0, unclear: 0 }
  await eachDrawn('json', 150, (draw) => {
    const writer = schema(draw, 3)
    const reader = draw.chance(75) ? (changed(draw, writer, 3) as Schema) : schema(draw, 2)
    const problems = jsonSchema.parse(JSON.stringify(reader), []).problems(jsonSchema.parse(JSON.stringify(writer), []))
    const [isWritten, isRead] = [ajv.compile(writer), ajv.compile(reader)]
    const values = Array.from({ length: 60 }, () => value(draw, writer)).filter((sample) => isWritten(sample))
    const refused = values.find((sample) => !isRead(sample))
    if (problems.length === 0 && refused !== undefined)
      throw new Error(`counts as compatible: ${JSON.stringify({ writer, reader, refused })}`)
    seen[problems.length === 0 ? 'compatible' : refused === undefined ? 'unclear' : 'refused']++
  })
  expect(seen.compatible).toBeGreaterThan(seen.refused / 3)
  expect(seen.refused).toBeGreaterThan(5 * seen.unclear)
})
