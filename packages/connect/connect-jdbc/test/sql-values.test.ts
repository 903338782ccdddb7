import { expect, it } from 'vitest'
import type { Column } from '../src/database/database.ts'
import { toSql } from '../src/sink/sql-values.ts'

const column = (kind: Column['kind']): Column => ({
  name: 'at',
  kind,
  type: kind,
  isOptional: true,
  isAutomatic: false,
})

it.each([
  ['time', false, 37_800_000, '10:30:00.000', 1],
  ['time', true, 37_800_000, '10:30:00.000', 1],
  ['time', false, Date.UTC(2024, 1, 12, 10, 11), '10:11:00.000', 1],
  ['timestamp', false, Date.UTC(2024, 1, 12), '2024-02-12 00:00:00.000', 0],
  ['timestamp', false, Date.UTC(2024, 1, 12) / 1_000, '1970-01-20 18:21:36.000', 1],
] as const)(
  'reads a %s without a unit as milliseconds (change event: %s): %i',
  (kind, isChangeEvent, value, text, doubts) => {
    const problems: string[] = []
    const convert = toSql(null, column(kind), {
      zone: 'UTC',
      isChangeEvent,
      report: (problem) => problems.push(problem),
    })
    expect([convert(value), problems.length]).toEqual([text, doubts])
  },
)

it.each([
  [false, 37_800_000_000],
  [true, 37_800_000_000],
  [true, 1_800_000_000],
])('rejects a time that cannot be milliseconds (change event: %s): %i', (isChangeEvent, micros) => {
  expect(() => toSql(null, column('time'), { zone: 'UTC', isChangeEvent })(micros)).toThrow(
    /column at\. Set time\.unit/,
  )
})

it.each([
  ['seconds', 1_707_732_672],
  ['milliseconds', 1_707_732_672_000],
  ['microseconds', 1_707_732_672_000_000],
  ['nanoseconds', 1_707_732_672_000_000_000n],
] as const)('reads a number as %s if time.unit says so', (timeUnit, value) => {
  const report = () => expect.unreachable()
  expect(toSql(null, column('timestamp'), { zone: 'UTC', timeUnit, report })(value)).toMatch(/^2024-02-12 10:11:12/)
})

it('reports a local time for a column with a time zone, unless local time is UTC', () => {
  const reported: string[] = []
  for (const zone of ['UTC', 'Europe/Berlin'])
    toSql(null, column('instant'), { zone, report: () => reported.push(zone) })('2024-02-12T10:11:12')
  expect(reported).toEqual(['Europe/Berlin'])
})

it.each(['Timestamp', 'MicroTimestamp', 'NanoTimestamp'])("stores Java's infinity in a %s as infinity", (name) => {
  const convert = toSql({ type: 'int64', name: `io.debezium.time.${name}` }, column('timestamp'), { zone: 'UTC' })
  expect([9_223_372_036_825_200_000n, -9_223_372_036_832_400_000n].map(convert)).toEqual(['infinity', '-infinity'])
})
