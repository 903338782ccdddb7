// Tests a producer that misses a response and retries its batch after the topic has been deleted and undeleted.
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { decode } from '@millrace/codec'
import { encodeRequest, ProduceApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { RARE_POINTS, Site, TIERED, upload, valuesOf } from '../restore-site.ts'

const POLL = { timeout: 40_000, interval: 50 }
const RESPONSE_HEADER_BYTES = 9

async function leaderOf({ client }: TestCluster): Promise<number> {
  return (await client.admin.describeTopic('orders')).partitions[0]?.leader ?? -1
}

/** Sends the batch with this sequence number until it is acknowledged, and resolves with its offset. */
async function produce(cluster: TestCluster, baseSequence: number): Promise<number | undefined> {
  const record = { timestamp: Date.now(), key: null, value: Buffer.from(`s${baseSequence}`) }
  const records = encodeBatch([record], { producerId: 4711, producerEpoch: 0, baseSequence })
  const topicData = [{ name: 'orders', topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }]
  const request = { transactionalId: null, acks: -1, timeoutMs: POLL.timeout, topicData }
  let offset: number | undefined
  const attempt = async () => {
    const socket = connect(Number(cluster.bootstrap[(await leaderOf(cluster)) - 1]?.split(':')[1]), '127.0.0.1')
    socket.write(Buffer.concat(encodeRequest(ProduceApi, 9, 1, 'retrier', request)))
    const [bytes] = (await once(socket, 'data').finally(() => socket.destroy())) as [Buffer]
    const { responses } = decode(ProduceApi.response, 9, bytes.subarray(RESPONSE_HEADER_BYTES))
    const result = responses[0]?.partitionResponses[0]
    offset = result?.baseOffset
    return result?.errorCode
  }
  await expect.poll(attempt, POLL).toBe(ErrorCode.NONE)
  return offset
}

async function withTieredBatch(nodes: number, site = new Site()): Promise<TestCluster> {
  const topics = { orders: { partitions: 1, replicationFactor: nodes, configs: TIERED } }
  const cluster = await site.cluster({ nodes, topics, properties: RARE_POINTS })
  await produce(cluster, 0)
  await upload(cluster, 'orders', ['other'])
  return cluster
}

it.each(['the remote tier', 'a pack'])('the next leader too detects retries if the log ends in %s', async (end) => {
  const cluster = await withTieredBatch(3)
  const { admin } = cluster.client
  if (end === 'a pack') await admin.alterTopicConfigs('orders', { 'remote.log.copy.disable': 'true' })
  await produce(cluster, 1)
  await (end === 'a pack' ? cluster.send('orders', [{ value: 'last' }]) : upload(cluster, 'orders', ['last']))
  await admin.backUpAndDeleteTopic('orders')
  await admin.undeleteTopic('orders')
  expect([await produce(cluster, 0), await produce(cluster, 1)]).toEqual([0, 2])
  await cluster.stop(await leaderOf(cluster))
  expect([await produce(cluster, 0), await produce(cluster, 1), await produce(cluster, 2)]).toEqual([0, 2, 4])
  expect(await valuesOf(cluster, 'orders')).toEqual(['s0', 'other', 's1', 'last', 's2'])
})

it('the only replica detects the retry after a restart', async () => {
  const cluster = await withTieredBatch(1)
  await cluster.client.admin.backUpAndDeleteTopic('orders')
  await cluster.client.admin.undeleteTopic('orders')
  cluster.kill(1)
  await cluster.start(1)
  expect(await produce(cluster, 0)).toBe(0)
})

it('a corrupt segment does not prevent the undelete', async () => {
  const site = new Site()
  const cluster = await withTieredBatch(1, site)
  await cluster.client.admin.backUpAndDeleteTopic('orders')
  const segment = site.files('topics/orders*/0/segments/*')[0] as string
  writeFileSync(segment, readFileSync(segment).fill(0xff, 0, 8))
  await cluster.client.admin.undeleteTopic('orders')
  expect(await produce(cluster, 1)).toBe(2)
})
