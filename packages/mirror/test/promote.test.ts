import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { groupProgress, movedTopics, moveProgress, promote, startMove } from '../src/index.ts'
import { before, besides, ORDERS, Sites } from './sites.ts'

const AT_ONCE = { topics: [], quietMs: 0 }

test('a source whose topic is not the copied one gives neither a promotion nor its offsets', async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.link('copied')
  await source.admin.deleteTopic('orders')
  expect((await promote(source, target, AT_ONCE)).problems).toEqual([
    'orders: the source has no topic orders: it was deleted, or --from names another cluster',
  ])
  await source.admin.createTopic({ name: 'orders' })
  await source.admin.groups.alterOffsets('strangers', [{ ...ORDERS, offset: 0 }])
  const problems = [expect.stringContaining('is not the one that was copied')]
  expect(await promote(source, target, AT_ONCE)).toMatchObject({ problems, promoted: [] })
  expect(await moveProgress(source, target)).toMatchObject([{ missing: null, problems }])
  expect(await target.admin.groups.list()).toEqual([])
})

test('a copy is not promoted if the source has replaced its last records by as many others', async () => {
  await using sites = await Sites.create()
  await sites.write('source', 'a=1', 'b=new')
  await sites.write('target', 'a=1', 'b=lost')
  await sites.link('copied')
  expect((await promote(sites.source, sites.target, AT_ONCE)).problems).toEqual([
    'orders-0: the source has other records than the copy: delete the copy, and begin anew',
  ])
})

test('a record that the source gets while the offsets of groups are copied prevents the promotion', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  const { admin } = sites.source
  const list: typeof admin.groups.list = async (options) => {
    await sites.write('source', 'late=1')
    return admin.groups.list(options)
  }
  const groups = { value: Object.create(admin.groups, { list: { value: list } }) as object }
  const source = Object.create(sites.source, { admin: { value: Object.create(admin, { groups }) } }) as Sites['source']
  expect((await promote(source, sites.target, AT_ONCE)).problems).toEqual([
    'orders-0: a producer still writes to the source',
  ])
})

test('a promotion creates the partitions that the source has just got', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  await sites.source.admin.createPartitions('orders', 3)
  await expect.poll(async () => (await promote(sites.source, sites.target, AT_ONCE)).promoted).toEqual(['orders'])
  expect(await movedTopics(sites.target)).toMatchObject([{ partitions: 3 }])
})

test('a group is ready when it has no members at the source and its last offsets are here', async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.write('both', 'a=1', 'b=2', 'c=3')
  await sites.link('copied')
  const states = async (): Promise<string[]> =>
    (await groupProgress(source, target, await movedTopics(target))).map(({ group, state }) => `${group}: ${state}`)
  await source.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 1 }])
  expect(await states()).toEqual(['billing: copying'])
  await target.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 1 }])
  expect(await states()).toEqual(['billing: ready'])
  for await (const _ of target.consumer({ group: 'billing', topics: ['orders'] })) break
  expect(await states()).toEqual(['billing: moved'])
  for await (const _ of source.consumer({ group: 'billing', topics: ['orders'] })) {
    expect(await states()).toEqual(['billing: at the source'])
    break
  }
  await source.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 3 }])
  expect(await states()).toEqual(['billing: further at the source'])
})

test('a copy that a second command creates at the same moment is not refused', async () => {
  await using source = await createTestCluster({ topics: { orders: {} } })
  await using target = await createTestCluster()
  const late = before(target.client, 'createTopics', () => startMove(source.client, target.client, { topics: [] }))
  expect(await startMove(source.client, late, { topics: [] })).toMatchObject({ known: ['orders'], refused: [] })
})

test('a start refuses names that stand for no topic, and topics of that name that are no copies', async () => {
  await using source = await createTestCluster({ topics: { orders: {}, prices: {} } })
  await using target = await createTestCluster({ topics: { prices: {} } })
  expect(await startMove(source.client, target.client, { topics: ['orders', 'prices', 'paymnts*'] })).toMatchObject({
    created: ['orders'],
    refused: [
      { topic: 'paymnts*', problem: expect.stringContaining('no such topic') },
      { topic: 'prices', problem: expect.stringContaining('another topic with this name') },
    ],
  })
})

test('a broker that is down at the start does not cost the copies a replica', async () => {
  await using source = await createTestCluster({ nodes: 3 })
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
