import { mkdtempSync, rmSync } from 'node:fs'
import { DatabaseSync, type SQLOutputValue } from 'node:sqlite'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runSink, runSource } from '@millrace/connect'
import { expect, it, vi } from 'vitest'
import { jdbcSink, jdbcSource } from '../src/index.ts'
import { describeBatches } from './suites/batch-suite.ts'
import { describeKeys } from './suites/key-suite.ts'
import { Shop } from './suites/shop.ts'
import { describeMigrations } from './suites/migration-suite.ts'
import { describeOrder } from './suites/order-suite.ts'
import { struct, type TestDatabase } from './suites/place.ts'
import { describeDuplicates } from './suites/duplicate-suite.ts'
import { describeProofs } from './suites/proof-suite.ts'
import { describeSink } from './suites/sink-suite.ts'
import { describeSource } from './suites/source-suite.ts'

async function openFile(): Promise<TestDatabase> {
  const directory = mkdtempSync(join(tmpdir(), 'connect-jdbc-'))
  const file = join(directory, 'test.db')
  const database = new DatabaseSync(file, { timeout: 1_000 })
  return {
    url: `jdbc:sqlite:${file}`,
    looseText: 'TEXT COLLATE NOCASE',
    timestamp: 'TIMESTAMP',
    async query(sql) {
      const statement = database.prepare(sql)
      statement.setReadBigInts(true)
      const text = (value: SQLOutputValue): string | null => (value === null ? null : String(value))
      return statement
        .all()
        .map((row) => Object.fromEntries(Object.entries(row).map(([name, value]) => [name, text(value)])))
    },
    async [Symbol.asyncDispose]() {
      database.close()
      rmSync(directory, { recursive: true })
    },
  }
}

describeSink(openFile)
describeOrder(openFile, 12)
describeBatches(openFile, 12)
describeDuplicates(openFile)
describeProofs(openFile, 12)
describeMigrations(openFile)
describeKeys(openFile)
describeSource(openFile)

it('stores the other records once when a trigger undoes the whole transaction', async () => {
  await using database = await openFile()
  await database.query('CREATE TABLE undone (n INTEGER)')
  await database.query(
    "CREATE TRIGGER positive BEFORE INSERT ON undone WHEN new.n < 0 BEGIN SELECT RAISE(ROLLBACK, 'negative'); END",
  )
  await using run = await runSink(jdbcSink, { 'connection.url': database.url })
  await run.put([1, -2, 3, 4, -5, 6].map((n) => ({ topic: 'undone', value: { schema: null, value: { n } } })))
  expect(run.rejected.map(({ record, error }) => `${record.offset} ${error.message}`)).toEqual([
    '1 negative',
    '4 negative',
  ])
  expect((await database.query('SELECT n FROM undone')).map(({ n }) => n)).toEqual(['1', '3', '4', '6'])
})

it('skips no record because of a broken trigger', async () => {
  await using database = await openFile()
  await database.query('CREATE TABLE broken (n INTEGER)')
  await database.query('CREATE TRIGGER audit AFTER INSERT ON broken BEGIN INSERT INTO gone VALUES (1); END')
  await using run = await runSink(jdbcSink, { 'connection.url': database.url })
  await expect(run.put([{ topic: 'broken', value: { schema: null, value: { n: 1 } } }])).rejects.toThrow('gone')
  expect(run.rejected).toEqual([])
})

it.each([false, true])('truncates a table with two topics only on request (%s)', async (isAsked) => {
  await using database = await openFile()
  await database.query('CREATE TABLE merged (n INTEGER)')
  await using run = await runSink(jdbcSink, {
    'connection.url': database.url,
    'table.name.format': 'merged',
    'truncate.shared.tables': String(isAsked),
  })
  const event = (topic: string, op: string) => ({
    topic,
    value: { schema: null, value: { op, before: null, after: { n: 1 }, source: {} } },
  })
  await run.put([event('east', 'c'), event('east', 't'), event('west', 'c'), event('east', 't')])
  expect(await database.query('SELECT n FROM merged')).toHaveLength(isAsked ? 0 : 1)
  expect(run.rejected.map(({ error }) => error.message.includes('rows that west has'))).toEqual(isAsked ? [] : [true])
})

it('rejects a plain row when the table name needs a change event', async () => {
  await using database = await openFile()
  await using run = await runSink(jdbcSink, { 'connection.url': database.url, 'table.name.format': '${source.table}' })
  await run.put([{ topic: 'orders', value: { schema: null, value: { id: 1 } } }])
  expect(run.rejected.map(({ error }) => error.message)).toEqual([expect.stringContaining('no source block')])
})

it('writes interleaved tables with one statement each, and parents before their children', async () => {
  await using database = await openFile()
  const shop = new Shop('shop_')
  for (const sql of shop.definitions) await database.query(sql)
  for (let order = 0; order < 100; order += 2) shop.sell(order)
  await using run = await runSink(jdbcSink, {
    'connection.url': database.url,
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
  })
  using prepare = vi.spyOn(DatabaseSync.prototype, 'prepare')
  await run.put(shop.records.toReversed())
  expect(prepare.mock.calls.filter(([sql]) => sql.startsWith('INSERT INTO "shop_'))).toHaveLength(4)
  expect(await database.query('SELECT id FROM shop_items')).toHaveLength(100)
})

it('a source with a query sleeps between its queries, whatever table.poll.interval.ms is', async () => {
  await using database = await openFile()
  const task = jdbcSource.createTask()
  const poll = vi.spyOn(task, 'poll')
  await using run = await runSource(
    { ...jdbcSource, createTask: () => task },
    {
      'connection.url': database.url,
      query: 'SELECT 1 AS id',
      mode: 'bulk',
      'topic.prefix': 't',
      'poll.interval.ms': '300',
      'table.poll.interval.ms': '1',
    },
  )
  await run.take(2)
  expect(poll.mock.calls.length).toBeLessThan(20)
})

it('creates a column whose default is infinite', async () => {
  await using database = await openFile()
  await using run = await runSink(jdbcSink, { 'connection.url': database.url, 'auto.create': 'true' })
  const schema = struct({ low: { type: 'float64', default: -Infinity } })
  await run.put([{ topic: 'bounds', value: { schema, value: { low: 1 } } }])
  await database.query('INSERT INTO bounds DEFAULT VALUES')
  expect(await database.query('SELECT low FROM bounds')).toEqual([{ low: '1' }, { low: '-Infinity' }])
})
