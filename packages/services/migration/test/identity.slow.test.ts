import { ZERO_UUID } from '@millrace/base'
import { expect, test } from 'vitest'
import {
  groupProgress,
  failBack,
  movedTopics,
  moveProgress,
  planMove,
  promote,
  promoteWithoutSource,
  startMove,
  verifyMove,
} from '../src/index.ts'
import { brokerSettings, SOURCE_OF_BROKER } from '../src/move/identity.ts'
import { besides, ORDERS, Sites, smallCluster } from './sites.ts'

const ALL = { topics: [], quietMs: 0 }

test('every command refuses a cluster other than the source, even before the first mirror and without topic IDs', async () => {
  await using right = await smallCluster({ topics: { orders: {} } })
  await using other = await smallCluster({ topics: { orders: {} } })
  await using cluster = await besides(right)
  const [source, target] = [other.client, cluster.client]
  const { clusterId } = await right.client.admin.describeCluster()
  await expect.poll(async () => (await brokerSettings(target)).get(1)?.get(SOURCE_OF_BROKER)).toBe(clusterId)
  const ofBroker = `but broker 1 copies from cluster ${clusterId}`
  expect((await planMove(source, target, ALL)).notes).toContainEqual(
    expect.objectContaining({ kind: 'blocks', message: expect.stringContaining(ofBroker) }),
  )
  await expect(startMove(source, target, ALL)).rejects.toThrow(ofBroker)
  expect(await movedTopics(target)).toEqual([])

  await startMove(right.client, target, ALL)
  await target.admin.alterTopicConfigs('orders', { 'mirror.source': `${ZERO_UUID}:orders` })
  await source.admin.groups.alterOffsets('strangers', [{ ...ORDERS, offset: 0 }])
  const refusal = expect.stringContaining(`it is a copy from cluster ${clusterId}, but --from names cluster`)
  expect(await moveProgress(source, target)).toMatchObject([{ problems: [refusal] }])
  expect(await promote(source, target, ALL)).toMatchObject({ promoted: [], problems: [refusal] })
  await promoteWithoutSource(target, [])
  await cluster.send('orders', [{ value: 'new' }])
  const topics = await movedTopics(target)
  expect(await groupProgress(source, target, topics)).toEqual([])
  expect((await verifyMove({ source, target }, topics).next()).value).toMatchObject({ difference: refusal })
  expect(await failBack({ source, target }, topics, ALL)).toMatchObject({ records: 0, problems: [refusal] })
})

test("a group's offsets for a recreated source topic are ignored", async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.write('both', 'a=1')
  await sites.link('promoted')
  await source.admin.deleteTopic('orders')
  await source.admin.createTopic({ name: 'orders' })
  await source.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 0 }])
  expect(await groupProgress(source, target, await movedTopics(target))).toEqual([])
})
