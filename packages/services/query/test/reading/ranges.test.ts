import type { Client, TopicPartition } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { resolveRanges } from '../../src/reading/ranges.ts'

/**
 * Returns a fake client for two partitions of 10 records each, of which 4 are older than the test's timestamp. From the
 * first timestamp lookup on, partition 1 has no leader for the given number of calls.
 */
function clientWithoutLeaderFor(calls: number): Client {
  let left: number | null = null
  const partitionOffsets = (partitions: readonly TopicPartition[], at: unknown) => {
    if (typeof at === 'object') left ??= calls
    const isLed = left === null || left-- <= 0
    const offset = at === 'earliest' ? 0 : at === 'last-stable' ? 10 : 4
    return Promise.resolve(partitions.map(({ partition }) => (partition === 0 || isLed ? offset : null)))
  }
  const describeTopic = () => Promise.resolve({ partitions: [{ partition: 0 }, { partition: 1 }] })
  return { admin: { describeTopic, partitionOffsets } } as unknown as Client
}

describe.each([
  [{ from: { timestamp: 1 } }, { start: 4, end: 10 }],
  [{ to: { timestamp: 1 } }, { start: 0, end: 4 }],
])('a partition that loses its leader while %j is looked up', (bounds, range) => {
  it('is an error, or is left out if that is allowed', async () => {
    await expect(resolveRanges(clientWithoutLeaderFor(9), 't', bounds)).rejects.toThrow(
      'Partition 1 of topic t has no leader',
    )
    expect(await resolveRanges(clientWithoutLeaderFor(9), 't', { ...bounds, onlyLed: true })).toMatchObject([range])
  })

  it('has its range if it gets a leader again', async () => {
    expect(await resolveRanges(clientWithoutLeaderFor(1), 't', bounds)).toMatchObject([range, range])
  })
})
