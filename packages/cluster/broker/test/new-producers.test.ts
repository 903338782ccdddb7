// Tests idempotent producers for which a partition has no state yet.
import { ErrorCode } from '@millrace/base'
import { mirrorSourceText } from '@millrace/settings'
import { describe, expect, it } from 'vitest'
import type { BrokerReplica } from '../src/replicas/replica.ts'
import { ReplicaProducers } from '../src/replicas/replica-producers.ts'
import { batchOf, Cluster, eventually, type TestBroker } from './cluster.ts'

const { NONE, NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER } = ErrorCode

/** Sends a batch for each sequence number, one after the other. */
async function send(broker: TestBroker, sequences: readonly number[], producerId = 7): Promise<ErrorCode[]> {
  const errors: ErrorCode[] = []
  for (const baseSequence of sequences) {
    const batch = batchOf([`${producerId}/${baseSequence}`], undefined, { producerId, producerEpoch: 0, baseSequence })
    errors.push((await broker.append('t', batch)).error)
  }
  return errors
}

describe.each([
  ['new', 0],
  ['from a deleted topic or another cluster', 500],
])('the second batch of a producer that is %s does not overtake the first', (_, first) => {
  const second = first + 1

  it('if that came while the log was being created', async () => {
    await using cluster = await Cluster.started('being created', 1)
    const broker = cluster.broker(1)
    const held: (() => void)[] = []
    broker.faults.held = held
    cluster.controller.createTopic('t', [[1]])
    await eventually(() => expect(broker.running.context.image.topicByName('t')).not.toBe(null))
    expect(await send(broker, [first])).toEqual([NOT_LEADER_OR_FOLLOWER])
    broker.faults.held = null
    for (const run of held) run()
    await eventually(async () => expect(await send(broker, [0], 9)).toEqual([NONE]))
    expect(await send(broker, [second, second + 1])).toEqual([NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER])
    expect(await send(broker, [first])).toEqual([first === 0 ? NONE : NOT_ENOUGH_REPLICAS])
    expect(await send(broker, [first, second])).toEqual([NONE, NONE])
    expect(await broker.read('t')).toEqual(['9/0', `7/${first}`, `7/${second}`])
  })

  it('if that came before the copy was promoted', async () => {
    await using cluster = await Cluster.started('promoted', 1)
    const broker = cluster.broker(1)
    const source = mirrorSourceText({ topicId: await cluster.topic('source', [1]), topic: 'source' })
    await cluster.topic('t', [1], { 'mirror.source': source })
    expect(await send(broker, [first])).toEqual([NOT_ENOUGH_REPLICAS])
    cluster.controller.commit([
      { name: 'config', value: { resourceKind: 2, resourceName: 't', name: 'mirror.promoted', value: 'true' } },
    ])
    await eventually(() => expect(broker.replica('t').copied.source).toBe(null))
    expect(await send(broker, [second, second])).toEqual([OUT_OF_ORDER_SEQUENCE_NUMBER, OUT_OF_ORDER_SEQUENCE_NUMBER])
    expect(await send(broker, [first, second])).toEqual([NONE, NONE])
    expect(await broker.read('t')).toEqual([`7/${first}`, `7/${second}`])
  })
})

it('a producer that has expired goes on at once, and after a restart with its retry', async () => {
  await using cluster = await Cluster.started('expired', 1)
  await cluster.topic('t', [1])
  const broker = cluster.broker(1)
  for (const producerId of [6, 7]) await send(broker, [0], producerId)
  const replica = broker.replica('t') as BrokerReplica
  for (const nowMs of [0, 2000]) replica.expireProducers(nowMs, 1000)
  expect(await send(broker, [1], 6)).toEqual([NONE])
  expect(await send(broker, [1], 8)).toEqual([NOT_ENOUGH_REPLICAS])
  await broker.stop()
  await broker.start()
  await eventually(async () => expect(await send(broker, [1])).toEqual([NONE]))
})

it('a second batch does not overtake the first in a replica that was copied from the middle of the log', () => {
  const producers = new ReplicaProducers()
  producers.load(null, 100)
  const second = batchOf(['b'], undefined, { producerId: 7, producerEpoch: 0, baseSequence: 1 })
  expect(producers.check(second, 'client')).toMatchObject({ error: NOT_ENOUGH_REPLICAS })
})
