import { ErrorCode } from '@millrace/base'
import { json, KafkaError, type WorkGroup } from '@millrace/client'
import { type App, count, streams, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it, vi } from 'vitest'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

// Tests cases in which the group's committed offsets do not match the records that were applied to the state.

const order = { key: 'ada', value: '1' }

async function results(cluster: TestCluster, worker: Worker, wanted: number): Promise<unknown[]> {
  const records = cluster.records('out', { count: wanted, timeoutMs: 60_000 })
  return ((await Promise.race([records, worker.finished])) ?? []).map(({ value }) => value)
}

it('goes on without transactions if the offsets of its first records cannot be committed', async () => {
  await using cluster = await startCluster({ topics: { orders: {} } })
  const app = streams('shop')
  app
    .stream('orders')
    .keyBy(() => 'all')
    .aggregate('totals', { n: count() })
    .to('out')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), guarantee: 'atLeastOnce' })
  const { group } = worker as unknown as { readonly group: WorkGroup }
  const commit = group.commitOffsets.bind(group)
  const spy = vi.spyOn(group, 'commitOffsets').mockImplementation((offsets) => {
    if (!offsets.some(({ topic, offset }) => topic === 'orders' && offset > 0)) return commit(offsets)
    spy.mockRestore()
    return Promise.reject(new KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, 'commit'))
  })
  await cluster.send('orders', [order])
  expect(await results(cluster, worker, 2)).toEqual(['{"n":1}', '{"n":2}'])
})

it('replaces the topic of a step, although no record came while it read both', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [order] }, sales: {} } })
  const start = async (...topics: string[]): Promise<Worker> => {
    const app = streams('shop')
    app.stream(topics).aggregate('totals', { n: count() }).to('out')
    return startWorker(cluster, app, { stateDir: await stateFolder() })
  }
  await using first = await start('orders')
  await results(cluster, first, 1)
  await cluster.caughtUp('shop', { timeoutMs: 60_000 })
  await first.close()
  await using both = await start('orders', 'sales')
  await expect.poll(() => both.tasks).toMatchObject([{ state: 'running' }])
  await both.close()
  await using last = await start('sales')
  await cluster.send('sales', [order])
  expect(await results(cluster, last, 2)).toEqual(['{"n":1}', '{"n":2}'])
})

/** Runs a join, then recreates the table's topic empty. */
async function withoutUsers(cluster: TestCluster): Promise<App> {
  const app = streams('shop', { idle: '1h' })
  app
    .stream('orders')
    .join('with-user', app.table('users', { value: json<string>() }), { kind: 'left' }, (_, user) => user ?? 'nobody')
    .to('out')
  await using first = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await cluster.send('orders', [order])
  await results(cluster, first, 1)
  await first.close()
  await cluster.client.admin.deleteTopic('users')
  await cluster.client.admin.createTopic({ name: 'users', partitions: 1 })
  await cluster.send('orders', [order])
  return app
}

const WITH_ADA = { topics: { users: { records: [{ key: 'ada', value: '"Ada"' }] }, orders: {} } }

it('notices on another disk that the topic of a table was created again', async () => {
  await using cluster = await startCluster(WITH_ADA)
  const app = await withoutUsers(cluster)
  await using refused = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await expect(results(cluster, refused, 2)).rejects.toThrow('the topic was deleted and recreated')
  await using next = await startWorker(cluster, app, { stateDir: await stateFolder(), onOutOfRange: 'earliest' })
  expect(await results(cluster, next, 2)).toEqual(['"Ada"', '"nobody"'])
})

it('a table drops its old values if its topic was recreated and its offset set manually', async () => {
  await using cluster = await startCluster(WITH_ADA)
  const app = await withoutUsers(cluster)
  await cluster.client.admin.groups.alterOffsets('shop', [{ topic: 'users', partition: 0, offset: 0 }])
  await using next = await startWorker(cluster, app, { stateDir: await stateFolder() })
  expect(await results(cluster, next, 2)).toEqual(['"Ada"', '"nobody"'])
})

it('aggregates all groups of a table whose topic a version before the last one has read', async () => {
  await using cluster = await startCluster({ topics: { users: { records: [order] }, orders: {} } })
  const stateDir = await stateFolder()
  const start = (declare: (app: App) => void, dropState: string[] = []): Promise<Worker> => {
    const app = streams('shop')
    app.stream('orders').to('copies')
    declare(app)
    return startWorker(cluster, app, { stateDir, dropState })
  }
  const counting = (name: string) => (app: App) =>
    app
      .table('users')
      .groupBy(() => 'all')
      .aggregate(name, { n: count() })
      .to('out')
  await using first = await start(counting('all'))
  await results(cluster, first, 1)
  await first.close()
  const without = streams('shop')
  without.stream('orders').to('copies')
  await (await startWorker(cluster, without, { stateDir, dropState: ['users', 'all'] })).close()
  await using back = await start(counting('all'))
  await cluster.send('users', [{ key: 'bob', value: '1' }])
  expect(await results(cluster, back, 2)).toEqual(['{"n":1}', '{"n":2}'])
  await back.close()
  await using renamed = await start(counting('other'), ['all'])
  expect((await results(cluster, renamed, 4)).slice(2)).toEqual(['{"n":1}', '{"n":2}'])
  await cluster.send('users', [{ key: 'bob', value: null }])
  expect((await results(cluster, renamed, 5)).at(-1)).toBe('{"n":1}')
  await renamed.close()
  await expect(start(counting('all'), ['other'])).rejects.toThrow('all has the name of a dropped step')
})
