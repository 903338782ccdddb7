import { expect, it } from 'vitest'
import { type Schema, STRING, TIMESTAMP } from '../../src/schema.ts'
import { transformChain, transformed } from '../../src/transforms/chain.ts'

const ROW = { id: '1', aggregatetype: 'order', aggregateid: '7', payload: '{}' }
const AFTER: Schema = {
  type: 'struct',
  fields: [
    ...Object.keys(ROW).map((name) => ({ name, schema: STRING })),
    { name: 'at', schema: { type: 'int64', name: TIMESTAMP, optional: true } },
    { name: 'shard', schema: { type: 'int32', optional: true } },
  ],
}

function route(op: string, after: object | null): unknown {
  const { transforms } = transformChain({
    transforms: 'outbox',
    'transforms.outbox.type': 'EventRouter',
    'transforms.outbox.table.field.event.timestamp': 'at',
    'transforms.outbox.table.fields.additional.placement': 'shard:partition',
  })
  const schema: Schema = { type: 'struct', name: 'Envelope', fields: [{ name: 'after', schema: AFTER }] }
  const value = { schema, value: { op, after, ts_ms: 1_000 } }
  return transformed(transforms, {
    topic: 'outbox',
    partition: 0,
    timestamp: 1,
    key: { schema: null, value: null },
    value,
    headers: [],
  })
}

it('an event with a null timestamp and partition gets the time of the change and the partition of its key', () => {
  expect(route('c', { ...ROW, at: null, shard: null })).toMatchObject({ timestamp: 1_000, partition: undefined })
  expect(route('c', { ...ROW, at: 0, shard: 0 })).toMatchObject({ timestamp: 0, partition: 0 })
})

it('truncating the outbox table is no event', () => {
  expect(route('t', null)).toBeNull()
})
