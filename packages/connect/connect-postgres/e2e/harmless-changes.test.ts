// Tests DDL that leaves every topic a whole copy of its table. It must cause no warning and no reread.
import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { changeOf, drain, eventsIn } from '../../cdc/test/records.ts'
import { connectTo, createDatabase, recordsAfterSearches, startServer, streaming } from './databases.ts'

const ALL_TABLES = { 'publication.autocreate.mode': 'all_tables' }
const VIA_ROOT = { 'publish.via.partition.root': 'true' }
const EVENTS = `CREATE TABLE events (id integer PRIMARY KEY) PARTITION BY RANGE (id);
  CREATE TABLE events_1 (LIKE events); ALTER TABLE events ATTACH PARTITION events_1 FOR VALUES FROM (0) TO (10)`
const SECOND = 'CREATE TABLE events_2 (LIKE events); ALTER TABLE events ATTACH PARTITION events_2 DEFAULT'

const statusOf = (run: SourceRun): string => run.reports.statuses[0] ?? ''

describe.skipIf(!HAS_SERVERS)('a harmless change', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('postgres')
  })
  afterAll(() => server[Symbol.asyncDispose]())

  it.each(['runs', 'is stopped'])('to a new table gives each row once, while the task %s', async (state) => {
    await using database = await createDatabase(server, 'CREATE TABLE items (id integer)')
    let run = await streaming(await database.read(ALL_TABLES))
    if (state !== 'runs') await run.stop()
    await database.sql.query('CREATE TABLE owned (id integer)')
    await database.sql.query('ALTER TABLE owned OWNER TO pg_monitor; INSERT INTO owned VALUES (1)')
    await database.sql.query(`CREATE TABLE plans (id integer PRIMARY KEY);
      ALTER TABLE plans ADD active boolean NOT NULL DEFAULT true; INSERT INTO plans VALUES (1)`)
    if (state !== 'runs') run = await database.read(ALL_TABLES, { offsets: run.offsets })
    await using last = run
    expect(await recordsAfterSearches(last)).toEqual(['owned c1', 'plans c1'])
    expect(statusOf(last)).toMatch(/^reading changes at \S+$/)
  })

  it.each([ALL_TABLES, {}])('to a new table that is still empty causes no warning, with %o', async (settings) => {
    await using database = await createDatabase(server, 'CREATE TABLE items (id integer)')
    await using run = await streaming(await database.read(settings))
    await database.sql.query('CREATE TABLE plans (id integer PRIMARY KEY)')
    await recordsAfterSearches(run)
    await database.sql.query('ALTER TABLE plans ADD active boolean DEFAULT true; INSERT INTO plans VALUES (1)')
    expect(await recordsAfterSearches(run)).toEqual(['plans c1'])
    expect(statusOf(run)).toMatch(/^reading changes at \S+$/)
    await database.sql.query('ALTER TABLE plans ADD price integer DEFAULT 1')
    expect((await run.take(1)).map(changeOf)).toEqual([['r', { id: 1, active: true, price: 1 }]])
  })

  it('that attaches an empty partition under a filtered publication gives that partition no topic', async () => {
    await using database = await createDatabase(server, EVENTS)
    await using run = await streaming(await database.read({ ...VIA_ROOT, 'publication.autocreate.mode': 'filtered' }))
    await database.sql.query(SECOND)
    expect(await recordsAfterSearches(run)).toEqual([])
    expect(statusOf(run)).toMatch(/^reading changes at \S+$/)
    expect(
      (await database.sql.query("SELECT FROM pg_publication_rel WHERE prrelid = 'events_2'::regclass")).rowCount,
    ).toBe(0)
  })

  it('that adds a partition with its own topic causes no warning when a restart lists it in the publication', async () => {
    await using database = await createDatabase(server, EVENTS)
    const settings = { 'publication.autocreate.mode': 'filtered' }
    const first = await streaming(await database.read(settings))
    await database.sql.query('CREATE TABLE events_2 PARTITION OF events DEFAULT; INSERT INTO events VALUES (11)')
    expect(await recordsAfterSearches(first)).toEqual(['events_2 c11'])
    await first.stop()
    await using run = await database.read(settings, { offsets: first.offsets })
    expect(await recordsAfterSearches(run)).toEqual([])
    expect(statusOf(run)).toMatch(/^reading changes at \S+$/)
  })

  it('to the other partitions rereads none of them, while DETACH CONCURRENTLY waits for a reader', async () => {
    await using database = await createDatabase(
      server,
      `${EVENTS}; ${SECOND.replace('DEFAULT', 'FOR VALUES FROM (10) TO (20)')}; INSERT INTO events VALUES (1), (11)`,
    )
    await using run = await streaming(await database.read({ ...VIA_ROOT, 'table.include.list': 'public.events' }))
    const report = await connectTo(server, database.sql.database)
    await report.query('BEGIN; SELECT count(*) FROM events')
    const detaching = database.sql.query('ALTER TABLE events DETACH PARTITION events_1 CONCURRENTLY')
    await recordsAfterSearches(run)
    await report.end()
    await detaching
    const events = () => drain(run).then(() => eventsIn(database.topics, 't.public.events').slice(2))
    await expect.poll(events).toEqual(['d1'])
  })
})
