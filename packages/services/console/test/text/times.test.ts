import { expect, test } from 'vitest'
import { momentIn } from '../../src/text/times.ts'

const NOW_MS = Date.UTC(2026, 11, 23, 14, 32, 10)

test.each([
  ['2026-12-22 09:30', Date.UTC(2026, 11, 22, 9, 30)],
  ['9:30', Date.UTC(2026, 11, 23, 9, 30)],
  ['14:00:05', Date.UTC(2026, 11, 23, 14, 0, 5)],
  ['2 h ago', NOW_MS - 7_200_000],
  ['1d', NOW_MS - 86_400_000],
])('%s is a time', (text, ms) => expect(momentIn(text, NOW_MS)).toBe(ms))

test.each(['', 'soon', '25:00', '2026-02-30', '99999999999 days ago'])('%j is not a time', (text) =>
  expect(momentIn(text, NOW_MS)).toBeNaN(),
)
