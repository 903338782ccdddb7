import type { Draw } from '@millrace/base'
import { Ajv } from 'ajv'
import { expect, test } from 'vitest'
import { jsonSchema } from '../../src/languages/json-schema/json-schema.ts'
import { eachDrawn } from './drawn.ts'

// Schemas and values come from a small vocabulary, so that any value has a fair chance of matching any schema.

const NAMES = ['a', 'b', 'ab']
const SCALARS = [null, true, 0, 1, 2, 0.5, '', 'a', 'b', 'ab']
const COMBINATIONS = ['oneOf', 'oneOf', 'anyOf', 'allOf']

type Json = Readonly<Record<string, unknown>>

class Schemas {
  private readonly draw: Draw
  /** Whether to also generate constraints that Confluent's registry does not check. */
  private readonly isLax: boolean

  constructor(draw: Draw, isLax: boolean) {
    this.draw = draw
    this.isLax = isLax
  }

  any(depth: number): Json {
    const { draw } = this
    const parts = (): Json[] => Array.from({ length: draw.between(1, 3) }, () => this.any(depth - 1))
    if (depth > 0 && draw.chance(30))
      return { ...(draw.chance(20) && this.typed(depth)), [draw.pick(COMBINATIONS)]: parts() }
    if (depth > 0 && draw.chance(5)) return { not: this.any(depth - 1) }
    if (draw.chance(20))
      return draw.pick([{}, { const: draw.pick(SCALARS) }, { enum: ['a', ...draw.subset([1, 'b', null], 50)] }])
    const typed = this.typed(depth)
    if (!this.isLax || draw.chance(70)) return typed
    return draw.chance(40) ? { ...typed, type: undefined } : { ...typed, ...this.overlooked() }
  }

  /** Evolves a schema with one random change. */
  changed(schema: Json, depth: number): Json {
    const { draw } = this
    const keyword = draw.pick([...COMBINATIONS, 'properties'].filter((candidate) => candidate in schema).concat('not'))
    const inner = schema[keyword] as Json | Json[] | undefined
    if (inner === undefined || draw.chance(25)) return this.replaced(schema, depth)
    if (keyword === 'not') return { not: this.changed(inner as Json, depth - 1) }
    if (Array.isArray(inner)) {
      const at = draw.between(0, inner.length - 1)
      const parts = draw.chance(50)
        ? inner.toSpliced(at, 0, this.any(1))
        : inner.with(at, this.changed(inner[at] as Json, depth - 1))
      return { ...schema, [keyword]: parts }
    }
    const name = draw.pick(NAMES)
    const properties = { ...inner, [name]: this.changed((inner[name] as Json | undefined) ?? {}, depth - 1) }
    return { ...schema, properties, ...(draw.chance(30) && { required: [name] }) }
  }

  private replaced(schema: Json, depth: number): Json {
    const { draw } = this
    if (draw.chance(30)) return { [draw.pick(COMBINATIONS)]: [schema, this.any(1)] }
    if (draw.chance(15)) return this.any(depth)
    if (this.isLax && draw.chance(40)) return { ...schema, ...this.overlooked() }
    const { type } = schema
    if (typeof type !== 'string') return schema
    const other = this.typed(Math.max(depth, 1), type)
    const keyword = draw.pick(Object.keys({ ...schema, ...other }))
    const both = !this.isLax && ['properties', 'required', 'items', 'additionalItems'].includes(keyword)
    return both ? other : { ...schema, [keyword]: other[keyword] }
  }

  private typed(depth: number, chosen?: string): Json {
    const { draw } = this
    const type =
      chosen ??
      draw.pick([
        'string',
        this.isLax ? 'integer' : 'number',
        'number',
        'null',
        ...(depth > 0 ? ['array', 'object', 'object', 'object'] : []),
      ])
    const some = (keywords: Json): Json => ({ type, ...Object.fromEntries(draw.subset(Object.entries(keywords), 30)) })
    const [limit, part] = [(): number => draw.between(0, 2), (): Json => this.any(depth - 1)]
    if (type === 'string')
      return some({ minLength: limit(), maxLength: limit(), pattern: draw.pick(['^a', '^b', 'b']) })
    if (type === 'null') return { type }
    if (type === 'array') {
      const items = draw.chance(50)
        ? { items: part() }
        : { items: [part()], additionalItems: draw.pick([false, part()]) }
      return { ...some({ minItems: limit(), maxItems: limit(), uniqueItems: true }), ...items }
    }
    if (type !== 'object') return some({ minimum: limit(), exclusiveMaximum: limit(), multipleOf: draw.between(1, 2) })
    const names = draw.subset(NAMES, 60)
    return {
      ...some({
        additionalProperties: draw.chance(70) ? false : part(),
        patternProperties: { [draw.pick(['^a', '^b', 'b'])]: part() },
        dependencies: { a: draw.chance(70) ? ['b'] : part() },
      }),
      properties: Object.fromEntries(names.map((name) => [name, part()])),
      required: draw.subset(this.isLax ? NAMES : names, 40),
    }
  }

  private overlooked(): Json {
    const part = (): Json => this.any(0)
    return this.draw.pick<Json>([
      { default: null },
      { if: part(), else: part() },
      { contains: part() },
      { propertyNames: { maxLength: this.draw.between(1, 2) } },
      { required: [this.draw.pick(NAMES)] },
      { additionalItems: false },
    ])
  }
}

function value(draw: Draw, depth: number): unknown {
  if (depth === 0 || draw.chance(30)) return draw.pick(SCALARS)
  if (draw.chance(25)) return Array.from({ length: draw.between(0, 2) }, () => value(draw, depth - 1))
  return Object.fromEntries(draw.subset(NAMES, 50).map((name) => [name, value(draw, depth - 1)]))
}

test.each([
  ['what fits a schema fits all that are compatible with it', false],
  ['where the verdict is as lax as Confluent’s, there is a warning', true],
])('%s', async (_, isLax) => {
  const ajv = new Ajv({ strict: false, validateSchema: false, meta: false, code: { optimize: false } })
  const seen = { compatible: 0, refused: 0 }
  await eachDrawn(`validation/${isLax}`, 600, (draw) => {
    const schemas = new Schemas(draw, isLax)
    const first = schemas.any(2)
    const [before, now] = [JSON.stringify(first), JSON.stringify(schemas.changed(first, 2))]
    const [writer, reader] = [jsonSchema.parse(before, []), jsonSchema.parse(now, [])]
    const again = jsonSchema.parse(before, [])
    if (again.problems(writer).length > 0 || (isLax && again.warnings(writer).length > 0))
      throw new Error(`is not compatible with itself: ${before}`)
    const isCompatible = reader.problems(writer).length === 0 && (!isLax || reader.warnings(writer).length === 0)
    seen[isCompatible ? 'compatible' : 'refused']++
    if (!isCompatible || before === now) return
    const [isWritten, isRead] = [ajv.compile(JSON.parse(before)), ajv.compile(JSON.parse(now))]
    const values = [...SCALARS, ...Array.from({ length: 300 }, () => value(draw, draw.between(1, 2)))]
    const refused = values.find((sample) => isWritten(sample) && !isRead(sample))
    if (refused !== undefined)
      throw new Error(`${now} counts as a reader of ${before}, but refuses ${JSON.stringify(refused)}`)
  })
  expect(seen.compatible).toBeGreaterThan(seen.refused / 4)
})
