import { DECIMAL, runSink, runSource, type Schema, type SourceRun, TIMESTAMP } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { jdbcSink, jdbcSource } from '../../src/index.ts'
import { TableReader } from '../../src/source/table-reader.ts'
import { keyed, type TestDatabase, struct, TEXT } from './place.ts'

type Settings = Readonly<Record<string, string>>

const INSTANT: Schema = { type: 'int64', name: TIMESTAMP }
const WIDE = struct({
  due: INSTANT,
  total: { type: 'float64' },
  price: { type: 'bytes', name: DECIMAL, parameters: { scale: '4' } },
  amount: { type: 'int64' },
  name: TEXT,
})
const FITTING = { due: Date.UTC(2024, 1, 12), total: 0.1, price: '1.5000', amount: 1, name: 'a' }
const WIDER = { due: FITTING.due + 36_672_125, total: 1234567.89, price: '1.2345', amount: 2 ** 40, name: 'abcdef' }

/** Tests both connectors against tables that are altered, swapped, emptied or recreated. */
export function describeMigrations(open: () => Promise<TestDatabase>): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })
  const query = async (...statements: readonly string[]): Promise<void> => {
    for (const statement of statements) await database.query(statement)
  }
  const isSqlite = (): boolean => database.url.includes('sqlite')

  describe('the sink under migrations', () => {
    const start = (more: Settings = {}) =>
      runSink(jdbcSink, { 'connection.url': database.url, 'insert.mode': 'upsert', 'pk.mode': 'record_key', ...more })
    const narrow = (table: string) =>
      query(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, due DATE, total FLOAT(20), price DECIMAL(5,2),
        amount INTEGER, name VARCHAR(3) NOT NULL DEFAULT 'x')`)
    const expectWhole = async (table: string): Promise<void> => {
      const [row] = await database.query(`SELECT * FROM ${table} WHERE id = 2`)
      expect(row).toMatchObject({ total: '1234567.89', price: '1.2345', amount: String(2 ** 40), name: 'abcdef' })
      expect(row?.['due']).toMatch(/^2024-02-12 10:11:12\.125/)
    }

    it('stores whole values in a wider table that has replaced its own', async () => {
      await narrow('replaced')
      await using run = await start()
      await run.put([keyed('replaced', 1, { schema: WIDE, value: FITTING })])
      await query(
        `CREATE TABLE wider (name VARCHAR(20), id INTEGER PRIMARY KEY, due ${database.timestamp}, total DOUBLE PRECISION, price DECIMAL(9,4), amount BIGINT)`,
        'DROP TABLE replaced',
        'ALTER TABLE wider RENAME TO replaced',
      )
      await run.put([keyed('replaced', 2, { schema: WIDE, value: WIDER })])
      expect(run.rejected).toEqual([])
      await expectWhole('replaced')
    })

    it('widens columns with auto.evolve, keeps their defaults, and creates a dropped table again', async () => {
      await narrow('widened')
      await using run = await start({ 'auto.evolve': 'true', 'auto.create': 'true' })
      await run.put([FITTING, WIDER].map((value, at) => keyed('widened', at + 1, { schema: WIDE, value })))
      await expectWhole('widened')
      await query('INSERT INTO widened (id) VALUES (3)')
      expect(await database.query('SELECT name FROM widened WHERE id = 3')).toEqual([{ name: 'x' }])
      await query('DROP TABLE widened')
      await run.put([keyed('widened', 2, { schema: WIDE, value: WIDER })])
      await expectWhole('widened')
      expect(run.rejected).toEqual([])
    })

    it('stores numbers beyond 64 bits, in a wider column where that is needed', async () => {
      await query('CREATE TABLE huge (id INTEGER PRIMARY KEY, amount BIGINT, digits TEXT)')
      const schema = struct({ amount: { type: 'float64' }, digits: { type: 'int64' } })
      await using run = await start({ 'auto.evolve': 'true' })
      await run.put([keyed('huge', 1, { schema, value: { amount: 1e20, digits: 1 } })])
      await run.put([keyed('huge', 2, { schema: null, value: { digits: 2n ** 64n - 1n } })])
      expect(await database.query('SELECT amount, digits FROM huge ORDER BY id')).toEqual([
        { amount: String(1e20), digits: '1' },
        { amount: null, digits: '18446744073709551615' },
      ])
    })

    it('never makes null of NaN', async () => {
      await query('CREATE TABLE measured (id INTEGER PRIMARY KEY, total DOUBLE PRECISION)')
      await using run = await start()
      await run.put([keyed('measured', 1, { schema: struct({ total: { type: 'float64' } }), value: { total: NaN } })])
      expect(await database.query('SELECT total FROM measured')).toEqual(
        /mysql|mariadb/.test(database.url) ? [] : [{ total: 'NaN' }],
      )
    })

    it('writes by the table as it is after a migration that it has waited for', async (test) => {
      test.skip(!database.url.includes('postgres'), 'only PostgreSQL lets a migration wait within a transaction')
      await narrow('awaited')
      await using run = await start()
      await run.put([keyed('awaited', 1, { schema: WIDE, value: FITTING })])
      const migration =
        query(`ALTER TABLE awaited ALTER due TYPE timestamp, ALTER total TYPE float8, ALTER price TYPE numeric,
        ALTER amount TYPE bigint, ALTER name TYPE text; DO $$ BEGIN
        WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted) LOOP PERFORM pg_sleep(0.02); END LOOP; END $$`)
      const locks = `SELECT 1 FROM pg_locks WHERE relation = 'awaited'::regclass AND mode = 'AccessExclusiveLock'`
      await expect.poll(() => database.query(locks)).toHaveLength(1)
      await run.put([keyed('awaited', 2, { schema: WIDE, value: WIDER })])
      await migration
      await expectWhole('awaited')
    })

    it('refuses each value that a column would cut', async () => {
      await narrow('too_narrow')
      // SQLite loses data only for numbers with more digits than a float holds.
      const cut = isSqlite()
        ? { price: '12345678901234567.8901' }
        : { due: WIDER.due, total: WIDER.total, price: WIDER.price }
      const records = Object.entries(cut).map(([name, value], id) =>
        keyed('too_narrow', id, { schema: WIDE, value: { ...FITTING, [name]: value } }),
      )
      await using run = await start()
      await run.put(records)
      expect(run.rejected.map(({ error }) => /^The column (\w+) .* too narrow/.exec(error.message)?.[1])).toEqual(
        Object.keys(cut),
      )
    })

    it('on request, rounds last digits and names their columns, but refuses a lost time of day, overflow and long text', async (test) => {
      test.skip(isSqlite(), 'its columns have no sizes')
      await narrow('rounded')
      await query(`ALTER TABLE rounded ADD COLUMN seen ${database.timestamp.replace(/(\(6\))?$/, '(0)')}`)
      const schema = { ...WIDE, fields: [...(WIDE.fields ?? []), { name: 'seen', schema: INSTANT }] }
      const digits = { ...FITTING, total: WIDER.total, price: WIDER.price, seen: WIDER.due }
      const others = [{}, { due: WIDER.due }, { price: '1234.5678' }, { total: 1e300 }, { name: 'abc  ' }, {}]
      await using run = await start({ 'rounding.enabled': 'true' })
      await run.put(others.map((other, id) => keyed('rounded', id, { schema, value: { ...digits, ...other } })))
      expect(run.rejected.map(({ record }) => record.offset)).toEqual([1, 2, 3, 4])
      const row = { price: '1.23', seen: '2024-02-12 10:11:12' }
      expect(await database.query('SELECT price, seen FROM rounded')).toEqual([row, row])
      expect(run.reports.statuses[0]).toMatch(/rounds values of rounded.total\..* rounded.price\..* rounded.seen\./)
    })

    it('rounds in a column that auto.evolve cannot widen, but not in a key', async () => {
      await query('CREATE TABLE unwidened (id DECIMAL(5,2) PRIMARY KEY, price DECIMAL(5,2))')
      if (database.url.includes('postgres')) await query('CREATE VIEW in_the_way AS SELECT * FROM unwidened')
      const long = `1.${'1'.repeat(70)}`
      const schema = struct({ id: TEXT, price: TEXT })
      const key = { 'pk.mode': 'record_value', 'pk.fields': 'id' }
      await using run = await start({ 'auto.evolve': 'true', 'rounding.enabled': 'true', ...key })
      await run.put(['1', long].map((id) => ({ topic: 'unwidened', value: { schema, value: { id, price: long } } })))
      expect(run.rejected.map(({ record }) => record.offset)).toEqual([1])
      expect(await database.query('SELECT price FROM unwidened')).toEqual([{ price: expect.stringMatching(/^1\.11/) }])
      expect(run.reports.statuses[0]).toContain('rounds values of unwidened.price.')
    })
  })

  describe('the source under migrations', () => {
    const settings = (table: string, mode: string): Settings => ({
      'connection.url': database.url,
      'topic.prefix': '',
      'table.whitelist': table,
      'poll.interval.ms': '20',
      mode,
      ...(mode.includes('incrementing') && { 'incrementing.column.name': 'id' }),
      ...(mode.includes('timestamp') && { 'timestamp.column.name': 'at' }),
    })
    const insert = (table: string, name: string, ids: readonly number[]) =>
      query(
        `INSERT INTO ${table} (id, name, at) VALUES ${ids.map((id) => `(${id}, '${name}${id}', '2024-02-12 10:00:0${id}')`).join()}`,
      )
    const create = async (table: string, name: string, ids: readonly number[]): Promise<void> => {
      await query(
        `CREATE TABLE ${table} (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20), at ${database.timestamp} NOT NULL)`,
      )
      await insert(table, name, ids)
    }
    const names = async (run: SourceRun, count: number): Promise<readonly unknown[]> =>
      (await run.take(count)).map(({ value }) => (value.value as { readonly name: string }).name)

    const rebuild = (table: string) =>
      query(isSqlite() ? 'VACUUM' : `${database.url.includes('postgres') ? 'VACUUM FULL' : 'OPTIMIZE TABLE'} ${table}`)
    /** Runs `work` while the source is stopped, adds a final row, and returns the names that the source then reads. */
    const readAfter = async (table: string, mode: string, work: () => Promise<void>): Promise<readonly unknown[]> => {
      await create(table, 'row', [1, 2, 3, 4])
      const first = await runSource(jdbcSource, settings(table, mode))
      await first.take(4)
      await first.commit()
      await first.stop()
      await work()
      await insert(table, 'row', [9])
      await using second = await runSource(jdbcSource, settings(table, mode), { offsets: first.offsets })
      const read: unknown[] = []
      while (!read.includes('row9')) read.push(...(await names(second, 1)))
      return read
    }

    describe.each(['incrementing', 'timestamp', 'timestamp+incrementing'])('in the mode %s', (mode) => {
      const named = (name: string): string => `${name}_${mode.replace('+', '_')}`

      it('reads all of a table that was created again, while it runs and while it is stopped', async () => {
        const table = named('anew')
        await create(table, 'old', [1, 2])
        const first = await runSource(jdbcSource, settings(table, mode))
        await first.take(2)
        await query(`DROP TABLE ${table}`)
        await create(table, 'new', [1, 2])
        expect(await names(first, 2)).toEqual(['new1', 'new2'])
        await first.commit()
        await first.stop()
        await query(`DROP TABLE ${table}`)
        await create(table, 'third', [1, 2, 3])
        await using second = await runSource(jdbcSource, settings(table, mode), { offsets: first.offsets })
        expect(await names(second, 3)).toEqual(['third1', 'third2', 'third3'])
      })

      it('continues in a copy with another column that was swapped in', async () => {
        const table = named('swapped')
        await create(table, 'row', [1, 2])
        await using run = await runSource(jdbcSource, settings(table, mode))
        await run.take(2)
        await create(`${table}_copy`, 'row', [1, 2, 3])
        await query(
          `ALTER TABLE ${table}_copy ADD COLUMN more INTEGER`,
          `DROP TABLE ${table}`,
          `ALTER TABLE ${table}_copy RENAME TO ${table}`,
        )
        expect(await names(run, 1)).toEqual(['row3'])
      })

      it.each([
        ['first_changed', `UPDATE $ SET name = 'changed' WHERE id = 1`],
        ['last_deleted', 'DELETE FROM $ WHERE id = 4'],
        ['old_deleted', 'DELETE FROM $ WHERE id < 3'],
      ])('reads nothing twice from a table that was rebuilt: %s', async (name, statement) => {
        const table = named(name)
        const work = () => query(statement.replace('$', table)).then(() => rebuild(table))
        expect(await readAfter(table, mode, work)).toEqual(['row9'])
      })

      it('resumes after the last unchanged row of a rebuilt table', async () => {
        const table = named('diverged')
        const change = `UPDATE ${table} SET name = 'other', at = '2024-02-12 10:00:05' WHERE id = 4`
        expect(await readAfter(table, mode, () => query(change).then(() => rebuild(table)))).toEqual(['other', 'row9'])
      })

      // The offsets below are exactly what these two releases stored after reading the second row.
      it('resumes at an offset of the releases bfbfe45b and 3521d7e3, and notices another table from then on', async () => {
        const table = named('released')
        await create(table, 'row', [1, 2, 3])
        const schema = isSqlite() ? '' : database.url.includes('postgres') ? 'public.' : 'test.'
        const sourceOffset = {
          ...(mode.includes('incrementing') && { incrementing: 2 }),
          ...(mode.includes('timestamp') && { timestamp: 1_707_732_002_000, timestamp_nanos: 0 }),
        }
        const offsets = [{ sourcePartition: { protocol: '1', table: schema + table }, sourceOffset }]
        await using run = await runSource(jdbcSource, settings(table, mode), { offsets })
        expect(await names(run, 1)).toEqual(['row3'])
        await query(`DROP TABLE ${table}`)
        await create(table, 'new', [1])
        expect(await names(run, 1)).toEqual(['new1'])
      })
    })

    it('reads nothing twice when all rows have changed, and the newest is deleted or the table rebuilt', async () => {
      await create('worked', 'row', [1, 2, 3])
      await using run = await runSource(jdbcSource, settings('worked', 'incrementing'))
      const expectNext = async (id: number): Promise<void> => {
        await insert('worked', 'row', [id])
        expect(await names(run, 1)).toEqual([`row${id}`])
      }
      await run.take(3)
      await query(`UPDATE worked SET name = 'done'`)
      await expectNext(4)
      await expectNext(5)
      await query('DELETE FROM worked WHERE id = 5')
      await expect(run.take(1, 200)).rejects.toThrow('only 0 of 1')
      await expectNext(6)
      await rebuild('worked')
      await expectNext(7)
    })

    it('finds its row among many with the same time in a rebuilt table', async () => {
      await create('digits', 'row', [0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
      await create('tied', 'row', [1])
      await query(`INSERT INTO tied SELECT 10 + a.id + 10 * b.id + 100 * c.id + 1000 * d.id, 'tie', '2024-02-12 10:00:01'
        FROM digits a, digits b, digits c, digits d`)
      await using run = await runSource(jdbcSource, settings('tied', 'timestamp'))
      await run.take(10_001)
      await rebuild('tied')
      await insert('tied', 'row', [2])
      expect(await names(run, 1)).toEqual(['row2'])
    })

    it('reads all of a table that a transaction has truncated and filled while the source waited', async (test) => {
      test.skip(!database.url.includes('postgres'), 'only PostgreSQL truncates within a transaction')
      await create('reloaded', 'old', [1, 4])
      await using run = await runSource(jdbcSource, settings('reloaded', 'timestamp'))
      await run.take(2)
      const reading = names(run, 1)
      await query(`TRUNCATE reloaded; INSERT INTO reloaded VALUES (2, 'new2', '2024-02-12 10:00:02'), (5, 'new5', '2024-02-12 10:00:05');
        DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted) LOOP PERFORM pg_sleep(0.02); END LOOP; END $$`)
      expect(await reading).toEqual(['new2'])
    })

    it('reads all of a table that is replaced between its check and the query', async () => {
      await create('raced', 'old', [1, 4])
      await create('racing', 'new', [2, 5])
      await using run = await runSource(jdbcSource, settings('raced', 'timestamp'))
      await run.take(2)
      const read = vi.spyOn(TableReader.prototype, 'read')
      read.mockImplementation(async function (this: TableReader, database) {
        read.mockRestore()
        const pages = await this.read(database)
        await query('ALTER TABLE raced RENAME TO outraced', 'ALTER TABLE racing RENAME TO raced')
        return pages
      })
      expect(await names(run, 2)).toEqual(['new2', 'new5'])
    })

    it('continues when a table is dropped during a query, and created again while the error is examined', async () => {
      await create('flickering', 'old', [1, 2])
      await using run = await runSource(jdbcSource, settings('flickering', 'incrementing'))
      await run.take(2)
      const read = vi.spyOn(TableReader.prototype, 'read')
      read.mockImplementation(function (this: TableReader, database) {
        read.mockRestore()
        const identity = database.identity.bind(database)
        let calls = 0
        vi.spyOn(database, 'identity').mockImplementation(async (table) => {
          if (++calls === 2) await query('DROP TABLE flickering')
          return identity(table)
        })
        return this.read(database)
      })
      const hasChanged = vi.spyOn(TableReader.prototype, 'hasChanged')
      hasChanged.mockImplementation(function (this: TableReader, database) {
        hasChanged.mockRestore()
        const describing = vi.spyOn(database, 'describe').mockImplementation(async (table) => {
          describing.mockRestore()
          await create('flickering', 'new', [1])
          return database.describe(table)
        })
        return this.hasChanged(database)
      })
      expect(await names(run, 1)).toEqual(['new1'])
    })

    it('notices that a partitioned table was truncated', async (test) => {
      test.skip(isSqlite(), 'it has no partitions')
      const table = `CREATE TABLE parted (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20), at ${database.timestamp}) PARTITION BY HASH (id)`
      if (!database.url.includes('postgres')) await query(`${table} PARTITIONS 2`)
      else await query(table, 'CREATE TABLE parted_0 PARTITION OF parted FOR VALUES WITH (MODULUS 1, REMAINDER 0)')
      await insert('parted', 'old', [1, 2])
      const first = await runSource(jdbcSource, settings('parted', 'incrementing'))
      await first.take(2)
      await first.commit()
      await first.stop()
      await query('TRUNCATE parted')
      await insert('parted', 'new', [1, 2, 3])
      await using second = await runSource(jdbcSource, settings('parted', 'incrementing'), { offsets: first.offsets })
      expect(await names(second, 1)).toEqual(['new1'])
    })

    it('stays at the beginning of a table that was replaced by an empty one, across a restart', async () => {
      const given = { ...settings('begun', 'timestamp'), 'timestamp.initial': '-1' }
      await create('begun', 'old', [1])
      const first = await runSource(jdbcSource, settings('begun', 'timestamp'))
      await first.take(1)
      await query(
        'DROP TABLE begun',
        `CREATE TABLE begun (id INTEGER, name VARCHAR(20), at ${database.timestamp} NOT NULL)`,
      )
      const isAtBeginning = async (): Promise<boolean> => {
        await first.take(1, 50).catch(() => undefined)
        await first.commit()
        return first.offsets.at(-1)?.sourceOffset?.['timestamp'] === undefined
      }
      await expect.poll(isAtBeginning).toBe(true)
      await first.stop()
      await insert('begun', 'new', [2])
      await using second = await runSource(jdbcSource, given, { offsets: first.offsets })
      expect(await names(second, 1)).toEqual(['new2'])
    })

    it('reads a table that was emptied, and nothing twice when rows are only changed or deleted', async () => {
      await create('refilled', 'old', [1, 2, 3, 4])
      await using run = await runSource(jdbcSource, settings('refilled', 'incrementing'))
      await run.take(4)
      await query(`UPDATE refilled SET name = 'changed'`, 'DELETE FROM refilled WHERE id = 1')
      await insert('refilled', 'old', [5])
      expect(await names(run, 1)).toEqual(['old5'])
      await query('DELETE FROM refilled')
      await insert('refilled', 'new', [1, 2])
      expect(await names(run, 2)).toEqual(['new1', 'new2'])
    })
  })
}
