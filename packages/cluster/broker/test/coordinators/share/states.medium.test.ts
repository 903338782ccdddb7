import { ErrorCode, SHARE_STATE_TOPIC } from '@millrace/base'
import { expect, test } from 'vitest'
import type { SharePartitionKey, ShareStates, StateCallback } from '../../../src/index.ts'
import { VirtualCluster } from '../../virtual-cluster.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode

/**
 * Starts three brokers. Broker 1 leads topic `t` and sends the requests, broker 2 is the share coordinator, and broker
 * 3 follows broker 2.
 */
async function setUp(seed: string) {
  const cluster = new VirtualCluster(seed, 3)
  await cluster.topic(SHARE_STATE_TOPIC, [[2, 3]])
  await cluster.topic('t', [[1]])
  const key: SharePartitionKey = { groupId: 'a:b', topicId: cluster.named(1, 't').topicId, partition: 0 }
  const states = cluster.broker(1).context.shareStates
  const ask = <T>(call: (done: StateCallback<T>) => void) =>
    cluster.answer<{ error: ErrorCode; state: T | null }>((answered) =>
      call((error, state) => answered({ error, state })),
    )
  const summary = () => ask<Summary>((done) => states.summary(key, done))
  await ask((done) => states.create(key, 0, done))
  const stateEpoch = (await summary()).state?.stateEpoch ?? -1
  const write = (startOffset: number, done: StateCallback): void =>
    states.write(key, { stateEpoch, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, batches: [] }, done)
  const moveTo = async (leader: number): Promise<void> => {
    cluster.controller.force(SHARE_STATE_TOPIC, { leader })
    await cluster.pass(1000)
  }
  return { cluster, key, states, ask, summary, write, moveTo }
}

type Summary = NonNullable<Parameters<Parameters<ShareStates['summary']>[1]>[1]>

test('a committed state survives the loss of its coordinator', async () => {
  const { cluster, ask, summary, write } = await setUp('failover')
  expect((await ask((done) => write(7, done))).error).toBe(NONE)
  cluster.kill(2)
  await cluster.pass(1000)
  expect(await summary()).toMatchObject({ error: NONE, state: { startOffset: 7, leaderEpoch: 0 } })
})

test('a write is not confirmed before the followers have it', async () => {
  const { cluster, write } = await setUp('uncommitted')
  cluster.links('cut', 'b3', ['b1', 'b2'])
  const errors: ErrorCode[] = []
  write(7, (error) => errors.push(error))
  await cluster.pass(200)
  expect(errors).toEqual([])
  cluster.links('heal', 'b3', ['b1', 'b2'])
  await cluster.until(() => errors.length > 0)
  expect(errors).toHaveLength(1)
})

test('the operations of one turn are applied in order, in few record batches', async () => {
  const { cluster, ask, summary, write } = await setUp('batched')
  const before = cluster.broker(2).status().counters.leaderAppends
  for (let offset = 1; offset < 40; offset++) write(offset, () => {})
  await ask((done) => write(40, done))
  expect((await summary()).state?.startOffset).toBe(40)
  expect(cluster.broker(2).status().counters.leaderAppends - before).toBeLessThanOrEqual(3)
})

test('a write that was sent to an earlier epoch of the coordinator is rejected, because later ones may have overtaken it', async () => {
  const { cluster, ask, summary, write, moveTo } = await setUp('overtaken')
  cluster.links('cut', 'c0', ['b1'])
  await moveTo(3)
  await moveTo(2)
  expect((await ask((done) => write(7, done))).error).toBe(COORDINATOR_NOT_AVAILABLE)
  cluster.links('heal', 'c0', ['b1'])
  await cluster.pass(10_000)
  expect((await summary()).state?.startOffset).toBe(0)
})

test('deleting a topic deletes its states', async () => {
  const { cluster, summary } = await setUp('deleted')
  cluster.controller.deleteTopic('t')
  await cluster.pass(500)
  expect((await summary()).error).toBe(UNKNOWN_TOPIC_OR_PARTITION)
})
