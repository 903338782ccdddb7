import { beforeEach, describe, expect, it } from 'vitest'
import { ChangeEvents, IncrementalSnapshot, sourceSchema, type Table } from '../src/index.ts'
import { parsed } from './configs.ts'
import { changeOf } from './records.ts'

const log = { debug: () => undefined, info: () => undefined, warn: () => undefined, child: () => log } as never
const config = parsed({ 'topic.prefix': 'shop', 'signal.data.collection': 'public.signals' })
const events = new ChangeEvents({ config, properties: {}, source: sourceSchema('postgresql', []), log })
const table: Table = {
  path: ['public', 'orders'],
  columns: [{ name: 'id', schema: { type: 'int32' }, type: { name: 'int4' } }],
  key: ['id'],
}

let snapshot: IncrementalSnapshot

function removed(keys: readonly number[]): readonly unknown[] {
  const data = JSON.stringify({ watch: 'one', keys: keys.map((id) => [id]) })
  const window = snapshot.signal({ id: 'order', type: 'remove-keys', data }, [])
  const position = { source: {}, sourcePartition: {}, offsetWith: () => ({}) }
  return window === null ? [] : [...events.windowRecords(window, position)].map(changeOf)
}

beforeEach(async () => {
  snapshot = new IncrementalSnapshot({}, log)
  snapshot.signal({ id: 'one', type: 'watch-keys', data: '{"table":"public.orders","columns":["id"]}' }, [
    'public.orders',
  ])
  await snapshot.removals.prepare(async () => ({ table, events: events.table(table) }))
})

describe('the removal of surplus keys', () => {
  it('writes a deletion and a tombstone, but not for a key that was inserted since the watch began', () => {
    snapshot.change(table.path, 'c', { before: null, after: { id: 2 } })
    snapshot.change(['public', 'other'], 'c', { before: null, after: { id: 1 } })
    expect(removed([1, 2])).toEqual([
      ['d', { id: 1 }],
      ['tombstone', null],
    ])
  })

  it('does nothing after a restart, which has lost the watch', () => {
    snapshot = new IncrementalSnapshot(snapshot.progress, log)
    expect(removed([1])).toEqual([])
  })

  it('does nothing until an altered table is described again', () => {
    snapshot.onTableAltered(table.path)
    expect(removed([1])).toEqual([])
  })

  it('does nothing after the table is replaced by one whose rows are not in the log', async () => {
    snapshot.onTableReplaced(table.path)
    await snapshot.removals.prepare(async () => ({ table, events: events.table(table) }))
    expect(removed([1])).toEqual([])
  })

  it('does nothing after the end of the watch', () => {
    snapshot.signal({ id: 'end', type: 'end-watch', data: '{"watch":"one"}' }, [])
    expect(removed([1])).toEqual([])
  })
})
