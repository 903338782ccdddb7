import { DatabaseSync } from 'node:sqlite'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, it } from 'vitest'
import { addFunctions } from '../../src/engine/functions.ts'
import { createIndexes, rewriteWithIndexes } from '../../src/engine/joins.ts'
import { rewriteStatement } from '../../src/engine/rewriting/statement.ts'
import { TopicTables } from '../../src/engine/tables.ts'

const SEED = process.env['MILLRACE_SEED'] ?? '1'
const TOPICS = ['a', 'b']
const SPELLINGS = ['007', '7', 7, '9.50', 9.5, 'true', 1, 0, 'tea', null, '2026-01-31T13:00+01:00', 1769860800000]

/** Runs a statement on two topics with these IDs, and counts the calls of our SQL functions. */
function run(sql: string, ids: readonly (string | number | null)[], how: 'with indexes' | 'on all pairs') {
  using db = new DatabaseSync(':memory:')
  let calls = 0
  const counted = (compute: (...values: never[]) => unknown) =>
    new Proxy(compute, { apply: (...call) => (calls++, Reflect.apply(...call)) })
  const add = (name: string, options: object, compute: never): void =>
    db.function(name, options, counted(compute) as never)
  addFunctions({ function: add, aggregate: db.aggregate.bind(db) } as DatabaseSync, () => {})
  const tables = new TopicTables(db)
  const rows = ids.map((id, at) => [0, at, null, id === null ? null : String(id), JSON.stringify({ id }), null, null])
  for (const topic of TOPICS) {
    tables.create(topic)
    tables.insert({ topic, rows, fields: null })
  }
  const rewritten =
    how === 'with indexes'
      ? rewriteWithIndexes(sql, { topics: TOPICS })
      : { ...rewriteStatement(sql, { topics: TOPICS }), indexes: [] }
  createIndexes(db, rewritten.indexes)
  const found = db.prepare(`select * from (${rewritten.sql})`).all()
  return { rows: found.map((row) => JSON.stringify(row)).toSorted(), calls }
}

const GROUPED = "select value->>'id' as id, max(offset) as Last from b group by 1"

it.each([
  "select a.offset, b.offset from a join b on a.value->>'id' = b.value->>'id'",
  "select * from a, b where json_extract(a.value, '$.id') = lower(b.key)",
  "select * from a left join b on b.key is a.value->>'id' where b.key is null",
  "select * from a full join b on a.value->>'id' = b.value->>'id'",
  'select * from a join b on a.partition = b.partition and a.key = b.key',
  "select * from a join b on a.key = b.value->>'id' left join b c on c.value->>'id' = b.offset",
  "select * from a x join a y on x.value->>'id' = y.value->>'id' and x.offset < y.offset",
  `select * from a left join (${GROUPED}) on id = value->>'id'`,
  `select c.*, key from a join (${GROUPED}) c on c.id = a.key and c.last = a.offset`,
  `with c as (${GROUPED}), d(n, m) as (select * from c) select * from c join d on c.id = d.n`,
  `with c as (${GROUPED}) select * from c x left join c y on cast(y.id as text) = x.id`,
  "select * from (select value->>'id' as id from a) x join (select * from b) y on x.id = y.value->>'id'",
  'select offset from a where offset = (select max(offset) from b where b.key = a.key)',
  "select offset from a where not exists (select 1 from b where value->>'id' = a.value->>'id' and b.offset != a.offset)",
  `with c as (${GROUPED}) select (select last from c where c.id = a.value->>'id') from a`,
  "select offset from a where value->>'id' not in (select value->>'id' from b where offset > 1)",
  "select * from a, json_each(a.value) e join b on b.value->>'id' = e.value",
  `with c as (${GROUPED}), d as (select key as id from a) select * from c join d using (id)`,
  `with c as (select key as id, offset from a) select id, c.id from c full join (${GROUPED}) d using (id)`,
  `select * from a right join (${GROUPED}) c on c.id = a.key`,
  `select * from (select key from a) x full join (${GROUPED}) c on c.id = x.key`,
  "select * from a left join (b join b c on c.key = b.key) on a.value->>'id' = c.value->>'id'",
  `select * from a join b using (offset) left join (${GROUPED}) c on c.id = a.key`,
  `with c as (select x.* from (${GROUPED}) x join (${GROUPED}) y using (id)) select * from a left join c on id = key`,
])('takes linear time, and finds all spellings of a value: %s', (sql) => {
  expect(run(sql, SPELLINGS, 'with indexes').rows).toEqual(run(sql, SPELLINGS, 'on all pairs').rows)
  const callsFor = (length: number): number => run(sql, [...Array.from({ length }).keys()], 'with indexes').calls
  expect(callsFor(200)).toBeLessThan(5 * callsFor(50))
})

it(`lookups change nothing in the result of random joins (seed ${SEED})`, () => {
  const random = new SeededRandom(`joins ${SEED}`)
  const pick = (...choices: readonly string[]): string => choices[random.below(choices.length)] as string
  const table = (): string => pick('a', 'b', 'c', '(select * from a limit 9)', '(select distinct key, value from b)')
  const side = (alias: string): string =>
    pick(`${alias}.key`, `${alias}.value->>'id'`, `coalesce(${alias}.value->>'id', 0)`, `length(${alias}.key)`)
  const equal = (a: string, b: string): string => `${side(a)} ${pick('=', '=', 'is')} ${side(b)}`
  const condition = (a: string, b: string): string =>
    pick(equal(a, b), equal(b, a), `${equal(a, b)} ${pick('and', 'or')} ${equal(b, a)}`, `not ${equal(a, b)}`)
  const join = (alias: string, to: string): string =>
    `${pick('', '', 'left', 'left', 'right', 'full')} join ${table()} ${alias} on ${condition(to, alias)}`
  for (let round = 0; round < 100 * inject('depth'); round++) {
    const where = pick('1', condition('x', 'y'), `exists (select * from ${table()} s where ${condition('s', 'y')})`)
    const from = `${table()} x ${join('y', 'x')} ${pick('', '', join('z', pick('x', 'y')))}`
    const sql = `with c as (select key, max(value) as value from b group by 1) select ${pick('*', 'y.*, x.key', 'x.key')} from ${from} where ${where}`
    expect([sql, run(sql, SPELLINGS, 'with indexes').rows]).toEqual([sql, run(sql, SPELLINGS, 'on all pairs').rows])
  }
})

it(`random outer joins of topics and subqueries take linear time (seed ${SEED})`, () => {
  const random = new SeededRandom(`outer joins ${SEED}`)
  const pick = (...choices: readonly string[]): string => choices[random.below(choices.length)] as string
  const table = (): string =>
    pick(
      'a',
      'c',
      '(select * from a where offset > 0)',
      '(select distinct key, value from b)',
      '(select * from c union select * from c)',
    )
  const side = (alias: string): string => pick(`${alias}.key`, `${alias}.value->>'id'`)
  const join = (alias: string, to: string): string =>
    `${pick('left', 'right', 'full')} join ${table()} ${alias} on ${side(to)} = ${side(alias)}`
  for (let round = 0; round < 15 * inject('depth'); round++) {
    const from = `${table()} x ${join('y', 'x')} ${pick('', join('z', pick('x', 'y')))}`
    const sql = `with c as (select key, max(value) as value from b group by 1) select y.key from ${from}`
    const callsFor = (length: number): number => run(sql, [...Array.from({ length }).keys()], 'with indexes').calls
    expect(callsFor(200), `in ${sql}`).toBeLessThan(5 * callsFor(50))
  }
})

it('a recursive table, the current time and a correlated subquery are joined without a lookup', () => {
  for (const sql of [
    'with recursive r(n) as (select 0 union all select n + 1 from a join r on a.offset = r.n) select n from r',
    'select (select count(*) from b left join (select a.key as k) on k = b.key) from a',
    "select a.key from a join b on a.key = b.key || substr(date('now'), 1, 0)",
  ])
    expect([sql, run(sql, SPELLINGS, 'with indexes').rows]).toEqual([sql, run(sql, SPELLINGS, 'on all pairs').rows])
})
