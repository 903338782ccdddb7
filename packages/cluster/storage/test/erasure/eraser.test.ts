import {
  type BatchOptions,
  encodeBatch,
  isGap,
  lastOffset,
  producerId,
  readRecords,
  recordCount,
} from '@millrace/records'
import { expect, test } from 'vitest'
import { Eraser, erasureHash, type ErasureRule } from '../../src/index.ts'

const SECRET = 'AAAAAAAAAAAAAAAAAAAAAQ'
const bytes = (text: string | null) => (text === null ? null : Buffer.from(text))
const hashOf = (text: string) => erasureHash(SECRET, Buffer.from(text))

function eraser(more: Partial<ErasureRule> = {}): Eraser {
  const hashes = [
    { prefixLength: -1, values: [hashOf('ada')] },
    { prefixLength: 2, values: [hashOf('a/')] },
  ]
  const ends = [{ epoch: 3, endOffset: 12 }]
  const rule = { secret: SECRET, hashes, keyHeader: null, headers: [], keySuffixBytes: 0, keepsTombstones: false }
  return new Eraser([{ ...rule, before: [], ends, ...more }])
}

function batchOf(keys: readonly (string | null)[], options: BatchOptions = {}, value: string | null = 'v'): Uint8Array {
  const records = keys.map((key) => ({ key: bytes(key), value: bytes(value), timestamp: 1, headers: [] }))
  return encodeBatch(records, { baseOffset: 0, leaderEpoch: 3, ...options })
}

const offsetsOf = (batch: Uint8Array): number[] => Array.from(readRecords(batch, 0), ({ offset }) => offset)

test('only whole keys and prefixes match, and the other records keep their offsets', () => {
  const erased = eraser().erase(0, batchOf(['ada', 'adam', null, 'a/1', 'a', '', 'a/']))
  expect([offsetsOf(erased), lastOffset(erased, 0)]).toEqual([[1, 2, 4, 5], 6])
  expect(eraser().erase(0, erased)).toBe(erased)
})

test.each([
  [2, 50, []],
  [3, 11, [12]],
  [4, 0, [0, 1]],
])('of a batch of epoch %i at offset %i, %j were written after the erasure', (leaderEpoch, baseOffset, kept) => {
  expect(offsetsOf(eraser().erase(0, batchOf(['ada', 'ada'], { leaderEpoch, baseOffset })))).toEqual(kept)
})

test('a suffix is no part of a key or a prefix', () => {
  const batch = batchOf(['ada01', 'ada', 'adam1', 'adam01', 'a/01', 'a/1', '1'])
  expect(offsetsOf(eraser({ keySuffixBytes: 2 }).erase(0, batch))).toEqual([1, 3, 5, 6])
})

test('the records from a given offset on stay, as do the partitions without one', () => {
  const ends = [0, 1].map(() => ({ epoch: 3, endOffset: 12 }))
  const batch = batchOf(['ada', 'ada', 'ada'])
  const kept = [0, 1].map((partition) => offsetsOf(eraser({ ends, before: [2] }).erase(partition, batch)))
  expect(kept).toEqual([[2], [0, 1, 2]])
})

test('an emptied batch keeps its producer, or becomes a gap', () => {
  const empty = eraser().erase(0, batchOf(['ada'], { producerId: 7, producerEpoch: 0, baseSequence: 0 }))
  expect([recordCount(empty, 0), producerId(empty, 0), isGap(empty, 0)]).toEqual([0, 7, false])
  expect(isGap(eraser().erase(0, batchOf(['ada'])), 0)).toBe(true)
})

test('only a compacted topic keeps tombstones, and a later partition keeps everything', () => {
  const tombstone = batchOf(['ada'], {}, null)
  expect(offsetsOf(eraser().erase(0, tombstone))).toEqual([])
  expect(eraser({ keepsTombstones: true }).erase(0, tombstone)).toBe(tombstone)
  expect(eraser().erase(1, tombstone)).toBe(tombstone)
})

test('a damaged batch does not get a new checksum', () => {
  const batch = batchOf(['ada', 'grace'])
  batch[batch.length - 2] = 0
  expect(eraser().tryErase(0, batch)).toBeNull()
})
