// The input of the cases: orders of about 400 bytes, with their schemas.
import { seededRandom } from '../../harness/cluster/chance.ts'

export interface Order {
  readonly id: number
  readonly status: string
  readonly createdAt: number
  readonly total: number
  readonly note: string
  readonly customer: { readonly id: string; readonly email: string; readonly city: string; readonly country: string }
  readonly items: readonly { readonly sku: string; readonly quantity: number; readonly price: number }[]
  readonly tags: Readonly<Record<string, string>>
}

export interface Input {
  readonly key: string
  readonly value: string
}

export const FIRST_ID = 1_000_000_000
const STATUSES = ['NEW', 'PAID', 'SHIPPED']
const CITIES = ['Berlin DE', 'Paris FR', 'Austin US', 'Osaka JP', 'São_Paulo BR'].map((text) => text.split(' '))

/** Returns the same orders in every run. They have `n / 5` customers, and a tenth of those place half of the orders. */
export function orders(n: number): Order[] {
  const random = seededRandom(1)
  const below = (limit: number): number => Math.floor(random() * limit)
  return Array.from({ length: n }, (_, at) => {
    const customer = Math.floor((random() ** 3.3 * n) / 5)
    const [city = '', country = ''] = CITIES[customer % CITIES.length] ?? []
    const item = (): Order['items'][0] => ({
      sku: `sku-${below(9_999)}`,
      quantity: 1 + below(5),
      price: below(9_999) / 100,
    })
    return {
      id: FIRST_ID + at,
      status: STATUSES[below(3)] as string,
      createdAt: Date.UTC(2026, 0, 1) + at * 100,
      total: below(100_000) / 100,
      note: `order ${below(2 ** 32).toString(36)}${at % 10 === 0 ? ' für Zoë' : ''}`,
      customer: { id: `c-${customer}`, email: `user${customer}@example.com`, city, country },
      items: Array.from({ length: 1 + below(5) }, item),
      tags: { channel: 'web', campaign: `k${below(40)}` },
    }
  })
}

/** How many distinct orders stay in memory. With all of them, each GC would cost more at 10 N, and look like growth. */
export const SAMPLES = 5_000

export function cycle<T>(n: number, samples: readonly T[]): T[] {
  return Array.from({ length: n }, (_, at) => samples[at % samples.length] as T)
}

/** Returns the orders as JSON, with the customer as the key. */
export function orderRecords(n: number): Input[] {
  return orders(n).map((order) => ({ key: order.customer.id, value: JSON.stringify(order) }))
}

/** Returns one payment for each order, with the order's ID as the key. */
export function paymentRecords(n: number): Input[] {
  return orders(n).map(({ id, total, status, customer: { email, city } }) => ({
    key: `${id}`,
    value: JSON.stringify({ id, total, status, email, city }),
  }))
}

function avroRecord(name: string, fields: Readonly<Record<string, unknown>>): object {
  return { type: 'record', name, fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })) }
}

export const AVRO: object = avroRecord('Order', {
  id: 'long',
  status: { type: 'enum', name: 'Status', symbols: STATUSES },
  createdAt: 'long',
  total: 'double',
  note: 'string',
  customer: avroRecord('Customer', { id: 'string', email: 'string', city: 'string', country: 'string' }),
  items: { type: 'array', items: avroRecord('Item', { sku: 'string', quantity: 'int', price: 'double' }) },
  tags: { type: 'map', values: 'string' },
})

export const PROTOBUF = `syntax = "proto3";
message Order {
  int64 id = 1; string status = 2; int64 createdAt = 3; double total = 4; string note = 5;
  Customer customer = 6; repeated Item items = 7; map<string, string> tags = 8;
}
message Customer { string id = 1; string email = 2; string city = 3; string country = 4; }
message Item { string sku = 1; int32 quantity = 2; double price = 3; }`

const [string, integer, number] = [{ type: 'string' }, { type: 'integer' }, { type: 'number' }]

function jsonObject(properties: object): object {
  return { type: 'object', properties, required: Object.keys(properties) }
}

export const JSON_SCHEMA: object = jsonObject({
  id: integer,
  status: { enum: STATUSES },
  createdAt: integer,
  total: number,
  note: string,
  customer: jsonObject({ id: string, email: string, city: string, country: string }),
  items: { type: 'array', items: jsonObject({ sku: string, quantity: integer, price: number }) },
  tags: { type: 'object', additionalProperties: string },
})
