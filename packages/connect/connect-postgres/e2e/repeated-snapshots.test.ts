// Tests what happens to a table between two runs, if the second run takes a snapshot or has an incomplete offset.
import type { SourcePosition } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { commitUntil, createDatabase, recordsAfterSearches, startServer, streaming } from './databases.ts'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

const TABLES = [
  `CREATE TABLE items (id integer PRIMARY KEY); CREATE TABLE others (id integer PRIMARY KEY);
   CREATE TABLE events (id integer PRIMARY KEY) PARTITION BY RANGE (id);
   CREATE TABLE events_0 PARTITION OF events DEFAULT`,
  'INSERT INTO items VALUES (1), (2); INSERT INTO others VALUES (1)',
]
const PUBLISH = 'CREATE PUBLICATION dbz_publication FOR TABLE items, others, events WITH (publish_via_partition_root)'
const MISS_DELETE = 'ALTER PUBLICATION dbz_publication DROP TABLE items; DELETE FROM items WHERE id = 1'
const ADD = 'ALTER PUBLICATION dbz_publication ADD TABLE items'
const ALWAYS = { 'snapshot.mode': 'always' }
/** Makes the status keep naming the tables that the connector has noticed. */
const NO_REPAIRS = { 'reread.exclude.list': '.*' }

interface Restart {
  readonly setUp?: readonly string[]
  readonly first?: Readonly<Record<string, string>>
  readonly meanwhile: readonly string[]
  readonly second?: Readonly<Record<string, string>>
  readonly offsets?: (committed: readonly SourcePosition[]) => readonly SourcePosition[]
}

/** Returns the tables that the status names after the restart. */
async function namedAfter({ setUp = [PUBLISH], first, meanwhile, second, offsets }: Restart): Promise<string> {
  await using database = await createDatabase(server, '')
  const root = { 'publish.via.partition.root': 'true', ...NO_REPAIRS }
  for (const statement of [...TABLES, ...setUp]) await database.sql.query(statement)
  const before = await streaming(await database.read({ ...root, ...first }))
  await before.stop()
  for (const statement of meanwhile) await database.sql.query(statement)
  await using run = await database.read(
    { ...root, ...second },
    { offsets: offsets?.(before.offsets) ?? before.offsets },
  )
  await recordsAfterSearches(run)
  return (run.reports.statuses[0]?.match(/public\.\w+/g) ?? []).join()
}

/** Turns offsets into those of a release that did not record the known tables. */
function withoutCatalog(committed: readonly SourcePosition[]): readonly SourcePosition[] {
  return committed.map((position) => {
    const { table_catalog: _, ...sourceOffset } = position.sourceOffset
    return { ...position, sourceOffset }
  })
}

describe.skipIf(!HAS_SERVERS)('after a restart, the status', () => {
  it('names a table whose deletes your publication has missed before a snapshot', async () => {
    expect(await namedAfter({ meanwhile: [MISS_DELETE, ADD], second: ALWAYS })).toBe('public.items')
  })

  it("names a table whose deletes the connector's publication has missed before a snapshot", async () => {
    expect(await namedAfter({ setUp: [], meanwhile: [MISS_DELETE], second: ALWAYS })).toBe('public.items')
  })

  it.each(['initial', 'no_data'])(
    "names a table that a user took out of the connector's publication and put back, with %s",
    async (mode) => {
      const [first, second] = [{ 'snapshot.mode': mode }, { 'snapshot.mode': mode }]
      expect(await namedAfter({ setUp: [], first, meanwhile: [MISS_DELETE, ADD], second })).toBe('public.items')
    },
  )

  it('spares a table that the connector published with no_data just before a crash', async () => {
    await using database = await createDatabase(server, `${TABLES[0]}; ${TABLES[1]}`)
    const settings = { 'snapshot.mode': 'no_data' }
    const before = await streaming(await database.read({ ...settings, 'table.exclude.list': 'public.items' }))
    await before.stop()
    await database.sql.query(ADD)
    await database.sql.query('INSERT INTO items VALUES (9)')
    await using run = await database.read(settings, { offsets: before.offsets })
    expect(await recordsAfterSearches(run)).toEqual(['items c9'])
    expect(run.reports.statuses[0]).not.toContain('public.items')
  })

  it('still names a table whose incremental snapshot failed in its last chunk and was stopped', async () => {
    await using database = await createDatabase(
      server,
      `CREATE TABLE items (id integer PRIMARY KEY, price numeric(5, 2)); INSERT INTO items VALUES (1, 1), (2, 'NaN');
       CREATE TABLE signals (id text PRIMARY KEY, type text, data text)`,
    )
    const settings = { 'signal.data.collection': 'public.signals' }
    const first = await streaming(await database.read({ ...settings, 'decimal.handling.mode': 'string' }))
    await database.sql.query('ALTER TABLE items ADD stock integer DEFAULT 1')
    await commitUntil(first, () => first.offsets.some(({ sourcePartition }) => 'stale_table' in sourcePartition))
    await first.stop()
    const failed = await streaming(await database.read(settings, { offsets: first.offsets }))
    await database.sql.query(`INSERT INTO signals VALUES ('1', 'execute-snapshot', '{"data-collections": [".*"]}')`)
    await expect(commitUntil(failed, () => false)).rejects.toThrow('NaN does not fit')
    await failed.commit().catch(() => undefined)
    await failed.stop().catch(() => undefined)
    await database.sql.query("INSERT INTO signals VALUES ('2', 'stop-snapshot', '{}')")
    await using run = await database.read(settings, { offsets: failed.offsets })
    await recordsAfterSearches(run)
    expect(run.reports.statuses[0]).toContain('public.items may lack changes')
  })

  it('spares a newly included table that the snapshot reads', async () => {
    const first = { 'table.exclude.list': 'public.others' }
    expect(await namedAfter({ first, meanwhile: ['INSERT INTO others VALUES (2)'], second: ALWAYS })).toBe('')
  })

  it('names a table whose partition was truncated before the snapshot that follows an offset reset', async () => {
    const meanwhile = ['INSERT INTO events VALUES (1)', 'TRUNCATE events_0', 'VACUUM FULL items']
    expect(await namedAfter({ meanwhile, offsets: () => [] })).toBe('public.events')
  })

  it('names a table that was outside the publication before an offset reset, and spares the others', async () => {
    const meanwhile = ['UPDATE items SET id = id; UPDATE others SET id = id', MISS_DELETE, ADD]
    expect(await namedAfter({ meanwhile, offsets: () => [] })).toBe('public.items')
  })

  it.each([{}, ALWAYS])('names a table that a killed run has published again, with %j', async (second) => {
    const killedRun = `${ADD}; DO $$ BEGIN EXECUTE format('COMMENT ON PUBLICATION dbz_publication IS %L',
      (SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = 'dbz_publication')
        || '. It has not read the rows of ' || 'items'::regclass::oid); END $$`
    expect(await namedAfter({ setUp: [], meanwhile: [MISS_DELETE, killedRun], second })).toBe('public.items')
  })

  it('names a table that was replaced after the first row of the first snapshot', async () => {
    await using database = await createDatabase(server, `${TABLES[0]}; INSERT INTO items VALUES (1), (2)`)
    const killed = await database.read()
    await killed.take(1)
    await killed.stop()
    await database.sql.query('DROP TABLE items; CREATE TABLE items (id integer PRIMARY KEY)')
    await using run = await database.read(NO_REPAIRS, { offsets: killed.offsets })
    await recordsAfterSearches(run)
    expect(run.reports.statuses[0]).toContain('stay in the topic of public.items:')
  })

  it('names a table whose partition was truncated, refilled and rebuilt', async () => {
    const setUp = [PUBLISH, 'INSERT INTO events VALUES (1)']
    const meanwhile = ['TRUNCATE events_0', 'INSERT INTO events VALUES (2)', 'VACUUM FULL events']
    expect(await namedAfter({ setUp, meanwhile })).toBe('public.events')
  })

  it('spares rebuilt partitions that have an old row or never had one', async () => {
    const empty = 'CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM (10) TO (20)'
    const setUp = [empty, PUBLISH, 'INSERT INTO events VALUES (1), (2)']
    const meanwhile = ['VACUUM FULL events', 'REINDEX TABLE events', 'UPDATE events SET id = 3 WHERE id = 2']
    expect(await namedAfter({ setUp, meanwhile })).toBe('')
  })

  it('names a table that was published again during an upgrade', async () => {
    expect(await namedAfter({ meanwhile: [MISS_DELETE, ADD], offsets: withoutCatalog })).toBe('public.items')
  })

  it('spares a table that the connector published after its last change before an upgrade', async () => {
    await using database = await createDatabase(server, `${TABLES[0]}; ${TABLES[1]}`)
    const before = await streaming(await database.read())
    await database.sql.query('CREATE TABLE plans AS SELECT 1 AS id; ALTER TABLE plans ADD PRIMARY KEY (id)')
    expect(await recordsAfterSearches(before)).toEqual(['plans r1'])
    const comment = "SELECT FROM pg_description WHERE description LIKE '%It has not read%'"
    await commitUntil(before, async () => (await database.sql.query(comment)).rowCount === 0)
    await before.stop()
    await using run = await database.read({}, { offsets: withoutCatalog(before.offsets) })
    expect(await recordsAfterSearches(run)).toEqual([])
    expect(run.reports.statuses[0]).not.toContain('public.plans')
  })
})
