import { type Format, json, text } from '@millrace/client'
import { collect, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { SmallJson } from '../../src/json/small-json.ts'
import { plainKeys } from '../../src/task/keys.ts'
import { type StoreChange, TaskStore } from '../../src/task/store.ts'

const TYPED = [
  { seen: new Set([1, 2n]), totals: new Map([[new Date(5), { best: Infinity }]]) },
  [{ at: new Date(0) }, Buffer.from('a'), Uint8Array.of(1), Number.NaN],
  { small: 5n, id: 2n ** 62n + 1n, large: 1.2345678901234567e20, round: 100_000_000_000_000_000_000n },
  { $date: 1, nested: { $map: [] }, at: new Date(1) },
  { $date: 1 },
]

function storeOf(value: Format<unknown>, stored?: StoreChange): TaskStore<string, unknown> {
  const spec = { name: 'totals', keys: plainKeys(text), value, role: 'table' } as const
  return new TaskStore(spec, 'topic', {
    read: () => (stored?.value ? { value: stored.value, timestamp: 0 } : undefined),
    capacity: 1000,
  })
}

function write(value: unknown, format: Format<unknown> = json()): StoreChange {
  const store = storeOf(format)
  store.set('key', value, 0)
  return store.takeChanges()[0] as StoreChange
}

it.each(TYPED.map((value) => [value]))('a JSON store gives back %o after a restart', (value) => {
  expect(storeOf(json(), write(value)).get('key')).toStrictEqual(value)
})

it.each(TYPED.map((value) => [value]))('a repartition topic and a list keep %o', (value) => {
  const app = streams('app')
  app
    .stream('in')
    .map(() => value)
    .keyBy(() => 'all')
    .aggregate('all', { values: collect() })
  const driver = testDriver(app)
  driver.topic('in').send({ value: Buffer.from('') })
  expect(driver.store('all').get('all')).toStrictEqual({ values: [value] })
})

it('a value that JSON gives back as it is stays plain JSON in the changelog', () => {
  const { value } = write({ n: 1, name: undefined, tags: [null] })
  expect(Buffer.from(value ?? []).toString()).toBe('{"n":1,"tags":[null]}')
})

it.each([[/a/], [new URL('http://localhost')], [Float32Array.of(1)]])('a JSON store refuses %o', (part) => {
  expect(() => write({ at: new Date(0), parts: new Set([part]) })).toThrow(`class ${part.constructor.name} would lose`)
})

it('a store refuses a value that its own format would change, and no other', () => {
  const own: Format<unknown> = {
    encode: (value) => Buffer.from(JSON.stringify(value)),
    decode: (bytes): unknown => JSON.parse(text.decode(bytes)),
  }
  expect(() => write([{ at: new Date(0) }], own)).toThrow('does not preserve Date in the field at')
  expect(() => write([{ at: 0 }], own)).not.toThrow()
  expect(() => write([{ at: new Date(0) }], json({ lossy: true }))).not.toThrow()
})

it('a large number that an earlier release has computed stays a number', () => {
  const format = new SmallJson({ isComputed: true })
  expect(format.decode(Buffer.from(JSON.stringify({ squares: 1e18 })))).toEqual({ squares: 1e18 })
  expect(format.decode(format.encode({ id: 10n ** 18n + 1n }))).toEqual({ id: 10n ** 18n + 1n })
})
