import { DatabaseSync } from 'node:sqlite'
import { afterAll, expect, it } from 'vitest'
import { addFunctions } from '../../src/engine/functions.ts'
import { rewriteWithIndexes } from '../../src/engine/joins.ts'
import { rewriteStatement } from '../../src/engine/rewriting/statement.ts'

const warnings: string[] = []
const db = new DatabaseSync(':memory:')
addFunctions(db, (sentence) => warnings.push(sentence()))
db.exec(`
  create table t (key text, value text);
  insert into t values ('c-1', '{"id":"c-1","n":5,"total":"9.50","paid":true,"tags":["gift"]}')`)
afterAll(() => db.close())

function run(sql: string, { sql: rewritten, constructs } = rewriteStatement(sql)): object {
  warnings.length = 0
  const rows = db.prepare(rewritten).all().length
  return { rows, hasNote: [...warnings, ...constructs].some((note) => note.includes('->>')) }
}

const OPERANDS = [
  "value->'id'",
  "coalesce(value->'id', key)",
  "case when 1 then value->'id' end",
  "lower(value->'id')",
  "(value->'id' collate nocase)",
  "(select max(value->'id') from t)",
  'id',
]

it.each([
  ...['=', '!=', '<', '>=', 'is', 'is distinct from', 'like', 'not like', 'glob'].map((sign) => `A ${sign} B`),
  "A like B escape '!'",
  'A between B and B',
  'A in (B)',
  'A not in (select B)',
  '(1, A) = (1, B)',
  '(1, A) = (select 1, B)',
  '(1, A) in (select 1, B)',
  'case A when B then 1 end',
  'nullif(A, B)',
  'exists (select A intersect select B)',
])('%s has a note if only one operand is JSON', (form) => {
  const sql = (a: string, b: string): string =>
    `select ${form.replaceAll('A', a).replaceAll('B', b)} from (select *, value->'id' as id from t)`
  for (const json of OPERANDS)
    for (const mixed of [sql(json, 'key'), sql("value->>'id'", json)])
      expect(run(mixed), `in ${mixed}`).toMatchObject({ hasNote: true })
  for (const same of [sql("value->'id'", 'id'), sql("value->>'id'", 'key')])
    expect(run(same), `in ${same}`).toMatchObject({ hasNote: false })
})

it.each([
  "select 1 from t a join t b on a.value->'id' = b.key",
  "select 1 from (select distinct value->'id' as key from t) a join t b on a.key = b.key",
  "with c(x) as (select value->'id' from t) select 1 from t join c on x = key",
  "with c as (select value->'id' from t) select 1 from t where key in c",
  "select 1 from t where value->'id' like 'c-%'",
  "select 1 from t where value->'total' = '9.50'",
  "select 1 from t where value->'total' in (1, 2, 3, 4, 5, 6, 7, 8, 9.5)",
])('%s says why it finds nothing, also with indexes', (sql) => {
  expect(run(sql)).toEqual({ rows: 0, hasNote: true })
  expect(run(sql, rewriteWithIndexes(sql, { topics: ['t'] }))).toEqual({ rows: 0, hasNote: true })
})

it.each([
  "value->'n' > 4",
  "value->'tags' like '%gift%'",
  `value->'id' = '"c-1"'`,
  `value->'id' in (${Array.from({ length: 9 }, (_, at) => `'"c-${at}"'`).join()})`,
  "value->'id' = json_quote(key)",
  "value->'id' is not null",
  "value->'paid' = true",
  "value->'paid' = 'true'",
])('%s finds the record without a note', (condition) => {
  expect(run(`select 1 from t where ${condition}`)).toEqual({ rows: 1, hasNote: false })
})
