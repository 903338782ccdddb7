import { describe, expect, it } from 'vitest'
import type { TopicPartition } from '@millrace/history-checker'
import {
  assign,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from '../../../src/workload/groups/subscription.ts'

const PARTITIONS: readonly TopicPartition[] = [0, 1, 2].flatMap((partition) => [
  { topic: 'a', partition },
  { topic: 'b', partition },
])

describe('subscriptions and assignments', () => {
  it('are the same after encoding and decoding', () => {
    expect(decodeSubscription(encodeSubscription(['a', 'b']))).toEqual(['a', 'b'])
    const partitions = decodeAssignment(encodeAssignment(PARTITIONS))
    expect(partitions).toHaveLength(PARTITIONS.length)
    expect(partitions).toEqual(expect.arrayContaining([...PARTITIONS]))
    expect(decodeAssignment(new Uint8Array(0))).toEqual([])
  })
})

describe('an assignment', () => {
  it.each(['range', 'roundrobin'])('gives each partition to one member that subscribes to its topic: %s', (how) => {
    const members = [
      { memberId: 'x', topics: ['a', 'b'] },
      { memberId: 'y', topics: ['a'] },
    ]
    const assigned = assign(how, members, PARTITIONS)
    expect([...assigned.values()].flat()).toHaveLength(PARTITIONS.length)
    expect(assigned.get('y')?.every(({ topic }) => topic === 'a')).toBe(true)
    expect(assigned.get('y')?.length).toBeGreaterThan(0)
  })

  it('does not contain topics without subscribers', () => {
    expect(assign('range', [{ memberId: 'x', topics: [] }], PARTITIONS)).toEqual(new Map([['x', []]]))
  })
})
