import { expect, test } from 'vitest'
import { patternCost } from '../../src/text/pattern-cost.ts'

test.each([
  ['orders', 6],
  ['a{10}', 10],
  ['(a{10}){10}', 110],
  ['a{2,}', 10],
  ['a{2,10}', 50],
  ['[a]b]{3}', 5],
  ['[]a]{3}', 3],
  ['\\Qa.b\\Ec', 8],
  ['\\pL{250}', 12_750],
  ['\\p{Greek}?', 55],
  ['[[:alpha:]x]+', 8],
  ['\\x{10FFFF}', 1],
  ['(((', 0],
  ['a{3', 3],
])('the cost of %s is %i', (text, cost) => {
  expect(patternCost(text)).toBe(cost)
})

test('the cost of any pattern is computed quickly', () => {
  const parts = ['[', '[\\', '\\Q', '{1', '\\p{', '[[:', '[a', '[^]', '\\x{', '(', ')', 'a{1,', '\\']
  for (const part of parts) expect(patternCost(part.repeat(4096 / part.length))).toBeLessThan(210_000)
})
