import { expect, test } from 'vitest'
import { allocateMessage, recycle } from '../src/index.ts'

const allocate = (bytes: number): Uint8Array => allocateMessage(bytes, (size) => new Uint8Array(size))

test("a message's memory is reused only once, and only after that same message is recycled", () => {
  const first = allocate(100_000)
  const isReused = (): boolean => allocate(100_001).buffer === first.buffer
  recycle(first.subarray(0))
  expect(isReused()).toBe(false)
  recycle(first)
  expect(isReused()).toBe(true)
  recycle(first)
  expect(isReused()).toBe(false)
})

test.each([65_537, 131_072, 131_073, 1_048_600, 3_000_000])(
  'a message of %i bytes wastes at most a quarter',
  (bytes) => {
    const { length, buffer } = allocate(bytes)
    expect([length, buffer.byteLength <= 1.25 * bytes]).toEqual([bytes, true])
  },
)

test('at most 12 MiB are kept for reuse', () => {
  const allocateAll = (): Uint8Array[] => Array.from({ length: 20 }, () => allocate(1 << 20))
  const earlier = allocateAll()
  for (const message of earlier) recycle(message)
  expect(allocateAll().filter(({ buffer }) => earlier.some((message) => message.buffer === buffer)).length).toBe(12)
})
