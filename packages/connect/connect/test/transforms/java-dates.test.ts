import { expect, it } from 'vitest'
import { datePattern } from '../../src/transforms/java-dates.ts'

it.each([
  ['ss.SSSX', '01.123456Z', 1_123],
  ['ss.SSSX', '01.000456Z', 1_000],
  ['ss.SSSSSS', '01.123456', 1_123],
  ['ss.SSSSSSSSS', '01.012345678', 1_012],
  ['ss.SSSSSS', '01.000123', 1_123],
  ['S', '1700000000123', 1_700_000_000_123],
])('parses the milliseconds of %s in %s', (pattern, text, ms) => {
  expect(datePattern(pattern).parse(text)).toBe(ms)
})
