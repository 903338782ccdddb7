import { expect, it } from 'vitest'
import { type Difference, findDifferences } from '../../src/compat/debezium/differences.ts'
import type { ChangeRecord, Recording } from '../../src/compat/debezium/reader.ts'

interface Change {
  readonly id: number
  readonly op?: string
  /** The total as JSON text, so that it can have more digits than a JavaScript number. */
  readonly total?: string
  readonly time?: number
  readonly lsn?: number
  readonly fields?: readonly string[]
}

function recorded({ id, op = 'c', total = '1', time = 1, lsn = 1, fields = ['id', 'total'] }: Change): ChangeRecord {
  const schema = JSON.stringify({ type: 'struct', fields: fields.map((field) => ({ field, type: 'int64' })) })
  const source = JSON.stringify({ lsn, ts_ms: time })
  return {
    topic: 'shop.public.orders',
    partition: 0,
    offset: 0,
    timestamp: time,
    headers: [],
    key: `{"payload":{"id":${id}}}`,
    value: `{"schema":${schema},"payload":{"op":"${op}","after":{"id":${id},"total":${total}},"source":${source},"ts_ms":${time}}}`,
  }
}

function differences(
  debezium: readonly Change[],
  millrace: readonly Change[],
  isSameRun = true,
): readonly Partial<Difference>[] {
  const [theirs, ours] = [debezium, millrace].map((changes): Recording => ({
    capture: 'shop',
    settings: {},
    records: changes.map(recorded),
    offsets: [],
    failure: null,
  }))
  return findDifferences(theirs!, ours!, { isSameRun }).map(({ path, debezium, millrace, records }) => ({
    path,
    debezium,
    millrace,
    records,
  }))
}

it('finds none between equal records that were written at different times', () => {
  expect(differences([{ id: 1, time: 1 }], [{ id: 1, time: 2 }])).toEqual([])
})

it('detects a difference in the last digit of a large number', () => {
  expect(differences([{ id: 1, total: '9223372036854775807' }], [{ id: 1, total: '9223372036854775806' }])).toEqual([
    {
      path: 'value.payload.after.total',
      debezium: '9223372036854775807',
      millrace: '9223372036854775806',
      records: 1,
    },
  ])
})

it('counts the records of a topic that differ in the same field', () => {
  const found = differences(
    [
      { id: 1, total: 'null' },
      { id: 2, total: 'null' },
    ],
    [{ id: 1 }, { id: 2 }],
  )
  expect(found).toEqual([{ path: 'value.payload.after.total', debezium: 'null', millrace: '1', records: 2 }])
})

it('names a missing record, and compares those after it', () => {
  const found = differences([{ id: 1 }, { id: 2 }, { id: 3, total: '5' }], [{ id: 1 }, { id: 3, total: '6' }])
  expect(found).toEqual([
    { path: 'missing c', debezium: 'c {"id":2}', millrace: 'absent', records: 1 },
    { path: 'value.payload.after.total', debezium: '5', millrace: '6', records: 1 },
  ])
})

it('compares the position of a change, but not that of a snapshot or of another run', () => {
  expect(differences([{ id: 1, op: 'r', lsn: 1 }], [{ id: 1, op: 'r', lsn: 2 }])).toEqual([])
  expect(differences([{ id: 1, lsn: 1 }], [{ id: 1, lsn: 2 }])).toMatchObject([{ path: 'value.payload.source.lsn' }])
  expect(differences([{ id: 1, lsn: 1 }], [{ id: 1, lsn: 2 }], false)).toEqual([])
})

it('finds fields of a schema in another order', () => {
  const found = differences([{ id: 1 }], [{ id: 1, fields: ['total', 'id'] }])
  expect(found).toEqual([{ path: 'value.schema.fields order', debezium: 'id,total', millrace: 'total,id', records: 1 }])
})
