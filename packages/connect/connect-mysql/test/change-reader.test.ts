import type { SourceItem } from '@millrace/cdc'
import type { SourceMap, SourceRemoval } from '@millrace/connect'
import { expect, it } from 'vitest'
import type { BinlogEvent, EventData } from '../src/binlog/events.ts'
import { startPosition } from '../src/binlog/position.ts'
import { ChangeReader, type ReaderDeps } from '../src/changes/change-reader.ts'

const A = '3e11fa47-71ca-11e1-9e33-c80aa9429562'

function reader(): ChangeReader {
  const deps = {
    config: { 'gtid.source.includes': [], 'gtid.source.excludes': [], 'provide.transaction.metadata': false },
    isMariaDb: false,
    source: {},
    partition: { server: 'x' },
    runsComment: () => true,
    schemaChanges: null,
    progress: {},
    repairs: { step: async () => null },
    tableNames: async () => [],
    log: {},
    events: { heartbeat: () => [], signals: { has: () => false }, begin: () => [], end: () => [] },
    versions: { changes: () => [], applyDdl: () => [] },
    foreignKeys: { reload: async () => undefined },
    charsets: {},
    includes: ([database]: readonly string[]) => database === 'shop',
  } as unknown as ReaderDeps
  return new ChangeReader(deps, startPosition('binlog.000001', 100, `${A}:1-5`))
}

/** Builds events with consecutive binlog positions. */
function log(...all: readonly EventData[]): readonly BinlogEvent[] {
  return all.map((data, at) => ({ header: { timestamp: 5, type: 2, serverId: 1, size: 50, end: 150 + at * 50 }, data }))
}

const GTID: EventData = { kind: 'gtid', gtid: `${A}:6`, committedUs: 5, isStandalone: false }
const query = (sql: string): EventData => ({ kind: 'query', thread: 1, database: 'shop', sql })

async function offsets(events: readonly BinlogEvent[]): Promise<readonly (SourceMap | null)[]> {
  const items: (SourceItem | SourceRemoval)[] = []
  for await (const some of reader().read(events)) items.push(...some)
  return items.map(({ sourceOffset }) => sourceOffset)
}

it('an XA transaction is done when all its rows are there', async () => {
  const begin = [GTID, query("XA START X'7831',X'',1")]
  expect(await offsets(log(...begin))).toMatchObject([{ gtids: `${A}:1-5` }])
  const end = [query("XA END X'7831',X'',1"), { kind: 'commit' } as const]
  expect((await offsets(log(...begin, ...end))).at(-1)).toMatchObject({ gtids: `${A}:1-6` })
})

it('fails when a statement is logged instead of the rows of a captured table', async () => {
  const transaction = (sql: string) => log(GTID, { kind: 'begin', thread: 1 }, query(sql), { kind: 'commit' })
  await expect(offsets(transaction('INSERT INTO orders VALUES (1)'))).rejects.toThrow(
    /shop\.orders before position 250 of binlog\.000001 .*binlog_format=STATEMENT/,
  )
  expect(await offsets(transaction('INSERT INTO mysql.heartbeat VALUES (1)'))).toHaveLength(1)
  const temporary = [query('CREATE TEMPORARY TABLE report (id INT)'), query('INSERT INTO report VALUES (1)')]
  expect(await offsets(log(GTID, { kind: 'begin', thread: 1 }, ...temporary, { kind: 'commit' }))).toHaveLength(1)
})
