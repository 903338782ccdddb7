// Tests what a MySQL server can do to the layout of its binlog and to its own state while the connector reads.
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { drain, replay } from '../../cdc/test/records.ts'
import { LoggedTables } from '../src/changes/logged-tables.ts'
import { committedStatus, rowsOf, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS)('mysql', () => {
  const database = useDatabase('mysql')
  const sql = (...statements: readonly string[]) => database.run('USE shop', ...statements)
  beforeEach(async () => {
    await database.empty('shop')
    await sql('SET GLOBAL binlog_row_metadata = MINIMAL')
  })

  it.each(['FULL', 'MINIMAL'])('reads text after a vector, with binlog_row_metadata=%s', async (metadata) => {
    const insert = (id: number): string => `INSERT INTO t VALUES (${id}, STRING_TO_VECTOR('[1,2]'), 'é', 'b')`
    const table = 'CREATE TABLE t (id int PRIMARY KEY, embedding vector(2), title varchar(10), body text)'
    await sql(`SET GLOBAL binlog_row_metadata = ${metadata}`, table, insert(1))
    await using run = await database.source('shop')
    const [read] = rowsOf(await run.take(1))
    await sql(insert(2))
    expect(rowsOf(await run.take(1))).toEqual([{ ...read, id: 2 }])
  })

  it('gets an ENUM label that was added without the binlog', async () => {
    await sql("CREATE TABLE t (id int PRIMARY KEY, state enum('new'))", "INSERT INTO t VALUES (1, 'new')")
    await using run = await database.source('shop')
    await run.take(1)
    await sql('SET sql_log_bin = 0', "ALTER TABLE t MODIFY state enum('new', 'paid')")
    await sql("INSERT INTO t VALUES (2, 'paid')")
    expect(rowsOf(await run.take(1))).toEqual([{ id: 2, state: 'paid' }])
  })

  it('forgets the IDs that a table had before each TRUNCATE', async () => {
    const times = 10
    await sql('CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (1)')
    using describing = vi.spyOn(LoggedTables.prototype, 'describe')
    await using run = await database.source('shop')
    await run.take(1)
    await sql(...Array.from({ length: times }, () => ['TRUNCATE t', 'INSERT INTO t VALUES (1)']).flat())
    await run.take(times)
    const tables = describing.mock.contexts[0] as LoggedTables
    expect(describing.mock.calls.filter(([{ id }]) => tables.get(id) !== null).length).toBeLessThan(3)
  })

  it('continues an incremental snapshot after the server was read-only', async () => {
    const rows = Array.from({ length: 2_000 }, (_, id) => `(${id})`)
    await sql(
      'CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32) NOT NULL, data text)',
      'CREATE TABLE t (id int PRIMARY KEY)',
      `INSERT INTO t VALUES ${rows.join()}`,
    )
    const signals = { 'signal.data.collection': 'shop.signals', 'incremental.snapshot.chunk.size': '200' }
    await using run = await database.source('shop', { 'snapshot.mode': 'no_data', ...signals })
    await expect.poll(() => committedStatus(run)).toContain('reading changes')
    await sql(`INSERT INTO signals VALUES ('1', 'execute-snapshot', '{"data-collections": ["shop.t"]}')`)
    const copied = (): number => replay(database.topics, 'shop.shop.t').length
    await expect.poll(copied).toBeGreaterThan(0)
    onTestFinished(async () => void (await sql('SET GLOBAL read_only = 0')))
    await sql('SET GLOBAL super_read_only = 1')
    await drain(run)
    expect(copied()).toBeLessThan(rows.length)
    await sql('SET GLOBAL read_only = 0')
    await expect.poll(() => drain(run).then(copied)).toBe(rows.length)
  })
})
