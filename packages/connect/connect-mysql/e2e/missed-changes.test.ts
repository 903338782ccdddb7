// Tests the guards against changes that the binlog lacks, as a user with only the documented privileges.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Properties, SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { type Flavour, isPosition, stateOf, useDatabase } from './databases.ts'

/** Makes the status keep naming the tables that the connector has noticed. */
const NO_REPAIRS = { 'reread.exclude.list': '.*' }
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
    database.source('shop', { ...database.reader, ...NO_REPAIRS, ...more }, { offsets })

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
    expect(second.status).toMatch(/deleted rows may stay in the topic of shop\.t/)
    await sql('TRUNCATE t')
    const third = await finish(await source(TRUNCATIONS, second.offsets), 't')
    expect(JSON.stringify(third.offsets)).not.toContain('stale_table')
  })

  it('does not truncate a topic that the snapshot would not refill', async () => {
    const select = { 'snapshot.select.statement.overrides.shop.t': 'SELECT * FROM shop.t WHERE id = 3' }
    const { status } = await finish(await source({ ...TRUNCATIONS, ...select }, await beforeGap()), 'r3')
    expect(status).toMatch(/the topic of shop\.t may lack changes/)
  })

  /** Runs statements while the connector is stopped. Returns the tables that its status names after two restarts. */
  async function namedAfter(statements: readonly string[], before: Properties = {}, after = before): Promise<string> {
    let offsets: SourceRun['offsets'] = []
    let status = ''
    for (const [at, settings] of [before, after, after].entries()) {
      if (at === 1) await sql(...statements)
      await sql(`INSERT INTO t VALUES (${100 + at})`)
      await using run = await source({ ...settings, 'tombstones.on.delete': 'false' }, offsets)
      while (idsOf(await run.take(1))[0] !== 100 + at);
      await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
      await run.commit()
      ;[offsets, status = ''] = [run.offsets, run.reports.statuses[0]]
    }
    return [...new Set(status.match(/(?<=shop\.)\w+/g))].toSorted().join(' ')
  }

  const filled = (name: string, columns: string, row: string): readonly string[] => [
    `CREATE TABLE ${name} (id int PRIMARY KEY, ${columns})`,
    `INSERT INTO ${name} VALUES (1, ${row})`,
  ]

  it('warns if ALTER TABLE changes values, and not for other migrations', async () => {
    const changing = ['ADD n int DEFAULT 7', 'ADD n int AS (id + 1)', 'MODIFY price numeric(9,1)', 'MODIFY price text']
    const harmless = ['ADD n int DEFAULT NULL', 'MODIFY price decimal(12,4), ADD KEY (price)', 'MODIFY id bigint']
    const clauses = [...changing, 'MODIFY price decimal(3,2)', ...harmless]
    await sql(...clauses.flatMap((_, at) => filled(`a${at}`, 'price decimal(9,2)', '12.34')))
    const statements = clauses.map((clause, at) =>
      at === 4
        ? [`SET sql_mode = ''`, `ALTER TABLE a4 ${clause}`, 'SET sql_mode = DEFAULT']
        : `ALTER TABLE a${at} ${clause}`,
    )
    const empty = ['CREATE TABLE empty1 (id int PRIMARY KEY)', 'ALTER TABLE empty1 ADD n int NOT NULL']
    expect(await namedAfter([...statements.flat(), ...empty])).toBe('a0 a1 a2 a3 a4')
  })

  it('warns of a TRUNCATE whose event is skipped, and of a new key', async () => {
    await sql(...filled('a', 'n int', '2'), ...filled('b', 'n int', '2'))
    expect(await namedAfter(['TRUNCATE a', 'ALTER TABLE b DROP PRIMARY KEY, ADD PRIMARY KEY (n)'])).toBe('a b')
  })

  it('warns of the rows and columns that changed lists include, unless the table is new or empty', async () => {
    await sql(...filled('a', 'n int', '2'), ...filled('b', 'n int', '2'), 'CREATE TABLE c (id int PRIMARY KEY)')
    const before = { 'table.exclude.list': 'shop.[acd]', 'column.exclude.list': 'shop.b.n' }
    expect(await namedAfter(filled('d', 'n int', '2'), before, {})).toBe('a b')
  })

  it('spares a new table that is altered before its first row', async () => {
    const later = (name: string, clause: string, isFilled: boolean): readonly string[] => [
      `CREATE TABLE ${name} (id int NOT NULL)`,
      ...(isFilled ? [`INSERT INTO ${name} VALUES (1)`] : []),
      `ALTER TABLE ${name} COMMENT 'new'`,
      `ALTER TABLE ${name} ${clause}`,
      `INSERT INTO ${name} (id) VALUES (2)`,
    ]
    const empty = [...later('a', 'ADD PRIMARY KEY (id)', false), ...later('b', 'ADD n int DEFAULT 7', false)]
    expect(await namedAfter([...empty, ...later('c', 'ADD n int DEFAULT 7', true)])).toBe('c')
  })

  it('ends the warnings about a table when it is gone, and warns again if its name is reused', async () => {
    await sql(...filled('a', 'n int', '2'), ...filled('b', 'n int', '2'))
    const gone = ['ALTER TABLE a ADD m int DEFAULT 7', 'TRUNCATE a', 'TRUNCATE b', 'DROP TABLE a, b']
    expect(await namedAfter([...gone, 'CREATE TABLE IF NOT EXISTS b (id int PRIMARY KEY)'])).toBe('b')
  })

  it('keeps the warning about a newly included table after CREATE TABLE IF NOT EXISTS', async () => {
    await sql(...filled('a', 'n int', '2'))
    const statement = 'CREATE TABLE IF NOT EXISTS a (id int PRIMARY KEY, n int)'
    expect(await namedAfter([statement], { 'table.exclude.list': 'shop.a' }, {})).toBe('a')
  })

  it('warns if list partitions are reorganized, which deletes the rows of omitted values', async () => {
    const list = 'PARTITION BY LIST (id) (PARTITION p VALUES IN (1, 2))'
    await sql(`CREATE TABLE a (id int PRIMARY KEY) ${list}`, 'INSERT INTO a VALUES (1), (2)')
    const named = await namedAfter(['ALTER TABLE a REORGANIZE PARTITION p INTO (PARTITION p VALUES IN (1))'])
    expect([await sql('SELECT id FROM a'), named]).toEqual([[{ id: 1 }], 'a'])
  })

  it('warns of a table that was excluded during its snapshot, even if it is empty by now', async () => {
    const rows = Array.from({ length: 3_000 }, (_, at) => `(${at})`).join()
    await sql('CREATE TABLE a (id int PRIMARY KEY)', `INSERT INTO a VALUES ${rows}`)
    const first = await source({})
    await first.take(1)
    await first.commit()
    await first.stop()
    const second = await finish(await source({ 'table.exclude.list': 'shop.a' }, first.offsets), 'r1 r2 r3')
    await sql('DELETE FROM a', 'INSERT INTO t VALUES (4)')
    const third = await finish(await source({ 'table.exclude.list': 'shop.a' }, second.offsets), 'c4')
    await sql('INSERT INTO t VALUES (5)')
    expect((await finish(await source({}, third.offsets), 'c5')).status).toMatch(/shop\.a may lack changes/)
  })

  it('warns if only the position was reset in offsets without table states', async () => {
    const { offsets } = await finish(await source({}), 'r1 r2 r3')
    const history = offsets.filter(({ sourcePartition }) => 'table' in sourcePartition)
    expect((await finish(await source({}, history), 'r1 r2 r3')).status).toMatch(/may stay in the topic of shop\.t/)
  })

  it('warns if only the position was reset during a snapshot', async () => {
    const first = await source({})
    await first.take(1)
    await first.commit()
    await first.stop()
    const states = first.offsets.filter((offset) => !isPosition(offset))
    expect((await finish(await source({}, states), 'r1 r2 r3')).status).toMatch(/may stay in the topic of shop\.t/)
  })

  it('writes no row of a first snapshot before its position is committed', async () => {
    await using run = await source({})
    const commit = vi.spyOn(run, 'commit').mockImplementation(() => sleep(5))
    await expect(run.take(1, 2_000)).rejects.toThrow(/only 0 of 1/)
    commit.mockRestore()
    expect(idsOf(await run.take(3))).toEqual([1, 2, 3])
  })

  it('warns of a table that was excluded for a while', async () => {
    await sql('CREATE TABLE a (id int PRIMARY KEY)', 'INSERT INTO a VALUES (9)')
    const first = await finish(await source({}), 'r9 r1 r2 r3')
    await sql('DELETE FROM a', 'INSERT INTO t VALUES (4)')
    const second = await finish(await source({ 'table.exclude.list': 'shop.a' }, first.offsets), 'c4')
    expect(second.status).not.toContain('warning')
    await sql('INSERT INTO t VALUES (5)')
    expect((await finish(await source({}, second.offsets), 'c5')).status).toMatch(/shop\.a may lack changes/)
  })

  it('warns if a table without a key is rebuilt before the snapshot reads it, which repeats new rows', async () => {
    await sql('CREATE TABLE u (id int PRIMARY KEY)', 'CREATE TABLE v (id int)')
    await using run = await source({})
    // Without a commit, the snapshot waits with its first rows.
    const commit = vi.spyOn(run, 'commit').mockImplementation(() => sleep(5))
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading shop\.t/)
    await sql('INSERT INTO v VALUES (9)', 'ALTER TABLE u FORCE, ALGORITHM=COPY', 'ALTER TABLE v FORCE, ALGORITHM=COPY')
    commit.mockRestore()
    expect((await finish(run, 'r1 r2 r3 r9 c9')).status?.match(/shop\.\w+/g)).toEqual(['shop.v'])
  })

  const EXCLUDED = { 'table.exclude.list': 'shop.a' }
  const [DROP, CREATE] = ['DROP TABLE a', 'CREATE TABLE IF NOT EXISTS a (id int PRIMARY KEY)']

  it.each<[string, ...(readonly [Properties, string])[]]>([
    ['while it was excluded', [EXCLUDED, DROP], [{}, 'DO 0']],
    ['before it was excluded', [{}, DROP], [EXCLUDED, 'DO 0'], [EXCLUDED, CREATE], [{}, 'DO 0']],
  ])('warns of the old rows of a table that was dropped %s', async (_, ...steps) => {
    await sql(CREATE, 'INSERT INTO a VALUES (9)')
    let last = await finish(await source({}), 'r9 r1 r2 r3')
    for (const [at, [settings, statement]] of [...steps, [{}, CREATE] as const].entries()) {
      await sql(statement, `INSERT INTO t VALUES (${10 + at})`)
      last = await finish(await source(settings, last.offsets), `c${10 + at}`)
      expect(statement === DROP ? last.status : '').not.toContain('warning')
    }
    expect(last.status).toMatch(/warning: .*shop\.a/)
  })

  it('truncates the topic of a table that was dropped during a gap, once it is created again', async () => {
    await sql(CREATE, 'INSERT INTO a VALUES (9)')
    const first = await finish(await source({}), 'r9 r1 r2 r3')
    await sql(DROP, 'FLUSH BINARY LOGS')
    await database.purgeLogs()
    const second = await finish(await source(TRUNCATIONS, first.offsets), 't r1 r2 r3')
    await sql('CREATE TABLE IF NOT EXISTS t (id int)', CREATE, 'INSERT INTO a VALUES (8), (7)')
    expect((await finish(await source(TRUNCATIONS, second.offsets), 't c8')).status).not.toContain('warning')
  })

  it('truncates the topics if only the position was reset', async () => {
    const { offsets } = await finish(await source({}), 'r1 r2 r3')
    const states = offsets.filter((offset) => !isPosition(offset))
    expect((await finish(await source(TRUNCATIONS, states), 't r1 r2 r3')).status).not.toContain('shop.t')
  })

  it('reads a table again if changes from before its ALTER TABLE are replayed over a second snapshot', async () => {
    await sql(...filled('a', 'n decimal(3,1)', '0'))
    const { offsets } = await finish(await source({}), 'r1 r1 r2 r3')
    await sql('UPDATE a SET n = 1.5', 'ALTER TABLE a MODIFY n int')
    await using run = await source({ 'snapshot.mode': 'always', 'reread.exclude.list': '' }, offsets)
    expect((await run.take(6)).map(changeOf).at(-1)).toEqual(['r', { id: 1, n: 2 }])
    await expect.poll(() => run.reports.statuses[0]).not.toContain('shop.a')
  })

  it('completes a snapshot after a gap, even if the old position becomes readable again', async ({ skip }) => {
    skip(flavour === 'mysql', 'the test moves a GTID in the format of MariaDB')
    await sql('CREATE TABLE a (id int PRIMARY KEY)', 'INSERT INTO a SELECT seq FROM seq_1_to_3000')
    const first = await source(TRUNCATIONS)
    const records: SourceRecord[] = [...(await first.take(3_000))]
    const { offsets } = await finish(first, 'r1 r2 r3')
    // The connector has read one more transaction from a former primary.
    const ahead = offsets.map((offset) => {
      const gtids = String(offset.sourceOffset['gtids']).replace(/\d+$/, (last) => String(Number(last) + 1))
      return isPosition(offset) ? { ...offset, sourceOffset: { ...offset.sourceOffset, gtids } } : offset
    })
    await using run = await source(TRUNCATIONS, ahead)
    records.push(...(await run.take(3)))
    await sql('CREATE TABLE late (id int)', 'KILL USER least', 'INSERT INTO t VALUES (4000)')
    while (idsOf(records.slice(-1))[0] !== 4_000) records.push(...(await run.take(1)))
    expect(stateOf(records.filter(({ topic }) => topic.endsWith('.t'))).size).toBe(4)
  })

  it.each([
    ['DELETE FROM top1', 'child grandchild'],
    ['UPDATE top1 SET id = 2', 'moved'],
    ['UPDATE top1 SET n = 5', ''],
    ['DELETE FROM child', 'grandchild'],
    ['UPDATE top1 SET id = 2; RENAME TABLE top1 TO top2', 'child grandchild moved'],
    ["XA START 'a'; DELETE FROM top1; XA END 'a'; XA PREPARE 'a'; XA COMMIT 'a'", 'child grandchild'],
  ])('names the tables that foreign keys may change after %s', async (statement, expected) => {
    const child = (name: string, key: string): readonly string[] =>
      filled(name, `up int, FOREIGN KEY (up) REFERENCES ${key}`, 'NULL')
    await sql(...filled('top0', 'n int', '0'), ...child('child', 'top0 (id) ON DELETE CASCADE'))
    await sql(...child('moved', 'top0 (id) ON UPDATE CASCADE'), 'RENAME TABLE top0 TO top1')
    const later = [...child('grandchild', 'child (id) ON DELETE SET NULL'), ...statement.split('; ')]
    const areLogged = (await sql("SHOW VARIABLES LIKE 'innodb_native_foreign_keys'")).length > 0
    expect(await namedAfter(later, { 'table.exclude.list': 'shop.top.' })).toBe(areLogged ? '' : expected)
  })

  it('refuses a database that the binlog excludes', async () => {
    await sql('CREATE DATABASE unlogged', 'CREATE TABLE unlogged.t (id int PRIMARY KEY)')
    const settings = { 'database.include.list': 'shop,unlogged' }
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
    expect(status).toMatch(/shop\.t may lack changes of XA transactions/)
  })

  it('refuses a replica that does not log the changes of its primary', async () => {
    const { offsets } = await finish(await source({}), 'r1 r2 r3')
    // Only the applier is started, so the replica connects to nothing.
    const [primary, prefix] = flavour === 'mysql' ? ['REPLICATION SOURCE', 'SOURCE'] : ['MASTER', 'MASTER']
    await sql(`CHANGE ${primary} TO ${prefix}_HOST = '127.0.0.1', ${prefix}_PORT = ${database.server.settings['PORT']}`)
    onTestFinished(async () => void (await sql('STOP REPLICA', 'RESET REPLICA ALL', 'SET GLOBAL read_only = 0')))
    await sql('START REPLICA SQL_THREAD', 'INSERT INTO t VALUES (4)')
    const PROBLEM = /replica with log_(slave|replica)_updates=OFF/
    await expect(source({})).rejects.toThrow(PROBLEM)
    await finish(await source({ 'database.local.writes.only': 'true' }, offsets), 'c4')
    await sql('SET GLOBAL read_only = 1')
    await expect(source({})).rejects.toThrow(PROBLEM)
    await expect(database.source('shop')).rejects.toThrow(PROBLEM)
  })
})
