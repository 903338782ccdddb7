import { expect, it } from 'vitest'
import type { AppendProgress } from '../src/index.ts'
import { batchOf } from './cluster.ts'
import { VirtualPartition } from './virtual-partition.ts'

/**
 * Appends a batch on broker 1. Returns its `AppendProgress`, plus the time taken to reach the disk (`diskMs`) and to
 * get the response (`totalMs`).
 */
async function append({ cluster }: VirtualPartition) {
  const progress: AppendProgress = { verifiedUs: 0, unstored: 0, storedUs: 0, lastFollower: -1 }
  const { clock } = cluster.broker(1).context.world
  const beganUs = clock.monotonicUs()
  await cluster.answer((answered) =>
    cluster.named(1, 't').produced.append(batchOf(['a']), -1, Object.assign(answered, { progress })),
  )
  return { ...progress, diskMs: (progress.storedUs - beganUs) / 1000, totalMs: (clock.monotonicUs() - beganUs) / 1000 }
}

it('an append reports whose disk it has waited for', async () => {
  const partition = await VirtualPartition.created('progress', {})
  const { cluster } = partition
  for (const slow of [2, 3, 1]) {
    const fsyncs = cluster.broker(slow).context.load.disks[0]?.fsyncs
    expect(fsyncs?.countUpTo(250_000)).toBe(fsyncs?.count)
    cluster.setPersistentFault(slow, { affects: () => true, extraUs: 300_000 })
    const { unstored, lastFollower, diskMs, totalMs } = await append(partition)
    cluster.setPersistentFault(slow, null)
    expect(totalMs).toBeGreaterThan(300)
    expect([unstored, lastFollower, diskMs > 300]).toEqual(slow === 1 ? [0, -1, true] : [0, slow, false])
    expect(fsyncs?.countUpTo(250_000)).toBeLessThan(fsyncs?.count ?? 0)
    await cluster.pass(1_000)
  }
})

it('a stall is logged, and the waits that it prolongs are attributed to the event loop', async () => {
  const partition = await VirtualPartition.created('freeze', {})
  const { cluster } = partition
  const { load, world } = cluster.broker(1).context
  const shareOfLast = (us: number): number =>
    load.lag.shareOf(world.clock.monotonicUs() - us, world.clock.monotonicUs()) / us
  expect(shareOfLast(100_000)).toBe(0)
  cluster.hardware(1).stall(3_000_000)
  await cluster.pass(2_900)
  expect(shareOfLast(2_900_000)).toBeGreaterThan(0.9)
  await cluster.pass(150)
  expect(shareOfLast(3_050_000)).toBeGreaterThan(0.9)
  cluster.hardware(1).stall(150_000)
  await cluster.pass(200)
  expect(shareOfLast(3_250_000)).toBeGreaterThan(0.85)
  await cluster.pass(10_000)
  expect(shareOfLast(100_000)).toBeLessThan(0.01)
  expect(partition.logged('the event loop stalled')).toBe(1)
})
