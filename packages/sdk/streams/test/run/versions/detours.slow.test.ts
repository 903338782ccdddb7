import { json, text } from '@millrace/client'
import { type App, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { storedVersion } from '../../../src/run/versions/stored-topology.ts'
import { LOG } from '../application.ts'
import { startCluster, startWorker, stateFolder, storeAsReleased } from '../workers.ts'

const USERS = Array.from({ length: 12 }, (_, at) => `user ${at}`)
const ORDERS = USERS.map((value, at) => ({ key: `order ${at}`, value }))
const JOINED = Object.fromEntries(ORDERS.map(({ key, value }) => [key, value]))

function shop({ name = 'named', isGlobal = false, byValue = true, key = text } = {}): App {
  const app = streams('shop')
  const orders = app.stream('orders', { value: text })
  const users = isGlobal ? app.globalTable('users', { value: text }) : app.table('users', { key, value: text })
  const options = { kind: 'left', ...(byValue && { key: String }) } as { kind: 'left'; key: typeof String }
  orders.join(name, users, options, (_, user) => user ?? 'nobody').to('out')
  return app
}

function startShop(partitions = 2): Promise<TestCluster> {
  const users = { partitions, records: USERS.map((key) => ({ key, value: key })) }
  return startCluster({ topics: { orders: { partitions }, users }, secured: true, timeoutMs: 60_000 })
}

/** Runs a version until it has joined one order of each user, and returns these results. */
async function run(cluster: TestCluster, app: App): Promise<unknown> {
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), log: LOG })
  const { length } = await cluster.records('out')
  await cluster.send('orders', ORDERS)
  return await Promise.race([worker.finished, results(cluster, length)])
}

async function results(cluster: TestCluster, from: number): Promise<unknown> {
  const records = await cluster.records('out', { count: from + ORDERS.length, value: json() })
  return Object.fromEntries(records.slice(from).map(({ key, value }) => [String(key), value]))
}

/** Runs a version without detours, and leaves its description as a release before 0.3 stores it. */
async function runReleased(cluster: TestCluster, app: App): Promise<void> {
  await run(cluster, app)
  await storeAsReleased(cluster, app.name)
}

it.each([
  ['the same key format', text],
  ['equivalent key formats', { ...text }],
])('a join of %s is repartitioned if it gets the option key after the upgrade', async (_, key) => {
  await using cluster = await startShop(key === text ? 2 : 1)
  await runReleased(cluster, shop({ byValue: false }))
  await run(cluster, shop({ byValue: false, key }))
  expect(await run(cluster, shop({ key }))).toEqual(JOINED)
})

it('a released join of key formats that may differ is refused on several partitions', async () => {
  await using cluster = await startShop()
  await runReleased(cluster, shop({ byValue: false }))
  await expect(run(cluster, shop({ byValue: false, key: { ...text } }))).rejects.toThrow('named may miss rows')
  await run(cluster, shop({ byValue: false }))
})

it('a join is repartitioned if the upgrade replaces its global table with a table', async () => {
  await using cluster = await startShop()
  await runReleased(cluster, shop({ isGlobal: true }))
  expect(await run(cluster, shop())).toEqual(JOINED)
})

it('a released join that misses rows is refused until it is renamed', async () => {
  await using cluster = await startShop()
  await runReleased(cluster, shop({ byValue: false }))
  await expect(run(cluster, shop())).rejects.toThrow('named may miss rows')
  expect(await shop().check({ client: cluster.client })).toMatchObject({ refusals: [{ step: 'named' }] })
  expect(await run(cluster, shop({ name: 'renamed' }))).toEqual(JOINED)
})

it('a worker with a released join keeps its version if it restarts during a rollout', async () => {
  await using cluster = await startShop(1)
  const [old, next] = [shop({ byValue: false, key: { ...text } }), shop({ byValue: false, name: 'renamed' })]
  await runReleased(cluster, shop({ byValue: false }))
  const start = async (app: App) => startWorker(cluster, app, { stateDir: await stateFolder(), log: LOG })
  await (await start(old)).close()
  await using _next = await start(next)
  await using _old = await start(old)
  expect((await storedVersion(cluster.client, 'shop'))?.description.version).toBe(2)
})
