import { MIGRATION_TOPIC } from '@millrace/base'
import { aclsFor, createClient } from '@millrace/client'
import type { TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { copySettings } from '../src/follow/settings.ts'
import { copyOffsets, groupProgress, movedTopics, promoteWithoutSource, startMove } from '../src/index.ts'
import { besides, ORDERS, smallCluster, sourceFile } from './sites.ts'

const WAIT = { timeout: 50_000, interval: 200 }
const topics = new Map([['orders', ['orders']]])
const reading = (user: string) =>
  ({ resourceType: 'topic', resourceName: 'orders', principal: `User:${user}`, operation: 'read' }) as const

async function grant({ client: { admin } }: TestCluster, user: string): Promise<void> {
  await admin.acls.create([reading(user)])
  await admin.quotas.alter([{ entity: { user }, quotas: { producer_byte_rate: 5_000 } }])
}

async function granted({ client: { admin } }: TestCluster): Promise<readonly string[]> {
  const acls = (await admin.acls.list()).map(({ principal }) => principal.replace('User:', ''))
  const quotas = (await admin.quotas.list()).map(({ entity }) => entity.user ?? '')
  return [...acls, ...quotas].filter((user) => user !== 'mover').toSorted()
}

test.each([
  ['reaches a target that was down', false, ['local', 'newcomer']],
  ['after a migration is not applied by the next one', true, ['former', 'local', 'newcomer']],
])('the removal of an ACL and a quota %s', { timeout: 120_000 }, async (_, isFinished, expected) => {
  const acls = aclsFor({ user: 'mover', kind: 'migration', topics: ['*'] })
  await using source = await smallCluster({ users: { mover: 'secret' }, acls, topics: { orders: {}, stock: {} } })
  const properties = { 'migration.source.config': sourceFile(source.login('mover')) }
  await using target = await smallCluster({ acls: [], properties })
  await grant(source, 'former')
  await grant(target, 'local')
  await startMove(source.client, target.client, { topics: ['orders'] })
  await expect.poll(async () => (await target.records(MIGRATION_TOPIC)).length, WAIT).toBeGreaterThan(0)
  if (isFinished) await promoteWithoutSource(target.client, [])

  await target.stop(1)
  await source.client.admin.acls.delete([reading('former')])
  await source.client.admin.quotas.alter([{ entity: { user: 'former' }, quotas: { producer_byte_rate: null } }])
  await grant(source, 'newcomer')
  await target.start(1)
  await startMove(source.client, target.client, { topics: ['stock'] })
  await expect.poll(() => granted(target), WAIT).toEqual(expected.flatMap((user) => [user, user]))
})

test('a user who may write to all topics cannot forge the origin of an ACL', async () => {
  const acls = [{ ...reading('writer'), resourceName: '*', operation: 'write' } as const]
  await using cluster = await smallCluster({
    users: { writer: 'secret' },
    acls,
    topics: { [MIGRATION_TOPIC]: {}, orders: {} },
  })
  await using client = createClient(cluster.login('writer').connection)
  await client.producer().send({ topic: 'orders', value: '' })
  await expect(client.producer().send({ topic: MIGRATION_TOPIC, value: '' })).rejects.toMatchObject({
    codeName: 'TOPIC_AUTHORIZATION_FAILED',
  })
})

test('only a group that had moved is rewound by a recreated mirror topic, until it commits again', async () => {
  const records = Array.from({ length: 20 }, () => ({ value: '' }))
  await using theirs = await smallCluster({ topics: { orders: { partitions: 1, records } } })
  await using ours = await besides(theirs)
  const [source, target] = [theirs.client, ours.client]
  const states = async () => {
    await startMove(source, target, { topics: [] })
    await expect.poll(() => target.admin.partitionOffsets([ORDERS], 'latest'), WAIT).toEqual([20])
    await copyOffsets({ source, target, topics })
    return (await groupProgress(source, target, await movedTopics(target))).map(({ state }) => state)
  }
  const commit = () => target.admin.groups.alterOffsets('moved', [{ ...ORDERS, offset: 20 }])
  for (const group of ['moved', 'waiting']) await source.admin.groups.alterOffsets(group, [{ ...ORDERS, offset: 5 }])
  expect(await states()).toEqual(['ready', 'ready'])
  await commit()
  expect(await states()).toEqual(['moved', 'ready'])
  await target.admin.deleteTopic('orders')
  for (let polls = 0; polls < 2; polls++) expect(await states()).toEqual(['rewound', 'ready'])
  await commit()
  expect(await states()).toEqual(['moved', 'ready'])
})

test('a protected topic follows a lower retention only until it is promoted', async () => {
  const configs = { 'delete.protection': 'true', 'retention.ms': '9000000' }
  await using theirs = await smallCluster({ topics: { orders: { configs } } })
  await using ours = await smallCluster()
  const [source, target] = [theirs.client, ours.client]
  await startMove(source, target, { topics: [] })
  await source.admin.alterTopicConfigs('orders', { 'retention.ms': '5000000', 'delete.protection': 'false' })
  await source.admin.alterTopicConfigs('orders', { 'delete.protection': 'true' })
  expect(await copySettings({ source, target, topics })).toEqual([])
  await promoteWithoutSource(target, [])
  await expect(target.admin.alterTopicConfigs('orders', { 'retention.ms': '1' })).rejects.toThrow(
    'would remove records',
  )
})
