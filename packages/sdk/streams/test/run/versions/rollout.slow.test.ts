import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, json, partitionOfKey } from '@millrace/client'
import { type App, count, type Duration, type Stream, streams, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { PROCESS } from '../../../src/run/process-world.ts'
import type { Topology } from '../../../src/graph/topology.ts'
import { runSettings } from '../../../src/run/options.ts'
import { checkTopology, type Versions } from '../../../src/run/versions/stored-topology.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

// Workers of two versions of a program run side by side while one replaces the other.

it('a worker of the old version can start again, and leaves the tasks to the new one', async () => {
  await using cluster = await startCluster({ topics: { orders: {} } })
  const version = (isNext: boolean): App => {
    const app = streams('shop')
    const orders = app.stream('orders', { value: json<number>() }) as Stream<string, number>
    orders.to('copies')
    if (isNext) orders.toTable('latest').to('latest-orders')
    return app
  }
  const stateDir = await stateFolder()
  const old = await startWorker(cluster, version(false), { stateDir })
  const next = await startWorker(cluster, version(true), { stateDir: await stateFolder() })
  await old.close()
  const again = await startWorker(cluster, version(false), { stateDir })
  expect(again.tasks).toEqual([])
  await again.close()
  await next.close()
  // The workers of the new version have all stopped, so starting the old version is now a rollback. The start is
  // rejected, because the new version's table would lose its state.
  await expect(startWorker(cluster, version(false), { stateDir })).rejects.toThrow('latest loses its state')
})

it('an old version does not replace a newer one that may still be running', async () => {
  await using cluster = await startCluster({ topics: { orders: {} } })
  const { client } = cluster
  const version = (topic: string): Topology => {
    const app = streams('shop')
    app.stream('orders').to(topic)
    return app.topology()
  }
  const settings = runSettings(PROCESS, { client, stateDir: await stateFolder() }, 'shop')
  const check = (topic: string, from: Client = client): Promise<Versions> =>
    checkTopology(from, version(topic), settings)
  await check('old')
  await check('new')
  const outage = new Error('no broker answers')
  const groups = { describe: () => Promise.reject(outage) }
  const { admin } = client
  const during = {
    consumer: client.consumer.bind(client),
    producer: client.producer.bind(client),
    admin: { describeTopics: admin.describeTopics.bind(admin), groups },
  }
  await expect(check('old', during as unknown as Client)).rejects.toBe(outage)
  expect((await check('new')).version).toBe(2)
  expect((await check('old')).version).toBe(3)
})

it('a new version that adds a topic as its first input produces no duplicates', async () => {
  await using cluster = await startCluster({ topics: { orders: { partitions: 2 }, refunds: { partitions: 2 } } })
  const value = json<string>()
  const [called, answered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const version = (isNext: boolean, callMs: number): App => {
    const app = streams('shop')
    const orders = isNext
      ? app.stream('refunds', { value }).merge(app.stream('orders', { value }))
      : app.stream('orders', { value })
    const check = async (order: string): Promise<string> => {
      if (callMs > 0) called.resolve()
      await sleep(callMs)
      if (callMs > 0) answered.resolve()
      return order
    }
    orders.mapAsync(check).to('checked')
    return app
  }
  const leader = await startWorker(cluster, version(false, 0), { stateDir: await stateFolder() })
  await using _ = await startWorker(cluster, version(true, 0), { stateDir: await stateFolder() })
  // Simulate an old worker that restarts during the rollout.
  await using old = await startWorker(cluster, version(false, 1_000), { stateDir: await stateFolder() })
  await expect.poll(() => old.tasks.map(({ state }) => state)).toEqual(['running'])
  const partition = Number(old.tasks[0]?.id.at(-1))
  const key = ['a', 'b', 'c', 'd', 'e'].find((name) => partitionOfKey(Buffer.from(name), 2) === partition) as string
  await using producer = cluster.client.producer()
  await producer.send({ topic: 'orders', partition, key, value: '"order"' })
  await called.promise
  await leader.close()
  await answered.promise
  await producer.send({ topic: 'orders', partition, key, value: '"last"' })
  const checked = async (): Promise<unknown[]> => (await cluster.records('checked')).map((record) => record.value)
  await expect.poll(checked).toContain('"last"')
  expect(await checked()).toEqual(['"order"', '"last"'])
})

it('a new version that separates two inputs reads both', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, refunds: {} } })
  const [before, after] = [streams('shop'), streams('shop')]
  before.stream(['orders', 'refunds']).to('all')
  for (const topic of ['refunds', 'orders']) after.stream(topic).to('all')
  await (await startWorker(cluster, before, { stateDir: await stateFolder() })).close()
  await using _ = await startWorker(cluster, after, { stateDir: await stateFolder() })
  for (const topic of ['orders', 'refunds']) await cluster.send(topic, [{ value: topic }])
  const all = await cluster.records('all', { count: 2, timeoutMs: 60_000 })
  expect(new Set(all.map(({ value }) => value))).toEqual(new Set(['orders', 'refunds']))
})

it.each(['separates', 'joins'])(
  'a new version that %s two inputs produces no duplicates alongside an old worker',
  async (change) => {
    await using cluster = await startCluster({ topics: { orders: { partitions: 2 }, refunds: { partitions: 2 } } })
    const start = async (isNext: boolean): Promise<Worker> => {
      const app = streams('shop')
      if (isNext === (change === 'joins')) app.stream(['orders', 'refunds']).to('all')
      else for (const topic of ['orders', 'refunds']) app.stream(topic).to('all')
      return startWorker(cluster, app, { stateDir: await stateFolder() })
    }
    const running = ({ tasks }: Worker): number => tasks.filter(({ state }) => state === 'running').length
    const [oldTasks, newTasks] = change === 'joins' ? [4, 2] : [2, 4]
    const send = (...values: string[]) =>
      cluster.send(
        'refunds',
        values.map((value, partition) => ({ partition, value })),
      )
    await using first = await start(false)
    await using second = await start(false)
    await expect.poll(() => [running(first), running(second)]).toEqual([oldTasks / 2, oldTasks / 2])
    // Stop a worker whose task also exists in the new version, keeping the group leader if possible.
    const [old, replaced] = second.tasks.some(({ id }) => id.startsWith('orders')) ? [first, second] : [second, first]
    await using next = await start(true)
    await replaced.close()
    await expect.poll(() => [old.tasks.length, running(next)]).toEqual([0, newTasks])
    await send('a', 'b')
    await cluster.records('all', { count: 2, timeoutMs: 60_000 })
    await next.close()
    await send('c', 'd')
    await expect.poll(() => running(old)).toBe(oldTasks)
    await cluster.caughtUp('shop', { timeoutMs: 60_000 })
    const all = await cluster.records('all', { count: 4, timeoutMs: 60_000 })
    expect(all.map(({ value }) => value ?? '').toSorted()).toEqual(['a', 'b', 'c', 'd'])
  },
)

// The new version merges two sub-topologies, and the test needs the merged task to stay on the old worker. That depends
// on the task's name. A task is named after its first topic, so try the topics in both orders.
it.each([
  ['orders', 'refunds'],
  ['refunds', 'orders'],
])('all inputs are read while a new worker that joins %s and %s leads the group without a task', async (...topics) => {
  await using cluster = await startCluster({ topics: { orders: {}, refunds: {} } })
  const start = async (isNext: boolean): Promise<Worker> => {
    const app = streams('shop')
    if (isNext) app.stream(topics).to('all')
    else for (const topic of topics.toSorted()) app.stream(topic).to('all')
    return startWorker(cluster, app, { stateDir: await stateFolder() })
  }
  await using first = await start(false)
  await using _ = await start(true)
  await using second = await start(false)
  await expect.poll(() => second.tasks).toMatchObject([{ state: 'running' }])
  await first.close()
  for (const topic of topics) await cluster.send(topic, [{ value: topic }])
  const all = await cluster.records('all', { count: 2, timeoutMs: 60_000 })
  expect(all.map(({ value }) => value ?? '').toSorted()).toEqual(['orders', 'refunds'])
})

/** Lets a new version process a record while an old worker stands by, then rolls back. Returns the old worker. */
async function tried(cluster: TestCluster, [before, after]: readonly [App, App]): Promise<Worker> {
  await using replaced = await startWorker(cluster, before, { stateDir: await stateFolder() })
  const old = await startWorker(cluster, before, { stateDir: await stateFolder() })
  old.finished.catch(() => undefined)
  await using next = await startWorker(cluster, after, { stateDir: await stateFolder() })
  await replaced.close()
  await expect.poll(() => next.tasks).toMatchObject([{ state: 'running' }])
  await cluster.send('events', [eventAt(60_000)])
  await cluster.caughtUp('windows', { timeoutMs: 60_000 })
  return old
}

const eventAt = (timestamp: number) => ({ key: 'ada', value: '1', timestamp })

function minutes(late: Duration, ...names: string[]): App {
  const app = streams('windows', { idle: '1h' })
  const windows = app.stream('events').window({ tumbling: '1m', late })
  for (const name of names) windows.aggregate(name, { n: count() }, { emit: 'onClose' }).to('closed')
  return app
}

it('an old worker closes the windows that a version with another `late` has opened', async () => {
  await using cluster = await startCluster({ topics: { events: {} } })
  await using _ = await tried(cluster, [minutes('10s', 'all'), minutes('20s', 'all')])
  await cluster.send('events', [eventAt(600_000), eventAt(1_200_000)])
  const closed = await cluster.records('closed', { count: 2, timeoutMs: 60_000, value: json<{ start: number }>() })
  expect(closed.map(({ value }) => value?.start)).toEqual([60_000, 600_000])
})

it('an old worker refuses a task in which a newer version has state that it would lose', async () => {
  await using cluster = await startCluster({ topics: { events: {} } })
  await using old = await tried(cluster, [minutes(0, 'all'), minutes(0, 'all', 'added')])
  await expect(old.finished).rejects.toThrow('added loses its state')
})

it('check predicts the outcome of a start, and a refusal by either changes nothing', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, refunds: {} } })
  const version = (topic: string, step = 'totals'): App => {
    const app = streams('shop')
    app.stream(topic).aggregate(step, { n: count() }).to(`${step}-of-${topic}`)
    return app
  }
  const options = { ...cluster.connection, stateDir: await stateFolder() }
  const topics = async (): Promise<string[]> =>
    (await cluster.client.admin.listTopics())
      .map(({ name }) => name)
      .filter((name) => !name.startsWith('__'))
      .toSorted()
  expect(await version('orders').check(options)).toMatchObject({ outcome: 'go-on', storedVersion: null })
  expect(await version('sales').check(options)).toMatchObject({ outcome: 'refuse', refusals: [{ step: null }] })
  expect(await topics()).toEqual(['orders', 'refunds'])
  await (await startWorker(cluster, version('orders'), options)).close()
  const before = await topics()
  const why = 'totals loses its state: it read orders and reads refunds now'
  expect(await version('refunds').check(options)).toMatchObject({
    outcome: 'refuse',
    refusals: [{ step: 'totals', why }],
  })
  await expect(startWorker(cluster, version('refunds'), options)).rejects.toThrow(why)
  expect(await version('refunds', 'sums').check({ ...options, dropState: ['totals'] })).toMatchObject({
    outcome: 'migrate',
  })
  expect(await version('orders').check(options)).toMatchObject({ outcome: 'go-on', storedVersion: 1 })
  expect(await topics()).toEqual(before)
})
