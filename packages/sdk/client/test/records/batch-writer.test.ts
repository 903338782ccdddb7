import { encodeBatch, readRecords } from '@millrace/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { RecordBuffer } from '../../src/records/batch-writer.ts'
import { type Data, headerEntries } from '../../src/records/record.ts'

const text = fc.oneof(fc.string({ maxLength: 80, size: 'max' }), fc.string({ unit: 'grapheme' }))
const data = fc.oneof(fc.constant(null), text, fc.uint8Array({ maxLength: 200, size: 'max' }))
const headers = fc.oneof(
  fc.dictionary(text, data, { maxKeys: 3 }),
  fc.array(fc.record({ key: text, value: data }), { maxLength: 3 }),
)
const record = fc.record({ key: data, value: data, headers, timestamp: fc.oneof(fc.nat(200), fc.maxSafeNat()) })

function toBytes(value: Data | null): Uint8Array | null {
  return typeof value === 'string' ? Buffer.from(value) : value
}

it('encodes records as the brokers do, however small the buffer is at first', async () => {
  await fc.assert(
    fc.property(fc.array(record, { minLength: 1, maxLength: 4 }), fc.nat(400), (records, capacity) => {
      const buffer = new RecordBuffer(capacity)
      for (const content of records) buffer.append(content, content.timestamp)
      const expected = encodeBatch(
        records.map((content) => ({
          timestamp: content.timestamp,
          key: toBytes(content.key),
          value: toBytes(content.value),
          headers: headerEntries(content.headers).map(([key, value]) => ({ key, value: toBytes(value) })),
        })),
      )
      expect(Buffer.compare(buffer.uncompressedBatch(), expected)).toBe(0)
    }),
    { numRuns: 50 },
  )
})

it('leaves out the inherited properties of headers', () => {
  const buffer = new RecordBuffer(0)
  buffer.append({ value: 'x', headers: Object.assign(Object.create({ inherited: 'a' }) as object, { own: 'b' }) }, 0)
  expect(readRecords(buffer.uncompressedBatch(), 0)[0]?.headers.map(({ key }) => key)).toEqual(['own'])
})

it('reuses the memory of a large batch for one of a different size', () => {
  const first = new RecordBuffer(140_000)
  const memory = first.section.buffer
  first.recycle()
  expect(new RecordBuffer(250_000).section.buffer === memory).toBe(true)
})
