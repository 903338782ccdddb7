import { describe, expect, it } from 'vitest'
import { headerConverter } from '../../src/converters/header-text.ts'
import { JSON_CONFIG, JsonConverter } from '../../src/converters/json-converter.ts'
import type { Data } from '../../src/record.ts'
import { validConfig } from '../../src/settings/config-values.ts'
import { GOLDEN } from '../golden.ts'

function converter(properties: Readonly<Record<string, string>> = {}): JsonConverter {
  return new JsonConverter(validConfig(JSON_CONFIG, properties))
}

const withSchemas = converter()
const read = (text: string | null): Data => withSchemas.decode('t', text === null ? null : Buffer.from(text))

function attempted(reading: () => unknown): object {
  try {
    return { json: reading() }
  } catch {
    return { failed: true }
  }
}

describe('JsonConverter', () => {
  it.each(GOLDEN.values)('reads and writes as Kafka Connect: $name', ({ with: whole, without, numeric }) => {
    const data = read(whole)
    expect(withSchemas.encode('t', data)).toBe(whole)
    expect(converter({ 'schemas.enable': 'false' }).encode('t', data)).toBe(without)
    expect(converter({ 'schemas.enable': 'false', 'decimal.format': 'NUMERIC' }).encode('t', data)).toBe(numeric)
  })

  // Exclude one case in which Kafka Connect reads the string "5" as the number 0.
  const parsed = GOLDEN.parsed.filter(({ text }) => !text.includes('"payload":"5"'))

  it.each(parsed)(
    'takes or refuses $text as Kafka Connect does (schemas: $schemas)',
    ({ text, schemas, with: whole, error }) => {
      const reading = (): unknown => {
        const data = converter({ 'schemas.enable': String(schemas) }).decode('t', Buffer.from(text))
        return JSON.parse(String(withSchemas.encode('t', data)))
      }
      const expected = error === undefined ? { json: JSON.parse(String(whole)) as unknown } : { failed: true }
      expect(attempted(reading)).toEqual(expected)
    },
  )

  it('returns the same object for equal schemas, so that connectors can cache by schema', () => {
    const [struct] = GOLDEN.values.filter(({ name }) => name === 'struct')
    const one = converter()
    const bytes = Buffer.from(struct?.with ?? '')
    expect(one.decode('t', bytes).schema).toBe(one.decode('t', bytes).schema)
  })

  it('says which field does not fit its schema', () => {
    const schema = {
      type: 'struct',
      fields: [{ name: 'a', schema: { type: 'struct', fields: [{ name: 'b', schema: { type: 'int8' } }] } }],
    } as const
    expect(() => withSchemas.encode('t', { schema, value: { a: { b: 300 } } })).toThrow(
      'field "a": field "b": "300" (number) does not fit the type int8 of its schema',
    )
    expect(() => withSchemas.encode('t', { schema, value: { a: {} } })).toThrow(
      'field "a": field "b": null, but its schema is not optional',
    )
  })
})

/**
 * Header values that Millrace parses differently from Kafka Connect. Kafka Connect truncates `1,2` to 1. The other
 * values are lists and maps without a common element type. Kafka Connect gives them an incomplete schema, and Millrace
 * gives them none.
 */
const DIFFERENT = new Set(['[1,"a"]', '[]', '{}', '{"a":1,"b":"x"}', '1,2'])

describe('SimpleHeaderConverter', () => {
  it.each(GOLDEN.headers.filter(({ text }) => !DIFFERENT.has(text)))(
    'finds the type of $text',
    ({ text, with: whole, back }) => {
      const data = headerConverter.decode('t', Buffer.from(text)) as Data
      expect(withSchemas.encode('t', data)).toBe(whole)
      expect(headerConverter.encode('t', data)).toBe(back)
    },
  )

  it.each(GOLDEN.values.filter(({ header }) => header !== null))('writes $name', ({ with: whole, header }) => {
    expect(headerConverter.encode('t', read(whole))).toBe(header)
  })
})
