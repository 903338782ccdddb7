import { type Format, json, text } from '@millrace/client'
import { count, type Stream, streams, testDriver } from '@millrace/streams'
import { assert, bigInt, constantFrom, date, dictionary, letrec, oneof, property, string, uint8Array } from 'fast-check'
import { expect, it } from 'vitest'
import type { SourceNode } from '../../src/graph/node.ts'
import { prepareRecord } from '../../src/task/source.ts'
import { extendedJson } from '../../src/json/extended-json.ts'
import { forState } from '../../src/task/state-format.ts'

/** Returns a format that must load a schema for each value, like a schema registry format. */
function loading(): Format<Date> & { readonly loaded: Set<string> } {
  const loaded = new Set<string>()
  const load = (schema: string): Promise<void> | undefined =>
    loaded.has(schema) ? undefined : Promise.resolve().then(() => void loaded.add(schema))
  return {
    loaded,
    encode: (value) => text.encode(value.toISOString()),
    decode(bytes) {
      if (!loaded.has(text.decode(bytes))) throw new Error('the schema is missing')
      return new Date(text.decode(bytes))
    },
    prepareEncode: (value) => load(value.toISOString()),
    prepareDecode: (bytes) => load(text.decode(bytes)),
  }
}

it('reports what to load before a record can be processed', async () => {
  const value = loading()
  const app = streams('formats')
  app.stream('in', { value }).to('out')
  const [source] = app.topology().nodes as [SourceNode]
  const at = new Date(5)
  const record = {
    topic: 'in',
    partition: 0,
    offset: 0,
    timestamp: 0,
    key: null,
    value: value.encode(at, { topic: 'in', part: 'value' }),
    headers: [],
  }
  await prepareRecord(source, record)
  expect(value.loaded.size).toBe(1)
  expect(prepareRecord(source, record)).toBe(undefined)
})

it('keeps values in the state whose format loads something, because state is read at once', () => {
  const value = loading()
  const at = new Date(5)
  value.loaded.add(at.toISOString())
  const app = streams('formats')
  const input = app.stream('in', { value }) as Stream<string, Date>
  input.toTable('latest')
  const driver = testDriver(app)
  driver.topic('in').send({ key: 'a', value: at })
  value.loaded.clear()
  expect(driver.store('latest').get('a')).toEqual(at)
  expect(forState(json())).not.toBe(extendedJson)
})

it('groups, joins and counts by key types that JSON lacks', () => {
  const bigint: Format<bigint> = {
    encode: (value) => text.encode(String(value)),
    decode: (bytes) => BigInt(text.decode(bytes)),
  }
  const inObject: Format<{ id: bigint }> = {
    encode: ({ id }) => text.encode(String(id)),
    decode: (bytes) => ({ id: BigInt(text.decode(bytes)) }),
  }
  const app = streams('keys')
  const [values, names] = [
    app.table('values', { value: json<number>() }),
    app.table('names', { key: bigint, value: text }),
  ]
  values.groupBy((value) => BigInt(value), { key: bigint }).aggregate('counts', { n: count() })
  values.join('named', names, { key: (value) => BigInt(value) }, (_, name) => name).to('named')
  const events = app.stream('events', { key: inObject })
  events
    .window({ tumbling: '1s' })
    .aggregate('windows', { n: count() }, { emit: 'onClose' })
    .map(({ n }) => n)
    .to('closed')
  const driver = testDriver(app)
  driver.topic('names').send({ key: 5n, value: 'five' })
  for (const value of [5, 5]) driver.topic('values').send({ key: 'a', value })
  for (const timestamp of [0, 1000])
    driver.topic('events').send({ key: { id: 5n }, value: text.encode('x'), timestamp })
  expect(driver.store('counts').get(5n)).toEqual({ n: 1 })
  expect(driver.topic('named').readValues()).toEqual(['five', 'five'])
  expect(driver.topic('closed').readValues()).toEqual([1])
})

it('stores the types that schemas have and JSON lacks', async () => {
  const { value } = letrec((tie) => ({
    value: oneof(
      { maxDepth: 3 },
      string(),
      bigInt(),
      date({ noInvalidDate: true }),
      uint8Array(),
      uint8Array().map((bytes) => Buffer.from(bytes)),
      constantFrom(null, Number.NaN, Infinity, -Infinity, 'null\t'),
      dictionary(
        oneof(
          string(),
          string({ maxLength: 0 }).map(() => '$date'),
        ),
        tie('value'),
      ),
    ),
  }))
  await assert(
    property(value, (given) => {
      expect(extendedJson.decode(extendedJson.encode(given))).toEqual(given)
    }),
  )
})

it('stored values stay readable by earlier releases, and key bytes are unchanged', () => {
  const value = { mean: Number.NaN, limits: [-Infinity, Infinity], id: Uint8Array.of(97, 98) }
  const earlier = '{"mean":null,"limits":[null,null],"id":{"$bytes":"YWI="}}'
  expect(JSON.parse(text.decode(extendedJson.encode(value)))).toEqual(JSON.parse(earlier))
  expect(text.decode(forState(loading()).encode(value as never, { topic: '', part: 'key' }))).toBe(earlier)
  expect(extendedJson.decode(text.encode(earlier))).toEqual({ mean: null, limits: [null, null], id: Buffer.from('ab') })
})

it('passes headers to formats, and does not forward a header that describes the input bytes', () => {
  const value: Format<string> = {
    describedBy: { key: 'key-schema', value: 'schema' },
    encode: text.encode,
    decode: (_, { headers = [] }) => headers.map(({ key }) => key).join(),
  }
  const app = streams('headers')
  app.stream('in', { value }).to('out', text)
  const driver = testDriver(app)
  driver.topic('in').send({ value: '', headers: ['schema', 'trace'].map((key) => ({ key, value: null })) })
  expect(driver.topic('out').read()).toMatchObject([{ value: 'schema,trace', headers: [{ key: 'trace' }] }])
})
