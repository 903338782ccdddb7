import { inspect, isDeepStrictEqual } from 'node:util'
import { expect, it } from 'vitest'
import { BatchReader } from '../../src/records/batch-reader.ts'
import { RecordBuffer } from '../../src/records/batch-writer.ts'
import { compress } from '@millrace/records'

function batch(offset: number, count: number, codec: 'none' | 'lz4' = 'none'): Buffer {
  const buffer = new RecordBuffer(100)
  for (let at = 0; at < count; at++) buffer.append({ key: null, value: 'v'.repeat(at % 9) }, 1_000 + at)
  const bytes = Buffer.from(
    codec === 'none'
      ? buffer.uncompressedBatch()
      : buffer.compressedBatch(codec, compress(codec, buffer.section), null),
  )
  bytes.writeBigInt64BE(BigInt(offset))
  return bytes
}

const RANGE = { topic: 't', partition: 0, from: 0, below: Infinity, aborted: [] }
const BYTES = Buffer.concat([batch(0, 10), batch(10, 1), batch(20, 7)])

it('decodes the same records in parts as at once, from and up to any offset', () => {
  for (const maxRecords of [1, 2, 3, 7, 10])
    for (let from = 0; from < 27; from += 2)
      for (const below of [5, 11, 24, Infinity]) {
        const read = (reader: BatchReader, limit: number) => {
          const records = []
          while (!reader.done) {
            const part = reader.read()
            expect(part.length).toBeLessThanOrEqual(limit)
            expect(reader.next).toBeGreaterThan(part.at(-1)?.offset ?? -1)
            records.push(...part)
          }
          return { records, next: reader.next }
        }
        expect(read(new BatchReader(BYTES, { ...RANGE, from, below, maxRecords }), maxRecords)).toEqual(
          read(new BatchReader(BYTES, { ...RANGE, from, below }), 10),
        )
      }
})

it('counts each byte once, as unread or as decoded', () => {
  const reader = new BatchReader(BYTES, { ...RANGE, maxRecords: 3 })
  const positions = []
  for (let decoded = 0; !reader.done;) {
    reader.read()
    decoded += reader.recordBytes
    expect(decoded + reader.restBytes).toBe(BYTES.length)
    positions.push(reader.next)
  }
  expect(positions).toEqual([3, 6, 9, 10, 11, 23, 26, 27])
})

it('decodes a compressed batch at once', () => {
  expect(new BatchReader(batch(0, 10, 'lz4'), { ...RANGE, maxRecords: 3 }).read()).toHaveLength(10)
})

it('decodes records and headers into plain objects', () => {
  const buffer = new RecordBuffer(100)
  buffer.append({ value: 'v', headers: { name: null } }, 5)
  const records = new BatchReader(buffer.uncompressedBatch(), RANGE).read()
  const headers = [{ key: 'name', value: null }]
  const expected = [{ topic: 't', partition: 0, offset: 0, timestamp: 5, key: null, value: Buffer.from('v'), headers }]
  expect(isDeepStrictEqual(records, expected)).toBe(true)
  expect(inspect(records, { depth: null })).toBe(inspect(expected, { depth: null }))
})
