import { expect, test } from 'vitest'
import { lineDifferences } from '../../src/pages/schemas/line-differences.ts'
import { indentedJson } from '../../src/pages/schemas/schema-text.ts'
import { topicOfSubject } from '../../src/pages/schemas/subjects.ts'
import { snapshot, topic } from '../snapshot.ts'

test('the text of a schema keeps its numbers and texts as they are written', () => {
  const text = '{"a":[1,{"b":"x, {y}: \\"z\\""}],"c":{},"default":9007199254740993,"d":[]}'
  expect(indentedJson(text)).toBe(`{
  "a": [
    1,
    {
      "b": "x, {y}: \\"z\\""
    }
  ],
  "c": {},
  "default": 9007199254740993,
  "d": []
}`)
})

test('a schema that would get too long with line breaks stays as it is', () => {
  const deep = `{"default":${'['.repeat(100_000)}${']'.repeat(100_000)}}`
  expect(indentedJson(deep)).toBe(deep)
})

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
