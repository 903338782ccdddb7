import { json } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

// An operator sets the offsets of the group while no worker runs.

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

it('a table keeps the values that its topic has forgotten, on each disk', async () => {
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

it('refuses to count records twice behind an internal topic, and computes a step with another name again', async () => {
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
  // With the metadata of the last commit.
  const committed = (await groups.offsets('shop')).filter(({ topic }) => topic === 'orders')
  await groups.alterOffsets(
    'shop',
    committed.map((one) => ({ ...one, offset: 0 })),
  )
  const stateDir = await stateFolder()
  const refused = startWorker(cluster, counting('totals'), { stateDir }).then(({ finished }) => finished)
  await expect(refused).rejects.toThrow('the state of totals contains the records before offset 2')
  await using _ = await startWorker(cluster, counting('again'), { stateDir, dropState: ['totals'] })
  expect(await results(cluster, 4)).toEqual(['{"n":1}', '{"n":2}', '{"n":1}', '{"n":2}'])
})
