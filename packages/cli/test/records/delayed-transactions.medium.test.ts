import { ErrorCode, limitState } from '@millrace/base'
import { createClient } from '@millrace/client'
import { AddPartitionsToTxnApi, EndTxnApi, InitProducerIdApi, ProduceApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, it } from 'vitest'
import { withMaxVersion } from '../../../sdk/client/src/cluster/api-versions.ts'

const { NONE, NOT_ENOUGH_REPLICAS } = ErrorCode
const WAIT = { timeout: 30_000, interval: 5 }

const cluster = await createTestCluster({ nodes: 1, properties: { 'transaction.state.log.num.partitions': '1' } })
afterAll(() => cluster.close())

const { admin } = cluster.client
const rejected = (): number | undefined =>
  cluster
    .node(1)
    .broker?.stateReports()
    .find(({ kind }) => kind === 'producers')?.rejected

/** Starts a producer that keeps its epoch across transactions, as KafkaJS and librdkafka do. */
async function startProducer(transactionalId: string) {
  await admin.transactions.fenceProducers([transactionalId])
  const { topicId } = await cluster.client.metadata('t')
  const init = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 }
  const { producerId, producerEpoch } = await admin['calls'].run({}, (call) => call.sendToAny(InitProducerIdApi, init))
  const begin = async (): Promise<number | undefined> => {
    const response = await admin['calls'].run({}, (call) =>
      call.sendToAny(withMaxVersion(3, AddPartitionsToTxnApi), {
        transactions: [],
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [{ name: 't', partitions: [0] }],
      }),
    )
    return response.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode
  }
  const send = async (value: string): Promise<number | undefined> => {
    // The leader and the coordinator usually have separate connections.
    await using leader = createClient(cluster.connection)
    const record = { timestamp: cluster.now(), key: null, value: Buffer.from(value) }
    const records = encodeBatch([record], { producerId, producerEpoch, baseSequence: 0, transactional: true })
    const topicData = [{ name: 't', topicId, partitionData: [{ index: 0, records }] }]
    const { responses } = await leader.admin['calls'].run({}, (call) =>
      call.sendToAny(withMaxVersion(7, ProduceApi), { transactionalId, acks: -1, timeoutMs: 30_000, topicData }),
    )
    return responses[0]?.partitionResponses[0]?.errorCode
  }
  const end = (committed: boolean): Promise<unknown> =>
    admin['calls'].run({}, (call) =>
      call.sendToAny(withMaxVersion(3, EndTxnApi), { transactionalId, producerId, producerEpoch, committed }),
    )
  return { begin: () => expect.poll(begin, WAIT).toBe(NONE), send, end }
}

it('a refused batch of an aborted transaction is not committed with the next one', async () => {
  await admin.createTopic({ name: 't', partitions: 1 })
  const producer = await startProducer('shop')
  using _ = limitState(undefined, { producers: 200 })
  await producer.begin()
  const delayed = producer.send('aborted')
  await expect.poll(rejected, WAIT).toBe(1)
  await producer.end(false)
  await producer.begin()
  const error = await delayed
  expect(await producer.send('committed')).toBe(NONE)
  await producer.end(true)
  expect(await cluster.records('t', { count: 1 })).toMatchObject([{ value: 'committed' }])
  expect(error).toBe(NOT_ENOUGH_REPLICAS)
})
