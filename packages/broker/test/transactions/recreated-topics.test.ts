import { ErrorCode, type Reply, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import { mirrorSourceText } from '@millrace/settings'
import type { InitProducerIdAnswer, TransactionRequest } from '@millrace/transactions'
import { expect, test } from 'vitest'
import { batchOf } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const transactionalId = 'x'

/** Broker 1 coordinates a producer, and `leader` leads the topic `t`. */
async function producerIn(cluster: VirtualCluster, leader: number) {
  await cluster.topic(TRANSACTION_STATE_TOPIC, [[1]])
  await cluster.topic('t', [[leader]])
  const { transactions } = cluster.broker(1).context
  const ask = (request: (reply: Reply<InitProducerIdAnswer>) => TransactionRequest) =>
    cluster.answer<InitProducerIdAnswer>((answered) =>
      transactions.ask({
        transactionalId,
        request,
        answered,
        failed: (error) => answered({ error, producerId: -1, producerEpoch: -1 }),
      }),
    )
  const nobody = { producerId: -1, producerEpoch: -1 }
  const init = () => ask((reply) => ({ kind: 'initProducer', transactionalId, ...nobody, timeoutMs: 60_000, reply }))
  await init()
  await cluster.pass(500)
  const { producerId, producerEpoch } = await init()
  const batch = batchOf(['a'], undefined, { producerId, producerEpoch, baseSequence: 0, transactional: true })
  const end = { transactionalId, producerId, producerEpoch, commit: true, raisesEpoch: true }
  return {
    write: (broker: number) =>
      cluster.answer<ErrorCode>((answered) =>
        cluster.named(broker, 't').transactions.append(batch, -1, answered, { transactionalId, raisesEpoch: true }),
      ),
    commit: async () => (await ask((reply) => ({ kind: 'endTransaction', ...end, reply }))).error,
    view: () => transactions.view(transactionalId),
  }
}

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
