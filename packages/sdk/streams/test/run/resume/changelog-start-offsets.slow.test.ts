import { setTimeout as sleep } from 'node:timers/promises'
import { type Format, json, text } from '@millrace/client'
import { type App, avg, count, type Stream, streams, sum } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { Description } from '../../../src/graph/describe.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const order = (value: number) => [{ key: 'ada', value: `${value}` }]

function version(add: (orders: Stream<string, number>) => void): App {
  const app = streams('shop')
  add(app.stream('orders', { value: json<number>() }) as Stream<string, number>)
  return app
}

it('refuses a version with another kind of aggregate of the same name', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: order(5) } } })
  const stateDir = await stateFolder()
  const [before, after] = [avg, sum].map((kind) =>
    version((orders) =>
      orders.aggregate<{ spend: number | null }>('totals', { spend: kind((amount) => amount) }).to('out'),
    ),
  ) as [App, App]
  const first = await startWorker(cluster, before, { stateDir })
  await cluster.records('out', { count: 1, timeoutMs: 60_000 })
  await first.close()
  await expect(startWorker(cluster, after, { stateDir })).rejects.toThrow(
    'totals loses its state: it had the aggregates avg and has sum now',
  )
})

it.each(['the same disk', 'another disk'])(
  'a step starts empty if an earlier step with its name was dropped, on %s',
  async (disk) => {
    await using cluster = await startCluster({ topics: { orders: { records: order(5) } } })
    const stateDir = await stateFolder()
    const counting = version((orders) => orders.aggregate('totals', { n: count() }).to('out'))
    const first = await startWorker(cluster, counting, { stateDir })
    await cluster.records('out', { count: 1, timeoutMs: 60_000 })
    await first.close()
    const copying = version((orders) => orders.to('copies'))
    const second = await startWorker(cluster, copying, { stateDir, dropState: ['totals'] })
    await cluster.send('orders', order(6))
    await cluster.records('copies', { count: 1, timeoutMs: 60_000 })
    await second.close()
    const adding = version((orders) => orders.aggregate('totals', { n: sum((amount) => amount) }).to('out'))
    const third = await startWorker(cluster, adding, {
      stateDir: disk === 'the same disk' ? stateDir : await stateFolder(),
    })
    await cluster.send('orders', order(7))
    expect((await cluster.records('out', { count: 2, timeoutMs: 60_000 })).at(-1)?.value).toBe('{"n":7}')
    await third.close()
    await using _ = await startWorker(cluster, adding, { stateDir: await stateFolder() })
    await cluster.send('orders', order(1))
    expect((await cluster.records('out', { count: 3, timeoutMs: 60_000 })).at(-1)?.value).toBe('{"n":8}')
  },
)

/** Settings that make the broker compact a topic as soon as another record is written to it. */
const COMPACTED = {
  properties: { 'log.cleaner.backoff.ms': '100' },
  topics: {
    users: {
      configs: {
        'cleanup.policy': 'compact',
        'segment.ms': '1',
        'min.cleanable.dirty.ratio': '0',
        'delete.retention.ms': '1',
      },
    },
  },
}

interface User {
  readonly city: string
}

function cities(key: Format<string> = text): App {
  const app = streams('directory', { idle: '1h' })
  const users = app.table('users', { key, value: json<User>() })
  users
    .groupBy(({ city }) => city)
    .aggregate('by-city', { n: count() })
    .to('cities')
  return app
}

function sendUser(cluster: TestCluster, key: string, city: string | null): Promise<unknown> {
  return cluster.send('users', [{ key, value: city === null ? null : { city } }])
}

/** Sends another record to trigger compaction, and returns the cities in the topic (undefined for a tombstone). */
async function valuesAfterAnother(cluster: TestCluster): Promise<unknown[]> {
  await sendUser(cluster, 'bob', 'Chur')
  return (await cluster.records('users', { value: json<User>() })).map(({ value }) => value?.city)
}

/** The last count of each city. */
async function counts(cluster: TestCluster): Promise<unknown> {
  const found = await cluster.records('cities', { value: json<{ n: number }>() })
  return Object.fromEntries(found.map(({ key, value }) => [key, value?.n]))
}

it('a table restores the old values of keys changed since the last commit, even on a new disk', async () => {
  await using cluster = await startCluster(COMPACTED)
  const first = await startWorker(cluster, cities(), { stateDir: await stateFolder() })
  await sendUser(cluster, 'ann', 'Bern')
  await cluster.records('cities', { count: 1, timeoutMs: 60_000 })
  await first.close()
  await sendUser(cluster, 'ann', 'Basel')
  await expect.poll(() => valuesAfterAnother(cluster)).not.toContain('Bern')
  await using _ = await startWorker(cluster, cities(), { stateDir: await stateFolder() })
  await expect.poll(() => counts(cluster)).toMatchObject({ Bern: 0, Basel: 1 })
})

it('a table drops its old values when its topic is recreated, if it is allowed to continue', async () => {
  const records = ['ann', 'bob'].map((key) => ({ key, value: { city: 'Bern' } }))
  await using cluster = await startCluster({ topics: { users: { records } } })
  const stateDir = await stateFolder()
  const first = await startWorker(cluster, cities(), { stateDir })
  await expect.poll(() => counts(cluster)).toEqual({ Bern: 2 })
  await first.close()
  await cluster.client.admin.deleteTopic('users')
  await cluster.client.admin.createTopic({ name: 'users' })
  await cluster.send('users', [{ key: 'bob', value: { city: 'Chur' } }])
  await using second = await startWorker(cluster, cities(), { stateDir })
  await expect(second.finished).rejects.toThrow('the topic was deleted and recreated')
  await using _ = await startWorker(cluster, cities(), { stateDir, onOutOfRange: 'earliest' })
  await expect.poll(() => counts(cluster)).toEqual({ Bern: 0, Chur: 1 })
})

it('a table deletes a key whose tombstone was compacted away while no worker ran', async () => {
  await using cluster = await startCluster(COMPACTED)
  const stateDir = await stateFolder()
  const first = await startWorker(cluster, cities(), { stateDir })
  await sendUser(cluster, 'ann', 'Bern')
  await expect.poll(() => counts(cluster)).toEqual({ Bern: 1 })
  await first.close()
  await sendUser(cluster, 'ann', null)
  await expect.poll(() => valuesAfterAnother(cluster)).not.toContain(undefined)
  const now = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 4 * 86_400_000)
  onTestFinished(() => clock.mockRestore())
  await using _ = await startWorker(cluster, cities(), { stateDir })
  await expect.poll(() => counts(cluster)).toMatchObject({ Bern: 0 })
})

it('a table deletes all keys with lost tombstones, even if the task fails partway', async () => {
  const keys = Array.from({ length: 20 }, (_, at) => `${at}`)
  const records = keys.map((key) => ({ key, value: { city: 'Bern' } }))
  await using cluster = await startCluster({ topics: { users: { records } } })
  let left = Infinity
  const prepareEncode = async (): Promise<void> => {
    // Wait until a commit is due, so that the deletions of the earlier keys are committed.
    await sleep(5)
    if (--left === 0) throw Object.assign(new Error('no answer'), { retriable: true })
  }
  const app = cities({ ...text, prepareEncode })
  const options = { stateDir: await stateFolder(), commitInterval: 1 }
  const first = await startWorker(cluster, app, options)
  await expect.poll(() => counts(cluster)).toEqual({ Bern: keys.length })
  await first.close()
  await cluster.client.admin.deleteTopic('users')
  await cluster.client.admin.createTopic({ name: 'users' })
  await sendUser(cluster, 'new', 'Chur')
  left = keys.length / 2
  await using _ = await startWorker(cluster, app, { ...options, onOutOfRange: 'earliest' })
  await expect.poll(() => counts(cluster)).toEqual({ Bern: 0, Chur: 1 })
  expect(left).toBeLessThan(0)
})

it('a table keeps keys that its topic and its state encode differently', async () => {
  const records = ['{ "name": "ann", "id": 1 }', '{"name":"bob","id":2}'].map((key) => ({ key, value: '1' }))
  await using cluster = await startCluster({
    topics: { visits: { configs: { 'cleanup.policy': 'compact' }, records } },
  })
  const app = streams('directory', { idle: '1h' })
  const visits = app.table('visits', { key: json<{ name: string; id: number }>(), value: json<number>() })
  visits
    .groupBy(() => 'all')
    .aggregate('sums', { total: sum((visit) => visit) })
    .to('sums')
  const totals = async (count: number): Promise<unknown> =>
    (await cluster.records('sums', { count, timeoutMs: 60_000 })).at(-1)?.value
  const stateDir = await stateFolder()
  const first = await startWorker(cluster, app, { stateDir })
  expect(await totals(2)).toBe('{"total":2}')
  await first.close()
  const now = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 4 * 86_400_000)
  onTestFinished(() => clock.mockRestore())
  await using _ = await startWorker(cluster, app, { stateDir })
  await cluster.send('visits', [{ key: '{"name":"eve","id":3}', value: '1', timestamp: now() }])
  expect(await totals(3)).toBe('{"total":3}')
})

it('a table is restored on a new disk even though its topic deletes old records', async () => {
  const records = [{ key: '7', value: '"ada"' }]
  await using cluster = await startCluster({ topics: { users: { records }, orders: {} } })
  const shop = version((orders) => orders.to('copies'))
  const users = shop.table('users', { value: json<string>() })
  const orders = shop.stream('orders', { value: json<number>() }) as Stream<string, number>
  orders.join('with-user', users, { kind: 'left' }, (_, user) => user).to('out')
  const first = await startWorker(cluster, shop, { stateDir: await stateFolder() })
  await cluster.send('orders', [{ key: '7', value: '1' }])
  await cluster.records('out', { count: 1, timeoutMs: 60_000 })
  await first.close()
  // Delete the record, as the default `retention.ms` would after a week.
  await cluster.client.admin.deleteRecords('users', 0, 1)
  await using _ = await startWorker(cluster, shop, { stateDir: await stateFolder() })
  await cluster.send('orders', [{ key: '7', value: '1' }])
  const out = await cluster.records('out', { count: 2, timeoutMs: 60_000 })
  expect(out.map(({ value }) => value)).toEqual(['"ada"', '"ada"'])
})

it('a table keeps its values when a new version replaces the first input of its sub-topology', async () => {
  const records = [{ key: '7', value: '"ada"' }]
  await using cluster = await startCluster({ topics: { users: { records }, orders: {}, sales: {} } })
  const joining = (topic: string): App => {
    const app = streams('shop')
    const orders = app.stream(topic, { value: json<number>() }) as Stream<string, number>
    orders
      .join('with-user', app.table('users', { value: json<string>() }), { kind: 'left' }, (_, user) => user)
      .to('out')
    return app
  }
  const first = await startWorker(cluster, joining('orders'), { stateDir: await stateFolder() })
  await cluster.send('orders', [{ key: '7', value: '1' }])
  await cluster.records('out', { count: 1, timeoutMs: 60_000 })
  await first.close()
  await cluster.client.admin.deleteRecords('users', 0, 1)
  await using _ = await startWorker(cluster, joining('sales'), { stateDir: await stateFolder() })
  await cluster.send('sales', [{ key: '7', value: '1' }])
  const out = await cluster.records('out', { count: 2, timeoutMs: 60_000 })
  expect(out.map(({ value }) => value)).toEqual(['"ada"', '"ada"'])
})

it('resumes a table from an earlier release, which had no changelog', async () => {
  const records = ['ann', 'bob'].map((key) => ({ key, value: { city: 'Bern' } }))
  await using cluster = await startCluster({ topics: { users: { records } } })
  const { admin } = cluster.client
  const first = await startWorker(cluster, cities(), { stateDir: await stateFolder() })
  await expect.poll(() => counts(cluster)).toEqual({ Bern: 2 })
  await first.close()
  await admin.groups.alterOffsets('directory', [{ topic: 'users', partition: 0, offset: 2 }])
  await admin.deleteTopic('directory-users-changelog')
  const stored = (await cluster.records('directory-topology', { value: json<Description>() })).at(-1)?.value
  const internalTopics = stored?.internalTopics.filter(({ name }) => name !== 'directory-users-changelog')
  await cluster.send('directory-topology', [{ key: 'topology', value: { ...stored, internalTopics } }])
  for (const [city, expected] of [
    ['Basel', { Bern: 1, Basel: 1 }],
    // By now the table has a changelog, and no longer needs its source topic.
    ['Chur', { Bern: 1, Basel: 0, Chur: 1 }],
  ] as const) {
    await using _ = await startWorker(cluster, cities(), { stateDir: await stateFolder() })
    await cluster.send('users', [{ key: 'ann', value: { city } }])
    await expect.poll(() => counts(cluster)).toEqual(expected)
    await admin.deleteRecords('users', 0, (await admin.offsets('users', 0)).latest)
  }
})

it('reads an input from the start if it is recreated while the worker runs', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [...order(1), ...order(2)] } } })
  const { admin } = cluster.client
  const copying = version((orders) => orders.to('copies'))
  await using _ = await startWorker(cluster, copying, { stateDir: await stateFolder() })
  await cluster.records('copies', { count: 2, timeoutMs: 60_000 })
  await admin.deleteTopic('orders')
  await admin.createTopic({ name: 'orders' })
  await cluster.send('orders', [...order(3), ...order(4), ...order(5)])
  const values = async (): Promise<unknown[]> => (await cluster.records('copies')).map(({ value }) => value)
  await expect.poll(values).toEqual(['1', '2', '3', '4', '5'])
})
