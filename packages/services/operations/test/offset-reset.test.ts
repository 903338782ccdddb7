import type { Admin, TopicPartition } from '@millrace/client'
import { expect, it } from 'vitest'
import { planOffsets } from '../src/index.ts'

const PARTITIONS = [{ topic: 'orders', partition: 0 }]

/**
 * Returns a fake admin client for one partition with offsets 10 to 100. The highest timestamp is 50, at offset 40. With
 * `leaderless` set to n, only the nth request finds no leader.
 */
function admin(leaderless = 0): Admin {
  let requests = 0
  const offsetAt = (at: string | { readonly timestamp: number }): number | null =>
    typeof at === 'string' ? (at === 'earliest' ? 10 : 100) : at.timestamp <= 50 ? 40 : null
  const partitionOffsets = async (
    partitions: readonly TopicPartition[],
    at: string,
  ): Promise<readonly (number | null)[]> => {
    const isLed = ++requests !== leaderless
    return partitions.map(() => (isLed ? offsetAt(at) : null))
  }
  return { partitionOffsets } as unknown as Admin
}

it('an offset outside of the partition becomes the nearest one inside', async () => {
  expect(await planOffsets(admin(), PARTITIONS, { offset: 0 })).toMatchObject([{ wanted: 0, offset: 10 }])
  expect(await planOffsets(admin(), PARTITIONS, { offsets: [1_000] })).toMatchObject([{ wanted: 1_000, offset: 100 }])
})

it('a timestamp after the last record means the end', async () => {
  expect(await planOffsets(admin(), PARTITIONS, { timestamp: 51 })).toMatchObject([{ wanted: null, offset: 100 }])
})

it('a group does not skip records because a leader is elected at that moment', async () => {
  const plans = await Promise.all([0, 1, 2, 3].map((lost) => planOffsets(admin(lost), PARTITIONS, { timestamp: 50 })))
  expect(plans.map(([one]) => one?.offset ?? null)).toEqual([40, 40, null, null])
})
