import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import type { MySqlConfig } from '../src/config.ts'
import { Database } from '../src/server/connection.ts'
import { type Flavour, rowsOf, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  const create = async (name: string): Promise<void> => {
    await database.empty(name)
    await database.run(
      `CREATE TABLE ${name}.orders (id int PRIMARY KEY, state varchar(20), total decimal(10, 2) NOT NULL)`,
      `CREATE TABLE ${name}.other (id int PRIMARY KEY)`,
      `INSERT INTO ${name}.orders VALUES (1, 'new', 12.5)`,
    )
  }

  it('frees query results while the connection stays open', async () => {
    const settings = database.config('test')
    const config = {
      ...settings,
      'database.port': Number(settings['database.port']),
      'database.ssl.mode': 'preferred',
      'database.ssl.keystore': null,
      'database.ssl.truststore': null,
      'database.ssl.keystore.password': null,
      'database.initial.statements': null,
    }
    await using connection = await Database.connect(config as unknown as MySqlConfig, {})
    const answer = new WeakRef(await connection.rows('SELECT 1'))
    await connection.run('SELECT 2')
    setFlagsFromString('--expose-gc')
    ;(runInNewContext('gc') as () => void)()
    expect(answer.deref()).toBeUndefined()
  })

  it.each([
    "UPDATE image.orders SET state = 'paid'",
    'DELETE FROM image.orders',
    'INSERT INTO image.orders (id, total) VALUES (2, 1)',
  ])('stops at a change from a session that predates binlog_row_image=FULL: %s', async (sql) => {
    await create('image')
    await database.run('SET GLOBAL binlog_row_image = MINIMAL')
    const session = await database.connect()
    await database.run('SET GLOBAL binlog_row_image = FULL')
    const run = await database.source('image', { 'snapshot.mode': 'initial' })
    await run.take(1)
    await session.query(sql)
    session.destroy()
    await expect(run.take(1)).rejects.toThrow(/image\.orders .*binlog_row_image/)
    await run.stop().catch(() => undefined)
  })

  it('takes a new snapshot after such a change by default', async () => {
    await create('again')
    await using run = await database.source('again')
    await run.take(1)
    await database.run("SET binlog_row_image = 'MINIMAL'", "UPDATE again.orders SET state = 'paid'")
    expect(rowsOf(await run.take(1))).toEqual([{ id: 1, state: 'paid', total: '12.50' }])
  })

  it.each([
    "INSERT INTO formats.orders VALUES (2, 'new', 1)",
    'UPDATE formats.orders AS o SET total = 2 WHERE id = 1',
    'DELETE formats.orders FROM formats.orders JOIN formats.orders AS other USING (id)',
  ])('stops at a statement of a session that does not log rows: %s', async (sql) => {
    await create('formats')
    const run = await database.source('formats', { 'table.include.list': 'formats.orders', 'snapshot.mode': 'initial' })
    await run.take(1)
    // Statement-based changes to tables that are not captured are harmless.
    await database.run('SET binlog_format = STATEMENT', 'INSERT INTO formats.other VALUES (1)')
    await database.run("INSERT INTO formats.orders VALUES (3, 'new', 1)")
    expect(rowsOf(await run.take(1))).toMatchObject([{ id: 3 }])
    await database.run('SET binlog_format = STATEMENT', sql)
    await expect(run.take(1)).rejects.toThrow(/binlog_format/)
    await run.stop().catch(() => undefined)
  })

  it('reads tables with computed columns', async () => {
    await database.empty('computed')
    await database.run(
      'CREATE TABLE computed.t (id int PRIMARY KEY, a int AS (id + 1) VIRTUAL, b int AS (id + 2) STORED, c int)',
    )
    await using run = await database.source('computed')
    await expect.poll(() => run.reports.statuses.at(-1)).toMatch(/^reading changes/)
    await database.run('INSERT INTO computed.t (id, c) VALUES (1, 4)', 'UPDATE computed.t SET c = 5')
    expect(rowsOf(await run.take(2))).toEqual([
      { id: 1, a: 2, b: 3, c: 4 },
      { id: 1, a: 2, b: 3, c: 5 },
    ])
  })
})
