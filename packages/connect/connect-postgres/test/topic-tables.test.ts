import { expect, it } from 'vitest'
import type { CurrentTable } from '../src/tables/current-tables.ts'
import { tableKey } from '../src/tables/table-names.ts'
import { TopicTables } from '../src/tables/topic-tables.ts'

const OPTIONS = { filled: new Set<string>(), hasTruncations: false, needsRead: () => false }

function table(name: string, id: number, more: Partial<CurrentTable> = {}): CurrentTable {
  const flags = { isPartitioned: false, isPublished: true, hasIdentity: true, isMoved: false }
  const origin = { isPartition: false, hasTopic: true, isAlwaysPublished: true, entries: [] }
  return { id, path: ['s', name], partitions: [], ...flags, ...origin, ...more }
}

it('an offset says which table each topic follows, which it has followed, and which lacks rows', () => {
  const topics = new TopicTables('{"s.a":[1],"s.b":[2],"s.p":[3,"4.8"]}')
  topics.compare([table('a', 1), table('b', 7), table('c', 2), table('p', 3, { partitions: ['4.8', '5.9'] })], OPTIONS)
  expect(JSON.parse(topics.text)).toEqual({ 's.a': [1], 's.b': [-2], 's.c': [0], 's.p': [3, '4.8', '5.9'] })
})

it('a detached partition is reported once if truncations are skipped', () => {
  const topics = new TopicTables('{"s.p":[3,"4.8","5.9"]}')
  const tables = [table('p', 3, { partitions: ['5.9'] })]
  expect([topics.compare(tables, OPTIONS), topics.compare(tables, OPTIONS)]).toEqual([['s.p'], []])
  expect(topics.needsSnapshot('s.p')).toBe(false)
})

it('a topic that waits for a read remembers whose rows it has got meanwhile', () => {
  const waiting = new TopicTables('{"s.a":[0],"s.p":[0]}')
  waiting.observeChange(1, 's.a', () => true)
  waiting.observeChange(3, 's.p', () => true)
  waiting.observePartition('s.p', 4)
  const topics = new TopicTables(waiting.text)
  expect([topics.needsSnapshot('s.a'), topics.hasFormerRows('s.a')]).toEqual([true, false])
  expect(topics.compare([table('a', 2), table('p', 3, { partitions: ['5.9'] })], OPTIONS)).toEqual(['s.p'])
  expect([topics.hasFormerRows('s.a'), topics.needsSnapshot('s.p')]).toEqual([true, true])
})

it('a long table list is compressed, and keeps only the most recently dropped names', () => {
  const topics = new TopicTables(null)
  const tables = Array.from({ length: 10_000 }, (_, at) => table(`orders_${at}`, 16_384 + 7 * at))
  topics.compare(tables, OPTIONS)
  expect(topics.text.length).toBeLessThan(100_000)
  expect(new TopicTables(topics.text).differs(tables, OPTIONS)).toBe(false)
  topics.compare([], OPTIONS)
  expect([topics.has('s.orders_8999'), topics.hasFormerRows('s.orders_9000')]).toEqual([false, true])
  expect(topics.differs([], OPTIONS)).toBe(false)
})

it('names with dots are not mistaken for each other', () => {
  expect(tableKey(['a.b', 'c'])).not.toBe(tableKey(['a', 'b.c']))
})
