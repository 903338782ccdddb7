import { DatabaseSync } from 'node:sqlite'
import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { afterAll, expect, inject, it } from 'vitest'
import { addFunctions } from '../../src/engine/functions.ts'
import { createIndexes, rewriteWithIndexes } from '../../src/engine/joins.ts'
import { TopicTables } from '../../src/engine/tables.ts'

const SEED = process.env['MILLRACE_SEED'] ?? '1'
const VALUES = [
  '{"n":5,"d":1.50,"b":true,"s":"tea"}',
  '{"n":7,"d":12.5,"b":false,"s":"5"}',
  '{"n":5,"d":18446744073709551615.5}',
  '{"d":2.00}',
]

const [own, plain] = [new DatabaseSync(':memory:'), new DatabaseSync(':memory:')]
afterAll(() => [own, plain].forEach((db) => db.close()))
addFunctions(own, () => {})
for (const db of [own, plain]) {
  const tables = new TopicTables(db)
  tables.create('t')
  tables.insert({
    topic: 't',
    rows: VALUES.map((value, at) => [0, at, null, `k${at}`, value, '{}', null]),
    fields: null,
  })
}

function rowsOf(db: DatabaseSync, sql: string): readonly string[] {
  return db
    .prepare(`select * from (${sql})`)
    .all()
    .map((row) => JSON.stringify(row))
    .toSorted()
}

function run(sql: string): readonly string[] {
  const rewritten = rewriteWithIndexes(sql, { topics: ['t'] })
  createIndexes(own, rewritten.indexes)
  return rowsOf(own, rewritten.sql)
}

/** The steps from one value to the next. Each is written for the SQL of a value. */
const NUMBER_STEPS = ['cast(round(#) % 100 as integer)', '# / 2', '# * 1.5', 'floor(#)', 'coalesce(#, 3)', '#']
const LAST_STEPS = ["# || ''", 'length(#)', "# like '%0'", "# like 'true'", "json_object('v', #)", '#']

it(`an expression means the same when its steps are in subqueries whose columns share names (seed ${SEED})`, () => {
  const draw = new Draw(new SeededRandom(`scopes ${SEED}`))
  for (let round = 0; round < 100 * inject('depth'); round++) {
    const field = draw.pick(['n', 'd', 'b', 's'])
    const steps = Array.from({ length: draw.between(0, 3) }, () => (/[nd]/.test(field) ? draw.pick(NUMBER_STEPS) : '#'))
    let direct = `(value->>'${field}')`
    let nested = `select ${direct} as x from t`
    for (const [at, step] of [...steps, draw.pick(LAST_STEPS)].entries()) {
      direct = `(${step.replace('#', direct)})`
      const from = draw.pick([
        `(${nested})`,
        `(select * from (${nested}))`,
        `(with c${at}(x) as (${nested}) select * from c${at})`,
        `(with t2 as (${nested}) select x from t2 union all select x from t2 where 0)`,
        `(select 1 as one) left join ((${nested}) join (select 2 as two)) on 1`,
      ])
      nested = `select ${step.replace('#', 'x')} as x from ${from}`
    }
    expect([nested, run(`select * from (${nested})`)]).toEqual([nested, run(`select ${direct} as x from t`)])
  }
})

it(`joins of subqueries with integers give the columns and rows that SQLite gives (seed ${SEED})`, () => {
  const draw = new Draw(new SeededRandom(`names ${SEED}`))
  const integer = (): string => draw.pick(['offset', 'offset % 2', 'offset + 1', "cast(value->>'n' as integer) - 4"])
  const table = (name: string): string =>
    draw.pick([`(select ${integer()} as n, ${integer()} as ${name} from t)`, `(select n, m as ${name} from c)`])
  const join = (): string => draw.pick(['join', 'left join', 'right join', 'full join'])
  for (let round = 0; round < 100 * inject('depth'); round++) {
    const [x, y, z] = ['x', 'y', 'z'].map((name) => `${table(`of_${name}`)} ${name}`)
    const from = draw.pick([
      `${x} ${join()} ${y} using (n)`,
      `${x} natural ${join()} ${y}`,
      `${x} ${join()} ${y} using (n) ${join()} ${z} using (n)`,
      `${x} ${join()} (${y} ${join()} ${z} using (n)) using (n)`,
    ])
    const columns = draw.pick(['*', 'n, of_y / 2', 'x.n / 2, y.n / 2', '(select n / 2), of_x'])
    const sql = `with d as (select value->>'d' as n, value->>'d' as of_y from t),
      c as (select ${integer()} as n, ${integer()} as m from t) select ${columns} from ${from}`
    expect([sql, run(sql)]).toEqual([sql, rowsOf(plain, sql)])
  }
})
