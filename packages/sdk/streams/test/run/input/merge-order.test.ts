import type { ConsumedRecord } from '@millrace/client'
import { streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { MergeOrder } from '../../../src/run/input/merge-order.ts'
import { Random } from '../../model/random.ts'

type Written = readonly [key: string | null, partition: number, timestamp: number]

/** Returns the indexes of the records in their merged order. */
function merge(written: readonly Written[]): number[] {
  const app = streams('app')
  app.stream('events')
  const order = new MergeOrder(app.topology(), 'events', 4)
  for (const [offset, [text, partition, timestamp]] of written.entries()) {
    const key = text === null ? null : Buffer.from(text)
    const record: ConsumedRecord = { topic: 'events', partition, offset, key, value: null, timestamp, headers: [] }
    order.add([record], [key])
  }
  const merged: number[] = []
  for (let record = order.first(0); record !== undefined; record = order.first(0)) {
    order.shift(record.partition)
    merged.push(record.offset)
  }
  expect(order['keys'].size).toBe(0)
  return merged
}

it('keeps the order of each partition and each key, however the clocks of the keys differ', () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = new Random(seed)
    const skews = Array.from({ length: 5 }, () => random.int(0, 50))
    const written = Array.from({ length: 40 }, (_, at): Written => {
      const key = random.int(0, 4)
      return [key === 0 ? null : `${key}`, random.int(0, 3), at + (skews[key] as number)]
    })
    const merged = merge(written)
    expect(merged).toHaveLength(written.length)
    const groups = [0, 1].flatMap((part) => [...Map.groupBy(merged, (at) => written[at]?.[part] ?? Symbol()).values()])
    expect(groups, `seed ${seed}`).toEqual(groups.map((group) => group.toSorted((a, b) => a - b)))
  }
})

it('finds the older records of a key when a partition becomes unsorted after a sorted start', () => {
  const app = streams('app')
  app.stream('events')
  const order = new MergeOrder(app.topology(), 'events', 2)
  let offset = 0
  const add = (text: string, partition: number, timestamp: number): void => {
    const key = Buffer.from(text)
    order.add([{ topic: 'events', partition, offset: offset++, key, value: null, timestamp, headers: [] }], [key])
  }
  const take = (): string => {
    const { key, partition } = order.first(0) as ConsumedRecord
    order.shift(partition)
    return `${String(key)}${partition}`
  }
  for (let base = 0; base < 300; base += 100) {
    add('a', 0, base + 10)
    add('x', 0, base + 50)
    add('k', 1, base + 30)
    expect(take()).toBe('a0')
    add('k', 0, base + 20)
    expect([take(), take(), take()]).toEqual(['x0', 'k0', 'k1'])
  }
  expect(order['keys'].size).toBe(0)
})

it('follows the partitions if the timestamps of keys contradict them', () => {
  expect(
    merge([
      ['a', 0, 5],
      ['b', 0, 0],
      ['b', 1, 2],
      ['a', 1, 1],
    ]),
  ).toEqual([2, 3, 0, 1])
})

/** Merges partitions that are longer than the lookahead, and returns the records whose key has several. */
function mergeBacklog(partitions: readonly (readonly (readonly [key: string, timestamp: number])[])[]): string[] {
  const app = streams('app')
  app.stream('events')
  const order = new MergeOrder(app.topology(), 'events', partitions.length)
  const value = Buffer.alloc(10_000)
  const unread = partitions.map((all, partition) =>
    all.map(([key, timestamp], offset): ConsumedRecord => {
      return { topic: 'events', partition, offset, key: key ? Buffer.from(key) : null, value, timestamp, headers: [] }
    }),
  )
  const merged: string[] = []
  for (;;) {
    for (const [partition, records] of unread.entries())
      while (records.length > 0 && !order.isFull(partition)) {
        const batch = records.splice(0, 7)
        order.add(
          batch,
          batch.map(({ key }) => key),
        )
      }
    const record = order.first(NOW)
    if (record === undefined) return merged
    order.shift(record.partition)
    if (record.key !== null) merged.push(`${Buffer.from(record.key).toString()}${record.partition}`)
  }
}

const NOW = 10_000_000
const WRONG_MS = 1_800_000

/** Returns records without keys, a millisecond apart. Every `nth` has a clock that is wrong by `wrongMs`. */
function filler(from: number, length: number, { nth = Infinity, wrongMs = 0 } = {}): (readonly [string, number])[] {
  return Array.from({ length }, (_, at) => ['', from + at + ((at + 1) % nth === 0 ? wrongMs : 0)])
}

it.each([300, 4])('a fast clock in every %ith record does not hold back the keys beyond the lookahead', (nth) => {
  const fast = [['', NOW + WRONG_MS] as const, ...filler(NOW, 300, { nth, wrongMs: WRONG_MS })]
  expect(mergeBacklog([[...fast, ['k', NOW + 300]], [['k', NOW + 301]]])).toEqual(['k0', 'k1'])
})

it('a record from a fast clock does not wait for a later record of its own key', () => {
  const first = [['x', NOW + WRONG_MS] as const, ...filler(NOW, 300), ['k', NOW + 300] as const]
  const second = [['k', NOW + 301] as const, ['x', NOW + 302] as const]
  expect(mergeBacklog([first, second])).toEqual(['x0', 'k0', 'k1', 'x1'])
})

it.each([50, 4])('a slow clock in every %ith record does not let the records before it overtake', (nth) => {
  const slow = [['k', NOW + 301] as const, ...filler(NOW + 302, 300, { nth, wrongMs: -WRONG_MS })]
  expect(mergeBacklog([slow, [...filler(NOW, 300), ['k', NOW + 300]]])).toEqual(['k1', 'k0'])
})
