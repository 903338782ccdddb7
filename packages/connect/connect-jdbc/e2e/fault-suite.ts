import { runSink, runSource, type SourceRun } from '@millrace/connect'
import { describe, expect, it, onTestFinished } from 'vitest'
import { jdbcSink, jdbcSource } from '../src/index.ts'
import type { TestDatabase } from '../test/suites/place.ts'
import { downgradeProgress, inLog, inserts, proofSql } from '../test/suites/proof-suite.ts'

/** Tests which errors of a server let the sink skip a record. */
export function describeFaults(database: TestDatabase, name: 'postgres' | 'mysql' | 'mariadb'): void {
  const isPostgres = name === 'postgres'
  const start = (url = database.url, settings = {}) =>
    runSink(jdbcSink, { 'connection.url': url, 'pk.mode': 'record_key', 'max.retries': '0', ...settings })
  const outcome = async (table: string): Promise<object> => {
    await using run = await start()
    const error = await run.put(inserts(table, 2)).catch(String)
    return { fails: error !== undefined, skipped: run.rejected.length }
  }
  const createWithTrigger = async (table: string, body: string): Promise<void> => {
    await database.query(proofSql(table))
    const trigger = `CREATE TRIGGER ${table} BEFORE INSERT ON ${table} FOR EACH ROW`
    await database.query(
      isPostgres
        ? `CREATE FUNCTION ${table}() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ${body}; RETURN new; END$$; ${trigger} EXECUTE FUNCTION ${table}()`
        : `${trigger} ${body}`,
    )
  }

  describe('the fault of a record', () => {
    it('is proved by a trigger that objects', async () => {
      await createWithTrigger('objecting', `${isPostgres ? 'RAISE' : 'SIGNAL'} SQLSTATE '45000'`)
      expect(await outcome('objecting')).toEqual({ fails: false, skipped: 2 })
    })

    it('is not proved by a broken trigger', async () => {
      await createWithTrigger('broken', 'CALL gone()')
      expect(await outcome('broken')).toEqual({ fails: true, skipped: 0 })
    })

    it.each([
      ['recursing', 'INSERT INTO recursing (id) VALUES (new.id + 10)'],
      ['ambiguous', `${isPostgres ? '' : 'SET'} new.n = (SELECT 1 UNION SELECT 2)`],
    ])('is not proved by a trigger that is %s', async (table, body) => {
      await createWithTrigger(table, body)
      expect(await outcome(table)).toEqual({ fails: true, skipped: 0 })
    })

    it('is not proved by a sequence that has no more values', async () => {
      const serial = isPostgres ? 'GENERATED ALWAYS AS IDENTITY (START 32767)' : 'AUTO_INCREMENT'
      await database.query(
        `CREATE TABLE exhausted (id INTEGER, code INTEGER, n INTEGER, counter SMALLINT ${serial} UNIQUE)`,
      )
      await database.query(
        isPostgres ? 'INSERT INTO exhausted DEFAULT VALUES' : 'ALTER TABLE exhausted AUTO_INCREMENT = 40000',
      )
      expect(await outcome('exhausted')).toEqual({ fails: true, skipped: 0 })
    })

    const counters = { SMALLINT: 2 ** 15 - 1, INTEGER: 2 ** 31 - 1, BIGINT: 2n ** 63n - 1n }
    const others = { TINYINT: 127, MEDIUMINT: 2 ** 23 - 1, 'SMALLINT UNSIGNED': 65_535, 'INT UNSIGNED': 2 ** 32 - 1 }
    it.each(Object.entries({ ...counters, ...(!isPostgres && others) }))(
      'is not proved by a sequence of type %s whose last value is taken',
      async (type, last) => {
        const table = `taken_${last}`
        const serial = isPostgres ? `GENERATED ALWAYS AS IDENTITY (START ${last})` : 'AUTO_INCREMENT'
        await database.query(`CREATE TABLE ${table} (id INT, code INT, n INT, counter ${type} ${serial} UNIQUE)`)
        await database.query(`INSERT INTO ${table} (counter) VALUES (${isPostgres ? 'DEFAULT' : last})`)
        expect(await outcome(table)).toEqual({ fails: true, skipped: 0 })
      },
    )

    it("is not proved by an exhausted sequence of a trigger's table", async () => {
      const last = 2 ** 31 - 1
      const serial = isPostgres ? `GENERATED ALWAYS AS IDENTITY (START ${last})` : 'AUTO_INCREMENT'
      await database.query(`CREATE TABLE audit (counter INT ${serial} PRIMARY KEY, id INT)`)
      await database.query(`INSERT INTO audit (counter) VALUES (${isPostgres ? 'DEFAULT' : last})`)
      await createWithTrigger('audited', 'INSERT INTO audit (id) VALUES (new.id)')
      expect(await outcome('audited')).toEqual({ fails: true, skipped: 0 })
    })

    it('is proved by a duplicate of the highest value that the record itself has', async () => {
      await database.query(`CREATE TABLE highest (id INTEGER ${isPostgres ? '' : 'AUTO_INCREMENT'} PRIMARY KEY)`)
      await using run = await runSink(jdbcSink, { 'connection.url': database.url })
      const record = { topic: 'highest', value: { schema: null, value: { id: 2 ** 31 - 1 } } }
      await run.put([record, record])
      expect(run.rejected).toHaveLength(1)
    })

    it('is not proved by a missing table partition', async () => {
      const first = isPostgres
        ? '; CREATE TABLE outgrown_0 PARTITION OF outgrown FOR VALUES FROM (0) TO (1)'
        : '(PARTITION outgrown_0 VALUES LESS THAN (1))'
      await database.query(
        `CREATE TABLE outgrown (id INTEGER, code INTEGER, n INTEGER) PARTITION BY RANGE (id) ${first}`,
      )
      expect(await outcome('outgrown')).toEqual({ fails: true, skipped: 0 })
    })

    it('is not proved by read-only transactions', async () => {
      const set = {
        postgres: 'SET TRANSACTION READ WRITE; ALTER ROLE CURRENT_USER SET default_transaction_read_only',
        mysql: 'SET GLOBAL transaction_read_only',
        mariadb: 'SET GLOBAL tx_read_only',
      }[name]
      await database.query(proofSql('frozen'))
      await database.query(`${set} = 1`)
      onTestFinished(async () => void (await database.query(`${set} = 0`)))
      expect(await outcome('frozen')).toEqual({ fails: true, skipped: 0 })
    })
  })

  it('polls only new rows after the partitions of a table were rotated', async () => {
    const add = (end: number): string =>
      isPostgres
        ? `CREATE TABLE rotated_${end} PARTITION OF rotated FOR VALUES FROM (${end - 300}) TO (${end})`
        : `ALTER TABLE rotated ADD PARTITION (PARTITION rotated_${end} VALUES LESS THAN (${end}))`
    const first = isPostgres ? `; ${add(300)}` : '(PARTITION rotated_300 VALUES LESS THAN (300))'
    await database.query(`CREATE TABLE rotated (id INTEGER PRIMARY KEY, n INTEGER) PARTITION BY RANGE (id) ${first}`)
    await database.query(add(600))
    const fill = (n: number) =>
      database.query(
        `INSERT INTO rotated VALUES ${Array.from({ length: 290 }, (_, at) => `(${300 + at}, ${n})`).join()}`,
      )
    const settings = {
      'connection.url': database.url,
      'table.whitelist': 'rotated',
      mode: 'incrementing',
      'incrementing.column.name': 'id',
      'topic.prefix': 'db-',
    }
    let offsets: SourceRun['offsets'] = []
    const poll = async (count: number): Promise<unknown> => {
      await using run = await runSource(jdbcSource, settings, { offsets })
      const [record] = await run.take(count)
      await run.commit()
      offsets = run.offsets
      return record?.value.value
    }
    await fill(0)
    await poll(290)
    await database.query('UPDATE rotated SET n = 1')
    await database.query(add(900))
    await database.query(isPostgres ? 'DROP TABLE rotated_300' : 'ALTER TABLE rotated DROP PARTITION rotated_300')
    await database.query('INSERT INTO rotated VALUES (590, 1)')
    expect(await poll(1)).toEqual({ id: 590, n: 1 })
    await database.query('TRUNCATE rotated')
    await fill(2)
    await database.query('INSERT INTO rotated VALUES (590, 2)')
    expect(await poll(1)).toEqual({ id: 300, n: 2 })
  })

  it('polls all rows of a table that was recreated, as a user who may only read it', async () => {
    const create = async (rows: string): Promise<void> => {
      await database.query('CREATE TABLE recreated (id INTEGER PRIMARY KEY, n INTEGER)')
      await database.query(`INSERT INTO recreated VALUES ${rows}`)
      await database.query('GRANT SELECT ON recreated TO poller')
    }
    await database.query(`CREATE USER poller ${isPostgres ? 'PASSWORD' : 'IDENTIFIED BY'} 'p'`)
    await create('(1, 0), (2, 0)')
    const settings = {
      'connection.url': database.url.replace(/user=.*/, 'user=poller&password=p'),
      'table.whitelist': 'recreated',
      mode: 'incrementing',
      'incrementing.column.name': 'id',
      'open.transactions.wait': 'false',
      'topic.prefix': 'db-',
    }
    const first = await runSource(jdbcSource, settings)
    await first.take(2)
    await first.commit()
    await first[Symbol.asyncDispose]()
    // MySQL shows this user only the second in which a table was created.
    await database.query(`SELECT ${isPostgres ? 'pg_sleep' : 'SLEEP'}(1.1)`)
    await database.query('DROP TABLE recreated')
    await create('(1, 1), (2, 1), (3, 1)')
    await using second = await runSource(jdbcSource, settings, { offsets: first.offsets })
    expect(await second.take(1)).toMatchObject([{ value: { value: { id: 1, n: 1 } } }])
  })

  it('continues a released progress table as a user who may not alter it', async () => {
    await database.query(proofSql('granted'))
    const records = inserts('granted', 800)
    await using owner = await start()
    await owner.put(inLog(records.slice(0, 400)))
    await downgradeProgress(database, 'granted')
    await database.query(`CREATE USER modest ${isPostgres ? 'PASSWORD' : 'IDENTIFIED BY'} 'modest'`)
    for (const table of ['granted', 'millrace_sink_progress'])
      await database.query(`GRANT SELECT, INSERT, UPDATE ON ${table} TO modest`)
    // An upsert would apply the newest change of each replay again, instead of counting it.
    const url = database.url.replace(/user=.*/, 'user=modest&password=modest')
    await using run = await start(url, { 'insert.mode': 'insert' })
    for (const first of [400, 1_200]) await run.put(inLog(records, first))
    expect([run.rejected, run.reports.gauges.get('duplicate_records')]).toEqual([[], 1_200])
  })
}
