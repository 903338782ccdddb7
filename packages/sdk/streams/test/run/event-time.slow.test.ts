import { setTimeout as sleep } from 'node:timers/promises'
import { json } from '@millrace/client'
import { type App, count, type Duration, type Stream, streams, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

/** An application that counts records in short windows, downstream of a repartition topic. */
function counts(idle: Duration, call?: (ms: number) => Promise<unknown>): App {
  const app = streams('counts', { idle })
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  const all = (call === undefined ? input : input.mapAsync(call)).keyBy(() => 'all')
  all.window({ tumbling: '100ms' }).aggregate('windows', { n: count() }, { emit: 'onClose' }).to('closed')
  return app
}

async function dropped(worker: Worker): Promise<unknown[]> {
  return (await worker.metrics()).tasks.flatMap((task) => task.dropped)
}

const closed = (cluster: TestCluster, windows: number) =>
  cluster.records('closed', { count: windows, timeoutMs: 60_000 })

it('counts records that arrived while no worker ran, after an idle period', async () => {
  const start = Date.now() - 60_000
  const at = (...times: readonly number[]) => times.map((ms) => ({ value: '1', timestamp: start + ms }))
  await using cluster = await startCluster({ topics: { in: { records: at(0) } } })
  const stateDir = await stateFolder()
  const first = await startWorker(cluster, counts('200ms'), { stateDir })
  // The topic is idle, so the clock closes the window.
  await closed(cluster, 1)
  await first.close()
  await cluster.send('in', at(100, 200, 300))
  await using second = await startWorker(cluster, counts('200ms'), { stateDir })
  await closed(cluster, 4)
  expect(await dropped(second)).toEqual([])
})

it('records that use their arrival time as event time can be written to topics', async () => {
  await using cluster = await startCluster({ topics: { in: {} } })
  const app = streams('arrivals')
  const input = app.stream('in', { value: json<number>(), at: 'arrival' }) as Stream<string, number>
  input.keyBy(() => 'all').to('out')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const sentAt = Date.now()
  await cluster.send('in', [{ value: '1', timestamp: 0 }])
  const [record] = await cluster.records('out', { count: 1, timeoutMs: 60_000 })
  expect(record?.value).toBe('1')
  expect(Math.abs((record?.timestamp ?? 0) - sentAt)).toBeLessThan(60_000)
})

it('the watermark waits for an asynchronous call, even after keyBy and an idle period', async () => {
  await using cluster = await startCluster({ topics: { in: {} } })
  await using worker = await startWorker(
    cluster,
    counts('200ms', (ms) => sleep(ms, ms)),
    { stateDir: await stateFolder() },
  )
  for (const [sent, ms] of [0, 1000, 0].entries()) {
    await cluster.send('in', [{ value: `${ms}` }])
    await closed(cluster, sent + 1)
  }
  expect(await dropped(worker)).toEqual([])
})

it('an as-of join finds a price that is older than the order, also behind keyBy', async () => {
  const start = Date.UTC(2026, 0, 1)
  const price = { product: 'tea', price: 2 }
  const topics = {
    prices: { records: [{ key: '4711', value: JSON.stringify(price), timestamp: start }] },
    orders: { records: [{ key: 'tea', value: '10', timestamp: start + 60_000 }] },
  }
  await using cluster = await startCluster({ topics })
  const app = streams('shop', { idle: '200ms' })
  const orders = app.stream('orders', { value: json<number>() }) as Stream<string, number>
  const prices = app.stream('prices', { value: json<typeof price>() }).keyBy(({ product }) => product)
  orders.asOf('with-price', prices, { keep: '1d', kind: 'left' }, (_, found) => found?.price ?? null).to('out')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), commitInterval: '500ms' })
  expect(await cluster.records('out', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: '2' }])
})

it('a backlog is read by event time, after the tables that were written before it', async () => {
  const writtenAt = Date.now() - 60_000
  const written = (ms: number, ...values: readonly number[]) => ({
    records: values.map((value) => ({ key: 'tea', value: `${value}`, timestamp: writtenAt + ms })),
  })
  const topics = { taxes: written(0, 7), orders: written(1000, 20, 40), prices: written(2000, 10, 30) }
  await using cluster = await startCluster({ topics })
  const app = streams('shop')
  const read = (topic: string) =>
    app.stream(topic, { value: json<number>(), at: (time) => time }) as Stream<string, number>
  read('orders')
    .asOf('with-price', read('prices'), { keep: '1d', kind: 'left' }, (_, price) => ({ price }))
    .join('with-tax', app.table('taxes', { value: json<number>() }), { kind: 'left' }, ({ price }, tax) => [price, tax])
    .to('out')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const results = await cluster.records('out', { count: 2, timeoutMs: 60_000 })
  expect(results).toMatchObject([{ value: '[10,7]' }, { value: '[30,7]' }])
})

it('in a backlog behind keyBy, a timer fires before the next record of its key', async () => {
  const start = Date.UTC(2026, 0, 1)
  const records = [0, 10_000, 600_000, 605_000, 1_200_000].map((ms, at) => ({
    value: `${2 ** at}`,
    timestamp: start + ms,
  }))
  await using cluster = await startCluster({ topics: { in: { records } } })
  const app = streams('sessions', { idle: '200ms' })
  const input = app.stream('in', { value: json<number>() }).keyBy(() => 'all')
  const sums = input.process('quiet', {
    state: { sum: json<number>() },
    onRecord(value, { state, timers, timestamp }) {
      state.sum.set((state.sum.get() ?? 0) + value)
      timers.set('over', timestamp + 60_000)
    },
    *onTimer(_, { state }) {
      yield state.sum.get()
      state.sum.delete()
    },
  })
  sums.to('closed')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), commitInterval: '500ms' })
  expect(await closed(cluster, 2)).toMatchObject([{ value: '3' }, { value: '12' }])
})

it('applying missed deletions after a long downtime does not close a window ahead of the backlog', async () => {
  const configs = {
    'cleanup.policy': 'compact',
    'segment.ms': '1',
    'min.cleanable.dirty.ratio': '0',
    'delete.retention.ms': '1',
  }
  const records = ['ann', 'bob'].map((key) => ({ key, value: '1' }))
  await using cluster = await startCluster({
    properties: { 'log.cleaner.backoff.ms': '100' },
    topics: { users: { configs, records }, orders: {} },
  })
  const app = streams('shop')
  const orders = app.stream('orders', { value: json<number>() }) as Stream<string, number>
  orders
    .join('with-user', app.table('users', { value: json<number>() }), { kind: 'left' }, (order) => order)
    .window({ tumbling: '10m', late: '10m' })
    .aggregate('counts', { n: count() }, { emit: 'onClose' })
    .to('out')
  const order = { key: 'bob', value: '1', timestamp: Date.now() }
  const stateDir = await stateFolder()
  await cluster.send('orders', [order])
  {
    await using first = await startWorker(cluster, app, { stateDir })
    await expect.poll(() => first.store('counts').get('bob')).toEqual({ n: 1 })
  }
  await cluster.send('orders', [order, order, { ...order, timestamp: order.timestamp + 1_800_000 }])
  await cluster.send('users', [{ key: 'ann', value: null }])
  const keysAfterWrite = async (): Promise<unknown[]> => {
    await cluster.send('users', [{ key: 'bob', value: '1' }])
    return (await cluster.records('users')).map(({ key }) => key)
  }
  await expect.poll(keysAfterWrite, { timeout: 60_000 }).not.toContain('ann')
  const { now } = Date
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 3 * 86_400_000)
  onTestFinished(() => clock.mockRestore())
  await using _ = await startWorker(cluster, app, { stateDir })
  const [result] = await cluster.records('out', { count: 1, timeoutMs: 60_000, value: json() })
  expect(result?.value).toMatchObject({ key: 'bob', n: 3 })
})

it('windows close behind a merge whose input has more partitions than its repartition topic', async () => {
  const records = [3, 2].map((hours) => ({ key: 'a', value: '1', timestamp: Date.now() - hours * 3_600_000 }))
  await using cluster = await startCluster({ topics: { web: { records }, shop: { partitions: 2 } } })
  const app = streams('app', { idle: '1s' })
  const all = app
    .stream('web')
    .repartition('spread')
    .merge(app.stream('shop'))
    .keyBy(() => 'all')
  all.window({ tumbling: '1h' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const [first] = await cluster.records('out', { count: 1, timeoutMs: 30_000 })
  expect(JSON.parse(first?.value ?? '')).toMatchObject({ n: 1 })
})
