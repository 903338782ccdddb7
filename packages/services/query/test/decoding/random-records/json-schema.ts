import { type Draws, listOf, narrowed, objectOf, type RandomCase, same, type Sample } from './samples.ts'

interface Shape {
  readonly schema: object
  readonly draw: () => Sample
}

/**
 * Generates a random JSON schema for an object, with sample values. Each sample's displayed JSON also serves as the
 * serializer's input.
 */
export function jsonSchemaCase(draws: Draws): RandomCase {
  const { schema, draw } = object(draws, 2)
  const head = { $schema: 'http://json-schema.org/draft-07/schema#', title: `Record${draws.next()}` }
  const samples = draws.several(3, 3, draw).map((sample) => ({ ...sample, given: sample.shown }))
  return { schema: JSON.stringify({ ...head, ...schema }), samples }
}

function object(draws: Draws, depth: number): Shape {
  const fields = draws.several(1, 6, () => ({
    name: `${draws.pick(['field', 'größe', 'a b'])}${draws.next()}`,
    isRequired: draws.below(2) === 0,
    ...anyShape(draws, depth),
  }))
  const schema = {
    type: 'object',
    properties: Object.fromEntries(fields.map(({ name, schema }) => [name, schema])),
    required: fields.filter(({ isRequired }) => isRequired).map(({ name }) => name),
    additionalProperties: draws.below(2) === 0,
  }
  const present = (): typeof fields => fields.filter(({ isRequired }) => isRequired || draws.below(3) > 0)
  return { schema, draw: () => objectOf(present().map(({ name, draw }) => [name, draw()])) }
}

function anyShape(draws: Draws, depth: number): Shape {
  const kind = depth === 0 ? 3 : draws.below(8)
  if (kind === 0) return object(draws, depth - 1)
  if (kind > 2) return scalar(draws)
  const { schema, draw } = anyShape(draws, depth - 1)
  return kind === 1
    ? { schema: { type: 'array', items: schema }, draw: () => listOf(draws.several(0, 3, draw)) }
    : { schema: { anyOf: [{ type: 'null' }, schema] }, draw: () => (draws.below(3) === 0 ? same(null) : draw()) }
}

function scalar(draws: Draws): Shape {
  const whole = (value: bigint): Sample => ({ given: null, shown: `${value}`, program: narrowed(value) })
  // Avoid large doubles, which JSON cannot distinguish from integers.
  const fraction = (value: number): Sample => same(Math.abs(value) < 2 ** 53 ? value : 1 / value)
  const cents = (text: string): Sample => ({ given: null, shown: text, program: Number(text) })
  return draws.pick<Shape>([
    { schema: { type: 'boolean' }, draw: () => same(draws.below(2) === 0) },
    { schema: { type: 'integer' }, draw: () => whole(draws.integer(64)) },
    { schema: { type: 'number' }, draw: () => fraction(draws.double()) },
    { schema: { type: 'number', minimum: 0 }, draw: () => cents((draws.below(1e6) / 100).toFixed(2)) },
    { schema: { type: 'string' }, draw: () => same(draws.text()) },
    { schema: { type: 'string', format: 'date-time' }, draw: () => same(new Date(draws.timeMs()).toISOString()) },
    { schema: { enum: ['NEW', 'null', null] }, draw: () => same(draws.pick(['NEW', 'null', null])) },
  ])
}
