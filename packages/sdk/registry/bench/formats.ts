// Records per second that each format encodes and decodes on one core, beside `JSON.stringify` and `JSON.parse`: `node bench/formats.ts`.
import type { Format } from '@millrace/client'
import { schemaRegistry } from '../src/index.ts'
import { FakeRegistry } from '../test/fake-registry.ts'

const MEASURE_MS = 1_000
const CONTEXT = { topic: 'orders', part: 'value' } as const

const order = {
  id: 4_812_345,
  customer: 'customer-4711',
  status: 'PAID',
  total: 129.95,
  createdAt: 1_766_365_323_004,
  items: [
    { sku: 'K-1001', quantity: 2, price: 39.95 },
    { sku: 'K-2002', quantity: 1, price: 50.05 },
  ],
}

const avroSchema = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'customer', type: 'string' },
    { name: 'status', type: { type: 'enum', name: 'Status', symbols: ['NEW', 'PAID'] } },
    { name: 'total', type: 'double' },
    { name: 'createdAt', type: 'long' },
    {
      name: 'items',
      type: {
        type: 'array',
        items: {
          type: 'record',
          name: 'Item',
          fields: [
            { name: 'sku', type: 'string' },
            { name: 'quantity', type: 'int' },
            { name: 'price', type: 'double' },
          ],
        },
      },
    },
  ],
}

const protoSchema = `syntax = "proto3";
message Order {
  enum Status { NEW = 0; PAID = 1; }
  message Item { string sku = 1; int32 quantity = 2; double price = 3; }
  int64 id = 1; string customer = 2; Status status = 3; double total = 4; int64 createdAt = 5; repeated Item items = 6;
}`

const jsonSchema = {
  type: 'object',
  properties: {
    id: { type: 'integer' },
    customer: { type: 'string' },
    status: { enum: ['NEW', 'PAID'] },
    total: { type: 'number' },
    createdAt: { type: 'integer' },
    items: {
      type: 'array',
      items: {
        type: 'object',
        properties: { sku: { type: 'string' }, quantity: { type: 'integer' }, price: { type: 'number' } },
        required: ['sku', 'quantity', 'price'],
      },
    },
  },
  required: ['id', 'customer', 'status', 'total', 'createdAt', 'items'],
}

/** Calls per second of this process's CPU time, so that other programs do not count. */
function rate(call: () => unknown): number {
  const run = (cpuMs: number): number => {
    const start = process.cpuUsage()
    let calls = 0
    let usedMs = 0
    while (usedMs < cpuMs) {
      for (let i = 0; i < 1_000; i++, calls++) call()
      const { user, system } = process.cpuUsage(start)
      usedMs = (user + system) / 1_000
    }
    return (calls * 1_000) / usedMs
  }
  run(MEASURE_MS / 2)
  return run(MEASURE_MS)
}

function report(name: string, bytes: Uint8Array, write: () => unknown, read: () => unknown): void {
  const [encoded, decoded] = [write, read].map((call) => Math.round(rate(call) / 1_000).toLocaleString('en'))
  process.stdout.write(
    `${name.padEnd(12)} ${encoded!.padStart(6)},000 ${decoded!.padStart(6)},000 ${String(bytes.length).padStart(6)}\n`,
  )
}

await using server = await FakeRegistry.start()
const registry = schemaRegistry({ url: server.url })
const formats: Record<string, Format<unknown>> = {
  Avro: registry.avro({ schema: avroSchema }),
  Protobuf: registry.protobuf({ schema: protoSchema }),
  'JSON Schema': registry.json({ schema: jsonSchema as object }),
}

process.stdout.write('              encoded/s  decoded/s  bytes\n')
const text = Buffer.from(JSON.stringify(order))
report(
  'JSON',
  text,
  () => Buffer.from(JSON.stringify(order)),
  () => JSON.parse(text.toString()),
)
for (const [name, format] of Object.entries(formats)) {
  const context = { ...CONTEXT, topic: name }
  await format.prepareEncode?.(order, context)
  const bytes = format.encode(order, context)
  await format.prepareDecode?.(bytes, context)
  report(
    name,
    bytes,
    () => format.encode(order, context),
    () => format.decode(bytes, context),
  )
}
