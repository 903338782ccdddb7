import { expect, test } from 'vitest'
import { groupPartition } from '../src/index.ts'

// The expected values are Java's String.hashCode: 31 * h + UTF-16 unit, in 32 bits.
test.each([
  ['', 0],
  ['a', 97],
  ['hello', 99_162_322],
  ['polygenelubricants', 0],
  ['Aa', 2112],
  ['BB', 2112],
  ['\u{1F600}', 1_772_899],
])('group %j belongs to the partition given by its hash', (groupId, hash) => {
  expect(groupPartition(groupId, 50)).toBe(hash % 50)
  expect(groupPartition(groupId, 1)).toBe(0)
})
