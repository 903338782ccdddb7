import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { type Properties, type RecordToPut, runSink, runSource, type SourcePosition } from '@millrace/connect'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { jdbcSink, jdbcSource } from '../src/index.ts'

type Row = { readonly id: number; readonly name?: string } | null

function openFile(tables: string): { readonly url: string; readonly rows: () => string } {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'connect-jdbc-'))
  const file = join(directory.path, 'test.db')
  const database = new DatabaseSync(file, { timeout: 1_000 })
  onTestFinished(() => {
    database.close()
    directory.remove()
  })
  database.exec(tables)
  const select = "SELECT coalesce(group_concat(id || name, ' '), '') AS text FROM users"
  return { url: `jdbc:sqlite:${file}`, rows: () => String(database.prepare(select).get()?.['text']) }
}

function event(op: string, before: Row, after: Row): RecordToPut {
  const id = (after ?? before)?.id
  const key = { schema: null, value: id === undefined ? null : { id } }
  return { topic: 'users', key, value: { schema: null, value: { op, before, after, source: {} } } }
}

const USERS = 'CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT)'
const CHANGES = [
  event('c', null, { id: 1, name: 'a' }),
  event('c', null, { id: 2, name: 'b' }),
  event('u', { id: 2 }, { id: 2, name: 'c' }),
  event('d', { id: 1 }, null),
]

it.each<[Properties, string, string]>([
  [{}, USERS, '2c'],
  [{ 'insert.mode': 'upsert', 'pk.mode': 'record_key' }, USERS, '2c'],
  [{ 'delete.enabled': 'false' }, USERS, '1a 2c'],
  [{ 'insert.mode': 'insert' }, 'CREATE TABLE users (id INTEGER, name TEXT)', '1a 2b 2c'],
])('a sink with %j applies change events', async (settings, table, expected) => {
  const { url, rows } = openFile(table)
  await using run = await runSink(jdbcSink, { 'connection.url': url, ...settings })
  await run.put(CHANGES)
  expect([rows(), run.rejected]).toEqual([expected, []])
})

it('a sink applies a truncate event', async () => {
  const { url, rows } = openFile(USERS)
  await using run = await runSink(jdbcSink, { 'connection.url': url })
  await run.put([...CHANGES, event('t', null, null), event('r', null, { id: 3, name: 'd' })])
  expect(rows()).toBe('3d')
})

it('a sink applies each change of a table without a key once, to one of the equal rows', async () => {
  const { url, rows } = openFile('CREATE TABLE users (id INTEGER, name TEXT)')
  const [a, b] = [
    { id: 1, name: 'a' },
    { id: 2, name: 'b' },
  ]
  const changes = [a, a, a].map((row) => event('c', null, row)).concat(event('u', a, b), event('d', a, null))
  for (let runs = 0; runs < 2; runs++) {
    await using run = await runSink(jdbcSink, { 'connection.url': url })
    await run.put(changes.map(({ topic, value }) => ({ topic, value, timestamp: 1 })))
    expect([rows(), run.rejected]).toEqual(['1a 2b', []])
  }
})

it('a sink rejects an update or delete without a key if no row has its old values', async () => {
  const { url, rows } = openFile("CREATE TABLE users (id INTEGER, name TEXT); INSERT INTO users VALUES (1, 'a')")
  await using run = await runSink(jdbcSink, { 'connection.url': url })
  const changes = [event('u', { id: 1, name: 'A' }, { id: 1, name: 'b' }), event('d', { id: 2, name: 'a' }, null)]
  await run.put(changes.map(({ topic, value }) => ({ topic, value })))
  expect([rows(), run.rejected.map(({ record }) => record.offset)]).toEqual(['1a', [0, 1]])
})

describe('a change without a key from a Millrace source that does not fit the table', () => {
  const TABLE = "CREATE TABLE users (id INTEGER, name TEXT); INSERT INTO users VALUES (1, 'a')"
  const own = (op: string, before: Row, after: Row, table = 'users'): RecordToPut => ({
    topic: 'users',
    value: { schema: null, value: { op, before, after, source: { table } } },
    headers: [{ key: '__connect.writer', schema: null, value: 'connect/source' }],
  })
  const CHANGES = [own('c', null, { id: 2, name: 'b' }), own('d', { id: 1, name: 'A' }, null)]
  const LATER = own('c', null, { id: 3, name: 'c' })
  const RELOAD = [own('t', null, null), own('r', null, { id: 4, name: 'd' })]

  it.each([1, 2, 3, 5])('waits for the truncate event, in batches of %d', async (size) => {
    const { url, rows } = openFile(TABLE)
    await using run = await runSink(jdbcSink, { 'connection.url': url, 'batch.size': String(size) })
    await run.put([...CHANGES, LATER, ...RELOAD])
    expect([rows(), run.rejected, await run.flush()]).toMatchObject(['4d', [], [{ offset: 5 }]])
  })

  it('holds back its offset and the later changes, and fails the task if no truncate event follows', async () => {
    const { url, rows } = openFile(TABLE)
    await using run = await runSink(jdbcSink, { 'connection.url': url })
    await run.put([...CHANGES, LATER])
    expect([rows(), await run.flush()]).toMatchObject(['1a 2b', [{ offset: 1 }]])
    expect(run.reports.statuses.at(-1)).toMatch(/^waiting for a truncate event in users; warning: offset 1 /)
    using _ = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 61_000)
    await expect(run.flush()).rejects.toThrow('no row of users has its old values')
  })

  it('fails the task before it skips a record of another table', async () => {
    const { url } = openFile(TABLE)
    await using run = await runSink(jdbcSink, { 'connection.url': url })
    const records = [...CHANGES, own('c', null, { id: 3, name: 'c' }, 'guests'), ...RELOAD]
    await expect(run.put(records)).rejects.toThrow('no row of users has its old values')
  })

  it('is rejected at once if errors are tolerated', async () => {
    const { url, rows } = openFile(TABLE)
    await using run = await runSink(jdbcSink, { 'connection.url': url, 'errors.tolerance': 'all' })
    await run.put([...CHANGES, LATER])
    expect([rows(), run.rejected.length]).toEqual(['1a 2b 3c', 1])
  })
})

it('a sink rejects an update without a key that lacks the old values', async () => {
  const { url, rows } = openFile("CREATE TABLE users (id INTEGER, name TEXT); INSERT INTO users VALUES (1, 'a')")
  await using run = await runSink(jdbcSink, { 'connection.url': url })
  await run.put([{ topic: 'users', value: event('u', null, { id: 1, name: 'b' }).value }])
  expect([rows(), run.rejected.length]).toEqual(['1a', 1])
})

it('a sink keeps the large value that an update without a key omits', async () => {
  const { url, rows } = openFile("CREATE TABLE users (id INTEGER, name TEXT); INSERT INTO users VALUES (1, 'a')")
  await using run = await runSink(jdbcSink, { 'connection.url': url })
  const { value } = event('u', { id: 1, name: 'a' }, { id: 2, name: '__debezium_unavailable_value' })
  await run.put([{ topic: 'users', value }])
  expect(rows()).toBe('2a')
})

/** A change of a table without a key, at a position of PostgreSQL's WAL. */
function logged(lsn: number, before: Row, after: Row): RecordToPut {
  const source = { sequence: `["1","${lsn}"]`, lsn, txId: 7, ts_ms: 1_000 }
  const op = before === null ? 'c' : after === null ? 'd' : 'u'
  return { topic: 'users', value: { schema: null, value: { op, before, after, source } } }
}

const [A, B] = [
  { id: 1, name: 'a' },
  { id: 2, name: 'b' },
]
const [FIRST, COPIED, DELETED] = [logged(10, null, A), logged(20, null, B), logged(30, B, null)]

it.each([
  ['the equal rows of a COPY', [FIRST, COPIED, COPIED], '1a 2b 2b'],
  ['inserts that are repeated', [FIRST, COPIED, FIRST, COPIED], '1a 2b'],
  ['a COPY that is repeated and continued', [FIRST, COPIED, FIRST, COPIED, COPIED], '1a 2b 2b'],
  ['a repetition that is repeated', [FIRST, COPIED, COPIED, FIRST, COPIED, FIRST, COPIED, COPIED], '1a 2b 2b'],
  ['a delete that is repeated', [FIRST, COPIED, COPIED, DELETED, DELETED], '1a 2b'],
])('a sink stores %s once, in a table without a key', async (_, records, expected) => {
  const { url, rows } = openFile('CREATE TABLE users (id INTEGER, name TEXT)')
  for (const [offset, record] of records.entries()) {
    await using run = await runSink(jdbcSink, { 'connection.url': url })
    await run.put([{ ...record, offset }])
    expect(run.rejected).toEqual([])
  }
  expect(rows()).toBe(expected)
})

it.each<[string, Properties, boolean]>([
  ['that the task has written', { 'topics.regex': '.*' }, true],
  ['that the connector lists', { topics: 'east,west' }, false],
])('a sink does not truncate the rows of another topic %s', async (_, settings, isWritten) => {
  const { url, rows } = openFile(`${USERS}; INSERT INTO users VALUES (1, 'a')`)
  await using run = await runSink(jdbcSink, { 'connection.url': url, 'table.name.format': 'users', ...settings })
  if (isWritten) await run.put([{ ...event('c', null, A), topic: 'west' }])
  await run.put([{ ...event('t', null, null), topic: 'east' }])
  expect([rows(), run.rejected.length]).toEqual(['1a', 1])
})

const WRITER = [{ key: '__connect.writer', schema: null, value: 'connect/shop' }]
const BY_SOURCE = { 'topics.regex': '.*', 'table.name.format': '${source.table}' }

/** A change event that names its source table. Without a row, it is a truncate event. */
function fromTable(topic: string, table: string, after: Row): RecordToPut {
  const { key, value } = event(after === null ? 't' : 'c', null, after)
  return { topic, ...(key && { key }), value: { ...value, value: { ...(value.value as object), source: { table } } } }
}

function tombstone(id: number): RecordToPut {
  return { topic: 'users', key: { schema: null, value: { id } }, value: { schema: null, value: null } }
}

/** Stores each record with a new task, and returns the number of rejected records. */
async function inTasks(settings: Properties, records: readonly RecordToPut[]): Promise<number> {
  let rejected = 0
  for (const [at, record] of records.entries()) {
    await using run = await runSink(jdbcSink, settings)
    await run.put([{ ...record, offset: 10 * at }])
    rejected += run.rejected.length
  }
  return rejected
}

it.each([
  ['users', '1a', 1],
  ['others', '', 0],
])('a sink truncates a table unless an earlier task wrote another topic to it (%s)', async (table, left, rejected) => {
  const { url, rows } = openFile(`${USERS}; ${USERS.replace('users', 'others')}`)
  const records = [fromTable('east', 'users', A), fromTable('west', table, A), fromTable('east', 'users', null)]
  expect([await inTasks({ 'connection.url': url, ...BY_SOURCE }, records), rows()]).toEqual([rejected, left])
})

it('a sink that cannot record the topics of a table stores its rows, but does not truncate it', async () => {
  const { url, rows } = openFile(`${USERS}; CREATE TABLE narrow (connector, topic, topic_partition
    CHECK (topic_partition >= 0), committed_offset, applied, PRIMARY KEY (connector, topic, topic_partition))`)
  await using run = await runSink(jdbcSink, { 'connection.url': url, 'progress.table': 'narrow', ...BY_SOURCE })
  await run.put([fromTable('east', 'users', A)])
  await expect(run.put([fromTable('east', 'users', null)])).rejects.toThrow('narrow cannot be used')
  expect(rows()).toBe('1a')
})

it.each([
  ['users', '2b'],
  ['others', '1a'],
])('a sink applies a tombstone without its delete event if its table is certain (%s)', async (table, left) => {
  const { url, rows } = openFile(`${USERS}; ${USERS.replace('users', 'others')}`)
  const records = [fromTable('users', 'users', A), fromTable('users', table, B), { ...tombstone(1), headers: WRITER }]
  expect([await inTasks({ 'connection.url': url, ...BY_SOURCE }, records), rows()]).toEqual([0, left])
})

it('a sink applies flattened events and tombstones that have no schema', async () => {
  const { url, rows } = openFile(USERS)
  const flat = (row: typeof A): RecordToPut => ({ ...tombstone(row.id), value: { schema: null, value: row } })
  const records = [flat(A), flat(B), tombstone(1), flat({ ...B, name: 'c' })]
  await inTasks(
    { 'connection.url': url },
    records.map((record) => ({ ...record, headers: WRITER })),
  )
  expect(rows()).toBe('2c')
})

/** An insert into a table without a key, as one of the rows of a binlog event. */
function inBinlog(row: number): RecordToPut {
  const source = { file: 'binlog.1', pos: 4, row, ts_ms: 1_000 }
  return { topic: 'users', value: { schema: null, value: { op: 'c', before: null, after: A, source } } }
}

it.each([
  ['the last insert in the WAL', [FIRST, FIRST, COPIED, COPIED], '1a 2b'],
  ['the last rows of a binlog event', [0, 0, 1, 2, 1, 2, 3].map(inBinlog), '1a 1a 1a 1a'],
])('a sink skips %s when a source that numbers its rows sends them again', async (_, records, expected) => {
  const { url, rows } = openFile('CREATE TABLE users (id INTEGER, name TEXT)')
  await inTasks(
    { 'connection.url': url },
    records.map((record) => ({ ...record, headers: WRITER })),
  )
  expect(rows()).toBe(expected)
})

it('a sink refuses two fields for one column, and two topics for one table', async () => {
  const { url } = openFile(`${USERS}; CREATE TABLE a_b (id INTEGER)`)
  const settings = { 'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector', 'connection.url': url }
  await using run = await runSink(jdbcSink, settings)
  const row = (topic: string, value: object): RecordToPut => ({ topic, value: { schema: null, value } })
  await run.put([row('users', { id: 1, name: 'a', NAME: 'b' })])
  expect(run.rejected[0]?.error.message).toContain('name and NAME would share the column name')
  await expect(run.put([row('a.b', { id: 1 }), row('a_b', { id: 1 })])).rejects.toThrow('would share the table a_b')
})

it('a new source keeps microseconds, and one with older offsets keeps the types of its topics', async () => {
  const { url } = openFile(`CREATE TABLE times (id INTEGER PRIMARY KEY, at TIMESTAMP(6));
    INSERT INTO times VALUES (1, '1970-01-01 00:00:01.000001'), (2, '1970-01-01 00:00:02'), (3, '1970-01-01 00:00:03')`)
  const settings = {
    'connection.url': url,
    mode: 'incrementing',
    'incrementing.column.name': 'id',
    'topic.prefix': 't',
  }
  const next = async (offsets: readonly SourcePosition[]) => {
    await using run = await runSource(jdbcSource, settings, { offsets })
    const [record] = await run.take(1)
    await run.commit()
    return { row: record?.value.value, offsets: run.offsets }
  }
  const { row, offsets } = await next([])
  expect(row).toEqual({ id: 1, at: 1_000_001 })
  expect((await next(offsets)).row).toEqual({ id: 2, at: 2_000_000 })
  expect((await next(offsets.filter(({ sourcePartition }) => 'table' in sourcePartition))).row).toEqual({
    id: 2,
    at: 2_000,
  })
})
