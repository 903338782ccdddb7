import type { Client } from '@millrace/client'
import { expect, test } from 'vitest'
import type { GroupDetails } from '../../src/pages/groups/group-reading.ts'
import { readReset } from '../../src/pages/groups/reset.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { NOW_MS } from '../snapshot.ts'

const GROUP: GroupDetails = {
  name: 'fraud',
  isShare: false,
  state: 'Empty',
  coordinator: null,
  members: [],
  partitions: [{ topic: 'orders', partition: 0, offset: 50, end: 100, lag: 50, member: null, behindMs: null }],
  rebalances: null,
}

test.each([0, 1, 2, 3])('a partition without a leader at call %i is rewound to its time or left out', async (lost) => {
  let calls = 0
  const partitionOffsets = async (
    topicPartitions: readonly object[],
    at: unknown,
  ): Promise<readonly (number | null)[]> => {
    const isLed = calls++ !== lost
    return topicPartitions.map(() => (isLed ? (at === 'earliest' ? 0 : at === 'latest' ? 100 : 20) : null))
  }
  const client = { admin: { describeTopics: async () => [], partitionOffsets } } as unknown as Client
  const visitor = new Visitor({ name: null, client, mayChange: true })
  const { plan, left } = await readReset(
    { query: { rewind: '2 h ago', unread: 'skip' }, visitor, nowMs: NOW_MS },
    GROUP,
  )
  expect(plan.map(({ to }) => to)).toEqual(left === 1 ? [] : [20])
})
