import { expect, it } from 'vitest'
import { BROKERS, VirtualPartition } from '../virtual-partition.ts'

const HOUR_MS = 3_600_000
const MONTH_MS = 30 * 24 * HOUR_MS

async function restart(partition: VirtualPartition, ids: readonly number[], errorMs: number): Promise<void> {
  const { cluster } = partition
  for (const id of ids) await cluster.stop(id)
  for (const id of ids) {
    cluster.hardware(id).clock.jump(errorMs)
    cluster.start(id)
  }
  await partition.inSync()
  await cluster.pass(1000)
}

/** Skips ahead by `ms` without simulating each tick. Returns the record keys in every replica's log, concatenated. */
async function keysAfter(partition: VirtualPartition, ms: number): Promise<readonly string[]> {
  const { cluster } = partition
  for (const id of BROKERS) cluster.hardware(id).stall(ms * 1000)
  await cluster.pass(ms + 2000)
  await partition.inSync()
  const keys: string[] = []
  for (const id of BROKERS) keys.push(...(await partition.keys(id)))
  return keys
}

it('a broker whose clock is ahead from its start deletes records only when they have expired', async () => {
  const partition = await VirtualPartition.created('ahead', {})
  await partition.put('a', 'x')
  await restart(partition, [1], MONTH_MS)
  for (const hours of [2, 48]) expect(await keysAfter(partition, hours * HOUR_MS)).toEqual(['a', 'a', 'a'])
  expect(partition.logged('the clock of node 1 differs from the majority')).toBeGreaterThan(0)
  expect(await keysAfter(partition, 7 * 24 * HOUR_MS)).toEqual([])
})

it('brokers that all start with clocks that are ahead delete nothing within an hour', async () => {
  const partition = await VirtualPartition.created('all ahead', {})
  await partition.put('a', 'x')
  await restart(partition, BROKERS, MONTH_MS)
  expect(await keysAfter(partition, HOUR_MS / 2)).toEqual(['a', 'a', 'a'])
})

it('records with the timestamps of a late clock stay after it is corrected', async () => {
  const partition = await VirtualPartition.created('behind', {})
  await restart(partition, [1], -MONTH_MS)
  await partition.put('a', 'x', partition.cluster.hardware(1).clock.wallMs())
  await restart(partition, [1], MONTH_MS)
  for (const hours of [2, 2]) expect(await keysAfter(partition, hours * HOUR_MS)).toEqual(['a', 'a', 'a'])
})

it.each([
  ['after the downtime expires on time', 0, []],
  ['during the downtime expires after an hour', HOUR_MS, ['a', 'a', 'a']],
])('with correct clocks, a record dated %s, without a warning', async (_, ageMs, kept) => {
  const partition = await VirtualPartition.created('downtime', { 'retention.ms': '60000' })
  await restart(partition, BROKERS, MONTH_MS)
  expect(await partition.put('a', 'x', partition.cluster.hardware(1).clock.wallMs() - ageMs)).toBe(true)
  expect(await keysAfter(partition, HOUR_MS / 6)).toEqual(kept)
  await keysAfter(partition, HOUR_MS)
  expect(await keysAfter(partition, HOUR_MS / 6)).toEqual([])
  expect(partition.logged('dated in the future')).toBe(0)
})
