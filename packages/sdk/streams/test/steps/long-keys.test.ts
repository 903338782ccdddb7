import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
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

it('an aggregate fails for a key that it would take for another, and for no other', () => {
  const counting = (app: App): void => app.stream('in', FORMATS).aggregate('counts', { n: count() }).to('out')
  const [first = '', second = ''] = IDS
  const spared = [first, first, '2541815603606036481', '1000000000000000']
  expect(run(counting, [...spared, second])).toEqual({
    keys: spared,
    errors: [expect.stringContaining(`counts keeps the key ${second} as 1541815603606036500, like another key`)],
  })
})
