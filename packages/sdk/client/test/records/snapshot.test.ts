import { expect, it } from 'vitest'
import { json } from '../../src/index.ts'
import { originalRecord, RecordEncoder } from '../../src/records/encoder.ts'
import type { ProducerRecord } from '../../src/records/record.ts'
import { snapshot } from '../../src/records/snapshot.ts'

class Order {
  status = 'created'
  readonly placed = new Date(1)
  readonly lines = new Map([['tea', { count: 1 }]])
  readonly tags = new Set(['new'])
  readonly vectors = [new Float32Array(1)]
}

class Counter {
  #count = 0

  get count(): number {
    return this.#count
  }

  increment(): number {
    return ++this.#count
  }

  toJSON(): object {
    return { count: this.#count }
  }
}

it.each<(order: Order) => unknown>([
  (order) => (order.status = 'paid'),
  (order) => Object.assign(order, { note: 'added' }),
  (order) => Reflect.deleteProperty(order, 'status'),
  (order) => order.placed.setTime(2),
  (order) => order.lines.forEach((line) => line.count++),
  (order) => order.tags.clear(),
  (order) => order.vectors.pop(),
  (order) => order.vectors[0]?.fill(1),
])('a snapshot does not show change %# of its value', (change) => {
  const order = new Order()
  const restore = snapshot(order)
  change(order)
  expect(restore()).toStrictEqual(new Order())
})

it('a snapshot keeps what private fields showed, and the identity of unchanged objects', () => {
  const cycle: unknown[] = []
  cycle.push(cycle)
  const value = { changed: new Counter(), same: new Counter(), cycle }
  const restore = snapshot(value)
  value.changed.increment()
  const restored = restore()
  expect([restored.changed.count, JSON.stringify(restored.changed)]).toEqual([0, '{"count":0}'])
  expect(restored.same).toBe(value.same)
  expect(restored.cycle).toBe(cycle)
})

it.each(['before', 'after'])('a record can be changed %s its format has loaded its schema', async (when) => {
  const format = { ...json<Order>({ lossy: true }), prepareEncode: () => Promise.resolve() }
  const encoder = new RecordEncoder<Buffer, Order>({ value: format }, { hasCustomPartitioner: true })
  const [key, value] = [Buffer.from('a'), new Order()]
  const encoding = encoder.encode({ topic: 'orders', key, value, headers: { id: key } })
  if (when === 'after') await encoding
  key.write('b')
  value.status = 'paid'
  const encoded = (await encoding) as ProducerRecord
  const sent = Buffer.from('a')
  expect(encoded).toMatchObject({ key: sent, value: format.encode(new Order()), headers: [{ value: sent }] })
  expect(originalRecord(encoded).value).toStrictEqual(new Order())
})
