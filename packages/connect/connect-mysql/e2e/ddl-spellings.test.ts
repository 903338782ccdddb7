import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { rowsOf, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS)('mariadb without row metadata', () => {
  const database = useDatabase('mariadb')

  async function firstChange(...statements: readonly string[]) {
    await database.run('SET GLOBAL binlog_row_metadata = DEFAULT')
    await database.empty('shop')
    await using run = await database.source('shop', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run('USE shop', ...statements)
    const records = await run.take(1)
    const fields = records[0]?.value.schema?.fields?.find(({ name }) => name === 'after')?.schema.fields
    return { row: rowsOf(records)[0], defaults: fields?.map(({ schema }) => schema.default) }
  }

  it('gives fields the defaults that the server stores, and none that it cannot parse', async () => {
    const { row, defaults } = await firstChange(
      `CREATE TABLE t (id int PRIMARY KEY, a tinyint(1) DEFAULT b'0', b bigint DEFAULT '0.00', c decimal(5,2) DEFAULT .00,
        d decimal(5,2) DEFAULT 0.125, e date DEFAULT '1970^01^02')`,
      'INSERT INTO t (id) VALUES (1)',
    )
    expect(row).toEqual({ id: 1, a: 0, b: 0, c: '0.00', d: '0.13', e: 1 })
    expect(defaults).toEqual([undefined, 0, 0, '0.00', '0.13', undefined])
  })

  it("keeps the database's character set for a column when its table's default changes", async () => {
    const { row } = await firstChange(
      'CREATE TABLE t (id int PRIMARY KEY, a text)',
      'ALTER TABLE t CHARSET latin1',
      "INSERT INTO t VALUES (1, 'é')",
    )
    expect(row).toEqual({ id: 1, a: 'é' })
  })

  /** Runs all the statements before the connector reads any of them. */
  async function lateRow(create: string, ...statements: readonly string[]) {
    await database.run('SET GLOBAL binlog_row_metadata = DEFAULT')
    await database.empty('shop')
    await database.run('USE shop', create, 'INSERT INTO t (id) VALUES (-1)')
    await using first = await database.source('shop')
    await first.take(1)
    await database.run('INSERT INTO shop.t (id) VALUES (0)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await database.run('USE shop', ...statements)
    await using run = await database.source('shop', {}, { offsets: first.offsets })
    return rowsOf(await run.take(1))[0]
  }

  it.each([
    ['latin1', 'utf8mb4'],
    ['utf8mb4', 'latin1'],
  ])('reads new and modified columns as %s until their table is converted to %s', async (before, after) => {
    const row = await lateRow(
      `CREATE TABLE t (id int PRIMARY KEY, a varchar(10)) CHARSET ${before}`,
      'ALTER TABLE t MODIFY a varchar(20), ADD b varchar(20)',
      "INSERT INTO t VALUES (1, 'é', 'ü')",
      `ALTER TABLE t CONVERT TO CHARACTER SET ${after}`,
    )
    expect(row).toEqual({ id: 1, a: 'é', b: 'ü' })
  })

  it('reads the literals of a session with NO_BACKSLASH_ESCAPES', async () => {
    const { row, defaults } = await firstChange(
      "SET sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'",
      String.raw`CREATE TABLE "t" (id int PRIMARY KEY, "a" enum('App\User'), b varchar(9) DEFAULT 'C:\')`,
      'INSERT INTO t (id, a) VALUES (1, 1)',
    )
    expect(row).toEqual({ id: 1, a: 'App\\User', b: 'C:\\' })
    expect(defaults).toEqual([undefined, undefined, 'C:\\'])
  })

  it('has the TIMESTAMP default that a session in another time zone has set', async () => {
    const { row, defaults } = await firstChange(
      "SET time_zone = '+05:30'",
      "CREATE TABLE t (id int PRIMARY KEY, a timestamp NULL DEFAULT '2020-01-01')",
      'INSERT INTO t (id) VALUES (1)',
    )
    expect(row).toEqual({ id: 1, a: '2019-12-31T18:30:00Z' })
    expect(defaults).toEqual([undefined, '2019-12-31T18:30:00Z'])
  })

  it("follows a table that an unqualified RENAME moves into the session's database", async () => {
    const { row } = await firstChange(
      'CREATE DATABASE staging',
      'CREATE TABLE staging.t (id int PRIMARY KEY)',
      'INSERT INTO staging.t VALUES (1)',
      'ALTER TABLE staging.t RENAME TO t',
    )
    expect(row).toEqual({ id: 1 })
  })
})
