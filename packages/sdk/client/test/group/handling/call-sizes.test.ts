import { expect, test } from 'vitest'
import type { OwnedPartition } from '../../../src/consumer/cursor.ts'
import { CallSizes } from '../../../src/group/handling/call-sizes.ts'

/** Returns the sizes of the calls once they have adapted to `costMs`. The log has batches of ten records. */
function sizesAfterSlowdown(costMs: (count: number) => number): readonly number[] {
  const sizes = new CallSizes(60_000)
  const owner = { topic: 'orders' } as OwnedPartition
  return Array.from({ length: 100 }, (_, call) => {
    const count = Math.min(10_000, 10 * Math.ceil(sizes.next(owner) / 10))
    sizes.adjust(owner, { count, ms: call < 20 ? 5 : costMs(count), isMerged: count > 10 })
    return count
  }).slice(30)
}

test('calls stay large when the brokers become slow', () => {
  expect(Math.min(...sizesAfterSlowdown((count) => 2_000 + count / 10))).toBeGreaterThanOrEqual(1_000)
})

test('calls shrink when each record becomes slow', () => {
  expect(Math.max(...sizesAfterSlowdown((count) => 20 * count))).toBeLessThanOrEqual(100)
})
