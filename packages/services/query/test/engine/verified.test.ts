import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { addFunctions } from '../../src/engine/functions.ts'
import { rewriteStatement } from '../../src/engine/rewriting/statement.ts'
import { VERIFIED } from '../../src/engine/rewriting/verified.ts'

function run(statement: string): { readonly cells: readonly unknown[]; readonly notes: string } {
  using db = new DatabaseSync(':memory:')
  const { sql, constructs } = rewriteStatement(statement)
  const notes = [...constructs].filter((name) => !VERIFIED.has(name))
  addFunctions(db, (sentence) => notes.push(sentence()))
  db.exec(`
    create table t (offset integer, time text, key text, value text);
    insert into t values
      (0, '2026-01-30 12:00:00.000', 'a_1', '{"n":5,"price":"19.99","tags":[1,2]}'),
      (1, '2026-01-31 12:00:00.000', 'a_1', '{"n":2,"id":"5","tags":null}')`)
  const rows = db.prepare(sql).all()
  return { cells: rows.flatMap((row) => Object.values(row)), notes: notes.join() }
}

it.each([
  ['select key, value from t group by key', 'ungrouped column value'],
  ['select * from t group by key', 'ungrouped column *'],
  ['select key, count(*) from t union all select 1, 2', 'ungrouped column key'],
  ["select value->>'n', value->>'id' from t group by 1", 'ungrouped column value'],
  ["select value->>'n' as key, count(*) from t group by key", 'ungrouped column value'],
  ['select key from t group by key order by time desc', 'ungrouped column time'],
  ['select key, sum(offset) over () from t group by key', 'ungrouped column offset'],
  ['select distinct key from t order by time desc', 'select distinct'],
  ["select (select value->>'n' from t u where u.key = t.key) from t", 'several rows'],
  ['select 1 from t where offset = (select max(offset) from t group by key)', 'several rows'],
  ["select 1 from t where 1 < value->>'n' < 3", 'a chain'],
  ['select 1 from t where offset = 0 or 2', 'or 2'],
  ["select value->'tags'[0] from t", 'selects no element'],
  ["select max(value->>'n', value->>'id') from t", 'max with 2 arguments'],
  ["select date(time, '+1 month') from t", "'+1 month'"],
  ["select cast(value->>'price' as integer) from t", 'is 19'],
  ['select count(*) over (order by date(time) range 6 preceding) from t', 'milliseconds'],
  [String.raw`select 1 from t where key like 'a\_%'`, 'backslash'],
  ["select date('2026-02-29')", 'next month'],
  ["select strftime('%Y', 20484)", 'Julian day'],
])('%s has a note', (sql, note) => expect(run(sql).notes).toContain(note))

it.each([
  "select value->>'n' as n, count(*) c, true from t where offset >= 0 group by n having c > 0 order by c + 1, n",
  `select 'n: ' || t.value->>'n', "key" from t group by (VALUE->>'n'), t.key order by max(time)`,
  'select key, max(time) as time, count(*) filter (where offset > 0) from t group by 1 order by time',
  'select date(time), sum(count(*)) over (order by date(time)) from t group by 1',
  "select key, group_concat(value, ';' order by time), (select max(time) from t) from t group by key",
  "select e.key, count(*) from t join t u on t.time = u.time, json_each(t.value->'tags') e group by 1",
  'select key, count(*) over () range from t union all select null, count(*) from t order by key',
  'select count(*) filter (where range > 0) from (select offset as range from t)',
  'select key, (select 1), (select value from t order by time desc limit 1) from t',
  'select distinct t.key, date(t.time) from t join t u using (key) order by date(t.time), 1',
  "select datetime('now', '-10 minutes'), cast(round(value->>'price' * 100) as integer) from t",
  "select date('2028-02-29'), date(0, 'unixepoch'), date(2461072), date(null), date()",
  "select cast('9007199254740993' as numeric) > 0, cast('1.500000000000000000' as numeric)",
])('%s has no note', (sql) => expect(run(sql).notes).toBe(''))

it.each([
  ["select cast(value->>'price' * 100 as integer) from t limit 1", 1999],
  ["with o as (select value->>'n' as n from t) select sum(n) / count(*) from o", 3.5],
  ["select sum(e.value) / count(*) from t, json_each(t.value, '$.tags') e", 1.5],
  ["select cast('12345678901234567891' as numeric)", '12345678901234567891'],
  ["select cast('1.000000000000000001' as decimal(38, 18))", '1.000000000000000001'],
  ["select cast('9007199254740993.00' as bigint) % 10", 3],
  ["select '12345678901234567892' - '12345678901234567891'", 1],
])('%s is exactly %s', (sql, cell) => expect(run(sql)).toEqual({ cells: [cell], notes: '' }))

it.each(["t.value->'tags'", "t.value->>'tags'", "t.value, '$.tags'"])('json_each(%s) has no row for null', (list) => {
  expect(run(`select e.value from t, json_each(${list}) e`).cells).toEqual([1, 2])
})

it('a distance is refused where it would be applied to the sort key of a named window', () => {
  expect(() => run('select count(*) over (w range 1 preceding) from t window w as (order by offset)')).toThrow('named')
  expect(run('select count(*) over w from t window w as (order by offset range 1 preceding)').cells).toEqual([1, 2])
})

it.each(['T00:30:00+01:00', ' 00:30:00+01', 'T00:30:00.000+0100', ' 06:00:00 +0630'])(
  'date functions read %s',
  (time) => {
    expect(run(`select datetime('2026-02-01${time}'), strftime('%d', '2026-02-01${time}')`)).toEqual({
      cells: ['2026-01-31 23:30:00', '31'],
      notes: '',
    })
  },
)

it('a cast to boolean gives true for any number but 0', () => {
  expect(run('select cast(2 as boolean) = true, cast(0 as boolean), cast(null as boolean)').cells).toEqual([1, 0, null])
})
