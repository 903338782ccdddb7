import { runSource, type SourceRecord } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { jdbcSource } from '../../src/index.ts'
import type { TestDatabase } from './place.ts'

/** The source tests that run against every database. */
export function describeSource(open: () => Promise<TestDatabase>): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })

  const config = (table: string, more: Readonly<Record<string, string>>): Readonly<Record<string, string>> => ({
    'connection.url': database.url,
    'topic.prefix': 'db-',
    'table.whitelist': table,
    'poll.interval.ms': '20',
    ...more,
  })
  const valuesOf = (records: readonly SourceRecord[], name: string): readonly unknown[] =>
    records.map(({ value }) => (value.value as Record<string, unknown>)[name])

  describe('the source', () => {
    it.for([
      ['unread_refilled', ['DELETE FROM @', 'INSERT INTO @ SELECT id, 1 FROM @_copy'], true],
      ['unread_backfilled', ['INSERT INTO @ VALUES (1, 0)'], true],
      ['unread_swapped', ['INSERT INTO @_copy VALUES (1, 0)', 'DROP TABLE @', 'ALTER TABLE @_copy RENAME TO @'], true],
      ['unread_pruned', ['DELETE FROM @ WHERE id < 15'], false],
      ['unread_updated', ['UPDATE @ SET n = 1 WHERE id < 15'], false],
    ] as const)('warns only if there are unread rows before its offset: %s', async ([table, statements, isWarned]) => {
      for (const name of [table, `${table}_copy`]) {
        await database.query(`CREATE TABLE ${name} (id INTEGER NOT NULL PRIMARY KEY, n INTEGER)`)
        await database.query(
          `INSERT INTO ${name} VALUES ${Array.from({ length: 30 }, (_, at) => `(${10 + at}, 0)`).join()}`,
        )
      }
      const source = { 'connection.url': database.url, 'topic.prefix': '', 'poll.interval.ms': '20' }
      const given = { ...source, 'table.whitelist': table, mode: 'incrementing', 'incrementing.column.name': 'id' }
      const first = await runSource(jdbcSource, given)
      await first.take(30)
      await first.commit()
      await first.stop()
      for (const sql of [...statements, 'INSERT INTO @ VALUES (99, 0)'])
        await database.query(sql.replaceAll('@', table))
      await using run = await runSource(jdbcSource, given, { offsets: first.offsets })
      expect(await run.take(1)).toMatchObject([{ sourceOffset: { incrementing: 99 } }])
      expect(run.reports.statuses[0]?.includes('rows before its offset')).toBe(isWarned)
    })

    it('reads rows with a greater number, and resumes after a restart', async () => {
      await database.query('CREATE TABLE counted (id BIGINT NOT NULL PRIMARY KEY, name VARCHAR(20))')
      await database.query(`INSERT INTO counted VALUES (-1, 'a'), (9007199254740993, 'b')`)
      const given = config('counted', { mode: 'incrementing', 'incrementing.column.name': 'ID' })
      const first = await runSource(jdbcSource, given)
      const records = await first.take(2)
      expect(records[0]).toMatchObject({
        topic: 'db-counted',
        value: { schema: { name: 'counted' }, value: { id: -1, name: 'a' } },
      })
      await first.commit()
      await first.stop()
      expect(first.offsets.at(-1)).toMatchObject({
        sourcePartition: { protocol: '1' },
        sourceOffset: { incrementing: 9007199254740993n },
      })
      await database.query(`INSERT INTO counted VALUES (9007199254740994, 'c')`)
      await using second = await runSource(jdbcSource, given, { offsets: first.offsets })
      expect(valuesOf(await second.take(1), 'name')).toEqual(['c'])
    })

    it('loses no row that shares its time with others, wherever it is stopped', async () => {
      await database.query(`CREATE TABLE timed (id INTEGER NOT NULL PRIMARY KEY, at ${database.timestamp} NOT NULL)`)
      const times = [
        '2024-02-12 10:00:00',
        '2024-02-12 10:00:01.5',
        '2024-02-12 10:00:01.5',
        '2024-02-12 10:00:01.5',
        '2024-02-12 10:00:02',
      ]
      await database.query(`INSERT INTO timed VALUES ${times.map((time, id) => `(${id}, '${time}')`).join()}`)
      const given = config('timed', { mode: 'timestamp', 'timestamp.column.name': 'at', 'batch.max.rows': '2' })
      for (let stop = 1; stop <= times.length; stop++) {
        const first = await runSource(jdbcSource, given)
        const seen = new Set(valuesOf(await first.take(stop), 'id'))
        await first.commit()
        await first.stop()
        const missing = times.flatMap((_, id) => (seen.has(id) ? [] : [id]))
        await database.query(`INSERT INTO timed VALUES (100, '2024-02-12 10:00:03')`)
        await using second = await runSource(jdbcSource, given, { offsets: first.offsets })
        while (!seen.has(100)) for (const id of valuesOf(await second.take(1), 'id')) seen.add(id)
        expect(missing.filter((id) => !seen.has(id))).toEqual([])
        await database.query('DELETE FROM timed WHERE id = 100')
      }
    })

    it('leaves rows alone until their time is as long ago as the delay, so that others may commit', async () => {
      await database.query(`CREATE TABLE late (id INTEGER NOT NULL PRIMARY KEY, at ${database.timestamp} NOT NULL)`)
      const ago = (minutes: number): string =>
        new Date(Date.now() - minutes * 60_000).toISOString().slice(0, 19).replace('T', ' ')
      await database.query(`INSERT INTO late VALUES (1, '${ago(120)}'), (3, '${ago(30)}')`)
      const both = { mode: 'timestamp+incrementing', 'timestamp.column.name': 'at', 'incrementing.column.name': 'id' }
      const first = await runSource(jdbcSource, config('late', { ...both, 'timestamp.delay.interval.ms': '3600000' }))
      expect(valuesOf(await first.take(1), 'id')).toEqual([1])
      await expect(first.take(1, 300)).rejects.toThrow('only 0 of 1')
      await first.stop()
      await database.query(`INSERT INTO late VALUES (2, '${ago(40)}')`)
      await using second = await runSource(jdbcSource, config('late', both), { offsets: first.offsets })
      expect(valuesOf(await second.take(2), 'id')).toEqual([2, 3])
    })

    it('says that db.timezone is missing when the column has local times', async () => {
      await database.query(`CREATE TABLE berlin (id INTEGER NOT NULL PRIMARY KEY, at ${database.timestamp} NOT NULL)`)
      const local = new Date(Date.now() + 3_600_000).toISOString().slice(0, 19).replace('T', ' ')
      await database.query(`INSERT INTO berlin VALUES (1, '${local}')`)
      const given = config('berlin', { mode: 'timestamp', 'timestamp.column.name': 'at' })
      const run = await runSource(jdbcSource, given)
      await expect.poll(() => run.reports.statuses[0]).toMatch(/berlin has rows with future timestamps, .*db\.timezone/)
      await run.stop()
      await using right = await runSource(jdbcSource, { ...given, 'db.timezone': 'Etc/GMT-2' })
      expect(valuesOf(await right.take(1), 'id')).toEqual([1])
      expect(right.reports.statuses[0]).toMatch(/^reading /)
    })

    it('reads a row that was inserted during a restart, also if it is the first one', async () => {
      await database.query(
        `CREATE TABLE first_row (id INTEGER NOT NULL PRIMARY KEY, at ${database.timestamp} NOT NULL)`,
      )
      const given = config('first_row', { mode: 'timestamp', 'timestamp.column.name': 'at', 'timestamp.initial': '-1' })
      const first = await runSource(jdbcSource, given)
      await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading /)
      await first.commit()
      await first.stop()
      const second = new Date(Date.now() + 1_000).toISOString().slice(0, 19).replace('T', ' ')
      await database.query(`INSERT INTO first_row VALUES (1, '${second}')`)
      await expect.poll(() => Date.now()).toBeGreaterThan(Date.parse(`${second}Z`) + 1_000)
      await using run = await runSource(jdbcSource, given, { offsets: first.offsets })
      expect(valuesOf(await run.take(1), 'id')).toEqual([1])
    })

    it.each(['its own', 'released'])(
      'reads a new table from the first start of the connector, with %s offsets',
      async (kind) => {
        const [old, added] = [`older_${kind.length}`, `added_${kind.length}`]
        const columns = `(id INTEGER NOT NULL PRIMARY KEY, at ${database.timestamp} NOT NULL)`
        await database.query(`CREATE TABLE ${old} ${columns}`)
        const given = config(`${old},${added}`, {
          mode: 'timestamp',
          'timestamp.column.name': 'at',
          'timestamp.initial': '-1',
        })
        const first = await runSource(jdbcSource, given)
        await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading /)
        await first.commit()
        await first.stop()
        const offsets = first.offsets.filter(({ sourcePartition }) => kind !== 'released' || 'table' in sourcePartition)
        const at = (ms: number): string =>
          new Date(Number(offsets.at(-1)?.sourceOffset['timestamp']) + ms).toISOString().slice(0, 23).replace('T', ' ')
        await database.query(`CREATE TABLE ${added} ${columns}`)
        await database.query(`INSERT INTO ${added} VALUES (1, '${at(-1)}'), (2, '${at(1)}')`)
        await using run = await runSource(jdbcSource, given, { offsets })
        expect(valuesOf(await run.take(1), 'id')).toEqual([2])
      },
    )

    it.each([
      ['timestamp', 'at'],
      ['incrementing', 'id'],
    ])('fails when its %s column is gone', async (mode, column) => {
      const table = `gone_${column}`
      await database.query(`CREATE TABLE ${table} (id INTEGER NOT NULL, at ${database.timestamp} NOT NULL)`)
      await database.query(`INSERT INTO ${table} VALUES (1, '2024-02-12 10:00:00')`)
      const run = await runSource(jdbcSource, config(table, { mode, [`${mode}.column.name`]: column }))
      await run.take(1)
      await database.query(`ALTER TABLE ${table} RENAME COLUMN ${column} TO other`)
      await expect(run.take(1)).rejects.toThrow(`has no column ${column}`)
      await run.stop().catch(() => undefined)
    })

    it('warns when its table is gone, and fails when its column has become nullable', async () => {
      await database.query('CREATE TABLE relaxed (id INTEGER NOT NULL)')
      const run = await runSource(
        jdbcSource,
        config('relaxed', { mode: 'incrementing', 'incrementing.column.name': 'id' }),
      )
      await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading /)
      await database.query('DROP TABLE relaxed')
      await expect.poll(() => run.reports.statuses[0]).toMatch(/warning: \S*relaxed does not exist/)
      await database.query('CREATE TABLE relaxed (id INTEGER)')
      await expect(run.take(1)).rejects.toThrow(/The column id of \S*relaxed may be null/)
      await run.stop().catch(() => undefined)
    })

    it('refuses a limit that can split a timestamp', async () => {
      const given = config('none', { mode: 'timestamp', 'timestamp.column.name': 'at', 'query.suffix': 'LIMIT 10' })
      await expect(runSource(jdbcSource, given)).rejects.toThrow('a limit loses')
    })

    it('resumes where the Java connector has stopped', async () => {
      await database.query(`CREATE TABLE adopt (id INTEGER NOT NULL PRIMARY KEY, at ${database.timestamp} NOT NULL)`)
      await database.query(
        `INSERT INTO adopt VALUES (1, '2024-02-12 10:00:00.5'), (2, '2024-02-12 10:00:00.5'), (3, '2024-02-12 10:00:01')`,
      )
      const ms = Date.UTC(2024, 1, 12, 10) + 500
      const sourceOffset = { incrementing: 1, timestamp: ms, timestamp_nanos: 500_000_000 }
      const given = config('adopt', {
        mode: 'timestamp+incrementing',
        'timestamp.column.name': 'at',
        'incrementing.column.name': 'id',
      })
      await using run = await runSource(jdbcSource, given, {
        offsets: [{ sourcePartition: { table: 'adopt' }, sourceOffset }],
      })
      expect(valuesOf(await run.take(2), 'id')).toEqual([2, 3])
    })

    it('reads a query, and a whole table again and again', async () => {
      await database.query('CREATE TABLE whole (id INTEGER NOT NULL PRIMARY KEY, amount DECIMAL(10,2))')
      await database.query('INSERT INTO whole VALUES (1, 1.50), (2, 20)')
      const { 'table.whitelist': _, ...query } = config('', {
        mode: 'incrementing',
        'incrementing.column.name': 'number',
        query: 'SELECT id AS number, amount FROM whole WHERE id > 1; ',
      })
      await using queried = await runSource(jdbcSource, query)
      expect(await queried.take(1)).toMatchObject([
        { topic: 'db-', value: { value: { number: 2 } }, sourcePartition: { query: 'query' } },
      ])
      await using bulk = await runSource(jdbcSource, config('whole', { mode: 'bulk' }))
      expect(valuesOf(await bulk.take(4), 'id')).toEqual([1, 2, 1, 2])
    })

    it('says which of its tables are not there, until they are', async () => {
      const given = config('misnamed,not_yet_there', { mode: 'bulk', 'table.poll.interval.ms': '50' })
      await database.query('CREATE TABLE misnames (id INTEGER NOT NULL PRIMARY KEY)')
      await using run = await runSource(jdbcSource, given)
      await expect
        .poll(() => run.reports.statuses[0])
        .toMatch(
          /^waiting for a table .*; table.whitelist .* nothing: misnamed \(the nearest name is .*misnames\), not_yet/,
        )
      await database.query('CREATE TABLE misnamed (id INTEGER NOT NULL PRIMARY KEY)')
      await database.query('CREATE TABLE not_yet_there (id INTEGER NOT NULL PRIMARY KEY)')
      await using later = await runSource(jdbcSource, given)
      await expect.poll(() => later.reports.statuses[0]).toMatch(/^reading \S+$/)
    })

    it('divides the tables among tasks, and refuses columns that may be null', async () => {
      for (const name of ['part1', 'part2', 'part3']) {
        await database.query(`CREATE TABLE ${name} (id INTEGER NOT NULL PRIMARY KEY, other INTEGER)`)
        await database.query(`INSERT INTO ${name} VALUES (1, 1)`)
      }
      const given = config('part1,part2,part3', { mode: 'incrementing', 'incrementing.column.name': 'id' })
      await using run = await runSource(jdbcSource, given, { tasksMax: 2 })
      expect((await run.take(3)).map(({ topic }) => topic).toSorted()).toEqual(['db-part1', 'db-part2', 'db-part3'])
      expect(run.reports.statuses).toHaveLength(2)
      const wrong = await runSource(jdbcSource, { ...given, 'incrementing.column.name': 'other' })
      await expect(wrong.take(1)).rejects.toThrow(/other of .*part1 may be null/)
      await wrong.stop().catch(() => undefined)
    })
  })
}
