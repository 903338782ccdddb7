import { type Format, partitionOfKey, text } from '@millrace/client'
import { streams, Worker } from '@millrace/streams'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

function shop(value: Format<string>) {
  const app = streams('shop')
  const prices = app.globalTable('prices', { value })
  app
    .stream('orders', { value: text })
    .join('priced', prices, { key: (product) => product, kind: 'left' }, (_, price) => price ?? 'no price')
    .to('invoices', text)
  return app
}

it('tasks and queries wait while a global table is rebuilt', async () => {
  const prices = { records: [{ key: 'tea', value: 'old' }] }
  await using cluster = await startCluster({ topics: { orders: {}, prices }, timeoutMs: 60_000 })
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const prepareDecode = async (bytes: Uint8Array): Promise<void> => {
    if (Buffer.from(bytes).toString() !== 'new') return
    reached.resolve()
    await released.promise
  }
  await using worker = await startWorker(cluster, shop({ ...text, prepareDecode }), { stateDir: await stateFolder() })
  using _ = { [Symbol.dispose]: released.resolve }
  await expect.poll(() => worker.tasks).toMatchObject([{ state: 'running' }])
  // Make the worker's topic lookups fail until the topic has been recreated and the new record is written.
  const { admin } = worker['deps'].client
  const hidden = vi
    .spyOn(admin, 'describeTopics')
    .mockRejectedValue(Object.assign(new Error('busy'), { retriable: true }))
  await cluster.client.admin.deleteTopic('prices')
  await cluster.client.admin.createTopic({ name: 'prices' })
  await cluster.send('prices', [{ key: 'tea', value: 'new' }])
  hidden.mockRestore()
  await reached.promise
  const queried = worker.store('prices').get('tea')
  await cluster.send('orders', [{ value: 'tea' }])
  expect(worker.tasks).toMatchObject([{ state: 'starting' }])
  released.resolve()
  expect(await queried).toBe('new')
  expect(await cluster.records('invoices', { count: 1 })).toMatchObject([{ value: 'new' }])
})

it('a global table that was quiet for days is not read again when an input grows', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, prices: {} }, timeoutMs: 60_000 })
  await using writer = cluster.client.producer({ transactionalId: 'prices' })
  await writer.transaction((transaction) => transaction.send({ topic: 'prices', key: 'tea', value: '4' }))
  await cluster.records('prices', { count: 1 })
  const prepareDecode = vi.fn<() => Promise<void>>(() => Promise.resolve())
  await using worker = await startWorker(cluster, shop({ ...text, prepareDecode }), { stateDir: await stateFolder() })
  await expect.poll(() => worker.tasks).toMatchObject([{ state: 'running' }])
  const { now } = Date
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 2 * 86_400_000)
  onTestFinished(() => clock.mockRestore())
  await cluster.client.admin.createPartitions('orders', 2)
  await worker['watch'].look()
  await cluster.client.producer().send({ topic: 'orders', partition: 1, value: 'tea', timestamp: now() })
  expect(await cluster.records('invoices', { count: 1 })).toMatchObject([{ value: '4' }])
  expect(prepareDecode).toHaveBeenCalledOnce()
})

it('a worker whose input grows while it loads a global table joins its group only afterwards', async () => {
  const prices = { records: [{ key: 'tea', value: '4' }] }
  await using cluster = await startCluster({ topics: { orders: {}, prices }, timeoutMs: 60_000 })
  using join = vi.spyOn(Worker.prototype, 'join')
  let hasJoined: boolean | undefined
  const prepareDecode = async (): Promise<void> => {
    const loading = join.mock.contexts[0] as Worker
    await cluster.client.admin.createPartitions('orders', 2)
    await loading['watch'].look()
    hasJoined = loading['group']['isJoined']
  }
  await using worker = await startWorker(cluster, shop({ ...text, prepareDecode }), { stateDir: await stateFolder() })
  expect(hasJoined).toBe(false)
  await expect.poll(() => worker.tasks).toMatchObject([{ state: 'running' }])
  expect((await worker.metrics()).tasks[0]?.inputs).toHaveLength(2)
})

it('a global table that returns after a version without it is rebuilt, because its tombstones may be gone', async () => {
  const prices = { records: [{ key: 'tea', value: '4' }] }
  await using cluster = await startCluster({ topics: { orders: {}, rates: {}, prices }, timeoutMs: 60_000 })
  const stateDir = await stateFolder()
  const decoded: string[] = []
  const prepareDecode = async (bytes: Uint8Array): Promise<void> => void decoded.push(Buffer.from(bytes).toString())
  const run = async (...tables: string[]): Promise<void> => {
    const app = streams('shop')
    for (const topic of tables) app.globalTable(topic, { value: { ...text, prepareDecode } })
    app.stream('orders', { value: text }).to('invoices', text)
    await using _ = await startWorker(cluster, app, { stateDir })
  }
  await run('rates', 'prices')
  await cluster.send('prices', [{ key: 'milk', value: '2' }])
  const { now } = Date
  using clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 20 * 3_600_000)
  await run('rates')
  clock.mockImplementation(() => now() + 40 * 3_600_000)
  await run('rates', 'prices')
  expect(decoded).toEqual(['4', '4', '2'])
})

it('a global table loads the latest value of a key that added partitions have moved', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, prices: { partitions: 2 } }, timeoutMs: 60_000 })
  const keys = Array.from({ length: 30 }, (_, at) => `product-${at}`)
  const write = async (partitions: number, timestamp: number, value: (at: number) => string | null): Promise<void> => {
    await using producer = cluster.client.producer()
    const partition = (key: string): number => partitionOfKey(Buffer.from(key), partitions)
    await producer.sendAll(
      keys.map((key, at) => ({ topic: 'prices', partition: partition(key), key, value: value(at), timestamp })),
    )
  }
  const latest = (at: number): string | null => (at % 3 === 0 ? null : 'new')
  for (const minutes of [3, 2, 1]) await write(2, Date.now() - minutes * 60_000, () => 'old')
  await cluster.client.admin.createPartitions('prices', 3)
  await write(3, Date.now(), latest)
  await using worker = await startWorker(cluster, shop(text), { stateDir: await stateFolder() })
  const found = await Promise.all(keys.map(async (key) => (await worker.store('prices').get(key)) ?? null))
  expect(found).toEqual(keys.map((_, at) => latest(at)))
})

it('a global table whose topic grows during the load gets the latest value of a key that has moved', async () => {
  const prices = { partitions: 2, records: [{ key: 'tea', value: 'first' }] }
  await using cluster = await startCluster({ topics: { orders: {}, prices }, timeoutMs: 60_000 })
  const keys = Array.from({ length: 30 }, (_, at) => `product-${at}`)
  const write = async (partitions: number, value: string): Promise<void> => {
    await using producer = cluster.client.producer()
    const partition = (key: string): number => partitionOfKey(Buffer.from(key), partitions)
    await producer.sendAll(keys.map((key) => ({ topic: 'prices', partition: partition(key), key, value })))
  }
  using join = vi.spyOn(Worker.prototype, 'join')
  const prepareDecode = async (bytes: Uint8Array): Promise<void> => {
    if (Buffer.from(bytes).toString() !== 'first') return
    for (const value of ['oldest', 'older', 'old']) await write(2, value)
    await cluster.client.admin.createPartitions('prices', 3)
    await write(3, 'new')
    await (join.mock.contexts[0] as Worker)['watch'].look()
  }
  await using worker = await startWorker(cluster, shop({ ...text, prepareDecode }), { stateDir: await stateFolder() })
  const found = (): Promise<unknown[]> => Promise.all(keys.map((key) => worker.store('prices').get(key)))
  await expect.poll(found, { timeout: 30_000 }).toEqual(keys.map(() => 'new'))
})
