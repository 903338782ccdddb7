// Release 0.2 did not repartition for different key formats or for the key of a lookup. These tests continue its joins.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { json } from '@millrace/client'
import * as streams from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { LOG } from '../../../packages/sdk/streams/test/run/application.ts'
import { startCluster, stateFolder } from '../../../packages/sdk/streams/test/run/workers.ts'
import type { Library } from '../../src/compat/streams-upgrades/every-state.ts'
import { releasedCheckout } from '../../src/harness/cluster/released-program.ts'

const checkout = await releasedCheckout('2b69e8157')
const load = (name: string) =>
  import(pathToFileURL(join(checkout, `packages/sdk/${name}/src/index.ts`)).href) as Promise<Library>
const RELEASE: Library = { ...(await load('streams')), json: (await load('client')).json }
const PRESENT: Library = { ...streams, json }
const USERS = Array.from({ length: 12 }, (_, at) => `user-${at}`)

/** Counts the orders of each user, before a join of tables or after a lookup. */
function shop(library: Library, kind: 'tables' | 'lookup', name = 'named'): streams.App {
  const app = library.streams('shop')
  const users = app.table('users', { key: library.json<string>() })
  const orders = app.stream('orders', { value: library.json<string>() })
  const counts = { n: library.count() }
  if (kind === 'tables')
    orders
      .aggregate('counts', counts)
      .join(name, users, {}, (own) => own)
      .to('out')
  else orders.join(name, users, { key: String }, String).aggregate(`${name}-counts`, counts).to('out')
  return app
}

function startShop(partitions: number): Promise<TestCluster> {
  const records = USERS.map((user) => ({ key: JSON.stringify(user), value: 'user' }))
  return startCluster({ topics: { orders: { partitions }, users: { partitions, records } }, timeoutMs: 120_000 })
}

async function run(cluster: TestCluster, app: streams.App, options = {}): Promise<streams.Worker> {
  return app.run({ ...cluster.connection, stateDir: await stateFolder(), sessionTimeout: '60s', log: LOG, ...options })
}

async function counts(cluster: TestCluster): Promise<unknown[]> {
  const results = await cluster.records('out', { value: json<{ n: number }>() })
  return USERS.map((user) => results.findLast(({ key }) => key === user)?.value?.n)
}

/** Sends an order of each user, and runs a worker until all of them have this count, if one is given. */
async function order(cluster: TestCluster, app: streams.App, n?: number, options = {}): Promise<void> {
  await cluster.send(
    'orders',
    USERS.map((key) => ({ key, value: JSON.stringify(key) })),
  )
  await using _ = await run(cluster, app, options)
  if (n === undefined) return await cluster.records('out', { count: 1 }).then(() => cluster.caughtUp('shop'))
  await expect.poll(() => counts(cluster), { timeout: 120_000, interval: 300 }).toEqual(USERS.map(() => n))
}

it.each(['tables', 'lookup'] as const)(
  'a join on one partition survives an upgrade and a restart: %s',
  async (kind) => {
    await using cluster = await startShop(1)
    await order(cluster, shop(RELEASE, kind), 1)
    expect(await shop(PRESENT, kind).check(cluster.connection)).toMatchObject({
      outcome: 'go-on',
    })
    await order(cluster, shop(PRESENT, kind), 2)
    await order(cluster, shop(PRESENT, kind), 3)
  },
)

it('a join of tables that has missed rows is refused, and is complete under a new name', async () => {
  await using cluster = await startShop(3)
  await order(cluster, shop(RELEASE, 'tables'))
  expect(await counts(cluster)).toContain(undefined)
  expect(await shop(PRESENT, 'tables').check(cluster.connection)).toMatchObject({ refusals: [{ step: 'named' }] })
  await expect(run(cluster, shop(PRESENT, 'tables'))).rejects.toThrow('named misses rows')
  await order(cluster, shop(PRESENT, 'tables', 'renamed'), 2)
  await order(cluster, shop(PRESENT, 'tables', 'renamed'), 3)
})

it('a lookup that may have missed rows is refused, and finds all under a new name', async () => {
  await using cluster = await startShop(3)
  await order(cluster, shop(RELEASE, 'lookup'))
  expect(await shop(PRESENT, 'lookup').check(cluster.connection)).toMatchObject({
    refusals: [{ step: 'named' }, { step: 'named-counts' }],
  })
  await expect(run(cluster, shop(PRESENT, 'lookup'))).rejects.toThrow('named may miss rows')
  await order(cluster, shop(PRESENT, 'lookup', 'renamed'), 1, { dropState: ['named-counts'] })
})
