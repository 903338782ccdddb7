import { connect, type Socket } from 'node:net'
import { createClient, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import { connectionFor } from './application.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

const TOPICS = { orders: {}, prices: { records: [{ key: 'tea', value: '4' }] } }
const LONG_WAIT = { timeout: 30_000 }

function shop(onPrice: (price: string) => unknown = () => undefined): App {
  const app = streams('shop')
  const prepareDecode = async (bytes: Uint8Array): Promise<void> => void onPrice(Buffer.from(bytes).toString())
  app.globalTable('prices', { value: { ...text, prepareDecode } })
  app.stream('orders').aggregate('sold', { n: count() }).to('totals')
  return app
}

it('a standby replica whose client is closed does not skip the rest of its changelog', async () => {
  await using cluster = await startCluster({ topics: TOPICS, timeoutMs: 60_000 })
  await using first = await startWorker(cluster, shop(), { stateDir: await stateFolder(), standbys: 1 })
  await cluster.send('orders', [{ key: 'tea', value: 'one' }])
  await cluster.records('totals', { count: 1 })
  await using client = createClient(await connectionFor(cluster, shop()))
  const consumer = client.consumer.bind(client)
  vi.spyOn(client, 'consumer').mockImplementation((options) => {
    if (JSON.stringify(options).includes('sold')) queueMicrotask(() => void client.close())
    return consumer(options)
  })
  const stateDir = await stateFolder()
  await using standby = await shop().run({ client, stateDir, standbys: 1 })
  await standby.finished
  await first.close()
  await using _ = await startWorker(cluster, shop(), { stateDir })
  await cluster.send('orders', [{ key: 'tea', value: 'two' }])
  expect(await cluster.records('totals', { count: 2 })).toMatchObject([{ value: '{"n":1}' }, { value: '{"n":2}' }])
})

it('a global table whose client is closed during a load stays incomplete', async () => {
  await using cluster = await startCluster({ topics: TOPICS, timeoutMs: 60_000 })
  await using client = createClient(await connectionFor(cluster, shop()))
  await using worker = await shop().run({ client, stateDir: await stateFolder() })
  const consumer = client.consumer.bind(client)
  vi.spyOn(client, 'consumer').mockImplementation((options) => {
    if ('until' in options && JSON.stringify(options).includes('prices')) queueMicrotask(() => void client.close())
    return consumer(options)
  })
  await worker['globals']?.['state'].clear('prices')
  worker['globals']?.restart()
  await worker.finished
  expect(worker['globals']?.['isLoaded']).toBe(false)
})

it('a worker that was cut off for days rebuilds its global table, because tombstones may be gone', async () => {
  await using cluster = await startCluster({ topics: TOPICS, timeoutMs: 60_000 })
  const sockets: Socket[] = []
  let isCut = false
  await using client = createClient({
    ...(await connectionFor(cluster, shop())),
    createSocket: ({ host, port }, onConnect) => {
      const socket = connect({ host, port }, onConnect)
      sockets.push(socket)
      return isCut ? socket.destroy(new Error('no route')) : socket
    },
  })
  const prices: string[] = []
  using consumers = vi.spyOn(client, 'consumer')
  await using worker = await shop((price) => prices.push(price)).run({ client, stateDir: await stateFolder() })
  await cluster.send('prices', [{ key: 'milk', value: '2' }])
  await expect.poll(() => worker.store('prices').get('milk'), LONG_WAIT).toBe('2')
  const at = consumers.mock.calls.findLastIndex((call) => JSON.stringify(call).includes('prices'))
  const { cursor } = consumers.mock.results[at]?.value.fetchLoop.owned[0] ?? {}
  using failed = vi.spyOn(cursor, 'recordFailure').mockReturnValue({ failingMs: 2 * 86_400_000, unknownTopicMs: null })
  const { now } = Date
  using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + 2 * 86_400_000)
  isCut = true
  for (const socket of sockets) socket.destroy()
  await cluster.client.producer().send({ topic: 'prices', key: 'rum', value: '9', timestamp: now() })
  await expect.poll(() => failed.mock.calls.length, LONG_WAIT).toBeGreaterThan(0)
  isCut = false
  await expect.poll(() => prices, LONG_WAIT).toContain('9')
  expect(prices).toEqual(['4', '2', '4', '2', '9'])
})

it('a global table reads the new partition of a topic that was recreated with fewer partitions', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, prices: { partitions: 2 } }, timeoutMs: 60_000 })
  await using worker = await startWorker(cluster, shop(), { stateDir: await stateFolder() })
  const { admin } = cluster.client
  await admin.deleteTopic('prices')
  await admin.createTopic({ name: 'prices', partitions: 1 })
  await cluster.send('prices', [{ key: 'tea', value: '4', partition: 0 }])
  await expect.poll(() => worker.store('prices').get('tea'), LONG_WAIT).toBe('4')
  await cluster.send('prices', [{ key: 'tea', value: '5', partition: 0 }])
  await expect.poll(() => worker.store('prices').get('tea'), LONG_WAIT).toBe('5')
  await admin.createPartitions('prices', 2)
  await cluster.send('prices', [{ key: 'milk', value: '2', partition: 1 }])
  await worker['watch'].look()
  await expect.poll(() => worker.store('prices').get('milk'), LONG_WAIT).toBe('2')
})
