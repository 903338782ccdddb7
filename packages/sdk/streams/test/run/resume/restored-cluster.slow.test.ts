import { pathToFileURL } from 'node:url'
import type { Logger } from '@millrace/base'
import { json } from '@millrace/client'
import { type App, type Stream, streams, sum, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { LOG } from '../application.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const LONG_WAIT = { timeout: 60_000 }
const START = Date.now() - 3_600_000

/** Adds up the prices of orders, and emits a reminder ten minutes after the first order. */
function shop(): App {
  const app = streams('shop', { idle: '1h' })
  const orders = app.stream('orders') as Stream<string, Uint8Array>
  orders
    .join('priced', app.globalTable('prices', { value: json<number>() }), { key: () => 'tea' }, (_, price) => price)
    .aggregate('totals', { total: sum((price) => price) })
    .to('totals')
  orders
    .process('reminder', {
      state: {},
      onRecord(_, { timers, timestamp }) {
        if (timestamp === START) timers.set('remind', START + 600_000)
      },
      onTimer: () => ['due'],
    })
    .to('reminders')
  return app
}

async function startShop(settings = {}): Promise<{ cluster: TestCluster; url: string }> {
  const url = pathToFileURL(await stateFolder()).href
  const properties = { 'remote.log.storage.url': url, 'remote.log.owner.lease.ms': '600', ...settings }
  const topics = { orders: {}, prices: { records: [{ key: 'tea', value: '1' }] } }
  return { url, cluster: await startCluster({ properties, topics, secured: false, timeoutMs: LONG_WAIT.timeout }) }
}

/** Sends an order, and returns the new total. */
async function order(cluster: TestCluster, minute: number, key = 'ada'): Promise<number | undefined> {
  const count = (await cluster.records('totals')).length + 1
  await cluster.send('orders', [{ key, value: 'tea', timestamp: START + minute * 60_000 }])
  return (await cluster.records('totals', { count, value: json<{ total: number }>() })).at(-1)?.value?.total
}

/** Takes a restore point, and then changes the global table, the aggregate and the timer. */
async function passRestorePoint(cluster: TestCluster, workers: readonly Worker[]): Promise<number> {
  expect(await order(cluster, 0)).toBe(1)
  await cluster.client.admin.backUpCluster()
  const at = Date.now()
  await cluster.send('prices', [{ key: 'tea', value: '100' }])
  for (const worker of workers) await expect.poll(() => worker.store('prices').get('tea'), LONG_WAIT).toBe(100)
  expect(await order(cluster, 20)).toBe(101)
  await cluster.records('reminders', { count: 1 })
  return at
}

async function loseCluster(cluster: TestCluster): Promise<void> {
  cluster.kill(1)
  await cluster.start(1, { wipe: true })
}

async function expectRestoredState(cluster: TestCluster): Promise<void> {
  expect(await cluster.records('reminders')).toEqual([])
  expect(await order(cluster, 30)).toBe(2)
  expect(await cluster.records('reminders', { count: 1 })).toHaveLength(1)
}

/** Whether all workers have noticed the restore, and are the members of a stable group. */
async function haveRejoined(
  cluster: TestCluster,
  workers: readonly Worker[],
  events: readonly string[],
): Promise<boolean> {
  if (events.filter((event) => event.includes('all tasks resume')).length < workers.length) return false
  const [group] = await cluster.client.admin.groups.describe(['shop'])
  const ids = workers.map((worker) => worker['group']['member'].identity.memberId)
  return (
    group?.state === 'Stable' &&
    group.members.length === ids.length &&
    group.members.every(({ memberId }) => ids.includes(memberId))
  )
}

function logTo(events: string[], prefix = ''): Logger {
  const add: Logger['info'] = ({ reason }, event) => void events.push(`${prefix}${event} ${String(reason)}`)
  return { ...LOG, info: add, warn: add }
}

it('uses neither local state nor snapshots from before a restore, although the logs have grown past them', async () => {
  const started = await startShop()
  await using cluster = started.cluster
  const events: string[] = []
  const snapshots = { to: await stateFolder(), every: 100 }
  const options = { stateDir: await stateFolder(), snapshots, log: logTo(events) }
  await using first = await startWorker(cluster, shop(), options)
  const at = await passRestorePoint(cluster, [first])
  events.length = 0
  await expect
    .poll(() => events.filter((event) => event.startsWith('snapshot made')).length, LONG_WAIT)
    .toBeGreaterThan(1)
  await first.close()
  await loseCluster(cluster)
  await cluster.client.admin.restoreCluster(started.url, { at })
  await using other = await startWorker(cluster, shop(), { stateDir: await stateFolder() })
  await cluster.send('prices', [{ key: 'coffee', value: '3' }])
  for (const minute of [1, 2, 3]) await order(cluster, minute, 'bob')
  await other.close()
  await using _ = await startWorker(cluster, shop(), options)
  await expectRestoredState(cluster)
})

it.each(['exactlyOnce', 'atLeastOnce'] as const)(
  '%s: running workers and standbys return to the restore point',
  async (guarantee) => {
    const started = await startShop()
    await using cluster = started.cluster
    const events: string[] = []
    const start = async (name: string): Promise<Worker> =>
      startWorker(cluster, shop(), { guarantee, standbys: 1, log: logTo(events, name), stateDir: await stateFolder() })
    await using first = await start('first: ')
    await using second = await start('second: ')
    const at = await passRestorePoint(cluster, [first, second])
    await loseCluster(cluster)
    await expect.poll(() => events.join(), LONG_WAIT).toContain('has none of the topics')
    await cluster.client.admin.restoreCluster(started.url, { at })
    // With `atLeastOnce`, wait until both workers have rejoined the group. A worker cannot commit before it rejoins, so
    // any orders that it processed would be counted twice.
    const isReady = async (): Promise<boolean> =>
      guarantee === 'exactlyOnce' || haveRejoined(cluster, [first, second], events)
    await expect.poll(isReady, LONG_WAIT).toBe(true)
    await expectRestoredState(cluster)
    // A worker that loses its group membership on a busy machine may rebuild its state once more.
    for (const name of ['first', 'second'])
      await expect
        .poll(() => events.join('\n'), LONG_WAIT)
        .toMatch(new RegExp(`^${name}: .*local state is rebuilt`, 'm'))
    await (first.tasks.length > 0 ? first : second).close()
    expect(await order(cluster, 31)).toBe(3)
  },
)

it('a running worker starts over if the restore point is older than the application', async () => {
  const started = await startShop()
  await using cluster = started.cluster
  await cluster.client.admin.backUpCluster()
  const at = Date.now()
  await using _ = await startWorker(cluster, shop(), { stateDir: await stateFolder(), log: LOG })
  expect(await order(cluster, 0)).toBe(1)
  await loseCluster(cluster)
  await cluster.client.admin.restoreCluster(started.url, { at })
  expect(await order(cluster, 1)).toBe(1)
  expect((await cluster.records('shop-topology')).filter(({ key }) => key === 'topology')).toHaveLength(1)
})

it.each(['continue', 'start over'])(
  'refuses to continue with empty state if the backup lacks the internal topics (then: %s)',
  async (way) => {
    const started = await startShop({ 'log.backup.enable': 'false' })
    await using cluster = started.cluster
    const { admin } = cluster.client
    for (const topic of ['orders', 'prices']) await admin.alterTopicConfigs(topic, { 'backup.enable': 'true' })
    const options = { stateDir: await stateFolder(), log: LOG }
    await using running = await startWorker(cluster, shop(), options)
    const stopped = running.finished.catch((error: Error) => error.message)
    const at = await passRestorePoint(cluster, [running])
    await loseCluster(cluster)
    await admin.restoreCluster(started.url, { at })
    await expect(startWorker(cluster, shop(), options)).rejects.toThrow('restored without')
    await running['watch'].look()
    expect(await stopped).toContain('restored without')
    const internal = (await admin.listTopics()).map(({ name }) => name).filter((name) => name.startsWith('shop-'))
    if (way === 'start over') await admin.groups.delete('shop')
    await admin.deleteTopics(way === 'start over' ? internal : ['shop-topology'])
    await using _ = await startWorker(cluster, shop(), options)
    if (way === 'start over') await cluster.records('totals', { count: 1 })
    expect(await order(cluster, 1)).toBe(way === 'start over' ? 2 : 1)
  },
)

it('starts over on an empty cluster once its inputs exist again', async () => {
  await using cluster = (await startShop()).cluster
  const events: string[] = []
  const options = { stateDir: await stateFolder(), log: logTo(events) }
  await using first = await startWorker(cluster, shop(), options)
  expect(await order(cluster, 0)).toBe(1)
  await loseCluster(cluster)
  await expect.poll(() => events.join(), LONG_WAIT).toContain('has none of the topics')
  await first.close()
  await cluster.client.admin.createTopics([{ name: 'orders' }, { name: 'prices' }])
  await cluster.send('prices', [{ key: 'tea', value: '5' }])
  await using _ = await startWorker(cluster, shop(), options)
  expect(await order(cluster, 1)).toBe(5)
})

it('continues from a backup after a changelog has lost records', async () => {
  const started = await startShop()
  await using cluster = started.cluster
  const { admin } = cluster.client
  const start = async (): Promise<Worker> => startWorker(cluster, shop(), { stateDir: await stateFolder(), log: LOG })
  await using first = await start()
  const at = await passRestorePoint(cluster, [first])
  await first.close()
  await admin.deleteTopic('shop-totals-changelog', { skipBackup: true })
  await admin.undeleteTopic('shop-totals-changelog')
  await expect(start().then(({ finished }) => finished)).rejects.toThrow('but had reached offset')
  await loseCluster(cluster)
  await admin.restoreCluster(started.url, { at })
  await using _ = await start()
  await expectRestoredState(cluster)
})
