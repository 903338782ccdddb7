// Compares the results of random queries with PostgreSQL's. `npm run hunt -- sql --minutes 10` tries new seeds.
import { DatabaseSync } from 'node:sqlite'
import { SeededRandom } from '@millrace/runtime'
import { HAS_SERVERS, startServer } from '@millrace/test-servers'
import { createTestCluster } from '@millrace/testing'
import { Client, DatabaseError } from 'pg'
import { expect, inject, it } from 'vitest'
import { addFunctions } from '../src/engine/functions.ts'
import { createIndexes, rewriteWithIndexes } from '../src/engine/joins.ts'
import { createTableSql } from '../src/engine/messages.ts'
import { rewriteStatement } from '../src/engine/rewriting/statement.ts'
import { VERIFIED } from '../src/engine/rewriting/verified.ts'
import { RecordDecoder, runQuery } from '../src/index.ts'
import { QueryGenerator } from './query-generator.ts'

const SEED = process.env['MILLRACE_SEED'] ?? '1'
const QUERIES_PER_TABLE = 600
const NUMERIC_OID = 1700
const DATA_ERROR = /is not a number|division by zero|out of range/

type Cell = string | number | bigint | boolean | Uint8Array | null
type Outcome = readonly (readonly (string | null)[])[] | 'error'

function cellText(cell: Cell): string | null {
  return cell === null ? null : String(typeof cell === 'boolean' ? Number(cell) : cell)
}

async function judge(postgres: Client, text: string): Promise<Outcome> {
  try {
    const { rows, fields } = await postgres.query<Cell[]>({ text, rowMode: 'array' })
    return rows.map((row) =>
      row.map((cell, at) => cellText(cell !== null && fields[at]?.dataTypeID === NUMERIC_OID ? Number(cell) : cell)),
    )
  } catch (error) {
    // SQLSTATE class 22 is "data exception". Any other error is a bug in the query generator.
    if (error instanceof DatabaseError && error.code?.startsWith('22') === true) return 'error'
    throw new Error(text, { cause: error })
  }
}

async function outcome(run: () => Promise<readonly (readonly Cell[])[]>): Promise<Outcome> {
  try {
    return (await run()).map((row) => row.map(cellText))
  } catch (error) {
    if (DATA_ERROR.test((error as Error).message)) return 'error'
    throw error
  }
}

function runInProcess(db: DatabaseSync, table: string, sql: string): readonly (readonly Cell[])[] {
  const rewritten = rewriteWithIndexes(sql, { topics: [table] })
  createIndexes(db, rewritten.indexes)
  const statement = db.prepare(rewritten.sql)
  statement.setReadBigInts(true)
  return statement.all().map((row) => Object.values(row))
}

it.skipIf(!HAS_SERVERS)('a query gives the rows that PostgreSQL gives, and fails where it fails', async () => {
  await using server = await startServer('postgres')
  await using cluster = await createTestCluster({ nodes: 1 })
  await using stack = new AsyncDisposableStack()
  const postgres = stack.adopt(new Client({ connectionString: server.settings['URL'] }), (client) => client.end())
  await postgres.connect()
  const db = stack.use(new DatabaseSync(':memory:'))
  const withOwnErrors = addFunctions(db, () => {})

  const compared = new Set<string>()
  for (let round = 0; round < 5 * inject('depth'); round++) {
    const generator = new QueryGenerator(new SeededRandom(`queries ${SEED} ${round}`))
    const table = `t${round}`
    const values = Array.from({ length: 8 }, () => generator.record())
    await cluster.client.admin.createTopic({ name: table, partitions: 1 })
    await cluster.send(
      table,
      values.map((value) => ({ value })),
    )
    await postgres.query(`create table ${table} ("offset" integer, value json)`)
    db.exec(createTableSql(table))
    for (const [offset, value] of values.entries()) {
      await postgres.query(`insert into ${table} values ($1, $2)`, [offset, value])
      db.prepare(`insert into ${table} (offset, value) values (?, ?)`).run(offset, value)
    }
    let withRows = 0
    for (let at = 0; at < QUERIES_PER_TABLE; at++) {
      const query = generator.query(table)
      const expected = await judge(postgres, query.postgres)
      // `runQuery` starts a new process for every query. To save time, only the first two queries use it, and the rest
      // run in this process with the same rules.
      const actual = await outcome(async () =>
        at < 2
          ? (await runQuery(cluster.client, query.ours, { decode: new RecordDecoder() })).rows
          : withOwnErrors(() => runInProcess(db, table, query.ours)),
      )
      // Skip the comparison if either database fails on a query with `and` or `or`. SQL does not define which operands
      // are evaluated, so the other database may never reach the failing operand.
      if ([actual, expected].includes('error') && / (?:and|or) /.test(query.ours)) continue
      expect(actual, `seed ${SEED}: ${query.ours}\n${values.join('\n')}\n`).toEqual(expected)
      if (actual === 'error') continue
      withRows++
      for (const name of rewriteStatement(query.ours).constructs) compared.add(name)
    }
    expect(withRows).toBeGreaterThan(QUERIES_PER_TABLE / 2)
  }
  expect(compared).toEqual(VERIFIED)
  const { notes } = await runQuery(cluster.client, 'select upper(key), length(key) from t0', {
    decode: new RecordDecoder(),
  })
  expect(notes).toEqual([{ kind: 'unverified', message: expect.stringContaining('apply to upper.') }])
})
