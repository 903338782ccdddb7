import { expect, test } from 'vitest'
import { RegexResolution } from '../src/regex/resolution.ts'
import type { TopicNames } from '../src/regex/topic-names.ts'
import { TopicPattern } from '../src/regex/topic-pattern.ts'

test('a long list of topic names is a valid pattern, but a pattern that takes seconds to match is not', () => {
  const names = Array.from({ length: 200 }, (_, at) => `orders-region-${at}-v1`)
  const list = TopicPattern.compile(names.join('|'))
  expect(list instanceof TopicPattern && list.matches('orders-region-77-v1')).toBe(true)
  expect(TopicPattern.compile('[[:alnum:]_-]{1,100}')).toBeInstanceOf(TopicPattern)
  for (const text of [
    '\\pL{1000}'.repeat(400),
    'x{1000}'.repeat(500),
    '((a{10}){10}){10}'.repeat(200),
    '.?'.repeat(2000),
  ])
    expect(TopicPattern.compile(text)).toHaveProperty('problem', expect.stringContaining('too expensive'))
})

test('a pattern that an earlier version has accepted keeps its topics', () => {
  const text = '[\\p{L}\\d_.-]{1,249}'
  expect(TopicPattern.compile(text)).toHaveProperty('problem')
  const resolution = new RegexResolution(text)
  const names = { names: ['orders'], generation: 0 } as unknown as TopicNames
  expect(resolution.advance(names, { steps: 1 })).toBe(true)
  expect(resolution.topics({ byName: () => ({}) } as unknown as Parameters<RegexResolution['topics']>[0])).toEqual([
    'orders',
  ])
})
