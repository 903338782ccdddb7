import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import type { TestCluster, TestClusterOptions } from '@millrace/testing'
import { expect, it, vi } from 'vitest'
import { LOG } from './application.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

const POLL = { timeout: 60_000 }
const RIDE = { key: 'ada', value: 'ride' }
const CHANGELOG = 'tally-counts-changelog'

function tally(): App {
  const app = streams('tally')
  app.stream('rides').aggregate('counts', { n: count() }).to('totals')
  return app
}

/** Starts a cluster with backups, on which a worker has counted one ride. */
async function afterOneRide(options: TestClusterOptions = {}): Promise<TestCluster> {
  const topics = { rides: { records: [RIDE] } }
  const cluster = await startCluster({ tieredStorage: true, topics, timeoutMs: 60_000, ...options })
  await using _ = await startWorker(cluster, tally(), { stateDir: await stateFolder() })
  await cluster.records('totals', { count: 1 })
  return cluster
}

/** Does the same as `millrace group reset-offsets tally --all-topics --to-current`. */
async function acceptLoss({ client: { admin } }: TestCluster): Promise<void> {
  const commits = await admin.groups.offsets('tally')
  await admin.groups.alterOffsets(
    'tally',
    commits.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
  )
}

it.each([
  { topic: 'totals', secured: false },
  { topic: 'totals', secured: true },
  { topic: CHANGELOG, secured: false },
  { topic: CHANGELOG, secured: true },
])('a worker that starts without a topic waits for the undelete: %j', async ({ topic, secured }) => {
  await using cluster = await afterOneRide({ secured })
  await cluster.client.admin.backUpAndDeleteTopic(topic)
  await cluster.send('rides', [RIDE])
  await using worker = await startWorker(cluster, tally(), { stateDir: await stateFolder(), log: LOG })
  await expect.poll(() => worker.health().reason, { ...POLL, interval: 10 }).toContain(topic)
  expect(worker.health().live).toBe(true)
  await cluster.client.admin.undeleteTopic(topic)
  expect((await cluster.records('totals', { count: 2 })).at(-1)?.value).toBe('{"n":2}')
})

it('a worker continues when the operator creates a deleted output again', async () => {
  await using cluster = await afterOneRide()
  await cluster.client.admin.deleteTopic('totals', { skipBackup: true })
  await cluster.send('rides', [RIDE])
  const log = { ...LOG, warn: vi.fn<typeof LOG.warn>() }
  await using _ = await startWorker(cluster, tally(), { stateDir: await stateFolder(), log })
  expect(log.warn).toHaveBeenCalledWith({}, expect.stringMatching(/totals was deleted.*create it yourself/))
  await cluster.client.admin.createTopic({ name: 'totals' })
  expect(await cluster.records('totals', { count: 1 })).toMatchObject([{ value: '{"n":2}' }])
})

it('a task refuses a changelog that has lost records, until the operator accepts the loss', async () => {
  await using cluster = await afterOneRide()
  const { admin } = cluster.client
  const start = async () => startWorker(cluster, tally(), { stateDir: await stateFolder(), log: LOG })
  await admin.backUpCluster()
  await using first = await start()
  await cluster.send('rides', [RIDE])
  await cluster.records('totals', { count: 2 })
  await first.close()
  await admin.deleteTopic(CHANGELOG, { skipBackup: true })
  await admin.undeleteTopic(CHANGELOG)
  await using refused = await start()
  await expect(refused.finished).rejects.toThrow(`${CHANGELOG} has lost state`)
  expect(refused.health()).toMatchObject({ ready: false, live: false })
  await expect(refused.finished).rejects.toHaveProperty('fix', expect.stringContaining('--all-topics --to-current'))
  await acceptLoss(cluster)
  await using _ = await start()
  await cluster.send('rides', [RIDE])
  expect((await cluster.records('totals', { count: 3 })).at(-1)?.value).toBe('{"n":2}')
})

it('a step keeps its new state after its changelog was cut to before its start offset', async () => {
  await using cluster = await afterOneRide()
  const { admin } = cluster.client
  let rides = 1
  const ride = async (app: App, dropState: string[] = []): Promise<unknown> => {
    await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), dropState, log: LOG })
    await cluster.send('rides', [RIDE])
    return (await cluster.records('totals', { count: ++rides })).at(-1)?.value
  }
  const stateless = streams('tally')
  stateless.stream('rides').to('totals')
  await admin.backUpCluster()
  await ride(tally())
  await ride(stateless, ['counts'])
  await ride(tally())
  await admin.deleteTopic(CHANGELOG, { skipBackup: true })
  await admin.undeleteTopic(CHANGELOG)
  await acceptLoss(cluster)
  expect([await ride(tally()), await ride(tally())]).toEqual(['{"n":1}', '{"n":2}'])
})

it('warns about the records that onOutOfRange skips', async () => {
  await using cluster = await afterOneRide()
  await cluster.send('rides', [RIDE, RIDE, RIDE])
  await cluster.client.admin.deleteRecords('rides', 0, 3)
  const log = { ...LOG, warn: vi.fn<typeof LOG.warn>() }
  await using _ = await startWorker(cluster, tally(), { stateDir: await stateFolder(), onOutOfRange: 'earliest', log })
  await cluster.records('totals', { count: 2 })
  expect(log.warn).toHaveBeenCalledWith({ task: 'rides-0' }, expect.stringContaining('offset 3 instead of offset 1'))
})

it('a global table is rebuilt if it was away for longer than its topic keeps tombstones', async () => {
  const prices = { configs: { 'cleanup.policy': 'compact', 'delete.retention.ms': '60000' }, records: [RIDE] }
  await using cluster = await startCluster({ topics: { rides: {}, prices } })
  const prepareDecode = vi.fn<() => undefined>()
  const [app, stateDir] = [tally(), await stateFolder()]
  app.globalTable('prices', { value: { ...text, prepareDecode } })
  await (await startWorker(cluster, app, { stateDir })).close()
  await cluster.send('prices', [{ key: 'bob', value: '2' }])
  const { now } = Date
  using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + 120_000)
  await (await startWorker(cluster, app, { stateDir })).close()
  expect(prepareDecode).toHaveBeenCalledTimes(3)
})

it("a table's functions get the headers of rows that were restored from the changelog", async () => {
  const users = { records: [{ ...RIDE, headers: [{ key: 'region', value: Buffer.from('eu') }] }] }
  await using cluster = await startCluster({ topics: { rides: {}, users }, timeoutMs: 60_000 })
  const app = streams('tally')
  const regions = app.table('users').map((_, { headers }) => Buffer.from(headers[0]?.value ?? '').toString())
  app
    .stream('rides')
    .join('placed', regions, {}, (_, region) => region)
    .to('out')
  for (const count of [1, 2]) {
    await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
    await cluster.send('rides', [RIDE])
    expect((await cluster.records('out', { count, value: json() })).at(-1)?.value).toBe('eu')
  }
})
