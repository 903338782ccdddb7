import { encodeGap } from '@millrace/records'
import { expect, test } from 'vitest'
import { findFirstRecord } from '../../src/lag/first-records.ts'
import { batchOf } from '../cluster.ts'

const LAST_OFFSET_DELTA_AT = 23

test('a record that compaction removed from a batch does not count', () => {
  const batch = batchOf(['a', 'b'])
  expect([0, 1].map((from) => findFirstRecord(batch, from))).toEqual([0, 1])
  new DataView(batch.buffer, batch.byteOffset).setInt32(LAST_OFFSET_DELTA_AT, 4)
  expect([1, 2].map((from) => findFirstRecord(batch, from))).toEqual([1, null])
  expect(findFirstRecord(encodeGap({ baseOffset: 0, lastOffset: 9, leaderEpoch: 0 }), 3)).toBeNull()
})
