// Tests the guards against changes that the binlog lacks, as a user with only the documented privileges.
import type { Properties, SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { type Flavour, useDatabase } from './databases.ts'

const STRICT = { 'strict.guards.enable': 'true' }
const TRUNCATIONS = { 'skipped.operations': 'none' }

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour, ['--binlog-ignore-db=unlogged', '--log-slave-updates=OFF'])
  beforeAll(() => database.createReader())
  const sql = (...statements: readonly string[]) => database.run('USE shop', ...statements)
  beforeEach(async () => {
    await database.empty('shop')
    await sql('CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (1), (2), (3)')
  })
  const source = (more: Properties, offsets: SourceRun['offsets'] = []) =>
    database.source('shop', { ...database.reader, 'snapshot.mode': 'when_needed', ...more }, { offsets })

  /** Takes the expected records, such as `t r2`, and stops once the connector is streaming. */
  async function finish(run: SourceRun, expected: string) {
    const changes = (await run.take(expected.split(' ').length)).map(changeOf)
    expect(changes.map(([op, row]) => op + String(row === null ? '' : Number(row['id']))).join(' ')).toBe(expected)
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await run.commit()
    await run.stop()
    return { offsets: run.offsets, status: run.reports.statuses[0] }
  }

  async function beforeGap(): Promise<SourceRun['offsets']> {
    const { offsets } = await finish(await source({}), 'r1 r2 r3')
    await sql('DELETE FROM t WHERE id = 1', 'FLUSH BINARY LOGS')
    await database.purgeLogs()
    return offsets
  }

  it('truncates the topic after a gap, also when the snapshot is repeated', async () => {
    const { offsets } = await finish(await source(TRUNCATIONS, await beforeGap()), 't r2')
    expect((await finish(await source(TRUNCATIONS, offsets), 't r2 r3')).status).not.toContain('shop.t')
  })

  it('warns of stale rows across restarts, until the topic gets a truncate event', async () => {
    const first = await finish(await source({}, await beforeGap()), 'r2 r3')
    await sql('INSERT INTO t VALUES (4)')
    const second = await finish(await source({}, first.offsets), 'c4')
    expect(second.status).toMatch(/deleted rows may stay in the topic.*: shop\.t/)
    await sql('TRUNCATE t')
    const third = await finish(await source(TRUNCATIONS, second.offsets), 't')
    expect(JSON.stringify(third.offsets)).not.toContain('stale_table')
  })

  it('does not truncate a topic that the snapshot would not refill', async () => {
    const select = { 'snapshot.select.statement.overrides.shop.t': 'SELECT * FROM shop.t WHERE id = 3' }
    const { status } = await finish(await source({ ...TRUNCATIONS, ...select }, await beforeGap()), 'r3')
    expect(status).toMatch(/does not read all rows.*: shop\.t/)
  })

  it('warns if ALTER TABLE changes values, and not for other migrations', async () => {
    const changing = ['ADD n int DEFAULT 7', 'ADD n int NOT NULL', 'MODIFY price numeric(9,1)', 'MODIFY at date']
    const harmless = ['ADD n int DEFAULT NULL', 'MODIFY price decimal(12,4), ADD KEY (at)', 'CHANGE id code bigint']
    const clauses = [...changing, ...harmless]
    await sql(...clauses.map((_, at) => `CREATE TABLE a${at} (id int PRIMARY KEY, price decimal(9,2), at datetime)`))
    const { offsets } = await finish(await source({}), 'r1 r2 r3')
    await sql(...clauses.map((clause, at) => `ALTER TABLE a${at} ${clause}`), 'INSERT INTO t VALUES (4)')
    const altered = await finish(await source({}, offsets), 'c4')
    await sql('INSERT INTO t VALUES (5)')
    const { status } = await finish(await source({}, altered.offsets), 'c5')
    expect(status).toMatch(/filled or rounded a column.*: shop.a0, shop.a1, shop.a2, shop.a3$/)
  })

  it('warns about foreign keys whose changes the server does not log', async () => {
    await sql('CREATE TABLE child (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES t (id) ON DELETE CASCADE)')
    await finish(await source({}), 'r1')
    await finish(await source({ ...STRICT, 'table.include.list': 'shop.t' }), 'r1')
    const areLogged = (await sql("SHOW VARIABLES LIKE 'innodb_native_foreign_keys'")).length > 0
    const outcome = await source(STRICT).then((run) => run.stop().then(() => 'accepted'), String)
    expect(outcome).toMatch(areLogged ? 'accepted' : /CASCADE or SET NULL make in shop\.child/)
  })

  it('warns about a database that the binlog excludes', async () => {
    await sql('CREATE DATABASE unlogged', 'CREATE TABLE unlogged.t (id int PRIMARY KEY)')
    const settings = { ...STRICT, 'database.include.list': 'shop,unlogged' }
    await expect(source(settings)).rejects.toThrow(/changes of unlogged\.t, because of the server's binlog-do-db/)
  })

  it('warns if an XA transaction stays prepared while a snapshot begins', async ({ skip }) => {
    skip(flavour === 'mysql', 'MySQL hides prepared transactions from this user, and its locks wait for them')
    // A fast clock shortens the snapshot's wait.
    const now = performance.now.bind(performance)
    const startMs = now()
    using _ = vi.spyOn(performance, 'now').mockImplementation(() => startMs + 50 * (now() - startMs))
    await sql("XA START 'a'", 'INSERT INTO t VALUES (4)', "XA END 'a'", "XA PREPARE 'a'")
    onTestFinished(async () => void (await sql("XA ROLLBACK 'a'")))
    const { status } = await finish(await source({ 'snapshot.locking.mode': 'none' }), 'r1 r2 r3')
    expect(status).toMatch(/XA transactions that stayed prepared.*: shop\.t/)
  })

  it('refuses a replica that does not log the changes of its primary', async () => {
    const { offsets } = await finish(await source(STRICT), 'r1 r2 r3')
    // Only the applier is started, so the replica connects to nothing.
    const [primary, prefix] = flavour === 'mysql' ? ['REPLICATION SOURCE', 'SOURCE'] : ['MASTER', 'MASTER']
    await sql(`CHANGE ${primary} TO ${prefix}_HOST = '127.0.0.1', ${prefix}_PORT = ${database.server.settings['PORT']}`)
    onTestFinished(async () => void (await sql('STOP REPLICA', 'RESET REPLICA ALL', 'SET GLOBAL read_only = 0')))
    await sql('START REPLICA SQL_THREAD', 'INSERT INTO t VALUES (4)')
    const PROBLEM = /replica with log_(slave|replica)_updates=OFF/
    expect((await finish(await source({}, offsets), 'c4')).status).toMatch(PROBLEM)
    await expect(source(STRICT)).rejects.toThrow(PROBLEM)
    await sql('SET GLOBAL read_only = 1')
    await expect(source({})).rejects.toThrow(PROBLEM)
    await expect(database.source('shop')).rejects.toThrow(PROBLEM)
  })
})
