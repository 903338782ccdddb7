import { ErrorCode } from '@millrace/base'
import { mirrorSourceText } from '@millrace/settings'
import { expect, test } from 'vitest'
import { VirtualCluster } from '../virtual-cluster.ts'
import { producerIn } from './virtual-producer.ts'

test('no transaction begins in a topic while its coordinator knows only the deleted one of that name', async () => {
  const cluster = new VirtualCluster('late coordinator', 2)
  const producer = await producerIn(cluster, 1)
  cluster.links('cut', 'c0', ['b1'])
  cluster.controller.deleteTopic('t')
  cluster.controller.createTopic('t', [[2]])
  await cluster.pass(300)
  expect(await producer.write(2)).toBe(ErrorCode.NOT_ENOUGH_REPLICAS)
  cluster.links('heal', 'c0', ['b1'])
  await cluster.pass(5000)
  expect(await producer.write(2)).toBe(ErrorCode.NONE)
  expect(await producer.commit()).toBe(ErrorCode.NONE)
  await cluster.pass(500)
  expect(producer.view()).toMatchObject({ state: 'CompleteCommit' })
  expect(cluster.named(2, 't').producers.firstOpenOffset).toBe(Infinity)
})

test('a marker is not written into the deleted topic of its name', async () => {
  const cluster = new VirtualCluster('late leader', 2)
  const producer = await producerIn(cluster, 2)
  expect(await producer.write(2)).toBe(ErrorCode.NONE)
  cluster.links('cut', 'c0', ['b2'])
  cluster.controller.deleteTopic('t')
  cluster.controller.createTopic('t', [[2]])
  await cluster.pass(300)
  expect(await producer.commit()).toBe(ErrorCode.NONE)
  await cluster.pass(300)
  expect(producer.view()).toMatchObject({ state: 'PrepareCommit' })
  cluster.links('heal', 'c0', ['b2'])
  await cluster.pass(5000)
  expect(producer.view()).toMatchObject({ state: 'CompleteCommit' })
})

test('a transaction ends although its topic was deleted and is now a copy from another cluster', async () => {
  const cluster = new VirtualCluster('copy', 2)
  const producer = await producerIn(cluster, 2)
  expect(await producer.write(2)).toBe(ErrorCode.NONE)
  const topicId = cluster.named(2, 't').topicId
  cluster.controller.deleteTopic('t')
  cluster.controller.createTopic('t', [[2]], { 'mirror.source': mirrorSourceText({ topicId, topic: 't' }) })
  await cluster.pass(300)
  expect(await producer.commit()).toBe(ErrorCode.NONE)
  await cluster.pass(1000)
  expect(producer.view()).toMatchObject({ state: 'CompleteCommit' })
  expect(cluster.named(2, 't').log.endOffset).toBe(0)
})
