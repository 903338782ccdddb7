import { type Data, DATE, DECIMAL, type Schema, TIME, TIMESTAMP } from '@millrace/connect'

const optional = (schema: Schema): Schema => ({ ...schema, optional: true })
const text: Schema = { type: 'string' }
const location: Schema = {
  type: 'struct',
  name: 'shop.Place',
  fields: [
    { name: 'city', schema: optional(text) },
    { name: 'number', schema: { type: 'int32' } },
  ],
}

/** A schema with all types of Kafka Connect. */
export const SAMPLE_SCHEMA: Schema = {
  type: 'struct',
  name: 'shop.Order',
  fields: [
    { name: 'small', schema: { type: 'int8' } },
    { name: 'short', schema: optional({ type: 'int16' }) },
    { name: 'id', schema: { type: 'int64' } },
    { name: 'ratio', schema: optional({ type: 'float64' }) },
    { name: 'single', schema: { type: 'float32' } },
    { name: 'paid', schema: { type: 'boolean' } },
    { name: 'note', schema: optional(text) },
    { name: 'raw', schema: optional({ type: 'bytes' }) },
    { name: 'price', schema: optional({ type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '2' } }) },
    { name: 'day', schema: { type: 'int32', name: DATE, version: 1 } },
    { name: 'clock', schema: { type: 'int32', name: TIME, version: 1 } },
    { name: 'at', schema: optional({ type: 'int64', name: TIMESTAMP, version: 1 }) },
    { name: 'place', schema: optional(location) },
    { name: 'tags', schema: optional({ type: 'array', values: optional(text) }) },
    { name: 'places', schema: { type: 'array', values: location } },
    { name: 'counts', schema: optional({ type: 'map', keys: text, values: { type: 'int64' } }) },
    { name: 'names', schema: { type: 'map', keys: { type: 'int32' }, values: optional(text) } },
  ],
}

export const SAMPLE_VALUES = [
  {
    small: -128,
    short: 32_767,
    id: 9_223_372_036_854_775_807n,
    ratio: 0.1,
    single: 1.5,
    paid: true,
    note: 'Grüße, 世界 🎉',
    raw: Buffer.from([0, 255, 10]),
    price: '-12345678901234567890.05',
    day: -1,
    clock: 3_723_004,
    at: 1_709_210_096_789,
    place: { city: 'Rome', number: 7 },
    tags: ['a', null, ''],
    places: [
      { city: null, number: 1 },
      { city: 'Oslo', number: 2 },
    ],
    counts: new Map([['x', 9_007_199_254_740_993n]]),
    names: new Map([
      [1, 'one'],
      [2, null],
    ]),
  },
  {
    small: 0,
    short: null,
    id: -5,
    ratio: null,
    single: 0,
    paid: false,
    note: null,
    raw: null,
    price: null,
    day: 20_000,
    clock: 0,
    at: null,
    place: null,
    tags: null,
    places: [],
    counts: null,
    names: new Map(),
  },
]

export const SAMPLE: readonly Data[] = SAMPLE_VALUES.map((value) => ({ schema: SAMPLE_SCHEMA, value }))
