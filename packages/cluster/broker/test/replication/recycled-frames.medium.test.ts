import { isRecyclable, overrideLimits } from '@millrace/base'
import { crcMatches } from '@millrace/records'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { FollowerStream } from '../../src/replication/follower-stream.ts'
import { batchOf, SETTINGS } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

beforeEach(() => {
  const limits = overrideLimits({ ioWindowBytes: 4096, largeAppendBytes: 2000, delayedBytesPerLog: 1 })
  return () => limits[Symbol.dispose]()
})
afterEach(() => vi.restoreAllMocks())

/**
 * Starts a cluster whose follower takes a second to sync partition 0. When the follower releases a frame's buffer for
 * reuse, the simulated network overwrites it. A premature release thus corrupts the batches that are waiting for the
 * disk.
 */
async function started() {
  const cluster = new VirtualCluster('frames', 2, new Map(), { ...SETTINGS, replicaLagTimeMaxMs: 30_000 })
  const brokers = [1, 2]
  await cluster.topic('t', [brokers, brokers])
  for (const partition of [0, 1]) await cluster.produce(1, 't', partition)
  cluster.setPersistentFault(2, { affects: (path) => path.includes('/t-0/'), extraUs: 1_000_000 })
  const received = vi.spyOn(FollowerStream.prototype as unknown as { received(frame: Uint8Array): void }, 'received')
  const { log } = cluster.named(2, 't')
  const append = log.append.bind(log)
  let intactCount = 0
  log.append = (batches, ...rest) => {
    intactCount += batches.filter((batch) => crcMatches(batch, 0)).length
    return append(batches, ...rest)
  }
  /** Sends one replication frame, in which partition N has a batch of `sizes[N]` bytes. */
  const send = (...sizes: number[]): Promise<void> => {
    for (const [partition, size] of sizes.entries())
      cluster.named(1, 't', partition).produced.append(batchOf(['x'.repeat(size)]), 1, () => undefined)
    return cluster.pass(20)
  }
  const heldFrames = (): number => received.mock.calls.filter(([frame]) => isRecyclable(frame)).length
  return { cluster, send, heldFrames, intactBatches: () => intactCount }
}

it('a follower recycles each frame that has waited for the disk as soon as its batches are written', async () => {
  const { cluster, send, heldFrames, intactBatches } = await started()
  for (let count = 0; count < 5; count++) await send(5000)
  expect([heldFrames(), intactBatches()]).toEqual([3, 2])
  await cluster.pass(1200)
  expect([heldFrames(), intactBatches()]).toEqual([2, 3])
  await cluster.pass(5000)
  expect([heldFrames(), intactBatches()]).toEqual([0, 5])
})

it('small batches that wait for the disk do not keep the traffic of other partitions in memory', async () => {
  const { cluster, send, heldFrames, intactBatches } = await started()
  for (let count = 0; count < 3; count++) await send(5000)
  for (let count = 0; count < 30; count++) await send(10, 1800)
  expect([cluster.named(2, 't', 1).log.endOffset, heldFrames()]).toEqual([31, 1])
  await cluster.pass(8000)
  expect([heldFrames(), intactBatches()]).toEqual([0, 33])
})

it('small frames that wait for the disk do not keep the buffer that they share in memory', async () => {
  const { cluster, send, heldFrames, intactBatches } = await started()
  for (let count = 0; count < 3; count++) await send(5000)
  for (let count = 0; count < 3; count++) await send(2500)
  expect(heldFrames()).toBe(1)
  await cluster.pass(8000)
  expect([heldFrames(), intactBatches()]).toEqual([0, 6])
})

it.each([0, 1200, 2400])('what a follower has acknowledged survives a power cut after %i ms', async (ms) => {
  const { cluster, send } = await started()
  for (const size of [10, 5000, 5000, 10, 5000, 10]) await send(size, 1800)
  await cluster.pass(ms)
  const committed = [0, 1].map((partition) => cluster.named(1, 't', partition).machine.highWatermark)
  cluster.hardware(2).kill(true)
  cluster.kill(2)
  cluster.links('cut', 'b2', ['b1'])
  cluster.setPersistentFault(2, null)
  cluster.start(2)
  await cluster.pass(3000)
  for (const [partition, end] of committed.entries()) {
    const { log } = cluster.named(2, 't', partition)
    expect([log.quarantined, end > 1, log.endOffset >= end]).toEqual([null, true, true])
  }
})
