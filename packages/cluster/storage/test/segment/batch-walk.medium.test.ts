import { type File, LIMITS } from '@millrace/base'
import { baseOffset } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { walkBlocking, walkHeadersBlocking } from '../../src/segment/batch-walk.ts'
import { batchAt } from '../log-fixture.ts'

/** Scans a segment of equal batches, and returns the size of each read. */
function readSizes(count: number, bytes: number): number[] {
  const offsets = Array.from({ length: count }, (_, at) => at)
  const content = Buffer.concat(offsets.map((at) => batchAt({ at, bytes })))
  const sizes: number[] = []
  const file: Partial<File> = {
    readBlocking(at, into) {
      sizes.push(into.length)
      return content.copy(into, 0, at)
    },
  }
  const seen: number[] = []
  const end = walkHeadersBlocking(file as File, 0, content.length, (batch, at) => seen.push(baseOffset(batch, at)) > 0)
  expect([end.why, seen]).toEqual(['end', offsets])
  return sizes
}

describe('a blocking scan of batch headers', () => {
  it('doubles its reads up to a limit', () => {
    expect(readSizes(400, 10_000).slice(0, 6)).toEqual([64, 128, 256, 512, 1024, 1024].map((kib) => kib * 1024))
  })

  it('reads only the beginning of large batches', () => {
    expect(readSizes(4, 500_000)).toEqual(Array(4).fill(LIMITS.headerChunkBytes))
  })
})

it.each([100, 10_000, 500_000])('a blocking scan with CRCs stops at a changed batch of %i bytes', (bytes) => {
  const batches = [0, 1, 2].map((at) => batchAt({ at, bytes }))
  const content = Buffer.concat(batches)
  const file = { readBlocking: (at: number, into: Uint8Array) => content.copy(into, 0, at) } as unknown as File
  const walk = () => walkBlocking(file, { from: 0, to: content.length, checkCrc: true, visit: () => true })
  expect(walk().why).toBe('end')
  const last = content.length - 1
  content.writeUInt8(content.readUInt8(last) ^ 1, last)
  expect(walk()).toMatchObject({ why: 'damage', position: (content.length / 3) * 2 })
})
