import { describe, expect, it } from 'vitest'
import { BROKERS, VirtualPartition } from '../virtual-partition.ts'

const CONFIGS = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1000' }
/** Enough filler records to exceed one replication message. */
const FILLERS = ['a', 'b', 'c', 'd', 'e', 'f']

/**
 * Writes two values for the key `user`, and leaves the replicas in different states. Broker 1 has only the second
 * value, because compaction removed the first. Broker 3 has only the first value. Broker 2 has neither.
 */
async function compacted(): Promise<VirtualPartition> {
  const partition = await VirtualPartition.created('lost compaction', CONFIGS)
  await partition.cluster.stop(2)
  await partition.put('user', 'first')
  for (const key of FILLERS) await partition.put(key, 'x'.repeat(900_000))
  await partition.cluster.stop(3)
  await partition.put('user', 'second')
  await partition.cluster.pass(30_000)
  expect(await partition.keys(1)).toEqual([...FILLERS, 'user'])
  return partition
}

/**
 * Lets broker 2 replicate past the offset of the first value, which compaction removed. Kills it before it gets the
 * second value.
 */
async function copyPartly(partition: VirtualPartition): Promise<void> {
  const { cluster } = partition
  cluster.start(2)
  await cluster.until(() => (partition.replica(2)?.log.endOffset ?? 0) > 0)
  cluster.links('cut', 'b1', ['b2'])
  cluster.kill(1)
  await cluster.pass(100)
  expect(await partition.keys(2)).not.toContain('user')
  cluster.kill(2)
  cluster.links('heal', 'b1', ['b2'])
}

/** Waits until all replicas are in sync, and returns their distinct values for key `user`. */
async function recoveredValues(partition: VirtualPartition): Promise<unknown[]> {
  await partition.recover()
  const values = new Set<unknown>()
  for (const id of BROKERS) values.add((await partition.values(id))['user'])
  return [...values]
}

describe('after an unclean election all replicas have the keys of the new leader', () => {
  it('if one has compacted a key away and another has copied that log, and they copy it only once', async () => {
    const partition = await compacted()
    partition.cluster.start(2)
    await partition.inSync([1, 2])
    await partition.failOverTo(3)
    expect(await recoveredValues(partition)).toEqual(['first'])
    for (const id of [1, 2]) partition.cluster.kill(id)
    expect(await recoveredValues(partition)).toEqual(['first'])
    expect(partition.logged('log reset')).toBe(2)
  })

  it('if one has a part of the compacted log, and so has nothing to truncate', async () => {
    const partition = await compacted()
    await copyPartly(partition)
    await partition.failOverTo(3)
    expect(await recoveredValues(partition)).toEqual(['first'])
  })

  it.each([0, 30_000])('if that part is elected, and the others return after %i ms', async (delayMs) => {
    const partition = await compacted()
    await copyPartly(partition)
    await partition.failOverTo(2)
    await partition.put('other', 'x')
    await partition.cluster.pass(delayMs)
    expect(await recoveredValues(partition)).toEqual([undefined])
  })
})

it('a replica that has compacted only what the new leader has keeps its log', async () => {
  const partition = await compacted()
  await partition.recover()
  await partition.cluster.stop(3)
  await partition.put('user', 'third')
  await partition.failOverTo(3)
  expect(await recoveredValues(partition)).toEqual(['second'])
  expect(partition.logged('log reset')).toBe(0)
})
