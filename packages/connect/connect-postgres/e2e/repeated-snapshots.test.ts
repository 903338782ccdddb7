// Tests what happens to a table between two runs, if the second run takes a snapshot or has an incomplete offset.
import type { SourcePosition } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createDatabase, recordsAfterSearches, startServer, streaming } from './databases.ts'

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
  const root = { 'publish.via.partition.root': 'true' }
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

describe.skipIf(!HAS_SERVERS)('after a restart, the status', () => {
  it('names a table whose deletes your publication has missed before a snapshot', async () => {
    expect(await namedAfter({ meanwhile: [MISS_DELETE, ADD], second: ALWAYS })).toBe('public.items')
  })

  it("names a table whose deletes the connector's publication has missed before a snapshot", async () => {
    expect(await namedAfter({ setUp: [], meanwhile: [MISS_DELETE], second: ALWAYS })).toBe('public.items')
  })

  it('spares a newly included table that the snapshot reads', async () => {
    const first = { 'table.exclude.list': 'public.others' }
    expect(await namedAfter({ first, meanwhile: ['INSERT INTO others VALUES (2)'], second: ALWAYS })).toBe('')
  })

  it('names a table whose partition was truncated before the snapshot that follows an offset reset', async () => {
    const meanwhile = ['INSERT INTO events VALUES (1)', 'TRUNCATE events_0', 'VACUUM FULL items']
    expect(await namedAfter({ meanwhile, offsets: () => [] })).toBe('public.events')
  })

  it('spares a partition whose rows were all updated after VACUUM FULL', async () => {
    const setUp = [PUBLISH, 'INSERT INTO events VALUES (1)']
    expect(await namedAfter({ setUp, meanwhile: ['VACUUM FULL events', 'UPDATE events SET id = 2'] })).toBe('')
  })

  it('names a table that was published again during an upgrade', async () => {
    const offsets: Restart['offsets'] = (committed) =>
      committed.map((position) => {
        const { table_catalog: _, ...sourceOffset } = position.sourceOffset
        return { ...position, sourceOffset }
      })
    expect(await namedAfter({ meanwhile: [MISS_DELETE, ADD], offsets })).toBe('public.items')
  })
})
