import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from '@millrace/client'
import { assembleBatch, encodeBatch, recordsSection } from '@millrace/records'
import { count, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import { connectTo, run } from '../command.ts'
import { contents, erase, ERASED, KEPT, searchDirectory, searchNodes, WAIT, withoutErased } from '../erased-files.ts'
import { RARE_POINTS, Site, TIERED, until } from '../restore-site.ts'

const DAY = '86400000'
const PEOPLE = [
  { key: 'ada', value: ERASED },
  { key: 'grace', value: KEPT },
]
const TOPICS = ['local', 'tiered']
const ADA = ['--topic', 'local', '--topic', 'tiered', '--key', 'ada']
const properties = { ...RARE_POINTS, 'backup.interval.ms': '300', 'log.retention.check.interval.ms': '50' }

/** Starts a cluster with a restore point, in which most records of `tiered` are only in the bucket and the cache. */
async function start(site: Site) {
  const topics = { local: {}, tiered: { configs: { ...TIERED, 'local.retention.ms': '1', 'retention.ms': '-1' } } }
  const cluster = await site.cluster({ topics, properties: { ...properties, 'log.retention.ms': '-1' } })
  const { admin } = cluster.client
  const { topicId } = await admin.describeTopic('tiered')
  for (let end = 2; end <= 6; end += 2) {
    for (const topic of TOPICS) await cluster.send(topic, PEOPLE)
    await until(() => cluster.node(1).broker?.context.image.tierHead(topicId, 0)?.endOffset === end)
  }
  await until(async () => !(await searchNodes(cluster, [1])).some((path) => /tiered-0\/0+\.log$/.test(path)))
  const kept = withoutErased(await contents(cluster, 'tiered'))
  expect(kept).toHaveLength(3)
  await admin.backUpCluster()
  return { cluster, kept, before: new Date(cluster.now()).toISOString() }
}

async function expectErased(cluster: TestCluster, kept: readonly string[], topics = TOPICS): Promise<void> {
  for (const topic of topics) expect(await contents(cluster, topic)).toEqual(kept)
  expect(await searchNodes(cluster, [1])).toEqual([])
}

test('only earlier restore points keep the records, until they expire', async () => {
  const site = new Site()
  const { cluster, kept } = await start(site)
  expect(await searchNodes(cluster, [1])).toContainEqual(expect.stringContaining('cache'))
  const old = searchDirectory(site.directory)
  expect(await erase(cluster, ...ADA)).toMatchObject(TOPICS.map((topic) => ({ topic, stage: 'done' })))
  await expectErased(cluster, kept)
  expect(old).toEqual(expect.arrayContaining(searchDirectory(site.directory)))
  await cluster.advance('26h')
  const stages = async () => (await cluster.client.admin.describeErasures()).map(({ stage }) => stage)
  await expect.poll(stages, WAIT).toEqual(['expired', 'expired'])
  await expect.poll(() => searchDirectory(site.directory), WAIT).toEqual([])
  await cluster.close()
  const restored = await site.cluster()
  expect(await site.report(restored)).toMatchObject({ damage: [] })
  await expectErased(restored, kept)
})

test('a restore from an earlier point leaves the records out, and erases the bucket again', async () => {
  const site = new Site()
  const { cluster, kept, before } = await start(site)
  await erase(cluster, ...ADA)
  for (const topic of TOPICS)
    expect(await site.restore(cluster, '--topic', topic, '--as', `${topic}2`, '--at', before)).toMatchObject({
      code: 0,
    })
  await expectErased(cluster, kept, ['local2', 'tiered2'])
  await cluster.close()
  const restored = await site.cluster({ properties })
  await site.report(restored, '--at', before)
  await expectErased(restored, kept)
  await expect
    .poll(() => restored.client.admin.describeErasures(), WAIT)
    .toMatchObject(TOPICS.map(() => ({ stage: 'done' })))
  await expectErased(restored, kept)
})

test('a topic that was deleted during its erasure comes back without the records', async () => {
  const { cluster, kept } = await start(new Site())
  await erase(cluster, ...ADA, '--no-wait')
  const { admin } = cluster.client
  await admin.deleteTopics(TOPICS)
  const stages = async () => (await admin.describeErasures()).map(({ stage }) => stage)
  await expect.poll(stages, WAIT).toEqual(['done', 'done'])
  for (const topic of TOPICS)
    expect(await run(['topic', 'undelete', topic, ...connectTo(cluster)])).toMatchObject({ code: 0 })
  await expectErased(cluster, kept)
  await expect.poll(stages, WAIT).toEqual(['done', 'done'])
})

test('an expired record leaves the journal of an idle broker', async () => {
  const visits = { configs: { 'retention.ms': DAY, 'segment.ms': DAY }, records: [{ value: ERASED }] }
  const cluster = await new Site().cluster({ topics: { visits } })
  const search = () => searchNodes(cluster, [1])
  expect((await search()).join()).toContain('journal')
  for (let day = 0; day < 2; day++) await cluster.advance('1d')
  await expect.poll(() => cluster.advance('2m').then(search), WAIT).toEqual([])
})

test("a topic that is restored from another cluster's bucket comes without the records", async () => {
  const site = new Site()
  const { cluster, kept, before } = await start(site)
  await erase(cluster, ...ADA)
  await cluster.close()
  const other = await site.cluster()
  expect(await site.restore(other, '--topic', 'local', '--at', before)).toMatchObject({ code: 0 })
  await expectErased(other, kept, ['local'])
})

test('an erasure also holds for the backups of an earlier topic with that name, but not for a later one', async () => {
  const site = new Site()
  const { cluster, kept, before } = await start(site)
  const { admin } = cluster.client
  const recreate = async (): Promise<void> => {
    await admin.deleteTopics(TOPICS)
    for (const name of TOPICS) await admin.createTopic({ name })
  }
  await recreate()
  await erase(cluster, ...ADA)
  await site.restore(cluster, '--topic', 'tiered', '--as', 'earlier', '--at', before)
  expect(await contents(cluster, 'earlier')).toEqual(kept)

  await recreate()
  await cluster.send('local', [{ key: 'ada', value: 'again' }])
  await admin.backUpCluster()
  await site.restore(cluster, '--topic', 'local', '--as', 'later')
  expect(await contents(cluster, 'later')).toEqual(['0@0 ada=again'])

  await admin.deleteTopics(TOPICS)
  for (const topic of TOPICS)
    expect(await run(['topic', 'undelete', topic, '--at', before, ...connectTo(cluster)])).toMatchObject({ code: 0 })
  await expectErased(cluster, kept)
  await cluster.close()
  const restored = await site.cluster({ properties })
  await site.report(restored, '--at', before)
  await expectErased(restored, kept)
})

test('an unreadable batch holds back the erasure until it is deleted, and no restore brings it back', async () => {
  const site = new Site()
  const cluster = await site.cluster({ topics: { local: {} }, properties })
  const { admin } = cluster.client
  const timestamp = cluster.now()
  const record = { key: Buffer.from('ada'), value: Buffer.from(ERASED), timestamp }
  const section = recordsSection(encodeBatch([record]), 0).subarray(0, -1)
  const records = { section, recordCount: 1, lastOffsetDelta: 0, baseTimestamp: timestamp, maxTimestamp: timestamp }
  const replica = cluster.node(1).broker?.context.replicas.find('local', 0)
  if (typeof replica !== 'object') throw new Error('the broker has no replica')
  expect(await new Promise((resolve) => replica.produced.append(assembleBatch(records, section), -1, resolve))).toBe(0)
  await cluster.send('local', [{ key: 'grace', value: KEPT }])
  await admin.backUpCluster()
  const before = new Date(cluster.now()).toISOString()
  await admin.erase({ topic: 'local', keys: ['ada'] })
  await expect.poll(async () => JSON.stringify(await admin.describeErasures()), WAIT).toContain('cannot be read')
  await admin.deleteRecords('local', 0, 1)
  await expect.poll(() => admin.describeErasures(), WAIT).toMatchObject([{ stage: 'done' }])
  await cluster.close()
  const [refusing, lenient] = [await site.cluster(), await site.cluster()]
  const refused = await site.restore(refusing, '--topic', 'local', '--at', before)
  expect(refused.stderr).toContain('the keys of the batch at offset 0 cannot be read')
  const { stdout, stderr } = await site.restore(lenient, '--topic', 'local', '--at', before, '--allow-missing')
  expect(stdout + stderr).toContain('offsets 0 to 0')
  await expectErased(lenient, [`0@1 grace=${KEPT}`], ['local'])
})

test('the receipt says that an earlier point has the old results of rekeyed steps, and a reset corrects them', async () => {
  const site = new Site()
  const stateDir = await mkdtemp(join(tmpdir(), 'millrace-erase-'))
  onTestFinished(() => rm(stateDir, { recursive: true, force: true }))
  const few = { ...properties, 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
  const table = { configs: { 'cleanup.policy': 'compact' } }
  const cluster = await site.cluster({ topics: { people: table, orders: table }, properties: few })
  const app = streams('shop')
  const people = app.table('people', { value: text })
  people
    .groupBy(() => 'all')
    .aggregate('total', { n: count() })
    .to('total')
  app
    .table('orders', { value: text })
    .join('buyers', people, { key: (buyer) => buyer }, (_, name) => name)
    .to('buyers', text)
  const results = async (source: TestCluster): Promise<unknown> => {
    const records = [...(await source.records('total')), ...(await source.records('buyers'))]
    return Object.fromEntries(records.map(({ key, value }) => [key, value]))
  }
  const catchUp = async ({ connection }: TestCluster) =>
    (await app.run({ ...connection, stateDir, until: 'end' })).finished
  await cluster.send('people', PEOPLE)
  await cluster.send('orders', [{ key: 'order', value: 'ada' }])
  await catchUp(cluster)
  await cluster.client.admin.backUpCluster()
  const before = new Date(cluster.now()).toISOString()
  await using worker = await app.run({ ...cluster.connection, stateDir })
  const options = ['--topic', 'people', '--key', 'ada', '--application', 'shop']
  const { stdout } = await run(['erase', '--yes', ...options, ...connectTo(cluster)])
  await expect.poll(() => results(cluster), WAIT).toEqual({ all: '{"n":1}', order: null })
  await worker.close()
  await cluster.close()

  const restored = await site.cluster({ properties: few })
  await site.report(restored, '--at', before)
  await catchUp(restored)
  expect(await results(restored)).toEqual({ all: '{"n":2}', order: ERASED })
  expect(await run(['streams', 'reset', 'shop', '--yes', ...connectTo(restored)])).toMatchObject({ code: 0 })
  await restored.client.admin.deleteTopics(['total', 'buyers'])
  await catchUp(restored)
  expect(await results(restored)).toEqual({ all: '{"n":1}' })
  expect(stdout).toContain('millrace streams reset shop')
})
