import { json, type NewOffset } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { readCommitMetadata, encodeMetadata, readWatermarks } from '../../../src/run/resume/offset-metadata.ts'
import { LOG } from '../application.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

// Tests what happens when an operator sets the group's offsets while no worker is running.

const order = { key: 'ada', value: '1' }

function shop(declare: (orders: Stream<string, number>, app: App) => void): App {
  const app = streams('shop', { idle: '1h' })
  declare(app.stream('orders', { value: json<number>() }) as Stream<string, number>, app)
  return app
}

async function results(cluster: TestCluster, wanted: number): Promise<unknown[]> {
  return (await cluster.records('out', { count: wanted, timeoutMs: 60_000 })).map(({ value }) => value)
}

const withUser = (): App =>
  shop((orders, app) =>
    orders
      .join('with-user', app.table('users', { value: json<string>() }), { kind: 'left' }, (_, user) => user ?? 'nobody')
      .to('out'),
  )

it('a table keeps values that its topic has deleted, on any disk', async () => {
  await using cluster = await startCluster({
    topics: { users: { records: [{ key: 'ada', value: '"Ada"' }] }, orders: {} },
  })
  const { admin } = cluster.client
  const same = await stateFolder()
  for (const [at, stateDir] of [same, same, await stateFolder()].entries()) {
    const worker = await startWorker(cluster, withUser(), { stateDir })
    await cluster.send('orders', [order])
    expect((await results(cluster, at + 1)).at(-1)).toBe('"Ada"')
    await worker.close()
    await admin.deleteRecords('users', 0, 1)
    await admin.groups.alterOffsets('shop', [
      { topic: 'orders', partition: 0, offset: at + 1 },
      { topic: 'users', partition: 0, offset: 1 },
    ])
  }
})

it('a new table has the values of a topic that was read before', async () => {
  await using cluster = await startCluster({
    topics: { users: { records: [{ key: 'ada', value: '"Ada"' }] }, orders: {} },
  })
  const stateDir = await stateFolder()
  const first = await startWorker(
    cluster,
    shop((_, app) => app.stream('users').to('out')),
    { stateDir },
  )
  await results(cluster, 1)
  await first.close()
  await using _ = await startWorker(cluster, withUser(), { stateDir })
  await cluster.send('orders', [order])
  expect(await results(cluster, 2)).toEqual(['"Ada"', '"Ada"'])
})

it('refuses to count records twice after a repartition topic, and recomputes a renamed step', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [order, order] } } })
  const counting = (name: string): App =>
    shop((orders) =>
      orders
        .keyBy(() => 'all')
        .aggregate(name, { n: count() })
        .to('out'),
    )
  const first = await startWorker(cluster, counting('totals'), { stateDir: await stateFolder() })
  await results(cluster, 2)
  await first.close()
  const { groups } = cluster.client.admin
  // Rewind the offsets, but keep the metadata of the last commit.
  const committed = (await groups.offsets('shop')).filter(({ topic }) => topic === 'orders')
  await groups.alterOffsets(
    'shop',
    committed.map((commit) => ({ ...commit, offset: 0 })),
  )
  const stateDir = await stateFolder()
  const refused = startWorker(cluster, counting('totals'), { stateDir }).then(({ finished }) => finished)
  await expect(refused).rejects.toThrow('the state of totals contains the records before offset 2')
  await using _ = await startWorker(cluster, counting('again'), { stateDir, dropState: ['totals'] })
  expect(await results(cluster, 4)).toEqual(['{"n":1}', '{"n":2}', '{"n":1}', '{"n":2}'])
})

const totals = (name = 'totals'): App => shop((orders) => orders.aggregate(name, { n: count() }).to('out'))

async function runUntil(cluster: TestCluster, wanted: number, stateDir: string): Promise<void> {
  await using _ = await startWorker(cluster, totals(), { stateDir })
  await results(cluster, wanted)
}

async function startOnce(cluster: TestCluster, stateDir: string): Promise<void> {
  await using worker = await startWorker(cluster, totals(), { stateDir })
  await expect.poll(() => worker.tasks, { timeout: 60_000 }).toMatchObject([{ state: 'running' }])
}

/**
 * Runs a worker until it fails or the output has more than `known` results. Returns its error message, or an empty
 * string.
 */
async function outcomeOf(cluster: TestCluster, stateDir: string, known: number): Promise<string> {
  await using worker = await startWorker(cluster, totals(), { stateDir })
  let message = ''
  worker.finished.catch((error: Error) => (message = error.message))
  const isOver = async (): Promise<boolean> => message !== '' || (await cluster.records('out')).length > known
  await expect.poll(isOver, { timeout: 60_000 }).toBe(true)
  return message
}

it('keeps its state on a new disk when its only input is recreated, if allowed to continue', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [order, order] } } })
  await runUntil(cluster, 2, await stateFolder())
  await cluster.client.admin.deleteTopic('orders')
  await cluster.client.admin.createTopic({ name: 'orders' })
  await cluster.send('orders', [order])
  const stateDir = await stateFolder()
  expect(await outcomeOf(cluster, stateDir, 2)).toContain('the topic was deleted and recreated')
  await using _ = await startWorker(cluster, totals(), { stateDir, onOutOfRange: 'earliest' })
  expect((await results(cluster, 3)).at(-1)).toBe('{"n":3}')
})

it('waits after a changelog was deleted, until the step is renamed', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [order, order] } } })
  const stateDir = await stateFolder()
  await runUntil(cluster, 2, stateDir)
  await cluster.client.admin.deleteTopic('shop-totals-changelog')
  await cluster.send('orders', [order])
  await using waiting = await startWorker(cluster, totals(), { stateDir, log: LOG })
  await expect.poll(() => waiting.health().reason).toContain('shop-totals-changelog')
  await waiting.close()
  await using _ = await startWorker(cluster, totals('again'), { stateDir, dropState: ['totals'] })
  expect((await results(cluster, 3)).at(-1)).toBe('{"n":1}')
})

it('waits for a transaction of another task that hides its last commit', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [order] } } })
  await runUntil(cluster, 1, await stateFolder())
  await using other = cluster.client.producer({ transactionalId: 'other', transactionTimeoutMs: 600_000 })
  const [sent, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const open = other.transaction(async (transaction) => {
    await transaction.send({ topic: 'shop-topology-offsets', key: 'orders-7', value: '{}' })
    sent.resolve()
    await end.promise
  })
  await sent.promise
  await cluster.send('orders', [order])
  await runUntil(cluster, 2, await stateFolder())
  await cluster.client.admin.groups.alterOffsets('shop', [{ topic: 'orders', partition: 0, offset: 1 }])
  await using worker = await startWorker(cluster, totals(), { stateDir: await stateFolder() })
  const stopped = worker.finished.catch((error: Error) => error.message)
  await expect.poll(() => worker.tasks[0]?.error?.message, { timeout: 60_000 }).toContain('is still open')
  end.resolve()
  await open
  expect(await stopped).toContain('contains the records before offset 2')
})

it.each(['the disk', 'a start without records'])(
  'knows from %s what an earlier release has counted after a rollback',
  async (source) => {
    await using cluster = await startCluster({ topics: { orders: { records: [order] } } })
    const { groups } = cluster.client.admin
    const copies = 'shop-topology-offsets'
    const stateDir = await stateFolder()
    await runUntil(cluster, 1, stateDir)
    const stale = (await cluster.records(copies)).slice(-1).map(({ key, value }) => ({ key, value }))
    await cluster.send('orders', [order])
    await runUntil(cluster, 2, stateDir)
    // Make the last commit look like that of an earlier release.
    await cluster.send(copies, stale)
    const last = (await groups.offsets('shop'))[0] as NewOffset
    const { id, at = 0, startOffsets } = readCommitMetadata(last)
    await groups.alterOffsets('shop', [
      { ...last, metadata: encodeMetadata(readWatermarks(last), { id, at, startOffsets }) },
    ])
    if (source !== 'the disk') await startOnce(cluster, stateDir)
    await groups.alterOffsets('shop', [{ topic: 'orders', partition: 0, offset: 1 }])
    const disk = source === 'the disk' ? stateDir : await stateFolder()
    expect(await outcomeOf(cluster, disk, 2)).toContain('contains the records before offset 2')
  },
)

it('refuses an input that was recreated with fewer partitions than the state has', async () => {
  await using cluster = await startCluster({ topics: { orders: { partitions: 2 } } })
  const app = streams('shop')
  app.stream('orders').aggregate('totals', { n: count() }).to('out')
  const options = { stateDir: await stateFolder(), onOutOfRange: 'earliest' } as const
  await using first = await startWorker(cluster, app, options)
  await cluster.send(
    'orders',
    Array.from('abcdef', (key) => ({ key, value: 'tea' })),
  )
  await cluster.records('out', { count: 6 })
  await first.close()
  await cluster.client.admin.deleteTopic('orders')
  await cluster.client.admin.createTopic({ name: 'orders', partitions: 1 })
  await expect(startWorker(cluster, app, options)).rejects.toThrow('recreated with fewer partitions')
})
