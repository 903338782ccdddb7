import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { batchOf } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

async function newProducerId(cluster: VirtualCluster, brokerId: number): Promise<number> {
  const { producerIds } = cluster.broker(brokerId).context
  for (;;) {
    const id = producerIds.take()
    if (id !== null) return id
    await cluster.pass(100)
  }
}

/**
 * Simulates restoring the controller from a backup taken before any producer ID was allocated, then starts these
 * brokers.
 */
async function restore(cluster: VirtualCluster, ...brokerIds: readonly number[]): Promise<void> {
  Object.assign(cluster.controller.image, { nextProducerId: 0 })
  for (const id of brokerIds) cluster.start(id)
  await cluster.pass(5000)
}

test('the batch of a new producer is written after the controllers have forgotten a block of ids', async () => {
  const cluster = new VirtualCluster('restored', 1)
  await cluster.topic('t', [[1]])
  const produce = async (value: string): Promise<ErrorCode> => {
    const producer = { producerId: await newProducerId(cluster, 1), producerEpoch: 0, baseSequence: 0 }
    return cluster.answer((answered) =>
      cluster.named(1, 't').produced.append(batchOf([value], undefined, producer), -1, answered),
    )
  }
  expect(await produce('a')).toBe(ErrorCode.NONE)
  await cluster.stop(1)
  await restore(cluster, 1)
  expect(await produce('b')).toBe(ErrorCode.NONE)
  expect(cluster.named(1, 't').log.endOffset).toBe(2)
})

test("a broker that missed another broker's latest ID blocks assigns none of their IDs", async () => {
  const cluster = new VirtualCluster('missed', 2)
  await cluster.topic('t', [[1, 2]])
  await newProducerId(cluster, 2)
  await cluster.stop(1)
  await cluster.stop(2)
  cluster.start(2)
  await cluster.pass(5000)
  const last = await newProducerId(cluster, 2)
  await cluster.stop(2)
  await restore(cluster, 1)
  expect(await newProducerId(cluster, 1)).toBeGreaterThan(last)
})

test('a restart skips no ids while the controllers know all of them', async () => {
  const cluster = new VirtualCluster('restarted', 1)
  await cluster.topic('t', [[1]])
  await newProducerId(cluster, 1)
  await cluster.stop(1)
  cluster.start(1)
  await cluster.pass(5000)
  expect(await newProducerId(cluster, 1)).toBe(1000)
})
