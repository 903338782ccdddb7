import type { Draw } from '@millrace/base'
import type { DrawnSchema } from './drawn-schema.ts'

type Part = readonly [schema: unknown, value: unknown]

const DRAFTS = [
  undefined,
  'http://json-schema.org/draft-04/schema#',
  'http://json-schema.org/draft-07/schema#',
  'https://json-schema.org/draft/2019-09/schema',
  'https://json-schema.org/draft/2020-12/schema',
]
const PARTS: readonly Part[] = [
  [{ type: 'integer', minimum: 0 }, 7],
  [{ type: ['string', 'null'], format: 'iban' }, null],
  [{ type: 'string', pattern: '^[a-z\\_\\-]+\\:$' }, 'a_b:'],
  [{ enum: ['a', 'b', 'a'] }, 'b'],
  [{ type: 'boolean', examples: true, description: null }, false],
  [{ $ref: '#/definitions/name' }, 'Ada'],
  [{ $ref: 'money.json' }, { cents: 5 }],
  [{ $ref: 'https://example.com/money#/properties/cents' }, 5],
  [true, [1.5]],
]
const FAULTS: readonly (readonly [reason: string, part: Part])[] = [
  ['maxLength', [{ type: 'string', maxLength: '80' }, 'a']],
  ['elsewhere.json', [{ $ref: 'https://example.com/elsewhere.json' }, 1]],
  ['regular expression', [{ type: 'string', pattern: '(a' }, 'a']],
]
const MONEY = { $id: 'https://example.com/money', type: 'object', properties: { cents: { type: 'integer' } } }

/** Generates JSON schemas of all drafts, with both harmless and fatal mistakes. */
export function drawnJson(draw: Draw): DrawnSchema {
  const [fault = null, faulty] = draw.chance(20) ? draw.pick(FAULTS) : []
  const [object, value] = drawnObject(draw, 2, faulty === undefined ? [] : [faulty])
  const schema = JSON.stringify({
    $schema: draw.pick(DRAFTS),
    ...(draw.chance(20) && { id: 'order' }),
    ...(object as object),
    definitions: { name: { type: 'string' } },
  })
  const records = [{ value, bytes: Buffer.from(JSON.stringify(value)) }]
  return { type: 'JSON', schema, references: [{ name: 'money.json', schema: MONEY }], fault, records }
}

function drawnObject(draw: Draw, depth: number, given: readonly Part[]): Part {
  const parts = [...given, ...Array.from({ length: draw.between(0, 3) }, () => drawnPart(draw, depth - 1))]
  const [properties, value] = [0, 1].map((side) => Object.fromEntries(parts.map((part, at) => [`p${at}`, part[side]])))
  return [{ type: 'object', properties, required: draw.subset(Object.keys(properties ?? {}), 50) }, value]
}

function drawnPart(draw: Draw, depth: number): Part {
  if (depth === 0 || draw.chance(60)) return draw.pick(PARTS)
  if (draw.chance(50)) return drawnObject(draw, depth, [])
  const [items, one] = drawnPart(draw, depth - 1)
  return [{ type: 'array', items }, [one]]
}
