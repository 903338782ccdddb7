import { json } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

interface Location {
  readonly shop: string
  readonly shelf: string
}

const tea = { shop: 'north', shelf: 'tea' }
const turned = { shelf: 'tea', shop: 'north' }
/** Two sales whose locations differ only in field order. */
const SALES = [tea, turned].map((location) => ({ value: JSON.stringify(location) }))

function counting(): App {
  const app = streams('shop')
  app
    .stream('sales', { value: json<Location>() })
    .keyBy((location) => location, { key: json<Location>() })
    .aggregate('counted', { n: count() })
    .to('counts')
  return app
}

it('counts keys that differ only in field order together, across partitions', async () => {
  await using cluster = await startCluster({ topics: { sales: { partitions: 4, records: SALES } } })
  const address = 'http://here'
  await using worker = await startWorker(cluster, counting(), { stateDir: await stateFolder(), address })
  const counts = await cluster.records('counts', { count: 2, timeoutMs: 60_000 })
  expect(counts.map(({ value }) => value)).toEqual(['{"n":1}', '{"n":2}'])
  const store = worker.store<unknown, Location>('counted')
  for (const key of [tea, turned]) {
    await expect.poll(() => store.get(key)).toEqual({ n: 2 })
    expect(await worker.locate('counted', key)).toBe(address)
  }
  await using _ = await startWorker(cluster, counting(), { stateDir: await stateFolder() })
  await cluster.send('sales', SALES)
  expect((await cluster.records('counts', { count: 4, timeoutMs: 60_000 })).at(-1)?.value).toBe('{"n":4}')
})

it('an application that began with an earlier version finds its state', async () => {
  await using cluster = await startCluster({
    topics: { sales: { records: SALES }, 'shop-topology': { configs: { 'cleanup.policy': 'compact' } } },
  })
  // Store the topology as an earlier release did, without `hasSortedKeys`.
  await cluster.send('shop-topology', [{ key: 'topology', value: JSON.stringify(counting().describe('json')) }])
  const first = await startWorker(cluster, counting(), { stateDir: await stateFolder() })
  await cluster.records('counts', { count: 2, timeoutMs: 60_000 })
  await first.close()
  await cluster.send('sales', SALES)
  await using _ = await startWorker(cluster, counting(), { stateDir: await stateFolder() })
  const counts = await cluster.records('counts', { count: 4, timeoutMs: 60_000 })
  const keys = [tea, turned].map((location) => JSON.stringify(location))
  expect(counts.map(({ key, value }) => [key, value])).toEqual(
    ['{"n":1}', '{"n":2}'].flatMap((value) => keys.map((key) => [key, value])),
  )
})
