import { expect, test } from 'vitest'
import type { OwnedPartition } from '../../../src/consumer/cursor.ts'
import { StartHandover } from '../../../src/group/offsets/start-handover.ts'

const PARTITION = { topic: 'orders', partition: 0, topicId: 'first' }

test.each([
  [1_000, 3],
  [3_600_000, 9],
])('after %i ms of deliveries without a commit, the next owner starts at offset %i', (elapsedMs, offset) => {
  let nowMs = 0
  const handover = new StartHandover({ now: () => nowMs })
  const cursor = { ...PARTITION, queue: { handled: 9 }, range: { unresolvedStart: null } }
  handover.onDelivered(PARTITION)
  nowMs += elapsedMs
  handover.onReleased({ startOffset: 3, committed: -1, cursor } as OwnedPartition)
  handover.inherit([...handover.offered, { ...PARTITION, offset: 1 }])
  expect(handover.find(PARTITION)).toBe(offset)
  expect(handover.find({ ...PARTITION, topicId: 'recreated' })).toBeUndefined()
})
