import { ErrorCode, overrideLimits } from '@millrace/base'
import { setBaseOffset } from '@millrace/records'
import { beforeEach, describe, expect, it } from 'vitest'
import { batchOf } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const SLOW_SEGMENTS = { affects: (path: string) => path.includes('/t-0/'), extraUs: 100_000 }

beforeEach(() => {
  const limits = overrideLimits({ ioWindowBytes: 4096, largeAppendBytes: 2000, delayedBytesPerLog: 1 })
  return () => limits[Symbol.dispose]()
})

/**
 * Starts a cluster whose last broker syncs partition 0 slowly. `offsets` collects the offsets of acknowledged batches.
 */
async function started(brokers: readonly number[]) {
  const cluster = new VirtualCluster('admitted', brokers.length)
  await cluster.topic('t', [brokers, brokers])
  for (const partition of [0, 1]) await cluster.produce(1, 't', partition)
  cluster.setPersistentFault(brokers.length, SLOW_SEGMENTS)
  const leader = cluster.named(1, 't')
  const offsets: number[] = []
  const send = (...sequences: number[]): void => {
    for (const baseSequence of sequences) {
      const batch = batchOf(['x'.repeat(4000)], undefined, { producerId: 7, producerEpoch: 0, baseSequence })
      leader.produced.append(batch, -1, (_, offset) => offsets.push(offset))
    }
  }
  return { cluster, leader, offsets, send }
}

describe('while a log admits only some of its staged batches', () => {
  it('retries of written and of waiting batches get their first offsets', async () => {
    const { cluster, leader, offsets, send } = await started([1])
    send(0, 1, 2, 3, 4)
    await cluster.pass(50)
    expect(leader.log.endOffset).toBe(3)
    send(0, 1, 2, 3, 4)
    await cluster.pass(1000)
    expect([offsets.sort((a, b) => a - b), leader.log.endOffset]).toEqual([[1, 1, 2, 2, 3, 3, 4, 4, 5, 5], 6])
  })

  it('a request does not wait for batches that were staged after its own', async () => {
    const { cluster, leader, send } = await started([1])
    let releasedAt = -1
    send(0, 1, 2)
    expect(leader.produced.awaitDrain(() => (releasedAt = leader.log.endOffset))).toBe(true)
    send(3, 4, 5)
    await cluster.pass(1000)
    expect(releasedAt).toBe(4)
  })

  it('a follower acknowledges other partitions, and later writes the rest', async () => {
    const { cluster, offsets, send } = await started([1, 2])
    const follower = cluster.named(2, 't')
    send(0, 1, 2, 3, 4, 5, 6, 7)
    await cluster.pass(50)
    expect([await cluster.produce(1, 't', 1), follower.replicated.isWaiting]).toEqual([ErrorCode.NONE, true])
    await cluster.pass(2000)
    expect([offsets, follower.machine.highWatermark]).toEqual([[1, 2, 3, 4, 5, 6, 7, 8], 9])
  })
})

it.each([
  ['leaders', [1]],
  ['followers', [1, 2]],
])('%s take turns while their batches keep the backlog of the journal full', async (_, brokers) => {
  using _limits = overrideLimits({ journalBacklogBytes: 16_000 })
  const cluster = new VirtualCluster('turns', brokers.length)
  const assignments = Array.from({ length: 12 }, () => brokers)
  await cluster.topic('t', assignments)
  cluster.setPersistentFault(brokers.length, { affects: () => true, extraUs: 10_000 })
  for (const partition of assignments.keys())
    for (let count = 0; count < 10; count++)
      cluster.named(1, 't', partition).produced.append(batchOf(['x'.repeat(4000)]), -1, () => undefined)
  const ends = () => assignments.map((_, partition) => cluster.named(brokers.length, 't', partition).log.endOffset)
  await cluster.until(() => ends().includes(10))
  expect(Math.min(...ends())).toBeGreaterThan(3)
})

it('a mirror waits for its own slow log, and not for that of another partition', async () => {
  const { cluster } = await started([1])
  cluster.setPersistentFault(1, { ...SLOW_SEGMENTS, extraUs: 2_000_000 })
  const mirror = (partition: number): ErrorCode => {
    const replica = cluster.named(1, 't', partition)
    const settings = { ...replica.settings, mirror: { topic: 't', topicId: replica.topicId } }
    replica['metadata'] = { ...replica['metadata'], settings }
    const batch = batchOf(['x'.repeat(8000)])
    setBaseOffset(batch, 0, replica.log.endOffset)
    return replica.copied.append([batch])
  }
  expect([mirror(0), mirror(0)]).toEqual([ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT])
  await cluster.pass(1500)
  expect([mirror(1), mirror(0)]).toEqual([ErrorCode.NONE, ErrorCode.NONE])
})
