import { HAS_SERVERS, onlyIf } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { idsOf } from '../../cdc/test/records.ts'
import { type Flavour, useDatabase } from './databases.ts'

/** Statements that make MariaDB write rolled-back rows to the binlog, followed by the rollback. */
const ROLLED_BACK = {
  'a temporary table': [
    'BEGIN',
    'INSERT INTO rolled.orders VALUES (1)',
    'CREATE TEMPORARY TABLE rolled.report (id int)',
    'ROLLBACK',
    'INSERT INTO rolled.orders VALUES (2)',
  ],
  'a savepoint and a temporary table': [
    'BEGIN',
    'CREATE TEMPORARY TABLE rolled.report (id int)',
    'SAVEPOINT one',
    'INSERT INTO rolled.orders VALUES (1)',
    'ROLLBACK TO one',
    'INSERT INTO rolled.orders VALUES (2)',
    'COMMIT',
  ],
  'a savepoint and a table without transactions': [
    'BEGIN',
    'SAVEPOINT one',
    'INSERT INTO rolled.orders VALUES (1)',
    'INSERT INTO rolled.log VALUES (1)',
    'ROLLBACK TO one',
    'INSERT INTO rolled.orders VALUES (2)',
    'COMMIT',
  ],
  'a savepoint within a transaction': [
    'BEGIN',
    'CREATE TEMPORARY TABLE rolled.report (id int)',
    'INSERT INTO rolled.orders VALUES (2)',
    'SAVEPOINT one',
    'INSERT INTO rolled.orders VALUES (3)',
    'SAVEPOINT two',
    'DELETE FROM rolled.orders',
    'ROLLBACK TO one',
    'COMMIT',
  ],
}

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  it.for(Object.entries(ROLLED_BACK))('leaves out what was rolled back: %s', async ([name, statements], { skip }) => {
    skip(flavour === 'mysql' && name.endsWith('without transactions'), 'MySQL with GTIDs rejects this transaction')
    await database.empty('rolled')
    await database.run(
      'CREATE TABLE rolled.orders (id int PRIMARY KEY) ENGINE=InnoDB',
      'CREATE TABLE rolled.log (id int PRIMARY KEY) ENGINE=MyISAM',
    )
    const tables = { 'table.include.list': 'rolled.orders' }
    await using run = await database.source('rolled', { 'snapshot.mode': 'no_data', ...tables })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run(...statements, 'INSERT INTO rolled.orders VALUES (4)')
    expect(idsOf(await run.take(2))).toEqual([2, 4])
  })

  it('omits the rolled-back rows of a transaction that does not fit in memory', async () => {
    await database.empty('large')
    await database.run('CREATE TABLE large.t (id int PRIMARY KEY, note longtext)')
    await using run = await database.source('large', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    const insert = (id: number): string => `INSERT INTO large.t VALUES (${id}, repeat('x', 4000000))`
    await database.run(
      'BEGIN',
      'CREATE TEMPORARY TABLE large.report (id int)',
      ...[0, 1, 2, 3, 4].map(insert),
      'SAVEPOINT one',
      ...[5, 6, 7, 8, 9, 10, 11].map(insert),
      'ROLLBACK TO one',
      ...[12, 13].map(insert),
      'COMMIT',
    )
    expect(idsOf(await run.take(7))).toEqual([0, 1, 2, 3, 4, 12, 13])
  })

  const loops = onlyIf(flavour === 'mariadb', 'only MariaDB can generate savepoint names in a loop')
  it('delivers a transaction of very many statements and savepoints', loops, async () => {
    await database.empty('many')
    await database.run('CREATE TABLE many.t (id int PRIMARY KEY)', 'CREATE TABLE many.other (id int PRIMARY KEY)')
    await using run = await database.source('many', { 'snapshot.mode': 'no_data', 'table.include.list': 'many.t' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    const step = `INSERT INTO many.other VALUES (n);
      EXECUTE IMMEDIATE concat('SAVEPOINT s', n); EXECUTE IMMEDIATE concat('RELEASE SAVEPOINT s', n);`
    const insert = (id: number): string => `INSERT INTO many.t VALUES (${id})`
    await database.run('USE many', 'BEGIN', insert(1), `FOR n IN 1..50000 DO ${step} END FOR`, insert(2), 'COMMIT')
    expect(idsOf(await run.take(2))).toEqual([1, 2])
  })

  it('lets the server wait for longer than its net_write_timeout', async () => {
    await database.empty('slow')
    await database.run('CREATE TABLE slow.t (id int PRIMARY KEY, note text)', 'SET GLOBAL net_write_timeout = 1')
    const sender = async (): Promise<Readonly<Record<string, unknown>> | undefined> =>
      (
        await database.run("SELECT max(ID) AS id FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'")
      )[0]
    await using run = await database.source('slow', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run('INSERT INTO slow.t VALUES (0, null)')
    await run.take(1)
    await database.run('SET GLOBAL net_write_timeout = DEFAULT')
    const before = await sender()
    // Make the server block on its socket: the first transaction keeps the connector busy, and the second overflows the
    // connection's buffers.
    const insert = (first: number, length: number, bytes: number): string =>
      `INSERT INTO t VALUES ${Array.from({ length }, (_, at) => `(${first + at}, repeat('x', ${bytes}))`).join()}`
    await database.run('USE slow', insert(1, 3_000, 1), insert(3_001, 400, 60_000), 'DO sleep(3)')
    expect(idsOf(await run.take(3_400)).at(-1)).toBe(3_400)
    expect(await sender()).toEqual(before)
  })

  it('delivers all rows of an XA transaction, although it restarts within it', async () => {
    await database.empty('xa')
    await database.run('CREATE TABLE xa.t (id int PRIMARY KEY, note text)')
    const first = await database.source('xa', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    const values = Array.from({ length: 5_000 }, (_, at) => `(${at}, repeat('x', 500))`).join()
    await database.run(
      "XA START 'a'",
      `INSERT INTO xa.t VALUES ${values}`,
      "XA END 'a'",
      "XA PREPARE 'a'",
      "XA COMMIT 'a'",
    )
    const before = await first.take(700)
    await first.commit()
    await first.stop()
    await using second = await database.source('xa', {}, { offsets: first.offsets })
    await database.run("INSERT INTO xa.t VALUES (5000, 'last')")
    const after = await second.take(4_301)
    expect(idsOf([...before, ...after])).toEqual(Array.from({ length: 5_001 }, (_, at) => at))
  })

  const rowQueries = onlyIf(flavour === 'mysql', 'only MySQL has binlog_rows_query_log_events and GTID sets')
  it('goes on within a transaction that another server has logged with fewer events', rowQueries, async () => {
    await database.empty('moved')
    await database.run('CREATE TABLE moved.t (id int PRIMARY KEY)')
    const first = await database.source('moved', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    const [server] = await database.run('SELECT @@GLOBAL.server_uuid AS uuid, @@GLOBAL.gtid_executed AS gtids')
    const { uuid, gtids } = server as { readonly uuid: string; readonly gtids: string }
    const inserts = [1, 2, 3, 4, 5].map((id) => `INSERT INTO moved.t VALUES (${id})`)
    await database.run('SET binlog_rows_query_log_events = ON', 'BEGIN', ...inserts, 'COMMIT')
    expect(idsOf(await first.take(3))).toEqual([1, 2, 3])
    await first.commit()
    await first.stop()

    // Simulate a replica that logs the same transaction without binlog_rows_query_log_events.
    const next = `${uuid}:${Number(/\d+$/.exec(gtids)?.[0]) + 1}`
    await database.run(
      'SET sql_log_bin = 0',
      'TRUNCATE TABLE moved.t',
      'RESET BINARY LOGS AND GTIDS',
      `SET GLOBAL gtid_purged = '${gtids}'`,
    )
    await database.run(`SET gtid_next = '${next}'`, 'BEGIN', ...inserts, 'COMMIT')
    await using second = await database.source('moved', {}, { offsets: first.offsets })
    expect(idsOf(await second.take(2))).toEqual([4, 5])
  })
})
