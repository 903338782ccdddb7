import { expect, it } from 'vitest'
import { asTransaction, MarkedRows, selectOverride } from '../src/index.ts'

it.each([
  [['a'], ['last']],
  [
    ['a', 'a'],
    ['first', 'last'],
  ],
  [
    ['a', 'b', 'c'],
    ['first', 'last_in_data_collection', 'last'],
  ],
  [
    ['a', 'a', 'a', 'b', 'b', 'b', 'c'],
    ['first', 'true', 'last_in_data_collection', 'first_in_data_collection', 'true', 'last_in_data_collection', 'last'],
  ],
])("rows of the tables %j get Debezium's snapshot markers", (tables, marks) => {
  const rows = new MarkedRows<string>()
  const marked = [...tables.map((table, id) => rows.next(table, { id })), rows.end(), rows.end()]
  const found = marked.filter((entry) => entry !== null)
  expect(found.map(({ mark }) => mark)).toEqual(marks)
  expect(found.map(({ table, row }) => [table, row['id']])).toEqual(tables.map((table, id) => [table, id]))
  expect(rows.count).toBe(tables.length)
})

it('the last item of a batch ends its transaction', () => {
  const item = { sourcePartition: {}, sourceOffset: {} }
  expect(asTransaction([item, item])).toEqual([item, { ...item, endsTransaction: true }])
  expect(asTransaction([])).toEqual([])
})

it('a select override replaces the table', () => {
  const properties = { 'snapshot.select.statement.overrides.shop.orders': 'SELECT * FROM shop.orders WHERE id > 5; ' }
  expect(selectOverride(properties, ['shop', 'orders'])).toBe('(SELECT * FROM shop.orders WHERE id > 5) AS chosen')
  expect(selectOverride(properties, ['shop', 'items'])).toBeNull()
})
