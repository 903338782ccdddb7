import type { ClusterImage } from '@millrace/metadata'
import { assembleBatch, encodeBatch, recordsSection } from '@millrace/records'
import { erasureHash, type PartitionLog } from '@millrace/storage'
import { expect, test } from 'vitest'
import { KnownErasures } from '../../src/erasure/known-erasures.ts'

const ID = 'AAAAAAAAAAAAAAAAAAAAAQ'

function batchAt(baseOffset: number, key: string): Uint8Array {
  return encodeBatch([{ key: Buffer.from(key), value: null, timestamp: 1 }], { baseOffset, leaderEpoch: 0 })
}

/** Its checksum is right, but its only record is cut off. */
function unreadableAt(baseOffset: number): Uint8Array {
  const section = recordsSection(batchAt(baseOffset, 'ada'), 0).subarray(0, -1)
  const records = { section, recordCount: 1, lastOffsetDelta: 0, baseTimestamp: 1, maxTimestamp: 1 }
  return assembleBatch(records, section, { baseOffset, leaderEpoch: 0 })
}

/** Returns what a repair receives of a donor's batches, after an erasure that ends at offset 3. */
function received(batches: readonly Uint8Array[]): Uint8Array | undefined {
  const hashes = [{ prefixLength: -1, values: [erasureHash(ID, Buffer.from('ada'))] }]
  const rule = { secret: ID, hashes, keyHeader: null, headers: [], keySuffixBytes: 0, before: [] }
  const erasure = { ...rule, topicId: ID, ends: [{ epoch: 0, endOffset: 3 }] }
  const tables = { erasure: new Map([[ID, erasure]]), erasureProgress: new Map() }
  const known = new KnownErasures({ table: (name: 'erasure') => tables[name] } as unknown as ClusterImage)
  const log = { topicId: ID, partition: 0, highWatermark: 4, epochEnd: () => null } as unknown as PartitionLog
  const donation = { batches: Buffer.concat(batches), compactedEnd: 0, purgedEnd: 0, cleanedEnd: 0, hasMarkers: false }
  const results: (Uint8Array | undefined)[] = []
  const donor = known.erasing((_, done) => done(donation), log)
  donor({ from: 0, below: 4, maxBytes: 1000 }, (result) => results.push(result?.batches))
  return results[0]
}

test('a repair takes no unreadable batch that an erasure covers', () => {
  const first = batchAt(0, 'grace')
  expect(received([first, unreadableAt(1), batchAt(2, 'grace')])).toEqual(Buffer.from(first))
  expect(received([unreadableAt(1)])).toBeUndefined()
  expect(received([unreadableAt(3)])).toEqual(Buffer.from(unreadableAt(3)))
})
