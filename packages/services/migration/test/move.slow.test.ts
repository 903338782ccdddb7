import { expect, test } from 'vitest'
import { movedTopics, moveProgress, promote, promoteWithoutSource, startMove, verifyMove } from '../src/index.ts'
import { besides, smallCluster } from './sites.ts'

test('a topic comes over with its offsets, and clients can write once it was promoted', async () => {
  await using source = await smallCluster()
  await using target = await besides(source)
  await source.client.admin.createTopic({ name: 'orders', partitions: 2, configs: { 'retention.ms': '86400000' } })
  await source.send(
    'orders',
    Array.from({ length: 100 }, (_, at) => ({ value: `order ${at}`, partition: at % 2 })),
  )
  await source.client.admin.deleteRecords('orders', 1, 10)
  await source.client.admin.groups.alterOffsets('billing', [
    { topic: 'orders', partition: 0, offset: 30, metadata: 'm' },
  ])

  const started = await startMove(source.client, target.client, { topics: ['ord*'] })
  expect(started).toEqual({ created: ['orders'], known: [], refused: [] })
  await expect.poll(() => moveProgress(source.client, target.client)).toMatchObject([{ name: 'orders', missing: 0 }])
  const topicPartitions = [0, 1].map((partition) => ({ topic: 'orders', partition }))
  await expect.poll(() => target.client.admin.partitionOffsets(topicPartitions, 'earliest')).toEqual([0, 10])

  const waiting = target.client.producer().send({ topic: 'orders', value: 'new', partition: 0 })
  expect(await promote(source.client, target.client, { topics: [], quietMs: 100 })).toEqual({
    problems: [],
    promoted: ['orders'],
    groups: ['billing'],
    note: null,
  })
  expect(await waiting).toMatchObject({ offset: 50 })
  expect(await target.client.admin.groups.offsets('billing')).toMatchObject([
    { partition: 0, offset: 30, metadata: 'm' },
  ])
})

test('a topic whose source has got more partitions is not promoted without them', async () => {
  await using source = await smallCluster()
  await using target = await smallCluster()
  await source.client.admin.createTopic({ name: 'orders' })
  await startMove(source.client, target.client, { topics: [] })
  await source.client.admin.createPartitions('orders', 2)
  await source.send('orders', [{ value: 'new', partition: 1 }])
  expect(await moveProgress(source.client, target.client)).toMatchObject([{ name: 'orders', missing: null }])
  expect(await promote(source.client, target.client, { topics: [], quietMs: 0 })).toMatchObject({
    problems: [expect.stringMatching(/^orders-1/)],
    promoted: [],
  })
})

test('a promotion without the source ends the copied transactions only, also after an attempt that was cut off', async () => {
  await using source = await smallCluster()
  await using target = await besides(source)
  await source.client.admin.createTopic({ name: 'orders' })
  await startMove(source.client, target.client, { topics: [] })
  const ended = Promise.withResolvers<void>()
  const left = source.client.producer({ transactionalId: 'left' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'never committed' })
    await ended.promise
  })
  const { admin } = target.client
  const topicPartitions = [{ topic: 'orders', partition: 0 }]
  await expect.poll(() => admin.partitionOffsets(topicPartitions, 'latest')).toEqual([1])
  await admin.alterTopicConfigs('orders', { 'mirror.promoted': 'true' })

  await target.client.producer({ transactionalId: 'new' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'new' })
    await promoteWithoutSource(target.client, ['orders'])
    expect(await admin.transactions.openIn(topicPartitions)).toMatchObject([{ transactionalId: 'new' }])
  })
  await expect.poll(() => admin.partitionOffsets(topicPartitions, 'last-stable')).toEqual([4])
  ended.resolve()
  await left
})

test('a copy that somebody gave more partitions than its source has can be promoted, and a trial changes nothing', async () => {
  await using source = await smallCluster()
  await using target = await smallCluster()
  await source.client.admin.createTopic({ name: 'orders' })
  await startMove(source.client, target.client, { topics: [] })
  await target.client.admin.createPartitions('orders', 2)
  await source.client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
  await promote(source.client, target.client, { topics: [], quietMs: 0, isDryRun: true })
  expect(await target.client.admin.groups.list()).toEqual([])
  expect(await promote(source.client, target.client, { topics: [], quietMs: 0 })).toMatchObject({
    problems: [],
    promoted: ['orders'],
  })
})

test('a topic that was deleted at the source does not end the comparison of the others', async () => {
  await using source = await smallCluster()
  await using target = await smallCluster()
  await source.client.admin.createTopics([{ name: 'a' }, { name: 'b' }])
  await startMove(source.client, target.client, { topics: [] })
  await source.client.admin.deleteTopic('a')
  const found: unknown[] = []
  const topics = await movedTopics(target.client)
  for await (const { topic, difference } of verifyMove({ source: source.client, target: target.client }, topics))
    found.push([topic, difference])
  expect(found).toEqual([
    ['a', expect.stringMatching(/^it cannot be compared: /)],
    ['b', null],
  ])
})
