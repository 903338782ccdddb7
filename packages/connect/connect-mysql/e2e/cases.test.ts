// Tests for failures that users of other connectors have reported. They run against real servers.
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { idsOf, valueOf } from '../../cdc/test/records.ts'
import { type Flavour, isPosition, rowsOf, stateOf, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  /** Kills the other connections whose command starts with `command`. */
  async function cut(command: string): Promise<void> {
    const found = await database.run(
      `SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND LIKE '${command}%' AND ID <> CONNECTION_ID()`,
    )
    for (const { ID } of found) await database.run(`KILL ${ID}`).catch(() => undefined)
  }

  /** Returns the current end of the binlog. */
  async function position(): Promise<{ readonly file: string; readonly pos: number }> {
    const [row] = await database.run(flavour === 'mysql' ? 'SHOW BINARY LOG STATUS' : 'SHOW MASTER STATUS')
    return { file: String(row?.['File']), pos: Number(row?.['Position']) }
  }

  it('delivers each row of a transaction once, although it restarts and loses its connection within it', async () => {
    await database.empty('cuts')
    await database.run('CREATE TABLE cuts.t (id int PRIMARY KEY, note text)')
    const first = await database.source('cuts', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    const insert = (from: number): string =>
      `INSERT INTO cuts.t VALUES ${Array.from({ length: 2_000 }, (_, at) => `(${from + at}, repeat('x', 500))`).join()}`
    await database.run('SET autocommit = 0', insert(0), insert(2_000), insert(4_000), 'COMMIT')
    const before = await first.take(700)
    await first.commit()
    await first.stop()

    await using second = await database.source('cuts', {}, { offsets: first.offsets })
    const between = await second.take(100)
    await cut('Binlog Dump')
    const after = await second.take(5_200)
    const ids = idsOf([...before, ...between, ...after])
    expect(ids).toEqual(Array.from({ length: 6_000 }, (_, at) => at))
  })

  it('reads the first row when it restarts right after a statement', async () => {
    await database.empty('stale')
    await database.run('CREATE TABLE stale.t (id int PRIMARY KEY)')
    const first = await database.source('stale')
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run('INSERT INTO stale.t VALUES (1)', 'ALTER TABLE stale.t ADD note text', 'FLUSH TABLES')
    await first.take(1)
    const end = (await position()).pos
    // Keep polling until the offset has passed the statements. No record is expected.
    const passed = async (): Promise<unknown> => {
      await first.take(1, 200).catch(() => undefined)
      await first.commit()
      return first.offsets.find(isPosition)?.sourceOffset
    }
    await expect.poll(passed).toMatchObject({ pos: end })
    await first.stop()
    await database.run("INSERT INTO stale.t VALUES (3, 'new')")
    await using second = await database.source('stale', {}, { offsets: first.offsets })
    expect(rowsOf(await second.take(1))).toEqual([{ id: 3, note: 'new' }])
  })

  it.each(flavour === 'mysql' ? ['MINIMAL', 'FULL'] : ['NO_LOG', 'MINIMAL', 'FULL'])(
    'reads labels as they were when the row was written, with binlog_row_metadata=%s',
    async (metadata) => {
      await database.empty('labels')
      await database.run(
        `SET GLOBAL binlog_row_metadata = ${metadata}`,
        "CREATE TABLE labels.t (id int PRIMARY KEY, fruit enum('apple', 'orange'))",
      )
      const first = await database.source('labels', { 'snapshot.mode': 'no_data' })
      await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
      await first.commit()
      await database.run(
        "INSERT INTO labels.t VALUES (1, 'orange')",
        "ALTER TABLE labels.t MODIFY fruit enum('orange', 'banana', 'apple')",
        "INSERT INTO labels.t VALUES (2, 'orange')",
      )
      const wanted = [
        { id: 1, fruit: 'orange' },
        { id: 2, fruit: 'orange' },
      ]
      const early = await first.take(1)
      await first.commit()
      const offsets = [...first.offsets]
      expect(rowsOf([...early, ...(await first.take(1))])).toEqual(wanted)
      await first.stop()
      // Restart from an offset before the ALTER statement, although the table already has the new labels.
      await using second = await database.source('labels', {}, { offsets })
      expect(rowsOf(await second.take(1))).toEqual(wanted.slice(1))
    },
  )

  it('knows a table that was created with its first rows, and altered since', async () => {
    await database.empty('filled')
    await database.run(
      'SET GLOBAL binlog_row_metadata = MINIMAL',
      'CREATE TABLE filled.other (id int PRIMARY KEY)',
      'INSERT INTO filled.other VALUES (0)',
    )
    const first = await database.source('filled')
    await first.take(1)
    await database.run('INSERT INTO filled.other VALUES (1)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await database.run(
      'CREATE TABLE filled.t (id int PRIMARY KEY) SELECT 1 AS id, 2 AS other',
      'ALTER TABLE filled.t ADD more int FIRST',
    )
    await using second = await database.source('filled', {}, { offsets: first.offsets })
    expect(rowsOf(await second.take(1))).toEqual([{ id: 1, other: 2 }])
    await database.run('SET GLOBAL binlog_row_metadata = FULL')
  })

  it('reads all rows of a new table although its columns cannot be read at first', async () => {
    await database.empty('created')
    await using run = await database.source('created')
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await cut('Sleep')
    const values = Array.from({ length: 500 }, (_, id) => `(${id}, 'text')`)
    await database.run(
      'CREATE TABLE created.t (id int PRIMARY KEY, note text)',
      `INSERT INTO created.t VALUES ${values.join()}`,
    )
    expect(idsOf(await run.take(500))).toEqual(values.map((_, id) => id))
  })

  it('continues after statements of all kinds, and stores nothing of other tables', async () => {
    await database.empty('others')
    await database.empty('wide')
    const columns = Array.from({ length: 300 }, (_, at) => `column_${at} int NOT NULL DEFAULT ${at}`)
    await database.run(`CREATE TABLE wide.t (id int PRIMARY KEY, ${columns.join()})`)
    const first = await database.source('wide', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    const many = Array.from({ length: 50 }, (_, at) => [
      `CREATE TABLE others.t${at} (id int)`,
      `DROP TABLE others.t${at}`,
    ])
    await database.run(
      ...many.flat(),
      'FLUSH TABLES',
      'FLUSH TABLE wide.t',
      "ALTER TABLE wide.t /* a comment, (with 'quotes') */ COMMENT 'it''s; wide' # and another one",
      'CREATE VIEW others.v AS SELECT 1 AS one',
      'CREATE PROCEDURE others.p() BEGIN SELECT 1; END',
      'ANALYZE TABLE wide.t',
      'INSERT INTO wide.t (id) VALUES (1)',
    )
    expect(rowsOf(await first.take(1))).toMatchObject([{ column_0: 0, column_299: 299 }])
    await first.commit()
    await first.stop()
    const tables = first.offsets.flatMap(({ sourcePartition: { table } }) => table ?? [])
    expect(tables).toEqual(['wide.t'])
    await database.run('INSERT INTO wide.t (id) VALUES (2)')
    await using second = await database.source('wide', {}, { offsets: first.offsets })
    expect(rowsOf(await second.take(1))).toMatchObject([{ id: 2, column_299: 299 }])
  })

  it('reports the listed databases and tables that do not exist, until they do', async () => {
    await database.empty('listed')
    await database.run('CREATE TABLE listed.orders (id int PRIMARY KEY)')
    const lists = {
      'database.include.list': 'listed,lsted',
      'table.include.list': 'listed.orders,listed.order_lines,orders',
      'signal.data.collection': 'listed.order',
    }
    await using run = await database.source('listed', lists)
    await expect
      .poll(() => run.reports.statuses[0])
      .toMatch(
        /^reading changes .*database.include.list .*: lsted \(the nearest name is listed\); table.include.list .*: listed.order_lines \(.*\), orders \(the nearest name is listed.orders\); signal.data.collection .*: listed.order \(.*\)$/,
      )
  })

  it('begins exactly at a position within a large file', async () => {
    await database.empty('places')
    const insert = (id: number): string => `INSERT INTO places.t VALUES (${id}, repeat('x', 4000000))`
    await database.run('CREATE TABLE places.t (id int PRIMARY KEY, note longtext)', ...[0, 1, 2, 3, 4].map(insert))
    const offset = await position()
    await database.run(...[5, 6, 7, 8, 9].map(insert))
    const offsets = [{ sourcePartition: { server: 'shop' }, sourceOffset: offset }]
    await using run = await database.source('places', {}, { offsets })
    expect(idsOf(await run.take(5))).toEqual([5, 6, 7, 8, 9])
  })

  it("ends up with the database's rows, whatever changes during the snapshot", async () => {
    await database.empty('moving')
    const ids = Array.from({ length: 3_000 }, (_, at) => (BigInt(at) * 6_148_914_691_236_517n) % 2n ** 64n)
    const values = ids.map((id, at) => `(${id}, '${at % 2 === 0 ? 'É' : 'e'}${at}')`)
    await database.run(
      'CREATE TABLE moving.t (id bigint unsigned, name varchar(20) COLLATE utf8mb4_unicode_ci, PRIMARY KEY (name, id))',
      `INSERT INTO moving.t VALUES ${values.join()}`,
    )
    await using run = await database.source('moving', { 'bigint.unsigned.handling.mode': 'precise' })
    const records = [...(await run.take(500))]
    await database.run(
      'DELETE FROM moving.t WHERE id % 3 = 0',
      "UPDATE moving.t SET name = concat('x', name) WHERE id % 7 = 1",
      "INSERT INTO moving.t VALUES (1, 'last')",
    )
    while (valueOf(records.at(-1))?.after?.['name'] !== 'last') records.push(...(await run.take(1)))
    const rows = await database.run('SELECT CAST(id AS char) AS id, name FROM moving.t')
    const sorted = (all: Iterable<unknown>): readonly string[] =>
      Array.from(all, (row) => JSON.stringify(row)).toSorted()
    expect(sorted(stateOf(records).values())).toEqual(sorted(rows))
  })
})
