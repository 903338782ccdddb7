import { json, text } from '@millrace/client'
import { type Stream, streams, type Table } from '@millrace/streams'
import { expect, it } from 'vitest'
import { MemoryWorker } from '../../src/driver/memory-worker.ts'

// JSON can hold numbers that JavaScript rounds. A program that only forwards a value must preserve them.

interface Order {
  total: number
}

const VALUES = [
  '{"id":1234567890123456789,"total":5}',
  '{"total":5.0}',
  '{"total":0.10000000000000000000001}',
  '{ "total": 5, "note": "\\u00e9" }',
  '1234567890123456789',
  '1.0',
]

type Orders = Stream<string, Order>

const STEPS: Readonly<Record<string, (orders: Orders) => Stream<string, unknown> | Table<string, unknown>>> = {
  filter: (orders) => orders.filter(() => true),
  map: (orders) => orders.map((order) => order),
  branch: (orders) => orders.branch({ none: () => false }).rest,
  merge: (orders) => orders.filter(() => true).merge(orders.filter(() => false)),
  'keyBy and repartition': (orders) => orders.keyBy(() => 'other').repartition('by-key'),
  table: (orders) => orders.toTable('latest').filter(() => true),
  'a join that returns the record': (orders) =>
    orders.join('joined', orders.toTable('latest'), { kind: 'left' }, (order) => order),
  process: (orders) => orders.process('checked', { onRecord: (order) => [order] }),
  'process, where it waits for a timer': (orders) =>
    orders
      .keyBy(() => 'same')
      .process('checked', {
        onRecord: (order, { timers, timestamp }) => {
          timers.set('end', timestamp + 1)
          return [order]
        },
        onTimer: () => [],
      }),
}

function results(step: (orders: Orders) => Stream<string, unknown> | Table<string, unknown>): unknown[] {
  const app = streams('shop')
  const orders = app.stream('orders', { value: json<Order>() }) as Orders
  // Add a second downstream step, so that rows are copied.
  orders.filter(() => false).to('none')
  step(orders).to('out')
  const worker = new MemoryWorker({
    topology: app.topology(),
    partitions: 1,
    now: 0,
    idleMs: app.idleMs,
    cacheBytes: 0,
    failed: (error) => {
      throw error
    },
  })
  for (const [at, value] of VALUES.entries())
    worker.send({ topic: 'orders', key: text.encode('a'), value: text.encode(value), headers: [], timestamp: at })
  worker.advance(3_600_000)
  return worker.records('out').flatMap((all) => all.map((record) => record.value && text.decode(record.value)))
}

it.each(Object.entries(STEPS))('%s passes values on as they were read', (_, step) => {
  expect(results(step)).toEqual(VALUES)
})

it('a value that was changed in place is written as it is now', () => {
  const change = (order: Order): Order => {
    if (typeof order === 'object') order.total = 7
    return order
  }
  expect(results((orders) => orders.map(change)).slice(0, 2)).toEqual([
    '{"id":1234567890123456789,"total":7}',
    '{"total":7}',
  ])
})
