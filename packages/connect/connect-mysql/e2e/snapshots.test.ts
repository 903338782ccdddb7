import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, onlyIf } from '@millrace/test-servers'
import { describe, expect, it, vi } from 'vitest'
import { idsOf } from '../../cdc/test/records.ts'
import { SnapshotLock } from '../src/snapshot/lock.ts'
import { committedStatus, type Flavour, useDatabase } from './databases.ts'

/** The table size. It exceeds the connector's read-ahead, so the snapshot pauses before it starts the next table. */
const ROWS = 4_000

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  it('reads a table while DDL waits for the extended locks', async () => {
    await database.empty('held')
    const rows = Array.from({ length: ROWS }, (_, at) => `(${at}, repeat('x', 100))`).join()
    await database.run(
      'CREATE TABLE held.a (id int PRIMARY KEY, note text)',
      `INSERT INTO held.a VALUES ${rows}`,
      'CREATE TABLE held.b (id int PRIMARY KEY, n int) SELECT -1 AS id',
    )
    await using run = await database.source('held', { 'snapshot.locking.mode': 'extended' })
    await run.take(1)
    const indexed = database.run('CREATE INDEX n ON held.b (n)')
    const waiting = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'"
    await expect.poll(() => database.run(waiting)).toHaveLength(1)
    expect(idsOf(await run.take(ROWS, 20_000)).at(-1)).toBe(-1)
    await indexed
  })

  it.each(['minimal', 'extended'])('releases its %s locks for DDL that blocks the catalog', async (mode) => {
    await database.empty('swapped')
    await database.run(
      'CREATE TABLE swapped._new (id int PRIMARY KEY) SELECT 2 AS id',
      'CREATE TABLE swapped.orders (id int PRIMARY KEY) SELECT 1 AS id',
    )
    const renamed = Promise.withResolvers<unknown>()
    // The statement locks the first table, and then waits for the snapshot's lock on the second.
    using _ = vi.spyOn(SnapshotLock.prototype, 'take').mockImplementationOnce(async function (
      this: SnapshotLock,
      ...args
    ) {
      await this.take(...args)
      renamed.resolve(database.run('RENAME TABLE swapped.orders TO swapped._old, swapped._new TO swapped.orders'))
      const waiting = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'"
      await expect.poll(() => database.run(waiting)).toHaveLength(1)
    })
    const config = { 'snapshot.locking.mode': mode, 'table.include.list': 'swapped.orders' }
    await using run = await database.source('swapped', config)
    expect(idsOf(await run.take(1, 20_000))).toEqual([2])
    await renamed.promise
  })

  it.each([
    'OPTIMIZE TABLE altered.b',
    'ALTER TABLE altered.b MODIFY id bigint',
    'ALTER TABLE altered.b DROP note',
    'DROP TABLE altered.b',
    'ALTER TABLE altered.a0 ADD more int',
  ])('goes on with a snapshot although another table is changed: %s', async (statement) => {
    await database.empty('altered')
    const rows = Array.from({ length: ROWS }, (_, at) => `(${at}, repeat('x', 100))`).join()
    await database.run(
      'CREATE TABLE altered.a0 (id int PRIMARY KEY)',
      'INSERT INTO altered.a0 VALUES (-3)',
      'CREATE TABLE altered.a1 (id int PRIMARY KEY, note text)',
      `INSERT INTO altered.a1 VALUES ${rows}`,
      'CREATE TABLE altered.b (id int PRIMARY KEY, note text)',
      "INSERT INTO altered.b VALUES (-2, 'b')",
      'CREATE TABLE altered.c (id int PRIMARY KEY)',
      'INSERT INTO altered.c VALUES (-1)',
    )
    await using run = await database.source('altered')
    await run.take(2)
    // The statement must not be blocked while the snapshot reads other tables.
    await database.run('SET lock_wait_timeout = 5', statement)
    const found = [...idsOf(await run.take(ROWS - 1))]
    while (found.at(-1) !== -1) found.push(...idsOf(await run.take(1)))
    expect(found).toHaveLength(statement.startsWith('DROP') ? ROWS : ROWS + 1)
  })

  /** Returns the IDs up to row 4, which is inserted after the snapshot completes. */
  async function idsUntilEnd(run: SourceRun, name: string): Promise<ReadonlySet<unknown>> {
    const ids = [...idsOf(await run.take(1))]
    await database.run(`INSERT INTO ${name}.t VALUES (4)`)
    while (ids.at(-1) !== 4) ids.push(...idsOf(await run.take(1)))
    return new Set(ids)
  }

  const lockFree = onlyIf(flavour === 'mariadb', 'only MariaDB gives the binlog position of a snapshot without locks')
  it('has a transaction that is in the binlog and not yet visible, although it takes no locks', lockFree, async () => {
    await database.empty('late')
    await database.run(
      'CREATE TABLE late.t (id int PRIMARY KEY)',
      'INSERT INTO late.t VALUES (1)',
      'SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC, GLOBAL rpl_semi_sync_master_timeout = 3600000',
      'SET GLOBAL rpl_semi_sync_master_enabled = ON',
    )
    const committing = database.run('INSERT INTO late.t VALUES (2), (3)')
    await using stack = new AsyncDisposableStack()
    const release = async (): Promise<void> =>
      void (await database.run('SET GLOBAL rpl_semi_sync_master_enabled = OFF'))
    stack.defer(release)
    const waiting = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync ACK%'"
    await expect.poll(() => database.run(waiting)).toHaveLength(1)
    const run = stack.use(await database.source('late', { 'snapshot.locking.mode': 'none' }))
    await expect.poll(() => committedStatus(run)).toMatch(/^reading changes/)
    await release()
    await committing
    expect(await idsUntilEnd(run, 'late')).toEqual(new Set([1, 2, 3, 4]))
  })

  it('waits for an XA transaction that is prepared when the snapshot begins', async () => {
    await database.empty('prepared')
    await database.run('CREATE TABLE prepared.t (id int PRIMARY KEY)', 'INSERT INTO prepared.t VALUES (1)')
    await using stack = new AsyncDisposableStack()
    const program = stack.adopt(await database.connect(), (connection) => connection.destroy())
    for (const sql of ["XA START 'a'", 'INSERT INTO prepared.t VALUES (2), (3)', "XA END 'a'", "XA PREPARE 'a'"])
      await program.query(sql)
    const asked = async (): Promise<number> =>
      Number((await database.run("SHOW GLOBAL STATUS LIKE 'Com_xa_recover'"))[0]?.['Value'])
    const before = await asked()
    const run = stack.use(await database.source('prepared', { 'snapshot.locking.mode': 'none' }))
    await expect.poll(asked).toBeGreaterThan(before + 2)
    await program.query("XA COMMIT 'a'")
    expect(await idsUntilEnd(run, 'prepared')).toEqual(new Set([1, 2, 3, 4]))
  })

  it("fails if a table's select override omits one of its columns", async () => {
    await database.empty('chosen')
    await database.run('CREATE TABLE chosen.t (id int PRIMARY KEY, note text)')
    const run = await database.source('chosen', {
      'snapshot.select.statement.overrides': 'chosen.t',
      'snapshot.select.statement.overrides.chosen.t': 'SELECT id FROM chosen.t',
    })
    await expect(run.take(1)).rejects.toThrow(/overrides\.chosen\.t must select all columns .*'note'/)
    await run.stop().catch(() => undefined)
  })

  it("reads all rows of a snapshot that outlasts the server's default timeouts", async () => {
    await database.empty('limited')
    await database.run(
      'CREATE TABLE limited.a (id int PRIMARY KEY)',
      'INSERT INTO limited.a VALUES (1), (2), (3), (4), (5)',
      'CREATE TABLE limited.b (id int PRIMARY KEY)',
      'INSERT INTO limited.b VALUES (6)',
    )
    const limits = {
      sql_select_limit: 3,
      ...(flavour === 'mysql'
        ? { max_execution_time: 500 }
        : { max_statement_time: 0.5, idle_transaction_timeout: 1, idle_readonly_transaction_timeout: 1 }),
    }
    const set = (valueOf: (name: string) => unknown): readonly string[] =>
      Object.keys(limits).map((name) => `SET GLOBAL ${name} = ${String(valueOf(name))}`)
    await database.run(...set((name) => limits[name as keyof typeof limits]))
    try {
      await using run = await database.source('limited', {
        'snapshot.select.statement.overrides': 'limited.a',
        'snapshot.select.statement.overrides.limited.a': 'SELECT * FROM limited.a WHERE SLEEP(0.3) = 0',
      })
      expect(idsOf(await run.take(6))).toEqual([1, 2, 3, 4, 5, 6])
    } finally {
      await database.run(...set(() => 'DEFAULT'))
    }
  })

  it.each(['orders', 't'])('applications can write while a snapshot starts during a long query: %s', async (table) => {
    await database.empty('locked')
    await database.run(
      'CREATE TABLE locked.t (id int PRIMARY KEY AUTO_INCREMENT)',
      'INSERT INTO locked.t VALUES (1)',
      'CREATE TABLE locked.orders (id int PRIMARY KEY AUTO_INCREMENT)',
    )
    const text = 'SELECT sleep(3600) FROM locked.t'
    const reports = (): Promise<readonly Readonly<Record<string, unknown>>[]> =>
      database.run(`SELECT ID FROM information_schema.PROCESSLIST WHERE INFO = '${text}' AND STATE = 'User sleep'`)
    const report = database.run(text).catch(() => undefined)
    await using stack = new AsyncDisposableStack()
    stack.defer(async () => {
      for (const { ID } of await reports()) await database.run(`KILL ${Number(ID)}`)
      await report
    })
    await expect.poll(reports).toHaveLength(1)
    const program = stack.adopt(await database.connect(), (connection) => connection.destroy())
    const run = stack.use(await database.source('locked'))
    await expect
      .poll(async () => {
        await program.query(`INSERT INTO locked.${table} VALUES ()`)
        return committedStatus(run)
      })
      .toMatch(/^reading changes/)
    expect(await reports()).toHaveLength(1)
  })
})
