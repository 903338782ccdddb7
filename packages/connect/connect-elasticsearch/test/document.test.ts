import { DATE, DECIMAL, type Schema, TIME, TIMESTAMP } from '@millrace/connect'
import { describe, expect, it } from 'vitest'
import { DocumentFormat, documentId } from '../src/document.ts'
import { mergeProperties, missingProperties, toProperties } from '../src/mapping.ts'
import { indexName } from '../src/targets.ts'

const struct = (fields: Readonly<Record<string, Schema>>): Schema => ({
  type: 'struct',
  fields: Object.entries(fields).map(([name, schema]) => ({ name, schema })),
})
const INT: Schema = { type: 'int32' }
const TEXT: Schema = { type: 'string' }

/** Returns the JSON that is written for a value when the index mapping matches its schema. */
function written(schema: Schema, value: unknown, compactMaps = true): string {
  return JSON.stringify(
    new DocumentFormat(compactMaps).toDocument({ schema, value }, toProperties(schema, compactMaps)),
  )
}

describe('the id of a document', () => {
  it('is the key, or its fields with a plus between them', () => {
    const keys = [7, 'a', 12345678901234567890n, { id: 7 }, new Map([['id', 'b']]), { id: 7, country: 'DE' }]
    expect(keys.map(documentId)).toEqual(['7', 'a', '12345678901234567890', '7', 'b', '7+DE'])
  })

  it('differs for different keys', () => {
    expect(documentId({ a: 'x+y', b: 'z' })).not.toBe(documentId({ a: 'x', b: 'y+z' }))
    expect(documentId({ a: 'x%2By', b: 'z' })).not.toBe(documentId({ a: 'x+y', b: 'z' }))
  })

  it.each([null, '', {}, new Uint8Array(2), [1], 'ä'.repeat(257)])('cannot be %j', (key) => {
    expect(() => documentId(key)).toThrow(/key/)
  })
})

describe('a document', () => {
  it('keeps the digits of numbers', () => {
    const decimal: Schema = { type: 'bytes', name: DECIMAL, parameters: { scale: '2' } }
    const schema = struct({ price: decimal, long: { type: 'int64' } })
    expect(written(schema, { price: '12.50', long: 9007199254740993n })).toBe('{"price":12.50,"long":9007199254740993}')
  })

  it('has dates where the index has dates', () => {
    const schema = struct({
      day: { type: 'int32', name: DATE },
      at: { type: 'int64', name: TIMESTAMP },
      micros: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
      early: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
      never: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
      clock: { type: 'int32', name: TIME },
    })
    const infinity = 9_223_372_036_825_200_000n
    const [at, micros] = [1_707_732_672_000, 1_707_732_672_123_456n]
    const value = { day: 19_765, at, micros, early: -1, never: infinity, clock: 5 }
    expect(JSON.parse(written(schema, value))).toEqual({
      day: '2024-02-12',
      at: '2024-02-12T10:11:12.000Z',
      micros: '2024-02-12T10:11:12.123456Z',
      early: '1969-12-31T23:59:59.999999Z',
      never: Number(infinity),
      clock: 5,
    })
    const numbers = new DocumentFormat(true).toDocument({ schema, value }, { day: { type: 'long' } })
    expect(numbers).toMatchObject({ day: 19_765, at })
  })

  it('has maps as objects or as lists', () => {
    const names: Schema = { type: 'map', keys: TEXT, values: INT }
    const schema = struct({ names, ids: { type: 'map', keys: INT, values: TEXT } })
    const value = { names: new Map([['a', 1]]), ids: new Map([[1, 'a']]) }
    expect(written(schema, value)).toBe('{"names":{"a":1},"ids":[{"key":1,"value":"a"}]}')
    expect(written(schema, value, false)).toBe('{"names":[{"key":"a","value":1}],"ids":[{"key":1,"value":"a"}]}')
  })

  it.each(['text', 5, [{ a: 1 }], new Uint8Array(1)])('cannot be %j', (value) => {
    expect(() => new DocumentFormat(true).toDocument({ schema: null, value }, null)).toThrow('no fields')
  })
})

it('adds only the fields that an index lacks', () => {
  const wanted = toProperties(struct({ id: INT, name: TEXT, in: struct({ a: INT, b: INT }) }), true)
  const existing = { id: { type: 'keyword' }, in: { properties: { a: { type: 'long' } } } }
  const missing = missingProperties(existing, wanted)
  expect(missing).toEqual({ name: wanted['name'], in: { properties: { b: { type: 'integer' } } } })
  expect(missingProperties(mergeProperties(existing, missing), wanted)).toEqual({})
  expect(mergeProperties(existing, missing)['in']).toEqual({
    properties: { a: { type: 'long' }, b: { type: 'integer' } },
  })
})

it('derives index names from topic names', () => {
  const topics = ['Shop.Orders', '_internal', '..', 'x'.repeat(300)]
  expect(topics.map(indexName)).toEqual(['shop.orders', 'internal', 'dotdot', 'x'.repeat(255)])
})
