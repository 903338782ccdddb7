// Tests Debezium features: incremental snapshots during streaming, the schema change topic, and heartbeats.
import type { Properties, SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, onlyIf } from '@millrace/test-servers'
import { describe, expect, it, vi } from 'vitest'
import { idsOf, valueOf } from '../../cdc/test/records.ts'
import { Database } from '../src/server/connection.ts'
import { type Flavour, rowsOf, stateOf, useDatabase } from './databases.ts'

interface TableChanges {
  readonly ddl: string
  readonly tableChanges: readonly { readonly type: string; readonly table?: Readonly<Record<string, unknown>> }[]
}

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  const SIGNALS = 'signals (id varchar(42) PRIMARY KEY, type varchar(32), data text)'

  /** Starts a connector without an initial data snapshot. */
  async function start(name: string, offsets: SourceRun['offsets'] = [], more: Properties = {}): Promise<SourceRun> {
    const settings = { 'snapshot.mode': 'no_data', 'signal.data.collection': `${name}.signals`, ...more }
    const run = await database.source(name, { ...settings, 'incremental.snapshot.chunk.size': '10' }, { offsets })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    return run
  }

  async function order(name: string, tables: readonly string[], more: object = {}): Promise<void> {
    const data = JSON.stringify({ 'data-collections': tables, ...more }).replaceAll("'", "''")
    await database.run(`INSERT INTO ${name}.signals VALUES (uuid(), 'execute-snapshot', '${data}')`)
  }

  /** Returns the next records, except those of the signaling table. */
  async function take(run: SourceRun, count: number): Promise<readonly SourceRecord[]> {
    const records: SourceRecord[] = []
    while (records.length < count)
      records.push(...(await run.take(1)).filter(({ topic }) => !topic.endsWith('.signals')))
    return records
  }

  it('reads the rows of tables with keys of any type, in the order of the database, also over restarts', async () => {
    const keys = {
      wide: 'bigint unsigned',
      price: 'decimal(30, 10)',
      ratio: 'float',
      code: 'varbinary(10)',
      fruit: "enum('pear', 'apple')",
      name: 'varchar(20) COLLATE utf8mb4_unicode_ci',
      at: 'datetime(3)',
    }
    const values = (n: number): string =>
      `${n}, 18446744073709551000 + ${n % 5}, ${n % 3} + 0.0123456789, ${n % 2} + 0.1, unhex('ff0${n % 4}'), ${(n % 2) + 1}, 'É''\\\\${n}', '2024-02-29 12:00:00.00${n % 10}'`
    await database.empty('ordered')
    await database.run(
      `CREATE TABLE ordered.${SIGNALS}`,
      ...Object.entries(keys).map(
        ([name, type]) => `CREATE TABLE ordered.by_${name} (id int, ${name} ${type}, PRIMARY KEY (${name}, id))`,
      ),
    )
    for (const [at, name] of Object.keys(keys).entries()) {
      const rows = Array.from({ length: 25 }, (_, n) => {
        const all = values(n).split(', ')
        return `(${n}, ${all[at + 1]})`
      })
      await database.run(`INSERT INTO ordered.by_${name} VALUES ${rows.join()}`)
    }
    let run = await start('ordered')
    for (const name of Object.keys(keys)) {
      await order('ordered', [`ordered.by_${name}`], {
        'additional-conditions': [{ 'data-collection': `ordered.by_${name}`, filter: "id <> 3 AND 'a' = 'a'" }],
      })
      const first = await take(run, 13)
      await run.commit()
      await run.stop()
      run = await start('ordered', run.offsets)
      const records = [...first, ...(await take(run, 11))]
      const rows = await database.run(`SELECT id FROM ordered.by_${name} WHERE id <> 3 ORDER BY ${name}, id`)
      expect([name, idsOf(records)]).toEqual([name, rows.map(({ id }) => Number(id))])
    }
    await run.stop()
  })

  const badPoints = onlyIf(flavour === 'mariadb', 'only MariaDB stores an invalid point')
  it('fails at a row that cannot be converted, or skips and counts it', badPoints, async () => {
    await database.empty('bad')
    // MariaDB fills the existing row with an empty value, which is not a valid point.
    await database.run(
      `CREATE TABLE bad.${SIGNALS}`,
      'CREATE TABLE bad.t (id int PRIMARY KEY) SELECT 2 AS id',
      'ALTER TABLE bad.t ADD p point NOT NULL',
      'INSERT INTO bad.t VALUES (1, point(1, 1)), (3, point(3, 3))',
    )
    const first = await start('bad')
    await order('bad', ['bad.t'])
    await expect(take(first, 1)).rejects.toThrow('outside buffer bounds')
    await first.commit()
    await expect(first.stop()).rejects.toThrow('outside buffer bounds')
    await using run = await start('bad', first.offsets, { 'errors.tolerance': 'all' })
    expect(idsOf(await take(run, 2))).toEqual([1, 3])
    expect(run.rejected).toHaveLength(1)
  })

  it('emits a row whose change between the watermarks produces no record', async () => {
    await database.empty('quiet')
    await database.run(
      `CREATE TABLE quiet.${SIGNALS}`,
      'CREATE TABLE quiet.t (id int PRIMARY KEY, visits int)',
      'INSERT INTO quiet.t VALUES (1, 0), (2, 0), (3, 0)',
      'CREATE TRIGGER quiet.visit AFTER INSERT ON quiet.signals FOR EACH ROW UPDATE quiet.t SET visits = visits + 1 WHERE id = 1',
    )
    const settings = { 'column.exclude.list': 'quiet.t.visits', 'skip.messages.without.change': 'true' }
    await using run = await start('quiet', [], settings)
    await order('quiet', ['quiet.t'])
    expect(idsOf(await take(run, 2))).toEqual([1, 2])
  })

  it('restarts a table whose key has changed between two chunks', async () => {
    await database.empty('rekeyed')
    await database.run(
      `CREATE TABLE rekeyed.${SIGNALS}`,
      'CREATE TABLE rekeyed.t (id int PRIMARY KEY, other int NOT NULL)',
      `INSERT INTO rekeyed.t VALUES ${Array.from({ length: 25 }, (_, id) => `(${id}, ${-id})`).join()}`,
    )
    const first = await start('rekeyed')
    await order('rekeyed', ['rekeyed.t'])
    await take(first, 3)
    await first.commit()
    await first.stop()
    await database.run('ALTER TABLE rekeyed.t DROP PRIMARY KEY, ADD PRIMARY KEY (other)')
    await using second = await start('rekeyed', first.offsets)
    expect(idsOf(await take(second, 25))).toEqual(Array.from({ length: 25 }, (_, at) => 24 - at))
  })

  it.each(['INSTANT', 'COPY'])('reads a table that is altered just before a chunk locks it: %s', async (algorithm) => {
    await database.empty('racing')
    await database.run(
      `CREATE TABLE racing.${SIGNALS}`,
      'CREATE TABLE racing.t (id int PRIMARY KEY)',
      'CREATE TABLE racing.u (id int PRIMARY KEY)',
      'INSERT INTO racing.t VALUES (1)',
      'INSERT INTO racing.u VALUES (2)',
    )
    await using run = await start('racing')
    const alterations = [`ALTER TABLE racing.t ADD more int DEFAULT 7, ALGORITHM = ${algorithm}`]
    using spy = vi.spyOn(Database.prototype, 'run')
    spy.mockImplementation(async function (this: Database, sql) {
      if (sql.endsWith('`t` LIMIT 0')) await database.run(...alterations.splice(0))
      await this.rows(sql)
    })
    await order('racing', ['racing.t'])
    await order('racing', ['racing.u'])
    expect(rowsOf(await take(run, 1))).toEqual([{ id: 1, more: 7 }])
  })

  it("ends up with the database's rows despite concurrent changes", async () => {
    await database.empty('live')
    const all = Array.from({ length: 300 }, (_, id) => `(${id}, 'old')`)
    await database.run(
      `CREATE TABLE live.${SIGNALS}`,
      'CREATE TABLE live.t (id int PRIMARY KEY, note varchar(20))',
      `INSERT INTO live.t VALUES ${all.join()}`,
      'CREATE TABLE live.last (id int PRIMARY KEY)',
      'INSERT INTO live.last VALUES (1)',
    )
    await using run = await start('live')
    await order('live', ['live.t'])
    const changes = Array.from({ length: 40 }, (_, at) => [
      `UPDATE live.t SET note = 'new ${at}' WHERE id = ${at * 7}`,
      `DELETE FROM live.t WHERE id = ${at * 7 + 1}`,
      `UPDATE live.t SET id = id + 1000 WHERE id = ${at * 7 + 2}`,
    ])
    await database.run(
      ...changes.flat(),
      'ALTER TABLE live.t ADD more int',
      "INSERT INTO live.t VALUES (5000, 'last', 1)",
    )
    // Queue a second table as an end marker: its row arrives once the first table is complete.
    await order('live', ['live.last'])
    const records: SourceRecord[] = []
    while (records.at(-1)?.topic !== 'shop.live.last') records.push(...(await take(run, 1)))
    records.pop()
    const rows = await database.run('SELECT id, note FROM live.t')
    const sorted = (list: Iterable<Readonly<Record<string, unknown>> | null>): readonly string[] =>
      Array.from(list, (row) => JSON.stringify([row?.['id'], row?.['note']])).toSorted()
    expect(records.filter((record) => valueOf(record)?.op === 'r').length).toBeGreaterThan(150)
    expect(sorted(stateOf(records).values())).toEqual(sorted(rows))
  })

  it('writes the statements that change tables, and what the tables look like afterwards', async () => {
    await database.empty('altered')
    await database.run(
      "CREATE TABLE altered.t (id int unsigned AUTO_INCREMENT PRIMARY KEY, fruit enum('pear', 'apple'))",
    )
    await using run = await database.source('altered', { 'include.schema.changes': 'true' })
    const statements = (records: readonly SourceRecord[]): readonly unknown[] =>
      records.map(({ value }) => {
        const { ddl, tableChanges } = value.value as TableChanges
        return [ddl.replace(/ \((?!8).*| CHARSET .*|=.*/s, ''), ...tableChanges.map(({ type }) => type)]
      })
    expect(statements(await run.take(6))).toEqual([
      ['SET character_set_server'],
      ['DROP TABLE IF EXISTS `altered`.`t`', 'DROP'],
      ['DROP DATABASE IF EXISTS `altered`'],
      ['CREATE DATABASE `altered`'],
      ['USE `altered`'],
      ['CREATE TABLE `t`', 'CREATE'],
    ])
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run(
      "ALTER TABLE altered.t ADD price decimal(8, 2) NOT NULL DEFAULT '1.5'",
      'CREATE TABLE altered.other (id int)',
      'DROP TABLE altered.other, altered.t',
    )
    const changes = await run.take(4)
    expect(statements(changes)).toEqual([
      ["ALTER TABLE altered.t ADD price decimal(8, 2) NOT NULL DEFAULT '1.5'", 'ALTER'],
      ['CREATE TABLE altered.other', 'CREATE'],
      ['DROP TABLE `altered`.`other`', 'DROP'],
      ['DROP TABLE `altered`.`t`', 'DROP'],
    ])
    expect(changes[0]).toMatchObject({ topic: 'shop', key: { value: { databaseName: 'altered' } } })
    const { tableChanges } = (changes[0] as SourceRecord).value.value as TableChanges
    const { columns, primaryKeyColumnNames: key } = tableChanges[0]?.table ?? {}
    expect(key).toEqual(['id'])
    expect(columns).toMatchObject([
      { name: 'id', jdbcType: 4, typeName: 'INT UNSIGNED', optional: false, autoIncremented: true },
      { name: 'fruit', jdbcType: 1, typeName: 'ENUM', charsetName: 'utf8mb4', enumValues: ["'pear'", "'apple'"] },
      { name: 'price', jdbcType: 3, length: 8, scale: 2, position: 3, defaultValueExpression: '1.5' },
    ])
  })

  const unordered = onlyIf(flavour === 'mysql', 'only MySQL has binlog_order_commits and gtid_mode')
  it('reads rows on a server that commits in any order, with and without GTIDs', unordered, async () => {
    const modes = ['ON_PERMISSIVE', 'OFF_PERMISSIVE', 'OFF'].map((mode) => `SET GLOBAL gtid_mode = ${mode}`)
    await database.empty('unordered')
    await database.run(
      `CREATE TABLE unordered.${SIGNALS}`,
      'CREATE TABLE unordered.t (id int PRIMARY KEY)',
      'INSERT INTO unordered.t VALUES (1)',
      'SET GLOBAL binlog_order_commits = OFF',
    )
    for (const statements of [[], modes]) {
      await database.run(...statements)
      await using run = await start('unordered')
      await order('unordered', ['unordered.t'])
      expect(idsOf(await take(run, 1))).toEqual([1])
      const away = ['RENAME TABLE unordered.t TO test.away', 'INSERT INTO test.away VALUES (2)']
      await database.run(...away, 'RENAME TABLE test.away TO unordered.t')
      expect(idsOf(await take(run, 1))).toEqual([2])
      await database.run('DELETE FROM unordered.t WHERE id = 2')
      // The next run compares the table with the same topic.
      expect((await take(run, 2)).at(-1)?.value.value).toBeNull()
    }
    await database.run(...modes.toReversed(), 'SET GLOBAL gtid_mode = ON, GLOBAL binlog_order_commits = ON')
  })

  it('lets the changes continue while the table of a signal is locked', async () => {
    await database.empty('locked')
    const tables = [SIGNALS, 't (id int PRIMARY KEY)', 'u (id int PRIMARY KEY)']
    await database.run('USE locked', ...tables.map((table) => `CREATE TABLE ${table}`), 'INSERT INTO t VALUES (1)')
    await using run = await start('locked')
    const other = await database.connect()
    using _ = { [Symbol.dispose]: () => other.destroy() }
    await other.query('LOCK TABLES locked.t WRITE')
    await order('locked', ['locked.t'])
    await run.take(1)
    await database.run('INSERT INTO locked.u VALUES (2)')
    expect(idsOf(await take(run, 1))).toEqual([2])
    await other.query('UNLOCK TABLES')
    expect(idsOf(await take(run, 1))).toEqual([1])
  })

  it('runs a statement with each heartbeat', async () => {
    await database.empty('beating')
    await database.run('CREATE TABLE beating.beats (id int AUTO_INCREMENT PRIMARY KEY)')
    await using run = await database.source('beating', {
      'snapshot.mode': 'no_data',
      'heartbeat.interval.ms': '100',
      'heartbeat.action.query': 'INSERT INTO beating.beats VALUES ()',
    })
    const topics = new Set((await run.take(6)).map(({ topic }) => topic))
    expect(topics).toEqual(new Set(['__debezium-heartbeat.shop', 'shop.beating.beats']))
  })
})
