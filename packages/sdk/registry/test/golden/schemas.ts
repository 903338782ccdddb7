import { readFileSync } from 'node:fs'

function text(name: string): string {
  return readFileSync(new URL(name, import.meta.url), 'utf8')
}

export const avroMoney = text('money.avsc')
export const avroOrder = text('order.avsc')
export const jsonMoney = text('money.json')
export const jsonOrder = text('order.json')
export const protoMoney = text('shop/money.proto')
export const protoOrders = text('shop/orders.proto')

/** The values that Confluent's client encoded into `confluent.json`, under the same names. */
export const values = {
  avro: {
    id: 7,
    serial: 2n ** 62n,
    note: null,
    price: '-12.50',
    createdAt: new Date('2026-12-22T01:02:03.004Z'),
    day: new Date('2026-12-22'),
    status: 'PAID',
    total: { currency: 'EUR', units: -3 },
    tags: ['a', 'ü'],
    weights: { a: 1.5 },
  },
  protobuf: {
    id: -7,
    status: 'PAID',
    items: [{ sku: 'a', quantity: 3 }],
    counts: { a: 2n ** 60n },
    total: { currency: 'EUR', units: 5 },
    createdAt: new Date('2026-12-22T01:02:03.004Z'),
    note: 'ü',
    priority: 0,
    token: Buffer.from('xy'),
    extra: { a: [1, null, { b: true }] },
    balance: -1,
    serial: 2n ** 64n - 1n,
    ledger: [-5, -(2n ** 63n)],
    weight: 1.5,
    gift: true,
  },
  'protobuf-first': { name: 'Ada' },
  'protobuf-nested': { street: 'Main Street' },
  json: { id: 7, note: 'ü', total: { currency: 'EUR', units: 5 } },
  key: 'customer-7',
}
