import type { Client, TopicPartition } from '@millrace/client'
import { expect, it } from 'vitest'
import { planDeletions } from '../../src/commands/topics/delete-records.ts'

const DAY = Date.UTC(2026, 0, 2)

/**
 * A fake admin client for a partition with offsets 0 to 10, where offset 4 is the first record of `DAY`. `without`
 * lists the request numbers during which the partition has no leader.
 */
function admin(...without: readonly number[]): Client['admin'] {
  let requests = 0
  const isLed = (): boolean => !without.includes(++requests)
  return {
    partitionOffsets: (topicPartitions: readonly TopicPartition[], at: unknown) =>
      Promise.resolve(topicPartitions.map(() => (isLed() ? (at === 'latest' ? 10 : 4) : null))),
    offsetsAt: () =>
      isLed() ? Promise.resolve([{ offset: 4, timestamp: DAY }]) : Promise.reject(new Error('no leader')),
  } as unknown as Client['admin']
}

const wanted = { topic: 'orders', partitions: [0], before: { timestamp: DAY } }

it('a concurrent leader election never causes records after the given time to be deleted', async () => {
  expect(await planDeletions(admin(), wanted)).toEqual([{ topic: 'orders', partition: 0, before: 4 }])
  await expect(planDeletions(admin(1), wanted)).rejects.toThrow('partition 0, or it has no leader')
  await expect(planDeletions(admin(2), wanted)).rejects.toThrow('no leader')
  await expect(planDeletions(admin(1), { ...wanted, before: 'latest' })).rejects.toThrow('no leader')
})
