import { ZERO_UUID } from '@millrace/base'
import type { Client, ConfigEntry } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import { AUTHORIZER_CLASSES } from '@millrace/settings'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { copyAccess, type SeenAccess } from '../src/follow/access.ts'
import { MetadataSync, stillAtSource } from '../src/follow/metadata-sync.ts'
import { copySettings, settingChanges } from '../src/follow/settings.ts'
import { translate } from '../src/follow/topic-settings.ts'
import { startMove } from '../src/index.ts'
import { toValueMap } from '../src/move/moved-topics.ts'
import { Time } from './copying.ts'

test('mirrors inherit the retention of the source brokers, and a failing mirror does not block the others', async () => {
  await using source = await createTestCluster({ properties: { 'log.retention.hours': '-1' } })
  await using target = await createTestCluster()
  await source.client.admin.createTopics([
    { name: 'a' },
    { name: 'b', partitions: 3, configs: { 'delete.retention.ms': '7' } },
  ])
  await target.client.admin.createTopics([{ name: 'a' }, { name: 'b' }])
  const { configs } = target.client.admin
  const alter = configs.alter.bind(configs)
  // Make this cluster reject a setting of the first topic.
  configs.alter = (all) =>
    alter(all.map((resource) => (resource.name === 'a' ? { ...resource, changes: { 'segment.ms': '0' } } : resource)))
  const topics = new Map([
    ['a', ['a']],
    ['b', ['b']],
  ])
  expect(await copySettings({ source: source.client, target: target.client, topics })).toEqual([
    expect.stringMatching(/^topic a: .*segment.ms/),
  ])
  const [entries = []] = await target.client.admin.configs.describe([{ type: 'topic', name: 'b' }])
  const set = entries.filter((entry) => entry.source === 'topic').map(({ name, value }) => [name, value])
  expect(Object.fromEntries(set)).toMatchObject({ 'delete.retention.ms': '7', 'retention.ms': '-1' })
  expect((await target.client.admin.describeTopic('b')).partitions).toHaveLength(3)
})

test('a retention that Kafka calls a default is copied, because it may come from log.retention.hours', () => {
  const entry = { name: 'retention.ms', source: 'default' as const, readOnly: false, documentation: null }
  expect(settingChanges([{ ...entry, value: '-1' }], [{ ...entry, value: '604800000' }])).toEqual({
    'retention.ms': '-1',
  })
})

function effective(values: Readonly<Record<string, string>>, source: ConfigEntry['source'] = 'default'): ConfigEntry[] {
  return Object.entries(values).map(([name, value]) => ({ name, value, source, readOnly: false, documentation: null }))
}

test('every setting with an effect has the value of the source, whatever the defaults of either cluster are', async () => {
  const properties = {
    'compression.type': 'zstd',
    'log.cleaner.delete.retention.ms': '2592000000',
    'log.cleaner.min.cleanable.ratio': '0.9',
    'log.cleaner.min.compaction.lag.ms': '604800000',
    'log.roll.hours': '1',
    'log.segment.bytes': '2097152',
    'min.insync.replicas': '2',
  }
  await using source = await createTestCluster({ properties, topics: { orders: {} } })
  await using target = await createTestCluster({
    properties: { 'log.cleanup.policy': 'compact', 'unclean.leader.election.enable': 'true' },
  })
  await startMove(source.client, target.client, { topics: [] })
  const settingsIn = async ({ admin }: Client): Promise<object> => {
    const [entries = []] = await admin.configs.describe([{ type: 'topic', name: 'orders' }])
    return Object.fromEntries([...toValueMap(entries)].filter(([name]) => !name.startsWith('mirror.')))
  }
  expect(await settingsIn(target.client)).toEqual(await settingsIn(source.client))
  await source.client.admin.configs.alter([{ type: 'broker', changes: { 'log.roll.ms': '5000' } }])
  await expect.poll(() => settingsIn(source.client)).toMatchObject({ 'segment.ms': '5000' })
  await copySettings({ source: source.client, target: target.client, topics: new Map([['orders', ['orders']]]) })
  await expect.poll(() => settingsIn(target.client)).toEqual(await settingsIn(source.client))
})

const NO_LIMIT = '9223372036854775807'

test.for([
  ['3.5', { difference: NO_LIMIT }, [NO_LIMIT, NO_LIMIT]],
  ['3.5 with a limit', { difference: '7' }, ['7', '7']],
  ['3.9', { difference: '7', before: NO_LIMIT, after: '9' }, ['7', '9']],
] as const)('a copy accepts the timestamps that Kafka %s does', ([, limits, [before, after]]) => {
  const values = Object.entries(limits).map(([name, value]) => [`message.timestamp.${name}.max.ms`, value] as const)
  expect(translate(effective(Object.fromEntries(values), 'topic'))).toEqual({
    settings: new Map([
      ['message.timestamp.before.max.ms', before],
      ['message.timestamp.after.max.ms', after],
    ]),
    ignored: [],
    replaced: [],
  })
})

test('settings that cannot be mirrored are reported, unless they are defaults', () => {
  const chosen = { 'segment.bytes': '1000', 'compression.type': 'brotli', 'flush.messages': '1', 'vendor.x': 'on' }
  expect(translate([...effective(chosen, 'static'), ...effective({ 'message.format.version': '3.0-IV1' })])).toEqual({
    settings: new Map([['segment.bytes', '1048576']]),
    ignored: ['flush.messages', 'vendor.x'],
    replaced: ['segment.bytes=1000 becomes 1048576', 'compression.type=brotli becomes the default of this cluster'],
  })
})

test('topics of a source with tiered storage are copied without it', () => {
  const entry = { name: 'remote.storage.enable', readOnly: false, documentation: null }
  const wanted = [{ ...entry, value: 'true', source: 'topic' as const }]
  expect(settingChanges(wanted, [{ ...entry, value: 'false', source: 'default' }])).toEqual({})
})

test('schema validation is not copied, which the plan says, and a mirror keeps its own', () => {
  const validated = effective({ 'confluent.value.schema.validation': 'true' }, 'topic')
  expect(translate(validated)).toMatchObject({ settings: new Map(), replaced: [expect.stringContaining('false')] })
  expect(settingChanges([], validated)).toEqual({})
})

test('throttles of moving replicas belong to the brokers of each cluster', () => {
  const entry = (side: string, value: string | null) => ({
    name: `${side}.replication.throttled.replicas`,
    value: value ?? '',
    source: value === null ? ('default' as const) : ('topic' as const),
    readOnly: false,
    documentation: null,
  })
  expect(settingChanges([entry('leader', '0:7')], [entry('leader', null), entry('follower', '0:2')])).toEqual({})
})

test('a mirror does not follow a recreated source topic', async () => {
  await using source = await createTestCluster()
  const { admin } = source.client
  await admin.createTopics([{ name: 'a' }, { name: 'b' }])
  const [a, b] = await Promise.all([admin.describeTopic('a'), admin.describeTopic('b')])
  await admin.deleteTopic('b')
  await admin.createTopic({ name: 'b' })
  const copies = new Map([
    ['a', { topic: 'a', topicId: a.topicId }],
    ['b', { topic: 'b', topicId: b.topicId }],
    ['old.a', { topic: 'a', topicId: ZERO_UUID }],
  ])
  expect(await stillAtSource(source.client, copies)).toEqual(new Map([['a', ['a', 'old.a']]]))
})

test('SECURITY_DISABLED from a cluster whose brokers have an authorizer is a problem, and no empty list of ACLs', async () => {
  await using source = await createTestCluster({ acls: [] })
  await using target = await createTestCluster({ acls: [] })
  await using open = await createTestCluster({ secured: false })
  expect((await copyAccess({ source: source.client, target: open.client })).problems).toEqual([])
  target.client.admin.acls.list = () => open.client.admin.acls.list()
  expect((await copyAccess({ source: source.client, target: target.client })).problems).toEqual([
    { message: expect.stringContaining('broker 1 has an authorizer'), blocksPromotion: true },
  ])
})

test('an ACL that is refused here keeps neither a revoked ACL alive nor quotas from being copied', async () => {
  const done: unknown[] = []
  const quota = { entity: { user: 'alice' }, quotas: { producer_byte_rate: 1_000 } }
  const cluster = (acls: readonly string[], quotas: readonly unknown[]): Client => {
    const admin = {
      acls: {
        list: async () => acls,
        create: () => Promise.reject(new Error('unknown type of resource')),
        delete: async (acls: unknown) => void done.push(acls),
      },
      quotas: { list: async () => quotas, alter: async (changes: unknown) => void done.push(changes) },
    }
    return { admin } as unknown as Client
  }
  const before = await copyAccess({ source: cluster(['revoked'], []), target: cluster(['revoked'], []) })
  const poll = (seen: SeenAccess) =>
    copyAccess({ source: cluster(['refused'], [quota]), target: cluster(['revoked'], []) }, seen)
  const { problems } = await poll(await poll(before))
  expect(problems).toEqual([{ message: 'ACLs cannot be copied: unknown type of resource', blocksPromotion: true }])
  expect(done).toEqual([['revoked'], [quota]])
})

test('a revoked ACL is removed also by a node that does not follow groups, because the one that does may be new', async () => {
  const deleted: unknown[] = []
  const cluster = (rules: readonly string[]): Client => {
    const acls = { list: async () => [...rules], delete: async (all: unknown) => void deleted.push(all) }
    return {
      admin: { acls, quotas: { list: async () => [] }, describeCluster: async () => ({ clusterId: 'c' }) },
    } as unknown as Client
  }
  const theirs = ['revoked']
  const time = new Time()
  const clusters = { source: cluster(theirs), target: cluster(['own', 'revoked']) }
  const copies = () => new Map([['orders', { topic: 'orders', topicId: ZERO_UUID, clusterId: 'c' }]])
  const follower = new MetadataSync({
    ...clusters,
    clock: time.clock,
    log: new MemoryLogger(),
    copies,
    followsGroups: () => false,
  })
  await time.pass(10_000)
  theirs.pop()
  await time.pass(30_000)
  follower.stop()
  expect(deleted).toEqual([['revoked']])
})

test('a quota that was removed at the source is removed here, and others of the same user stay', async () => {
  await using source = await createTestCluster()
  await using target = await createTestCluster()
  const entity = { user: 'alice' }
  await source.client.admin.quotas.alter([{ entity, quotas: { producer_byte_rate: 1_000, consumer_byte_rate: 2_000 } }])
  await target.client.admin.quotas.alter([{ entity, quotas: { request_percentage: 50 } }])
  const seen = await copyAccess({ source: source.client, target: target.client })
  await source.client.admin.quotas.alter([{ entity, quotas: { producer_byte_rate: null } }])
  await copyAccess({ source: source.client, target: target.client }, seen)
  expect(await target.client.admin.quotas.list()).toEqual([
    { entity, quotas: { consumer_byte_rate: 2_000, request_percentage: 50 } },
  ])
})

test('what is revoked or changed at one of two sites that copy each other reaches the other one and stays', async () => {
  const properties = { 'authorizer.class.name': AUTHORIZER_CLASSES[0] as string, 'super.users': 'User:ANONYMOUS' }
  await using east = await createTestCluster({ properties })
  await using west = await createTestCluster({ properties })
  const { acls, quotas } = east.client.admin
  const rule = { resourceType: 'topic', resourceName: 'orders', principal: 'User:former', operation: 'read' } as const
  const entity = { user: 'alice' }
  let [atEast, atWest]: (SeenAccess | undefined)[] = []
  const poll = async (): Promise<void> => {
    atEast = await copyAccess({ source: west.client, target: east.client }, atEast)
    atWest = await copyAccess({ source: east.client, target: west.client }, atWest)
  }
  await acls.create([rule])
  await quotas.alter([{ entity, quotas: { producer_byte_rate: 1_000, consumer_byte_rate: 1_000 } }])
  await poll()
  // Revoke the ACL in the east cluster before that cluster has seen the copy in the west cluster.
  await acls.delete([rule])
  await quotas.alter([{ entity, quotas: { producer_byte_rate: 2_000, consumer_byte_rate: null } }])
  for (let polls = 0; polls < 3; polls++) await poll()
  for (const { admin } of [east.client, west.client]) {
    expect(await admin.acls.list()).toEqual([])
    expect(await admin.quotas.list()).toEqual([{ entity, quotas: { producer_byte_rate: 2_000 } }])
  }
  await west.client.admin.acls.create([rule])
  await poll()
  await poll()
  expect(await acls.list()).toMatchObject([rule])
})

test('a quota follows the source back to an earlier value', async () => {
  await using source = await createTestCluster()
  await using target = await createTestCluster()
  let seen: SeenAccess | undefined
  for (const rate of [1_000, 2_000, 1_000]) {
    const quota = { entity: { user: 'alice' }, quotas: { producer_byte_rate: rate } }
    await source.client.admin.quotas.alter([quota])
    for (let polls = 0; polls < 2; polls++)
      seen = await copyAccess({ source: source.client, target: target.client }, seen)
    expect(await target.client.admin.quotas.list()).toEqual([quota])
  }
})
