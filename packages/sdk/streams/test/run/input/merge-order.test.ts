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
