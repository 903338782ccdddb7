import { expect, test } from 'vitest'
import { lineDifferences } from '../../src/pages/schemas/line-differences.ts'
import { topicOfSubject } from '../../src/pages/schemas/subjects.ts'
import { snapshot, topic } from '../snapshot.ts'

test('two versions are compared line by line', () => {
  const lines = lineDifferences('a\nb\nc\nd', 'a\nc\nx\nd') ?? []
  expect(lines.map((line) => `${line.in} ${line.text}`)).toEqual(['both a', 'old b', 'both c', 'new x', 'both d'])
  expect(lineDifferences('a', 'a')).toEqual([{ text: 'a', in: 'both' }])
  const long = (name: string): string => Array.from({ length: 3_000 }, (_, at) => `${name}${at}`).join('\n')
  expect(lineDifferences(long('a'), long('b'))).toBeNull()
})

test.each([
  ['orders-value', 'orders'],
  ['seller-stock-key', 'seller-stock'],
  ['orders-com.shop.Order', 'orders'],
  ['com.shop.Order', null],
  ['payments-value', null],
  // This subject must not be attributed to `seller`, whose users may not be allowed to see `seller-bank`.
  ['seller-bank-value', null],
])('the subject %s belongs to the topic %s', (subject, found) => {
  const seen = snapshot({ topics: [topic('orders'), topic('seller-stock'), topic('seller')] })
  expect(topicOfSubject(subject, seen)).toBe(found)
})
