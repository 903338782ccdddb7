import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { addFunctions } from '../../src/engine/functions.ts'
import { rewriteWithIndexes } from '../../src/engine/joins.ts'
import { rewriteStatement } from '../../src/engine/rewriting/statement.ts'

const VALUES = [
  '007',
  '7',
  7,
  '9.50',
  9.5,
  'true',
  1,
  'tea',
  null,
  '2026-01-31T13:00+01:00',
  '2026-01-31T12:00Z',
  1769860800000,
]

function database(): DatabaseSync {
  const db = new DatabaseSync(':memory:')
  addFunctions(db, () => {})
  for (const topic of ['a', 'b']) {
    db.exec(`create table ${topic} (partition integer, offset integer, key text, value text)`)
    const insert = db.prepare(`insert into ${topic} values (0, ?, ?, ?)`)
    for (const [at, id] of VALUES.entries()) insert.run(at, id === null ? null : String(id), JSON.stringify({ id }))
  }
  return db
}

it.each([
  "a join b on a.key = b.value->>'id'",
  "a left join b on b.key is a.value->>'id'",
  'a join b on a.key = b.key',
  'a, b where a.key = b.key and a.partition = b.partition',
  "a left join b on b.offset = a.value->>'id' and b.partition = 0",
  'a join (select key, max(offset) as offset from b group by key) b on a.key = b.key',
  "a join b on a.key = b.value->>'id' left join b c on c.key = b.value->>'id'",
])('an index changes nothing in the result of %s', (from) => {
  using db = database()
  const sql = `select a.offset as x, b.offset as y from ${from}`
  const rows = (text: string) =>
    db
      .prepare(text)
      .all()
      .map((row) => JSON.stringify(row))
      .toSorted()
  const expected = rows(rewriteStatement(sql, new Set()).sql)
  const found = rewriteWithIndexes(db, sql, ['a', 'b'])
  expect([found.inexactJoins, rows(found.sql)]).toEqual([[], expected])
  expect(JSON.stringify(db.prepare(`explain query plan ${found.sql}`).all())).toContain('INDEX keys of')
})

it('a join that needs an index of a subquery keeps that of SQLite, and says so', () => {
  using db = database()
  const sql = 'select 1 from a left join (select key, count(*) from b group by key) c on c.key = a.key'
  const found = rewriteWithIndexes(db, sql, ['a', 'b'])
  expect(found.inexactJoins).toEqual(['key'])
  expect(JSON.stringify(db.prepare(`explain query plan ${found.sql}`).all())).toContain('AUTOMATIC')
})

it.each([
  'offset = (select max(offset) from b where b.key = a.key)',
  "not exists (select 1 from b where b.key = a.value->>'id' and b.offset != a.offset)",
])('a subquery that looks for the key of each record has an index: %s', (condition) => {
  using db = database()
  const sql = `select offset from a where ${condition}`
  const expected = db.prepare(rewriteStatement(sql, new Set()).sql).all()
  const found = rewriteWithIndexes(db, sql, ['a', 'b'])
  expect([found.inexactJoins, db.prepare(found.sql).all()]).toEqual([[], expected])
  expect(JSON.stringify(db.prepare(`explain query plan ${found.sql}`).all())).toContain('INDEX keys of')
})
