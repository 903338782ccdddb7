import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { valueOf } from '../../cdc/test/records.ts'
import { createDatabase, type Database, startServer, streaming } from './databases.ts'

const MARKER = '__debezium_unavailable_value'
const BODY = "ä'\t".repeat(3_000)
const ROWS = 250

async function updated(run: SourceRun, count: number): Promise<readonly unknown[]> {
  return (await run.take(count)).map((record) => valueOf(record)?.after ?? null)
}

describe.skipIf(!HAS_SERVERS)('an update that leaves TOAST values unchanged', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('postgres')
  })
  afterAll(() => server[Symbol.asyncDispose]())

  async function create(rows = 1): Promise<Database> {
    const database = await createDatabase(
      server,
      `CREATE TABLE docs (id int, "o'k" text DEFAULT 'a''b', n int, body text, raw bytea, PRIMARY KEY (id, "o'k"));
       ALTER TABLE docs ALTER body SET STORAGE EXTERNAL, ALTER raw SET STORAGE EXTERNAL`,
    )
    const insert = `INSERT INTO docs (id, body, raw) SELECT n, $1 || n, convert_to($1, 'UTF8') FROM generate_series(1, $2) n`
    await database.sql.query(insert, [BODY, rows])
    return database
  }

  it('has the values of its own row, also among many updates and with a new key', async () => {
    await using database = await create(ROWS)
    await using run = await streaming(await database.read({ 'snapshot.mode': 'no_data' }))
    await database.sql.query('UPDATE docs SET n = 1')
    const ids = Array.from({ length: ROWS }, (_, at) => at + 1)
    const rows = (await updated(run, ROWS)) as { id: number; body: string }[]
    expect(rows.filter(({ id, body }) => body === BODY + id).map(({ id }) => id)).toEqual(ids)
    await database.sql.query('UPDATE docs SET id = 0 WHERE id = 1')
    expect(await updated(run, 3)).toMatchObject([null, null, { id: 0, body: `${BODY}1`, raw: Buffer.from(BODY) }])
  })

  it('masks them', async () => {
    await using database = await create()
    const settings = { 'snapshot.mode': 'no_data', 'column.mask.with.3.chars': 'public.docs.body' }
    await using run = await streaming(await database.read(settings))
    await database.sql.query('UPDATE docs SET n = 1')
    expect(await updated(run, 1)).toMatchObject([{ body: '***' }])
  })

  it.each([
    'DELETE FROM docs',
    'DROP TABLE docs',
    'ALTER TABLE docs RENAME TO old; CREATE TABLE docs AS TABLE old',
    "CREATE PUBLICATION filtered FOR TABLE docs WHERE (id > 0); SAVEPOINT later; UPDATE docs SET body = 'secret'",
  ])('keeps the placeholder after %s', async (statement) => {
    await using database = await create()
    await using run = await streaming(await database.read({ 'snapshot.mode': 'no_data' }))
    await database.sql.query(`BEGIN; UPDATE docs SET n = 1; ${statement}; COMMIT`)
    expect(await updated(run, 1)).toMatchObject([{ n: 1, body: MARKER }])
  })
})
