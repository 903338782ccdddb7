import { ErrorCode, overrideLimits } from '@millrace/base'
import type { AlterPartitionItem } from '@millrace/rpc'
import { expect, test } from 'vitest'
import { AlterPartitionRequests } from '../../src/controller-link/alter-partition-requests.ts'
import { brokerCounters } from '../../src/metrics.ts'

test('the number of ISR changes in flight is limited, and each gets one outcome', () => {
  using _ = overrideLimits({ isrChangesPerRequest: 2, isrChangesInFlight: 4 })
  const frames: (readonly AlterPartitionItem[])[] = []
  const outcomes: string[] = []
  const requests = new AlterPartitionRequests({
    brokerEpoch: () => 1,
    counters: brokerCounters(),
    sendFrame: (frame) => frame.kind === 'alterPartitions' && frames.push(frame.items) > 0,
    schedule: () => {},
  })
  const alter = { requestId: 1, leaderEpoch: 0, partitionEpoch: 0, isr: [] }
  for (let partition = 0; partition < 7; partition++)
    requests.submit(
      { topicId: 't', partition, step: ({ result }) => outcomes.push(`${partition} ${result.kind}`) },
      alter,
    )
  const flush = (): number[][] => {
    frames.length = 0
    requests.flush()
    return frames.map((items) => items.map(({ partition }) => partition))
  }
  expect(flush()).toEqual([
    [0, 1],
    [2, 3],
  ])
  expect(flush()).toEqual([])
  requests.replies([0, 1].map((partition) => ({ ...alter, topicId: 't', partition, error: ErrorCode.NONE })))
  expect(flush()).toEqual([[4, 5]])
  requests.sessionLost()
  expect(flush()).toEqual([[6]])
  expect(outcomes).toEqual(['0 applied', '1 applied', '2 lost', '3 lost', '4 lost', '5 lost'])
})
