// Tests that the rows that reference a table are sent again after that table's truncate event. A downstream database
// with the same foreign keys loses those rows, because the truncation cascades.
import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { commitUntil, createDatabase, type Database, offsetField, skipAhead, startServer } from './databases.ts'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

const TABLES = `
  CREATE TABLE folders (id integer PRIMARY KEY, parent integer REFERENCES folders ON DELETE CASCADE);
  CREATE TABLE files (id integer PRIMARY KEY REFERENCES folders ON DELETE CASCADE);
  CREATE TABLE blocks (id integer PRIMARY KEY REFERENCES files ON DELETE CASCADE);
  INSERT INTO folders VALUES (1); INSERT INTO files VALUES (1); INSERT INTO blocks VALUES (1)`
const SETTINGS = { 'skipped.operations': 'none' }
const PARENTS_FIRST = ['t folders', 'r folders', 't files', 'r files', 't blocks', 'r blocks']

/**
 * Returns the operation and table of the next `count` records. Advances the clock to skip the connector's pauses
 * between searches for new tables.
 */
async function take(run: SourceRun, count: number): Promise<readonly string[]> {
  const texts: string[] = []
  while (texts.length < count) {
    skipAhead(60_000)
    for (const record of await run.take(1)) texts.push(`${changeOf(record)[0]} ${record.topic.split('.')[2]}`)
  }
  return texts
}

async function offsetsAfterSnapshot({ read }: Database): Promise<SourceRun['offsets']> {
  await using run = await read(SETTINGS)
  await commitUntil(run, () => offsetField(run, 'lsn_commit') !== undefined)
  return run.offsets
}

describe.skipIf(!HAS_SERVERS)('referencing tables follow the truncate event of their parent', () => {
  it('if a task stops before it has recorded in the publication that a repeated snapshot is complete', async () => {
    await using database = await createDatabase(server, TABLES)
    await offsetsAfterSnapshot(database)
    // Simulate a start that was interrupted early, which leaves an empty publication and no offset.
    await database.sql.query('ALTER PUBLICATION dbz_publication DROP TABLE folders, files, blocks')
    await using repeated = await database.read(SETTINGS)
    const rows = (await take(repeated, 6)).filter((text) => text.startsWith('r'))
    expect.soft(rows).toEqual(['r folders', 'r files', 'r blocks'])
    await repeated.commit()
    await repeated.stop()
    await using next = await database.read(SETTINGS, { offsets: repeated.offsets })
    expect(await take(next, 6)).toEqual(PARENTS_FIRST)
  })

  it('if only the parent is read again, and the task stops after its rows', async () => {
    await using database = await createDatabase(server, TABLES)
    const offsets = await offsetsAfterSnapshot(database)
    await database.sql.query('ALTER PUBLICATION dbz_publication DROP TABLE folders')
    await using run = await database.read(SETTINGS, { offsets })
    expect(await take(run, 2)).toEqual(PARENTS_FIRST.slice(0, 2))
    await run.commit()
    await run.stop()
    expect(offsetField(run, 'table_ids')).toContain('"public.files":[-')
    await using next = await database.read(SETTINGS, { offsets: run.offsets })
    expect(await take(next, 6)).toEqual(PARENTS_FIRST)
  })
})
