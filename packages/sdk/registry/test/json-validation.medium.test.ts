import { createRequire } from 'node:module'
import * as fc from 'fast-check'
import { expect, inject, test } from 'vitest'
import { loadInspector } from '../src/internal.ts'
import { loadJsonSchema, withPrefix } from '../src/json-schema/language.ts'
import { loadValues } from '../src/json-text/json-text.ts'
import type { Schema } from '../src/schemas.ts'

const DRAFT_2020 = 'https://json-schema.org/draft/2020-12/schema'
const inspector = await loadInspector('JSON')
const language = await loadJsonSchema()
const loadedModules = (): string[] =>
  Object.keys(createRequire(import.meta.url).cache).filter((path) => path.includes('ata-validator'))
const modulesAtStart = loadedModules()

function schemaOf(schema: object | string, references: Record<string, object> = {}): Schema {
  return {
    type: 'JSON',
    text: typeof schema === 'string' ? schema : JSON.stringify(schema),
    references: Object.entries(references).map(([name, one]) => ({ name, schema: schemaOf(one) })),
  }
}

/** Returns the verdicts of a broker on JSON texts. */
function verdicts(schema: Schema, texts: readonly string[]): boolean[] {
  const decode = inspector.decoder(schema)
  return texts.map((text) => accepts(decode, withPrefix(text, 1)))
}

function accepts(decode: (record: Buffer) => unknown, record: Buffer): boolean {
  try {
    decode(record)
    return true
  } catch (error) {
    if ((error as Error).name !== 'SchemaError') throw error
    return false
  }
}

const text = { type: 'string' }

test.each<[string, object | string, string, string]>([
  ['a format', { ...text, format: 'date-time' }, '"2026-03-04T05:06:07"', '1'],
  ['nullable without a type', { allOf: [text], nullable: true }, 'null', '1'],
  ['a nullable $ref', { items: { $ref: '#/$defs/text', nullable: true }, $defs: { text } }, '[null,"a"]', '[1]'],
  ['a nullable enum', { ...text, enum: ['a'], nullable: true }, 'null', '"b"'],
  ['a nullable const', { const: 'a', nullable: true }, 'null', '"b"'],
  ['a bare % in a $ref', { $ref: '#/definitions/10%/not', definitions: { '10%': { not: text } } }, '"a"', '1'],
  ['a bare % in an $id', { properties: { '%': { ...text, $id: '#/properties/%' } } }, '{"%":""}', '{"%":1}'],
  ['a tuple of 2019', { $schema: 'https://json-schema.org/draft/2019-09/schema', items: [text] }, '["a",1]', '[1]'],
  ['a nullable anyOf', { anyOf: [text], nullable: true }, 'null', '1'],
  ['a nullable oneOf', { oneOf: [text, { type: 'array' }], nullable: true }, 'null', '1'],
  ['a nullable oneOf that has null', { oneOf: [text, { enum: [null] }], nullable: true }, 'null', '1'],
  [
    'a $ref into a nullable schema',
    { items: { $ref: '#/$defs/a/oneOf/0' }, $defs: { a: { oneOf: [text], nullable: true } } },
    '["a"]',
    '[null]',
  ],
  [
    'components that are named like keywords',
    { $ref: '#/components/schemas/errorMessage', components: { schemas: { errorMessage: text } } },
    '"a"',
    '1',
  ],
  ['a bracket outside a class', { pattern: String.raw`^\[[0-9]+]$` }, '"[1]"', '"[a]"'],
  ["JavaScript's class of all characters", { pattern: '^[^]$' }, '"a"', '"ab"'],
  ['nullable with a type', { ...text, nullable: true }, 'null', '1'],
  ['inherited names', { properties: { constructor: text, valueOf: text } }, '{}', '{"valueOf":1}'],
  ['a required inherited name', { required: ['toString'] }, '{"toString":1}', '{}'],
  ['a sibling of $ref', { $ref: '#/definitions/text', maxLength: 1, definitions: { text } }, '"abc"', '1'],
  ['properties that are named like keywords', { properties: { pattern: text, enum: text } }, '{}', '{"enum":1}'],
  ["OpenAPI's components", { $ref: '#/components/type', components: { type: { pattern: '(?i)a' } } }, '"A"', '"b"'],
  ['inline flags', { pattern: '(?i)^(kg|lb)$' }, '"KG"', '"g"'],
  ["Python's anchors and groups", { pattern: String.raw`\A(?P<unit>kg)\Z` }, '"kg"', '"AkgZ"'],
  ['an escape in a property pattern', { patternProperties: { [String.raw`\Ax\_`]: text } }, '{"ax_":1}', '{"x_":1}'],
  ['a class with a stray hyphen', { pattern: String.raw`^[\w-.]+\_$` }, '"a-._"', '" _"'],
  ['a metaschema', { $ref: 'http://json-schema.org/draft-07/schema#' }, '{"type":"null"}', '{"type":1}'],
  ['a large price', { multipleOf: 0.01 }, '1234567.89', '1234567.891'],
  ['the largest long', '{"maximum":9223372036854775807}', '9223372036854775807', '9223372036854775808'],
  ['a long integer', { type: 'integer' }, '1e400', '9007199254740993.5'],
  ['a tiny number', { exclusiveMinimum: 0 }, '1e-400', '-1e-400'],
  ['a rounded limit', '{"exclusiveMaximum":0.10000000000000000001}', '0.1', '0.2'],
  ['a long constant', '{"enum":[{"id":9007199254740993}]}', '{"id":9007199254740993.0}', '{"id":9007199254740992}'],
  [
    'long IDs',
    { uniqueItems: true },
    '[9007199254740992,9007199254740993]',
    '[{"a":1,"b":9007199254740993},{"b":9007199254740993,"a":1.0}]',
  ],
  [
    'unevaluated properties',
    {
      $schema: DRAFT_2020,
      anyOf: [{ properties: { a: text } }, { properties: { b: text } }],
      unevaluatedProperties: false,
    },
    '{"a":"","b":""}',
    '{"a":"","b":1}',
  ],
])('a schema with %s separates valid from invalid JSON', (_, schema, valid, invalid) => {
  expect(verdicts(schemaOf(schema), [valid, invalid])).toEqual([true, false])
  expect(() => language.writerCheck(schemaOf(schema))).not.toThrow()
})

test.each(['file://parts.json', 'parts.json', '../common/parts.json', 'urn:shop:parts', 'https://Example.com/a b'])(
  'a reference can be named %s',
  (name) => {
    const schema = schemaOf({ $ref: `${name}#/definitions/text` }, { [name]: { definitions: { text } } })
    expect(verdicts(schema, ['"a"', '1'])).toEqual([true, false])
  },
)

test.each([
  [{ pattern: 'a++' }, '#/not/pattern is not a supported regular expression'],
  [{ pattern: '[a-z&&[^b]]' }, 'languages disagree'],
  [{ pattern: '[b-c[x-z]]' }, 'languages disagree'],
  [{ pattern: '[^]]' }, 'languages disagree'],
  [{ pattern: 'a{,3}' }, 'languages disagree'],
  [{ pattern: '[[:alpha:]]' }, 'JavaScript has no [:alpha:]'],
  [{ pattern: String.raw`\Qa\E` }, String.raw`JavaScript has no \Q`],
  [{ patternProperties: { '(?i)a': text } }, 'it has inline flags'],
  [{ $ref: '#/definitions/lost' }, '#/not/$ref refers to #/definitions/lost'],
  [{ maxLength: '80' }, '#/not/maxLength must be a number'],
  [{ multipleOf: 0 }, '#/not/multipleOf must be a positive number'],
  [{ type: 'any' }, '#/not/type must be a JSON type'],
])('a writer names the rule %j that it cannot check, and a broker refuses nothing for it', (not, problem) => {
  expect(() => language.writerCheck(schemaOf({ not }))).toThrow(problem)
  expect(verdicts(schemaOf({ not }), ['"a"', '{"a":""}'])).toEqual([true, true])
  expect(() => language.writerCheck(schemaOf({ definitions: { unused: not }, 'x-form': not }))).not.toThrow()
})

test('a list in items is named as a rule that 2020-12 cannot check', () => {
  expect(() => language.writerCheck(schemaOf({ $schema: DRAFT_2020, items: [text] }))).toThrow('prefixItems')
})

test.each<[object, string, string]>([
  [{ pattern: String.raw`^\w+$` }, '"José"', '"José!"'],
  [{ pattern: String.raw`^[^\W\d]+[\d-]$` }, '"Åsa_٣"', '"٣٣"'],
  [{ pattern: String.raw`(?i)^a\Bé\b{\w{2}}]` }, '"Aé{éé}]"', '"Aé{é}]"'],
  [{ pattern: '^a.$' }, String.raw`"a\r\n"`, String.raw`"a\n"`],
  [{ not: { pattern: String.raw`\W` } }, '"é"', '"é!"'],
  [{ patternProperties: { [String.raw`^\w+$`]: text }, additionalProperties: false }, '{"é":""}', '{"é":1}'],
  [{ patternProperties: { '^.$': text }, additionalProperties: false }, '{"😀":""}', '{"ab":""}'],
])(
  "a broker accepts what Python's reading of %j accepts, and a writer keeps to the draft",
  (schema, valid, invalid) => {
    expect(verdicts(schemaOf(schema), [valid, invalid])).toEqual([true, false])
    expect(() => language.writerCheck(schemaOf(schema))(valid)).toThrow('does not match')
  },
)

test("Python's NaN and infinities are numbers to a broker", () => {
  const texts = ['[NaN]', '[Infinity]', '[-Infinity]', '[NaN,0]', '[NaN,"a"]']
  const of = (items: object): string => verdicts(schemaOf({ items }), texts).map(Number).join('')
  expect(of({ type: 'number' })).toBe('11110')
  expect(of({ type: 'number', minimum: 1 })).toBe('11000')
  expect(of({ maximum: 1 })).toBe('10111')
  expect(of({ type: ['integer', 'null', 'string'] })).toBe('00000')
  expect(of({ enum: [null, 'NaN'] })).toBe('00000')
})

test("Python's NaN and infinities are decoded as numbers, and other malformed JSON is not", async () => {
  const schema = schemaOf({ properties: { a: { items: { type: ['number', 'null'] } } } })
  const record = (json: string): Buffer => Buffer.concat([Buffer.alloc(5), Buffer.from(json)])
  const bytes = record(String.raw`{"a":[NaN,null,Infinity, -Infinity,9007199254740993],"NaN":"\"NaN"}`)
  const expected = { a: [Number.NaN, null, Infinity, -Infinity, 9007199254740993n], NaN: '"NaN' }
  for (const { decoder } of [language, await loadValues('JSON', {})]) {
    for (const reader of [null, schema]) expect(decoder(schema, reader)(bytes)).toEqual(expected)
    for (const json of ['{NaN:1}', '[-NaN]', '[NaNa]', '[NaN'])
      expect(() => decoder(schema, null)(record(json))).toThrow(SyntaxError)
  }
})

test('a recursive union takes little time, wherever its tag is and whether or not the record is valid', () => {
  const branch = (op: string): object => ({ type: 'object', properties: { arg: { $ref: '#' }, op: { const: op } } })
  const tree = (leaf: string): string => `${'{"arg":'.repeat(60)}${leaf}${',"op":"c"}'.repeat(60)}`
  const schema = schemaOf({ oneOf: [branch('a'), branch('b'), branch('c'), { type: 'number' }] })
  expect(verdicts(schema, ['1', 'NaN', 'true', '1'].map(tree))).toEqual([true, true, false, true])
})

test('uniqueItems takes little time and memory for many huge numbers', () => {
  const items = Array.from({ length: 60_000 }, (_, at) => `[${at + 1}e19000]`).join()
  expect(verdicts(schemaOf({ uniqueItems: true }), [`[${items}]`, `[${items},[0.1e19001]]`])).toEqual([true, false])
})

test('a number is never mistaken for the stand-in of another', () => {
  const texts = ['9007199254740993', '1e200', `1${'0'.repeat(200)}`, '0.10000000000000000001', '1e-200', '2e-200']
  const schema = schemaOf('{"enum":[9007199254740993,0.10000000000000000001]}')
  expect(verdicts(schema, texts)).toEqual([true, false, false, true, false, false])
})

test('a definition that is named like a keyword for numbers applies to every record', () => {
  const schema = schemaOf({ items: { $ref: '#/shared/minimum' }, shared: { minimum: { type: ['string', 'number'] } } })
  expect(verdicts(schema, ['["Infinity"]', '[1e300]', '[NaN]', '[NaN,null]'])).toEqual([true, true, true, false])
})

test('NaN is read beside a string with millions of escapes', () => {
  expect(verdicts(schemaOf({}), [`[${JSON.stringify('\n'.repeat(4_000_000))},NaN]`])).toEqual([true])
})

test('a writer names a rule that it cannot check behind any number of references', () => {
  const holder = (name: string): object => ({ properties: { self: { $ref: '#' }, next: { $ref: `#/$defs/${name}` } } })
  const schema = schemaOf({ ...holder('a'), $defs: { a: holder('b'), b: holder('c'), c: { pattern: 'a++' } } })
  expect(() => language.writerCheck(schema)).toThrow('#/$defs/c/pattern is not a supported regular expression')
})

test('a rule behind a $ref is reported with its own message', () => {
  const schema = schemaOf({ items: { $ref: '#/$defs/a' }, $defs: { a: { minimum: 2, pattern: 'a' } } })
  expect(() => language.writerCheck(schema)('[1,"b"]')).toThrow('0 must be >= 2; 1 must match pattern "a"')
})

test('a rule that cannot be checked leaves the other rules in force', () => {
  const properties = { a: { pattern: 'a++' }, b: { type: 'any' }, c: { ...text, required: true }, d: text }
  const texts = ['{"a":"","b":1,"c":"","d":""}', '{"a":"","d":1}', '{"b":1,"d":1}', '{"c":1,"d":""}', '{"a":""}']
  expect(verdicts(schemaOf({ properties, required: ['d'] }), texts)).toEqual([true, false, false, false, false])
})

test('numeric keywords agree with integer arithmetic, where doubles would round', async () => {
  // Each number is a count of tenths.
  const bases = [0n, 10n ** 16n, 10n * 2n ** 53n, 10n * 2n ** 63n, -10n * 2n ** 63n]
  const near = (base: bigint) => fc.bigInt(-25n, 25n).map((offset) => base + offset)
  const source = (tenths: bigint): string => (tenths % 10n === 0n ? String(tenths / 10n) : `${tenths}e-1`)
  const keywords: Record<string, (value: bigint, limit: bigint) => boolean> = {
    minimum: (value, limit) => value >= limit,
    maximum: (value, limit) => value <= limit,
    exclusiveMinimum: (value, limit) => value > limit,
    exclusiveMaximum: (value, limit) => value < limit,
    const: (value, limit) => value === limit,
  }
  const numbers = fc
    .constantFrom(...bases)
    .chain((base) => fc.tuple(near(base), fc.array(near(base), { minLength: 4 })))
  const choices = [fc.constantFrom(...Object.entries(keywords)), numbers, fc.boolean(), fc.boolean()] as const
  await fc.assert(
    fc.property(...choices, ([keyword, holds], [limit, values], isInteger, isNegated) => {
      const rule = `{"${keyword}":${source(limit)}${isInteger ? ',"type":"integer"' : ''}}`
      const schema = schemaOf(`{"properties":{"a/b":{"items":${isNegated ? `{"not":${rule}}` : rule}}}}`)
      const expected = values.map((value) => (holds(value, limit) && (!isInteger || value % 10n === 0n)) !== isNegated)
      const texts = values.map((value) => `{"a/b": [ ${source(value)}]}`)
      expect(verdicts(schema, texts)).toEqual(expected)
    }),
    { seed: Number(process.env['MILLRACE_SEED'] ?? 1), numRuns: 300 * inject('depth') },
  )
})

test("no check has loaded a module, which a broker's interruption would leave half loaded", () => {
  expect(modulesAtStart).not.toEqual([])
  expect(loadedModules()).toEqual(modulesAtStart)
})

test('a broker and a consumer judge long integers by all their digits, also beside short ones', async () => {
  const LONG = 2n ** 60n
  const rules = [
    ['{"items":{"multipleOf":3}}', (items: bigint[]) => items.every((item) => item % 3n === 0n)],
    ['{"uniqueItems":true}', (items: bigint[]) => new Set(items).size === items.length],
    [`{"contains":{"enum":[1,${LONG + 1n}]}}`, (items: bigint[]) => items.includes(1n) || items.includes(LONG + 1n)],
  ] as const
  const cases = rules.flatMap(([rule, holds]) =>
    [true, false].map((wanted) => {
      const schema = schemaOf(`{"properties":{"items":${wanted ? rule : `{"not":${rule}}`}}}`)
      return { checks: [inspector.decoder(schema), language.decoder(schema, schema)], holds, wanted }
    }),
  )
  const integer = fc.tuple(fc.constantFrom(0n, LONG), fc.bigInt(0n, 4n)).map(([base, rest]) => base + rest)
  await fc.assert(
    fc.property(integer, fc.array(integer, { maxLength: 3 }), (id, items) => {
      const record = withPrefix(`{"id":${id},"items":[${items.join()}]}`, 1)
      for (const { checks, holds, wanted } of cases)
        for (const check of checks) expect(accepts(check, record)).toBe(holds(items) === wanted)
    }),
    { seed: Number(process.env['MILLRACE_SEED'] ?? 1), numRuns: 100 * inject('depth') },
  )
})

test('a consumer refuses JSON that is not UTF-8, as a broker does', () => {
  const schema = schemaOf({})
  const latin1 = Buffer.concat([withPrefix('', 1), Buffer.from('"é"', 'latin1')])
  for (const decode of [inspector.decoder(schema), language.decoder(schema, null), language.decoder(schema, schema)])
    expect(() => decode(latin1)).toThrow('not valid UTF-8')
})
