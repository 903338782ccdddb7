import { encodeValue, type Properties, type Schema, type SourceRecord } from '@millrace/connect'
import { describe, expect, it } from 'vitest'
import { parsed } from './configs.ts'
import { ChangeEvents, type Change, eventProblems, hasEventKey, sourceSchema, type Table } from '../src/index.ts'

const INT32: Schema = { type: 'int32' }
const TEXT: Schema = { type: 'string', optional: true }
const ORDERS: Table = {
  path: ['public', 'orders'],
  columns: [
    { name: 'id', schema: INT32, type: { name: 'int4' } },
    { name: 'note', schema: TEXT, type: { name: 'varchar', length: 20 } },
    { name: 'amount', schema: INT32, type: { name: 'int4' } },
  ],
  key: ['id'],
}
const LOG = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {}, child: () => LOG } as never

function eventsOf(properties: Properties): ChangeEvents {
  const config = parsed({ 'topic.prefix': 'shop', ...properties })
  return new ChangeEvents({ config, properties, source: sourceSchema('postgresql', []), log: LOG })
}

function change(parts: Pick<Change, 'operation'> & Partial<Change>): Change {
  return {
    before: null,
    after: null,
    source: {},
    sourcePartition: { server: 'shop' },
    sourceOffset: { lsn: 2 },
    previousOffset: { lsn: 1 },
    endsTransaction: true,
    ...parts,
  }
}

function recordsOf(
  properties: Properties,
  parts: Pick<Change, 'operation'> & Partial<Change>,
): readonly SourceRecord[] {
  return eventsOf(properties).table(ORDERS).records(change(parts))
}

const shown = ({ key, value }: SourceRecord): unknown[] => {
  const event = value.value as Record<string, unknown> | null
  return [key?.value, event === null ? null : [event['op'], event['before'], event['after']]]
}

const ROW = { id: 1, note: 'new', amount: 5 }

describe('change events', () => {
  it('have the topic, schemas and fields of Debezium', () => {
    const [record] = recordsOf({}, { operation: 'c', after: ROW })
    expect(record?.topic).toBe('shop.public.orders')
    expect(record?.key).toMatchObject({ schema: { name: 'shop.public.orders.Key' }, value: { id: 1 } })
    const { schema, value } = record?.value ?? {}
    expect(schema).toMatchObject({ name: 'shop.public.orders.Envelope', version: 2 })
    expect(schema?.fields?.map(({ name }) => name)).toEqual(Object.keys(value as object))
    expect(schema?.fields?.[0]?.schema).toMatchObject({ name: 'shop.public.orders.Value', optional: true })
    expect(value).toMatchObject({ before: null, after: ROW, op: 'c', transaction: null })
  })

  it('share their schemas', () => {
    const table = eventsOf({}).table(ORDERS)
    const [one, other] = [1, 2].map((id) => table.records(change({ operation: 'c', after: { ...ROW, id } }))[0])
    expect(one?.value.schema).toBe(other?.value.schema)
    expect(one?.key?.schema).toBe(other?.key?.schema)
  })

  it('allow a null that was written before the column became NOT NULL', () => {
    const table = eventsOf({}).table(ORDERS)
    const amountOf = (amount: number | null): unknown => {
      const [record] = table.records(change({ operation: 'c', after: { ...ROW, amount } }))
      const { schema, value } = record?.value ?? {}
      const row = schema?.fields?.find(({ name }) => name === 'after')?.schema ?? null
      return (JSON.parse(encodeValue(row, (value as { after: unknown }).after)) as { amount: unknown }).amount
    }
    expect([5, null, 6].map(amountOf)).toEqual([5, null, 6])
  })

  it("use zero, at the column's scale, for a decimal missing from the before image", () => {
    const total = { name: 'total', schema: { type: 'string' }, type: { name: 'numeric', scale: 2 } } as const
    const table = eventsOf({}).table({ ...ORDERS, columns: [...ORDERS.columns, total] })
    const [deletion] = table.records(change({ operation: 'd', before: { id: 1 } }))
    expect(deletion?.value.value).toMatchObject({ before: { id: 1, total: '0.00' } })
  })

  it('follow a delete with a tombstone, and only the tombstone advances the offset', () => {
    const records = recordsOf({}, { operation: 'd', before: { id: 1 } })
    expect(records.map(shown)).toEqual([
      [{ id: 1 }, ['d', { id: 1, note: null, amount: 0 }, null]],
      [{ id: 1 }, null],
    ])
    expect(records.map(({ sourceOffset }) => sourceOffset)).toEqual([{ lsn: 1 }, { lsn: 2 }])
    expect(records.map(({ endsTransaction }) => endsTransaction)).toEqual([false, true])
    expect(recordsOf({ 'tombstones.on.delete': 'false' }, { operation: 'd', before: ROW })).toHaveLength(1)
  })

  it('represent a key change as a delete, a tombstone and a create', () => {
    const records = recordsOf({}, { operation: 'u', before: { id: 7 }, after: ROW })
    expect(records.map(shown)).toEqual([
      [{ id: 7 }, ['d', { id: 7, note: null, amount: 0 }, null]],
      [{ id: 7 }, null],
      [{ id: 1 }, ['c', null, ROW]],
    ])
    expect(records.map(({ headers }) => headers?.map(({ key, value }) => [key, value]))).toEqual([
      [['__debezium.newkey', { id: 1 }]],
      [['__debezium.newkey', { id: 1 }]],
      [['__debezium.oldkey', { id: 7 }]],
    ])
    expect(records.map(({ sourceOffset }) => sourceOffset)).toEqual([{ lsn: 1 }, { lsn: 1 }, { lsn: 2 }])
  })

  it('remove the former forms of a changed key last, and give only the last record the offset', () => {
    const events = eventsOf({})
    events.table(ORDERS)
    const id = { name: 'id', schema: { type: 'int64' }, type: { name: 'int8' } } as const
    const records = events
      .table({ ...ORDERS, columns: ORDERS.columns.with(0, id) })
      .records(change({ operation: 'u', before: { id: 7 }, after: { ...ROW, id: 1 } }))
    expect(
      records.map(({ key, value, sourceOffset, endsTransaction }) => [
        key?.schema?.fields?.[0]?.schema.type,
        key?.value,
        (value.value as { op: string } | null)?.op,
        sourceOffset['lsn'],
        endsTransaction,
      ]),
    ).toEqual([
      ['int64', { id: 7 }, 'd', 1, false],
      ['int64', { id: 7 }, undefined, 1, false],
      ['int64', { id: 1 }, 'c', 1, false],
      ['int32', { id: 7 }, undefined, 2, true],
    ])
  })

  it('do not split an update that keeps its key', () => {
    const before = { ...ROW, note: 'old' }
    expect(recordsOf({}, { operation: 'u', before, after: ROW }).map(shown)).toEqual([[{ id: 1 }, ['u', before, ROW]]])
    const unchanged = { 'skip.messages.without.change': 'true', 'column.exclude.list': 'public.orders.note' }
    expect(recordsOf(unchanged, { operation: 'u', before, after: ROW })).toEqual([])
  })

  it('omit truncations unless they are enabled', () => {
    expect(recordsOf({}, { operation: 't' })).toEqual([])
    expect(recordsOf({ 'skipped.operations': 'none' }, { operation: 't' }).map(shown)).toEqual([
      [null, ['t', null, null]],
    ])
  })

  it('number the changes of a transaction', () => {
    const events = eventsOf({ 'provide.transaction.metadata': 'true' })
    const position = { sourcePartition: {}, sourceOffset: {}, timestampMs: 5 }
    const [begin] = events.begin({ ...position, id: '4:8' })
    const table = events.table(ORDERS)
    const blocks = [1, 2].map((id) => table.records(change({ operation: 'c', after: { ...ROW, id } }))[0]?.value.value)
    const [end] = events.end(position)
    expect(begin).toMatchObject({
      topic: 'shop.transaction',
      value: { value: { status: 'BEGIN', id: '4:8', ts_ms: 5 } },
    })
    expect(blocks).toMatchObject([
      { transaction: { id: '4:8', total_order: 1, data_collection_order: 1 } },
      { transaction: { id: '4:8', total_order: 2, data_collection_order: 2 } },
    ])
    const counts = { event_count: 2, data_collections: [{ data_collection: 'public.orders', event_count: 2 }] }
    expect(end?.value.value).toMatchObject({ status: 'END', id: '4:8', ...counts })
  })
})

describe('table and column filters', () => {
  it('match whole names, ignoring case', () => {
    const events = eventsOf({ 'table.include.list': 'public\\.ord.*, (.*).USERS' })
    expect(events.includes(['public', 'orders'])).toBe(true)
    expect(events.includes(['other', 'users'])).toBe(true)
    expect(events.includes(['public', 'old_orders'])).toBe(false)
    expect(eventsOf({ 'table.exclude.list': 'public.orders' }).includes(['public', 'orders'])).toBe(false)
  })

  it('exclude columns from values, but never from keys', () => {
    const [record] = recordsOf({ 'column.include.list': 'public.orders.note' }, { operation: 'c', after: ROW })
    expect(record?.key?.value).toEqual({ id: 1 })
    expect(record?.value.value).toMatchObject({ after: { note: 'new' } })
    expect(record?.value.schema?.fields?.[1]?.schema.fields?.map(({ name }) => name)).toEqual(['note'])
  })

  it('take keys from message.key.columns, in the listed order', () => {
    const keys = { 'message.key.columns': 'public.orders:note,id;other.(.*):id' }
    expect(Object.entries(recordsOf(keys, { operation: 'c', after: ROW })[0]?.key?.value as object)).toEqual([
      ['note', 'new'],
      ['id', 1],
    ])
    expect(() => recordsOf(keys, { operation: 'd', before: { id: 1 } })).toThrow('lacks the old value of note')
  })
})

it.each([
  ['varchar', true],
  ['public.varchar', true],
  ['public.orders.varchar', true],
  ['public.users.varchar', false],
])('datatype.propagate.source.type=%s propagates the type: %s', (pattern, isPropagated) => {
  const [record] = recordsOf({ 'datatype.propagate.source.type': pattern }, { operation: 'c', after: ROW })
  expect(JSON.stringify(record?.value.schema).includes('VARCHAR')).toBe(isPropagated)
})

describe('masks', () => {
  const noteOf = (properties: Properties, note: string | null): unknown => {
    const [record] = recordsOf(properties, { operation: 'c', after: { ...ROW, note } })
    const event = record?.value.value as { after: { note: unknown } } | undefined
    return event?.after.note
  }

  it('replace text and nulls with asterisks', () => {
    expect(noteOf({ 'column.mask.with.3.chars': 'public.orders.note' }, 'secret')).toBe('***')
    expect(noteOf({ 'column.mask.with.3.chars': 'public.orders.note' }, null)).toBe('***')
    expect(noteOf({ 'column.truncate.to.2.chars': 'public.orders.note' }, 'secret')).toBe('se')
  })

  it('truncate text between characters, not within an emoji', () => {
    const first = { 'column.truncate.to.3.chars': 'public.orders.note' }
    expect(['ok🎉!', '🎉🎉🎉🎉', 'ok', ''].map((text) => noteOf(first, text))).toEqual(['ok🎉', '🎉🎉🎉', 'ok', ''])
  })

  it('hash the salt and the text, up to the length of the column', () => {
    const key = 'column.mask.hash.v2.SHA-256.with.salt.pepper'
    expect(noteOf({ [key]: 'public.orders.note' }, 'secret')).toBe('744a9101f7182a6ae0d9')
    expect(noteOf({ [key]: 'public.orders.note' }, null)).toBe(null)
    expect(noteOf({ [key.replace('v2.', '')]: 'public.orders.note' }, 'secret')).toBe('af62dd5d234acfc6731e')
  })

  it('leave the placeholder for an unavailable value unchanged', () => {
    const marker = '__debezium_unavailable_value'
    for (const key of ['column.truncate.to.3.chars', 'column.mask.hash.v2.SHA-256.with.salt.pepper']) {
      expect(noteOf({ [key]: 'public.orders.note' }, marker)).toBe(marker)
      const own = { 'unavailable.value.placeholder': 'not told' }
      expect(noteOf({ [key]: 'public.orders.note', ...own }, 'not told')).toBe('not told')
    }
  })

  describe.each(['with.3.chars', 'hash.SHA-256.with.salt.x', 'hash.v2.SHA-256.with.salt.x'])('%s', (kind) => {
    const mask = { [`column.mask.${kind}`]: 'public.orders.note' }

    it.each([
      'column.truncate.to.10.chars',
      'column.truncate.to.99.chars',
      'column.propagate.source.type',
      'datatype.propagate.source.type',
    ])('win over %s', (other) => {
      expect(noteOf({ [other]: '.*', ...mask }, 'secret')).toBe(noteOf(mask, 'secret'))
    })

    it('refuse a column that the record key would expose', () => {
      expect(() => noteOf({ ...mask, 'message.key.columns': 'public.orders:note' }, 'secret')).toThrow('clear text')
    })
  })

  it('refuse a column that they cannot hide', () => {
    expect(() =>
      recordsOf({ 'column.mask.with.3.chars': 'public.orders.amount' }, { operation: 'c', after: ROW }),
    ).toThrow('The column amount has the type int32 and cannot be masked')
  })
})

describe('configuration validation', () => {
  const problemsOf = (properties: Properties): readonly string[] =>
    eventProblems(parsed({ 'topic.prefix': 'shop', ...properties }), properties).map(({ key }) => key)

  it('accepts keys with variable names', () => {
    const rules = [
      'column.mask.with.8.chars',
      'column.truncate.to.20.chars',
      'column.mask.hash.v2.SHA-256.with.salt.abc',
    ]
    const overrides = 'snapshot.select.statement.overrides.public.orders'
    for (const key of [...rules, overrides]) expect(hasEventKey(key)).toBe(true)
    for (const key of ['column.mask.with.chars', 'snapshot.select']) expect(hasEventKey(key)).toBe(false)
  })

  it('reports the invalid keys', () => {
    expect(problemsOf({})).toEqual([])
    expect(problemsOf({ 'table.include.list': '(' })).toEqual(['table.include.list'])
    expect(problemsOf({ 'table.include.list': 'a', 'table.exclude.list': 'b' })).toEqual(['table.exclude.list'])
    expect(problemsOf({ 'message.key.columns': 'orders' })).toEqual(['message.key.columns'])
    expect(problemsOf({ 'column.mask.with.chars': 'a' })).toEqual(['column.mask.with.chars'])
    expect(problemsOf({ 'column.mask.hash.v2.SHA-7.with.salt.x': 'a' })).toEqual([
      'column.mask.hash.v2.SHA-7.with.salt.x',
    ])
    expect(problemsOf({ converters: 'isbn' })).toEqual(['converters'])
  })
})

it('reads all columns of the signaling table, whatever the column filters say', () => {
  const events = eventsOf({ 'signal.data.collection': 'public.signals', 'column.include.list': 'public.orders.id' })
  const columns = ['id', 'type', 'data'].map((name) => ({ name, schema: TEXT, type: { name: 'text' } }))
  expect([...events.table({ path: ['public', 'signals'], columns, key: ['id'] }).columns]).toEqual([
    'id',
    'type',
    'data',
  ])
  expect([...events.table(ORDERS).columns]).toEqual(['id'])
})
