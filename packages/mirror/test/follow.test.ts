import { ZERO_UUID } from '@millrace/base'
import { BatchError, type Client } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { copyAccess } from '../src/follow/access.ts'
import { Follower, stillAtSource } from '../src/follow/follower.ts'
import { copyOffsets } from '../src/follow/groups.ts'
import { copySettings, settingChanges } from '../src/follow/settings.ts'
import { Time } from './copying.ts'

test('copies keep what the brokers of the source keep, and one that fails does not hold up the others', async () => {
  await using source = await createTestCluster({ properties: { 'log.retention.hours': '-1' } })
  // This cluster refuses the setting of the first topic.
  await using target = await createTestCluster({ properties: { 'log.cleaner.max.compaction.lag.ms': '5' } })
  await source.client.admin.createTopics([
    { name: 'a', configs: { 'min.compaction.lag.ms': '7' } },
    { name: 'b', partitions: 3, configs: { 'delete.retention.ms': '7' } },
  ])
  await target.client.admin.createTopics([{ name: 'a' }, { name: 'b' }])
  const topics = new Map([
    ['a', ['a']],
    ['b', ['b']],
  ])
  expect(await copySettings({ source: source.client, target: target.client, topics })).toEqual([
    expect.stringMatching(/^topic a: .*min.compaction.lag.ms/),
  ])
  const [entries = []] = await target.client.admin.configs.describe([{ type: 'topic', name: 'b' }])
  const set = entries.filter((one) => one.source === 'topic').map(({ name, value }) => [name, value])
  expect(Object.fromEntries(set)).toEqual({ 'delete.retention.ms': '7', 'retention.ms': '-1' })
  expect((await target.client.admin.describeTopic('b')).partitions).toHaveLength(3)
})

test('topics of a source with tiered storage are copied without it', () => {
  const entry = { name: 'remote.storage.enable', readOnly: false, documentation: null }
  const wanted = [{ ...entry, value: 'true', source: 'topic' as const }]
  expect(settingChanges(wanted, [{ ...entry, value: 'false', source: 'default' }])).toEqual({})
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

test('a copy does not follow another topic that has got the name of its source', async () => {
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

test('a rule that is refused here keeps neither a revoked rule alive nor quotas from being copied', async () => {
  const done: unknown[] = []
  const quota = { entity: { user: 'alice' }, quotas: { producer_byte_rate: 1_000 } }
  const cluster = (acls: readonly string[], quotas: readonly unknown[]): Client => {
    const admin = {
      acls: {
        list: async () => acls,
        create: () => Promise.reject(new Error('unknown type of resource')),
        delete: async (rules: unknown) => void done.push(rules),
      },
      quotas: { list: async () => quotas, alter: async (changes: unknown) => void done.push(changes) },
    }
    return { admin } as unknown as Client
  }
  const before = await copyAccess(cluster(['revoked'], []), cluster(['revoked'], []))
  const { problems } = await copyAccess(cluster(['refused'], [quota]), cluster(['revoked'], []), before)
  expect(problems).toEqual(['unknown type of resource'])
  expect(done).toEqual([['revoked'], [quota]])
})

test('a revoked rule is removed also by a node that does not follow groups, because the one that does may be new', async () => {
  const deleted: unknown[] = []
  const cluster = (rules: readonly string[]): Client => {
    const acls = { list: async () => [...rules], delete: async (all: unknown) => void deleted.push(all) }
    return { admin: { acls, quotas: { list: async () => [] } } } as unknown as Client
  }
  const theirs = ['revoked']
  const time = new Time()
  const clusters = { source: cluster(theirs), target: cluster(['own', 'revoked']) }
  const follower = new Follower({ ...clusters, clock: time.clock, copies: () => null })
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
  const seen = await copyAccess(source.client, target.client)
  await source.client.admin.quotas.alter([{ entity, quotas: { producer_byte_rate: null } }])
  await copyAccess(source.client, target.client, seen)
  expect(await target.client.admin.quotas.list()).toEqual([
    { entity, quotas: { consumer_byte_rate: 2_000, request_percentage: 50 } },
  ])
})

interface Committed {
  readonly offset: number
  readonly leaderEpoch: number
}

/** A cluster whose groups have these offsets, or cannot be asked. Remembers what is written. */
class Groups {
  readonly written: unknown[] = []
  readonly client: Client
  end: number | null = 100

  constructor(committed: Readonly<Record<string, Committed | Error>>, type = 'classic') {
    const outcomes = Object.values(committed).map((one) =>
      one instanceof Error ? one : [{ topic: 'orders', partition: 0, metadata: '', ...one }],
    )
    const groups = {
      list: async ({ types = [type] }: { readonly types?: readonly string[] } = {}) =>
        Object.keys(committed).flatMap((groupId) => (types.includes(type) ? [{ groupId, protocolType: '' }] : [])),
      offsetsOfAll: async () => {
        if (outcomes.some((one) => one instanceof Error)) throw new BatchError('groups', outcomes)
        return outcomes
      },
      copyOffsets: async (group: string, [one]: readonly Committed[]) => void this.written.push([group, one?.offset]),
    }
    const partitionOffsets = async (places: readonly unknown[]) => places.map(() => this.end)
    this.client = { admin: { groups, partitionOffsets } } as unknown as Client
  }
}

const TOPICS = new Map([['orders', ['orders']]])

test('a consumer without a group membership goes on with what it has committed here', async () => {
  const source = new Groups({ copied: { offset: 20, leaderEpoch: 3 }, moved: { offset: 20, leaderEpoch: 3 } })
  const target = new Groups({ copied: { offset: 10, leaderEpoch: -1 }, moved: { offset: 50, leaderEpoch: 0 } })
  await copyOffsets({ source: source.client, target: target.client, topics: TOPICS })
  expect(target.written).toEqual([['copied', 20]])
})

test('what a client has committed here stays, also without a leader epoch, while copied offsets follow the source', async () => {
  await using source = await createTestCluster()
  await using target = await createTestCluster()
  const clusters = { source: source.client, target: target.client, topics: TOPICS }
  await target.client.admin.createTopic({ name: 'orders' })
  await target.send('orders', [{ value: 'one' }, { value: 'two' }, { value: 'three' }])
  await source.client.admin.createTopic({ name: 'orders' })
  const commit = ({ admin }: Client, group: string, offset: number): Promise<void> =>
    admin.groups.alterOffsets(group, [{ topic: 'orders', partition: 0, offset }])
  for (const group of ['moved', 'waiting']) await commit(source.client, group, 2)
  await copyOffsets(clusters)
  await commit(target.client, 'moved', 3)
  await commit(source.client, 'waiting', 1)
  await copyOffsets(clusters)
  expect(await target.client.admin.groups.offsetsOfAll(['moved', 'waiting'])).toMatchObject([
    [{ offset: 3 }],
    [{ offset: 1, leaderEpoch: -1 }],
  ])
})

test('a group does not count as copied while one of its partitions has no leader here', async () => {
  const source = new Groups({ billing: { offset: 20, leaderEpoch: 3 } })
  const target = new Groups({ billing: { offset: 10, leaderEpoch: -1 } })
  target.end = null
  expect(await copyOffsets({ source: source.client, target: target.client, topics: TOPICS })).toMatchObject({
    copied: [],
    failed: [{ group: 'billing', problem: 'orders-0 has no leader here, or was not created yet' }],
  })
})

test('each copy of a topic gets the offsets of its groups', async () => {
  const source = new Groups({ billing: { offset: 20, leaderEpoch: 3 } })
  const target = new Groups({ billing: { offset: 20, leaderEpoch: -1 } })
  const topics = new Map([['orders', ['orders', 'eu.orders']]])
  await copyOffsets({ source: source.client, target: target.client, topics })
  expect(target.written).toEqual([['billing', 20]])
})

test('programs of Kafka Streams go on where they were, also if their group has a protocol of its own', async () => {
  const source = new Groups({ billing: { offset: 20, leaderEpoch: 3 } }, 'streams')
  const target = new Groups({ billing: { offset: 10, leaderEpoch: -1 } })
  await copyOffsets({ source: source.client, target: target.client, topics: TOPICS })
  expect(target.written).toEqual([['billing', 20]])
})

test('a group whose offsets cannot be read does not hold up the others', async () => {
  const source = new Groups({ refused: new Error('no coordinator'), copied: { offset: 20, leaderEpoch: 3 } })
  const target = new Groups({ refused: { offset: 5, leaderEpoch: -1 }, copied: { offset: 10, leaderEpoch: -1 } })
  const { failed } = await copyOffsets({ source: source.client, target: target.client, topics: TOPICS })
  expect(failed).toEqual([{ group: 'refused', problem: 'no coordinator' }])
  expect(target.written).toEqual([['copied', 20]])
})
