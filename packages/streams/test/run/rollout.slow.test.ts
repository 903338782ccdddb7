import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, json } from '@millrace/client'
import { type App, type Stream, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import type { Topology } from '../../src/graph/topology.ts'
import { runSettings } from '../../src/run/options.ts'
import { checkTopology, type Versions } from '../../src/run/stored-topology.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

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
  // Without the new one, the state of its table would be lost.
  await expect(startWorker(cluster, version(false), { stateDir })).rejects.toThrow('latest loses its state')
})

it('an old version does not take the place of a newer one while nobody can tell whether that runs', async () => {
  await using cluster = await startCluster({ topics: { orders: {} } })
  const { client } = cluster
  const version = (topic: string): Topology => {
    const app = streams('shop')
    app.stream('orders').to(topic)
    return app.topology()
  }
  const settings = runSettings({ brokers: cluster.bootstrap, stateDir: await stateFolder() })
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
    admin: { listTopics: admin.listTopics.bind(admin), groups },
  }
  await expect(check('old', during as unknown as Client)).rejects.toBe(outage)
  expect((await check('new')).version).toBe(2)
  expect((await check('old')).version).toBe(3)
})

it('a new version that reads one more topic first doubles no result', async () => {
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
  // An old worker that was started again during the replacement.
  await using old = await startWorker(cluster, version(false, 1_000), { stateDir: await stateFolder() })
  await expect.poll(() => old.tasks.map(({ state }) => state)).toEqual(['running'])
  const partition = Number(old.tasks[0]?.id.at(-1))
  await using producer = cluster.client.producer()
  await producer.send({ topic: 'orders', partition, key: 'k', value: '"order"' })
  await called.promise
  await leader.close()
  await answered.promise
  await producer.send({ topic: 'orders', partition, key: 'k', value: '"last"' })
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
