import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { AbortedRange, ReplicaSlice } from '@millrace/broker'
import { expect, it } from 'vitest'
import { FetchPartition } from '../../src/fetch/fetch-partition.ts'

const ENDED = { producerId: 1, firstOffset: 0, lastOffset: 2 }
const SPANNING = { producerId: 2, firstOffset: 5, lastOffset: 15 }
const slice = (nextOffset: number, aborted: AbortedRange[]): ReplicaSlice => ({
  parts: [],
  bytes: 1,
  nextOffset,
  aborted,
})

function afterRemoteSlice(): FetchPartition {
  const unknown = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1, highWatermark: -1 }
  const partition = new FetchPartition({
    ...unknown,
    partition: 0,
    fetchOffset: 0,
    partitionMaxBytes: 9,
    replicaDirectoryId: ZERO_UUID,
  })
  partition.startFetch(ErrorCode.NONE, {
    isolation: 1,
    leaderOnly: true,
    hasRack: false,
    selector: null,
    byId: false,
    topicError: null,
  })
  partition.maxBytes = 9
  partition.addRecords(slice(10, [ENDED, SPANNING]))
  return partition
}

it('an aborted transaction that spans the tiers is listed once, although the local log knows only its end', () => {
  const partition = afterRemoteSlice()
  const other = { producerId: 1, firstOffset: 10, lastOffset: 11 }
  const local = slice(20, [other, { ...SPANNING, firstOffset: 12 }])
  expect(partition.isContinuedBy(local)).toBe(true)
  partition.addRecords(local)
  expect(partition.aborted).toEqual([ENDED, other, SPANNING])
})

it('a response ends where the rest of an aborted transaction was lost', () => {
  expect(afterRemoteSlice().isContinuedBy(slice(20, []))).toBe(false)
  expect(afterRemoteSlice().isContinuedBy(slice(20, [{ ...SPANNING, producerId: 3 }]))).toBe(false)
})
