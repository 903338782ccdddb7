import { json, text } from '@millrace/client'
import { type App, count, max, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { MemoryWorker } from '../../src/driver/memory-worker.ts'

const IDS = ['1541815603606036481', '1541815603606036482']
const KEYS = [...IDS, ...IDS.map((id) => `{"id":${id}}`), '{"id":1}']
const FORMATS = { key: json(), value: json() }

/** Returns the keys of the results, and the errors. */
function run(declare: (app: App) => void, keys: readonly string[]): Record<'keys' | 'errors', unknown[]> {
  const app = streams('shop')
  declare(app)
  const errors: string[] = []
  const failed = ({ message }: Error): void => void errors.push(message)
  const worker = new MemoryWorker({ topology: app.topology(), partitions: 1, now: 0, idleMs: 1, cacheBytes: 0, failed })
  for (const key of keys)
    worker.send({ topic: 'in', key: text.encode(key), value: text.encode('1'), headers: [], timestamp: 0 })
  return { keys: worker.records('out').flatMap((all) => all.map(({ key }) => key && text.decode(key))), errors }
}

it.each<[string, (app: App) => void]>([
  ['map', (app) => app.stream('in', FORMATS).map(String).to('out')],
  ['repartition', (app) => app.stream('in', FORMATS).repartition('spread').to('out')],
  ['a table', (app) => app.table('in', FORMATS).to('out')],
])('%s passes long integers in keys on as they were read', (_, declare) => {
  expect(run(declare, KEYS)).toEqual({ keys: KEYS, errors: [] })
})

it('a new key is not replaced by that of the input', () => {
  const rekeying = (app: App): void => app.stream('in', FORMATS).keyBy(Number, { key: json() }).to('out')
  expect(run(rekeying, IDS).keys).toEqual(['1', '1'])
})

it('an aggregate tells keys apart that differ in their last digit', () => {
  const counting = (app: App): void =>
    app
      .stream('in', FORMATS)
      .aggregate('counts', { n: count() })
      .filter(({ n }) => n === 2)
      .to('out')
  expect(run(counting, [...KEYS, ...KEYS.slice(1, 3)])).toEqual({ keys: KEYS.slice(1, 3), errors: [] })
})

it('derived values and keys keep the digits of 64-bit IDs', () => {
  const app = streams('shop')
  app
    .stream('in', { value: json<{ user: bigint }>() })
    .map((order) => ({ ...order, paid: true }))
    .keyBy((order) => String(order.user))
    .aggregate('counts', { n: count(), last: max((order) => order.user) })
    .to('out')
  const driver = testDriver(app)
  for (const id of IDS) driver.topic('in').send({ value: { user: BigInt(id) } })
  expect(driver.topic('out').read()).toMatchObject(IDS.map((key) => ({ key, value: { n: 1, last: BigInt(key) } })))
})

it('a number and a bigint of the same value are one JSON key', () => {
  const app = streams('shop')
  app
    .stream('in', { value: json<number>() })
    .flatMap((id) => [id, BigInt(id)])
    .keyBy((id) => id, { key: json() })
    .aggregate('counts', { n: count() })
  const driver = testDriver(app)
  driver.topic('in').send({ value: 5 })
  expect(driver.store('counts').entries()).toEqual([{ key: 5, value: { n: 2 } }])
})
