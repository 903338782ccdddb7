import { ZERO_UUID } from '@millrace/base'
import type { Client } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { copyAccess } from '../src/follow/access.ts'
import { Follower, stillAtSource } from '../src/follow/follower.ts'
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
  expect(Object.fromEntries(set)).toMatchObject({ 'delete.retention.ms': '7', 'retention.ms': '-1' })
  expect((await target.client.admin.describeTopic('b')).partitions).toHaveLength(3)
})

test('a retention that Kafka calls a default is copied, because it may come from log.retention.hours', () => {
  const entry = { name: 'retention.ms', source: 'default' as const, readOnly: false, documentation: null }
  expect(settingChanges([{ ...entry, value: '-1' }], [{ ...entry, value: '604800000' }])).toEqual({
    'retention.ms': '-1',
  })
})

test('the defaults for compaction and timestamps are copied, those for compaction only to compacted topics', () => {
  const defaults = {
    'min.compaction.lag.ms': '604800000',
    'max.compaction.lag.ms': '864000000',
    'delete.retention.ms': '2592000000',
    'message.timestamp.type': 'LogAppendTime',
  }
  const changes = (policy: string): object => {
    const entries = Object.entries({ ...defaults, 'cleanup.policy': policy }).map(([name, value]) => {
      return { name, value, source: 'default' as const, readOnly: false, documentation: null }
    })
    return settingChanges(entries, entries)
  }
  expect(changes('compact,delete')).toEqual({ ...defaults, 'cleanup.policy': 'compact,delete' })
  expect(changes('delete')).toEqual({ 'message.timestamp.type': 'LogAppendTime', 'cleanup.policy': 'delete' })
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
