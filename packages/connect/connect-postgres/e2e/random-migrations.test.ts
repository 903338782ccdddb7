// Randomly alters, renames, moves, swaps and recreates tables while the connector runs and restarts. Replaying each
// topic must reproduce the rows of whichever table now has the matching name.
import { isDeepStrictEqual } from 'node:util'
import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import type { Client } from 'pg'
import { afterAll, beforeAll, expect, inject, it, onTestFailed } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { type Draw, drawOf } from '../../connect/test/draw.ts'
import { commitUntil, createDatabase, skipAhead, offsetField, startServer } from './databases.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const ROUNDS = 10 * inject('depth')
const STEPS = 4
const NAMES = ['one.a', 'one.b', 'two.a', 'two.b']
const CAPTURED = ['one.a', 'one.b', 'two.a']
/**
 * Returns column definitions with a uniquely named primary key. A default name such as `a_pkey` could collide, because
 * an index keeps its name when its table is renamed or moved.
 */
const columns = (key: number): string => `(id integer CONSTRAINT "key ${key}" PRIMARY KEY, step integer)`

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

/** Generates a random migration after which all the table names still exist. */
function statementsOf(draw: Draw, step: number): readonly string[] {
  const [name = '', other = ''] = [NAMES[draw(0, 3)], NAMES[draw(0, 3)]]
  const [schema, table] = name.split('.')
  const write = (into: string): string =>
    `INSERT INTO ${into} VALUES (${draw(0, 5)}, ${step}) ON CONFLICT (id) DO UPDATE SET step = ${step}`
  const rename = (from: string, to: string): string => `ALTER TABLE ${schema}.${from} RENAME TO ${to}`
  const move = (from: string, to: string): string => `ALTER TABLE ${from}.${table} SET SCHEMA ${to}`
  const renameSchema = (from: string, to: string): string => `ALTER SCHEMA ${from} RENAME TO ${to}`
  const choices = [
    [write(name), write(other)],
    [write(name), `DELETE FROM ${other} WHERE id = ${draw(0, 5)}`],
    [`TRUNCATE ${name}`, write(other)],
    [`DROP TABLE ${name}`, `CREATE TABLE ${name} ${columns(step)}`, write(other)],
    [
      `CREATE TABLE ${schema}.copy ${columns(step)}`,
      write(`${schema}.copy`),
      `DROP TABLE ${name}`,
      rename('copy', `${table}`),
    ],
    [rename('a', 'away'), rename('b', 'a'), write(`${schema}.away`), rename('away', 'b')],
    [rename('a', 'away'), write(`${schema}.away`), rename('away', 'a')],
    [move('one', 'public'), move('two', 'one'), move('public', 'two')],
    [renameSchema('one', 'away'), renameSchema('two', 'one'), renameSchema('away', 'two'), write(name)],
  ]
  const statements = choices[draw(0, choices.length - 1)] ?? []
  return draw(0, 1) === 0 ? statements : [statements.join('; ')]
}

/** The `step` value of each row, by table name and row ID. */
type Tables = Record<string, Record<string, unknown>>

async function tablesOf(sql: Client): Promise<Tables> {
  const tables: Tables = {}
  for (const name of CAPTURED) {
    const { rows } = await sql.query<{ id: number; step: number }>(`TABLE ${name}`)
    tables[name] = Object.fromEntries(rows.map(({ id, step }) => [id, step]))
  }
  return tables
}

/** Applies the next record, if one comes soon. */
async function replay(run: SourceRun, topics: Tables): Promise<void> {
  const [record] = await run.take(1, 30).catch((error: Error) => {
    if (!error.message.startsWith('only 0')) throw error
    skipAhead(1_000)
    return []
  })
  if (record === undefined) return
  const name = record.topic.slice('t.'.length)
  const [operation, row] = changeOf(record)
  if (operation === 't') topics[name] = {}
  else if (operation === 'd') Reflect.deleteProperty(topics[name] ?? {}, String(row?.['id']))
  else if (row !== null) topics[name] = { ...topics[name], [String(row['id'])]: row['step'] }
}

it.skipIf(!HAS_SERVERS).each(['', 'all_tables', 'filtered'])(
  `topics rebuild their tables with publication.autocreate.mode=%s (MILLRACE_SEED=${SEED})`,
  async (mode) => {
    const draw = drawOf(SEED + mode.length)
    const tables = NAMES.map((name, at) => `CREATE TABLE ${name} ${columns(-at)}`).join('; ')
    await using database = await createDatabase(server, `CREATE SCHEMA one; CREATE SCHEMA two; ${tables}`)
    const { sql, read } = database
    const lists = { 'table.include.list': CAPTURED.join(), 'skipped.operations': 'none' }
    const settings = { ...lists, ...(mode !== '' && { 'publication.autocreate.mode': mode }) }
    const topics: Tables = Object.fromEntries(CAPTURED.map((name) => [name, {}]))
    const trace: string[] = []
    onTestFailed(() => console.error(trace.join('\n')))
    let run = await read(settings)
    // Ignore errors from `stop`. It rethrows the task's failure, which would then be hidden inside a SuppressedError.
    await using _ = { [Symbol.asyncDispose]: () => run.stop().catch(() => undefined) }
    await commitUntil(run, () => offsetField(run, 'lsn_commit') !== undefined)
    for (let step = 1; step <= ROUNDS * STEPS; step++) {
      const isRestart = draw(0, 3) === 0
      if (isRestart) await run.stop()
      const statements = statementsOf(draw, step)
      trace.push(`${step}${isRestart ? ' (stopped)' : ''}: ${statements.join(' | ')}`)
      for (const statement of statements) await sql.query(statement)
      if (isRestart) run = await read(settings, { offsets: run.offsets })
      for (let left = draw(0, 7); left > 0; left--) await replay(run, topics)
      if (step % STEPS !== 0) continue
      const wanted = await tablesOf(sql)
      const late = AbortSignal.timeout(60_000)
      while (!isDeepStrictEqual(topics, wanted) && !late.aborted) await replay(run, topics)
      expect(topics).toEqual(wanted)
    }
    await run.stop()
  },
)
