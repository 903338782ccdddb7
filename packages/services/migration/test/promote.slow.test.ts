import { ZERO_UUID } from '@millrace/base'
import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { movedTopics, moveProgress, promote, startMove } from '../src/index.ts'
import { answerWithoutRecords, before, besides, ORDERS, replacing, Sites, smallCluster } from './sites.ts'

const NO_QUIET_PERIOD = { topics: [], quietMs: 0 }

test('a mirror is not promoted, and gets no offsets, if the source has a different topic of that name', async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.link('copied')
  await source.admin.deleteTopic('orders')
  expect((await promote(source, target, NO_QUIET_PERIOD)).problems).toEqual([
    'orders: the source has no topic orders: it was deleted, or --from names another cluster',
  ])
  await source.admin.createTopic({ name: 'orders' })
  await source.admin.groups.alterOffsets('strangers', [{ ...ORDERS, offset: 0 }])
  const problems = [expect.stringContaining('is not the one that was copied')]
  expect(await promote(source, target, NO_QUIET_PERIOD)).toMatchObject({ problems, promoted: [] })
  expect(await moveProgress(source, target)).toMatchObject([{ missing: null, problems }])
  expect(await target.admin.groups.list()).toEqual([])
})

test('a copy is not promoted if the source has replaced its last records by as many others', async () => {
  await using sites = await Sites.create()
  await sites.write('source', 'a=1', 'b=new')
  await sites.write('target', 'a=1', 'b=lost')
  await sites.link('copied')
  expect((await promote(sites.source, sites.target, NO_QUIET_PERIOD)).problems).toEqual([
    'orders-0: the source has other records than the copy: delete the copy, and start again',
  ])
})

test('a source that is slow to send its last record is not said to have another one', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('copied')
  answerWithoutRecords(sites.source, 10)
  expect(await promote(sites.source, sites.target, NO_QUIET_PERIOD)).toMatchObject({
    problems: [],
    promoted: ['orders'],
  })
})

test('a record that the source gets while the offsets of groups are copied prevents the promotion', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  const { groups } = sites.source.admin
  let copies = 0
  const list: typeof groups.list = async (options) => {
    if (++copies === 2) await sites.write('source', 'late=1')
    return groups.list(options)
  }
  const source = replacing(sites.source, { list })
  expect((await promote(source, sites.target, NO_QUIET_PERIOD)).problems).toEqual([
    'orders-0: a producer still writes to the source',
  ])
})

test("a promotion keeps a group's final offset even if a slower poll interferes", async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1', 'b=2', 'c=3')
  await sites.link('copied')
  const { groups } = sites.target.admin
  const commit = (offset: number): Promise<void> =>
    sites.source.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset }])
  await commit(1)
  let writes = 0
  const copyOffsets: typeof groups.copyOffsets = async (group, offsets) => {
    if (++writes === 1) await commit(3)
    // Simulate a node that races with the promotion: it saw the same state at the target, but writes a stale source
    // offset first.
    if (writes === 2)
      await groups.copyOffsets(
        group,
        offsets.map((committed) => ({ ...committed, offset: 2 })),
      )
    await groups.copyOffsets(group, offsets)
  }
  expect(await promote(sites.source, replacing(sites.target, { copyOffsets }), NO_QUIET_PERIOD)).toMatchObject({
    groups: ['billing'],
  })
  expect(await groups.offsets('billing')).toMatchObject([{ offset: 3 }])
})

test('a poll that began before a promotion cannot change an offset afterwards', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1', 'b=2')
  await sites.link('copied')
  const { groups } = sites.target.admin
  await sites.source.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 1 }])
  await groups.copyOffsets('billing', [{ ...ORDERS, offset: 1, copies: 1 }])
  await promote(sites.source, sites.target, NO_QUIET_PERIOD)
  await groups.copyOffsets('billing', [{ ...ORDERS, offset: 2, copies: 2 }])
  expect(await groups.offsets('billing')).toMatchObject([{ offset: 1 }])
})

test('a command run against the wrong source cluster does not copy its quotas', async () => {
  await using source = await smallCluster()
  await using wrong = await smallCluster({ topics: { orders: { records: [{ value: 'one' }] } } })
  await using target = await besides(source)
  await wrong.client.admin.quotas.alter([{ entity: { user: 'alice' }, quotas: { producer_byte_rate: 1 } }])
  // Create the mirror by hand, because `start` rejects the wrong cluster as soon as the brokers have contacted the real
  // source.
  const { topicId } = await wrong.client.admin.describeTopic('orders')
  await target.client.admin.createTopic({ name: 'orders', configs: { 'mirror.source': `${topicId}:orders` } })
  expect((await promote(wrong.client, target.client, NO_QUIET_PERIOD)).promoted).toEqual([])
  expect(await target.client.admin.quotas.list()).toEqual([])
})

test('a promotion copies the quotas that the source has just got', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  const quotas = [{ entity: { user: 'alice' }, quotas: { producer_byte_rate: 1_000 } }]
  await sites.source.admin.quotas.alter(quotas)
  await promote(sites.source, sites.target, NO_QUIET_PERIOD)
  await expect.poll(() => sites.target.admin.quotas.list()).toEqual(quotas)
})

test('a promotion creates the partitions that the source has just got', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  await sites.source.admin.createPartitions('orders', 3)
  await expect
    .poll(async () => (await promote(sites.source, sites.target, NO_QUIET_PERIOD)).promoted)
    .toEqual(['orders'])
  expect(await movedTopics(sites.target)).toMatchObject([{ partitions: 3 }])
})

test('a copy whose settings are refused here is not promoted', async () => {
  await using source = await smallCluster({ topics: { orders: {} } })
  await using target = await smallCluster()
  await startMove(source.client, target.client, { topics: [] })
  await source.client.admin.alterTopicConfigs('orders', { 'retention.ms': '-1' })
  const { configs } = target.client.admin
  const alter = configs.alter.bind(configs)
  configs.alter = (all) => alter(all.map((resource) => ({ ...resource, changes: { 'min.compaction.lag.ms': '-7' } })))
  expect(await promote(source.client, target.client, NO_QUIET_PERIOD)).toMatchObject({
    problems: [expect.stringMatching(/^topic orders: .*min.compaction.lag.ms/)],
    promoted: [],
  })
})

test('a copy is not promoted while groups of the source have no coordinator', async () => {
  await using source = await createTestCluster({ nodes: 3, properties: { 'offsets.topic.replication.factor': '1' } })
  await using target = await smallCluster()
  const { admin } = source.client
  await admin.createTopic({ name: 'orders', assignments: [[1]] })
  await admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 0 }])
  await startMove(source.client, target.client, { topics: [] })
  await source.stop(3)
  // Wait on each broker, because the promotion may query either of them.
  for (const bootstrap of source.bootstrap.slice(0, 2)) {
    await using client = createClient({ ...source.connection, bootstrap: [bootstrap] })
    await expect.poll(async () => (await client.admin.describeCluster()).brokers).toHaveLength(2)
  }
  expect((await promote(source.client, target.client, NO_QUIET_PERIOD)).problems).toEqual([
    expect.stringMatching(/^__consumer_offsets-\d+ has no leader at the source/),
  ])
})

test('a promotion ends a transaction whose marker the source has deleted before it was copied', async () => {
  await using source = await smallCluster({ topics: { orders: {} } })
  await using target = await besides(source)
  const { admin } = target.client
  const limit = (bytes: string): Promise<unknown> =>
    admin.configs.alter([{ type: 'broker', changes: { 'migration.max.bytes.per.second': bytes } }])
  await limit('1')
  await source.client.producer({ transactionalId: 'old' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'It takes hours to pay for this record. '.repeat(500) })
    await startMove(source.client, target.client, { topics: [] })
    await expect.poll(() => admin.partitionOffsets([ORDERS], 'latest')).toEqual([1])
  })
  // Wait for the marker, which is written after the commit response.
  await expect.poll(() => source.client.admin.partitionOffsets([ORDERS], 'latest')).toEqual([2])
  await source.send('orders', [{ value: 'later' }])
  await source.client.admin.deleteRecords('orders', 0, 2)
  await limit('1000000')
  await expect
    .poll(async () => (await promote(source.client, target.client, NO_QUIET_PERIOD)).promoted)
    .toEqual(['orders'])
  await expect.poll(() => admin.transactions.openIn([ORDERS])).toEqual([])
})

test('a copy that a second command creates at the same moment is not refused', async () => {
  await using source = await smallCluster({ topics: { orders: {} } })
  await using target = await smallCluster()
  const late = before(target.client, 'createTopics', () => startMove(source.client, target.client, { topics: [] }))
  expect(await startMove(source.client, late, { topics: [] })).toMatchObject({ known: ['orders'], refused: [] })
})

test('start recognizes a mirror whose source gained a topic ID in a later upgrade', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  await sites.target.admin.alterTopicConfigs('orders', { 'mirror.source': `${ZERO_UUID}:orders` })
  expect(await startMove(sites.source, sites.target, { topics: [] })).toMatchObject({ known: ['orders'], refused: [] })
})

test('start refuses names that match no topic, and existing topics that are not mirrors', async () => {
  await using source = await smallCluster({ topics: { orders: {}, prices: {} } })
  await using target = await smallCluster({ topics: { prices: {} } })
  expect(await startMove(source.client, target.client, { topics: ['orders', 'prices', 'paymnts*'] })).toMatchObject({
    created: ['orders'],
    refused: [
      { topic: 'paymnts*', problem: expect.stringContaining('no such topic') },
      { topic: 'prices', problem: expect.stringContaining('another topic with this name') },
    ],
  })
})

test('a broker that is down at the start does not cost the copies a replica', async () => {
  await using source = await smallCluster({ nodes: 3 })
  await source.client.admin.createTopic({ name: 'orders', replicationFactor: 3 })
  await using target = await besides(source, 3)
  await target.stop(3)
  await expect.poll(async () => (await target.client.admin.describeCluster()).brokers).toHaveLength(2)
  await startMove(source.client, target.client, { topics: [] })
  await expect.poll(async () => (await target.client.admin.listTopics()).length).toBeGreaterThan(0)
  expect((await target.client.admin.describeTopic('orders')).partitions[0]?.replicas).toHaveLength(3)
})

test('a topic that is deleted while the copies are listed does not end the command', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  const { admin } = sites.target
  await admin.createTopic({ name: 'scratch' })
  const listed = await admin.listTopics()
  await admin.deleteTopic('scratch')
  const stale = { value: Object.create(admin, { listTopics: { value: async () => listed } }) as object }
  expect(await movedTopics(Object.create(sites.target, { admin: stale }) as Sites['target'])).toMatchObject([
    { name: 'orders' },
  ])
})

test('a promotion is made, but unfinished, if open transactions cannot be asked for afterwards', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  sites.target.admin.transactions.openIn = () => Promise.reject(new Error('no leader'))
  expect(await promote(sites.source, sites.target, NO_QUIET_PERIOD)).toMatchObject({
    promoted: ['orders'],
    note: expect.stringContaining('no leader'),
    isUnfinished: true,
  })
})

test('the group with the empty id is left out with a note, in a dry run too', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('copied')
  const offsets = [[{ ...ORDERS, offset: 1, leaderEpoch: -1, metadata: '', copies: 0, isPending: false }]]
  const source = replacing(sites.source, {
    list: async () => [{ groupId: '', protocolType: '', state: 'Empty', type: 'classic' }],
    offsetsOfAll: async () => offsets,
    markedOffsets: async () => offsets,
  })
  const noted = { problems: [], groups: [], note: expect.stringContaining('the empty id are not copied') }
  expect(await promote(source, sites.target, { ...NO_QUIET_PERIOD, isDryRun: true })).toMatchObject(noted)
  expect(await promote(source, sites.target, NO_QUIET_PERIOD)).toMatchObject({ ...noted, promoted: ['orders'] })
})
