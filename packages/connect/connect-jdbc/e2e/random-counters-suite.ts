// Tests the connectors on tables whose counters (sequences and AUTO_INCREMENT columns) have random definitions.
import { runSink, runSource } from '@millrace/connect'
import { expect, it, onTestFinished } from 'vitest'
import { validConfig } from '../../connect/src/settings/config-values.ts'
import { drawOf } from '../../connect/test/draw.ts'
import { batchSeeds } from '../../connect/test/random-batches.ts'
import { parseAddress } from '../src/connection-config.ts'
import { Session } from '../src/database/session.ts'
import { jdbcSink, jdbcSource } from '../src/index.ts'
import { keyed, type TestDatabase } from '../test/suites/place.ts'

/** The types of a counter, with the bits of their highest value. PostgreSQL has only the first three. */
const TYPES = Object.entries({ SMALLINT: 15n, INTEGER: 31n, BIGINT: 63n, MEDIUMINT: 23n, 'INT UNSIGNED': 32n })

export function describeRandomCounters(database: TestDatabase, isPostgres: boolean): void {
  it.each(batchSeeds(10))('skips no valid record when a counter runs out (seed %i)', async (seed) => {
    const [draw, table] = [drawOf(seed), `counted_${seed}`]
    const [type, bits] = TYPES[seed % (isPostgres ? 3 : TYPES.length)] ?? ['', 0n]
    const owner = seed % 2 === 0 ? table : `${table}_audit`
    const first = 2n ** bits - BigInt(draw(1, 12))
    const counter = `counter ${type} ${isPostgres ? `GENERATED ALWAYS AS IDENTITY (START ${first})` : 'AUTO_INCREMENT'}`
    const columns = 'id INTEGER PRIMARY KEY, n INTEGER NOT NULL'
    await database.query(`CREATE TABLE ${owner} (${columns}, ${counter} UNIQUE)`)
    if (!isPostgres) await database.query(`INSERT INTO ${owner} VALUES (-1, 0, ${first})`)
    if (owner !== table) {
      const trigger = `CREATE TRIGGER ${table} AFTER INSERT ON ${table} FOR EACH ROW`
      const body = `INSERT INTO ${owner} (id, n) VALUES (new.id, new.n)`
      await database.query(`CREATE TABLE ${table} (${columns})`)
      await database.query(
        isPostgres
          ? `CREATE FUNCTION ${table}() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ${body}; RETURN new; END$$; ${trigger} EXECUTE FUNCTION ${table}()`
          : `${trigger} ${body}`,
      )
    }
    const values = Array.from({ length: 30 }, (_, id) => (draw(1, 8) === 1 ? null : id))
    const records = values.map((n, id) => keyed(table, id, { schema: null, value: { n } }))
    await using run = await runSink(jdbcSink, {
      'connection.url': database.url,
      'pk.mode': 'record_key',
      'max.retries': '0',
    })
    const putAll = async (): Promise<void> => {
      while (records.length > 0) await run.put(records.splice(0, draw(1, 6)))
    }
    const hasFailed = await putAll().then(
      () => false,
      () => true,
    )
    const skipped = run.rejected.flatMap(({ record }) => values[record.offset] ?? [])
    expect({ hasFailed, skipped }, `a counter of type ${type} in ${owner}`).toEqual({ hasFailed: true, skipped: [] })
  })

  it.each(batchSeeds(3))('polls the rows of all sessions, or fails if it could miss some (seed %i)', async (seed) => {
    const [draw, table] = [drawOf(seed), `numbered_${seed}`]
    const cache = isPostgres && seed % 3 > 0 ? draw(2, 20) : 1
    const counter = isPostgres ? `GENERATED ALWAYS AS IDENTITY (CACHE ${cache})` : 'AUTO_INCREMENT'
    await database.query(`CREATE TABLE ${table} (id INTEGER ${counter} PRIMARY KEY, n INTEGER)`)
    const settings = {
      'connection.url': database.url,
      'table.whitelist': table,
      mode: 'incrementing',
      'topic.prefix': 'db-',
      'poll.interval.ms': '20',
    }
    const sessions = [0, 1].map(() => new Session(parseAddress(validConfig(jdbcSource.config, settings))))
    for (const session of sessions) onTestFinished(() => session.close())
    const writers = await Promise.all(sessions.map((session) => session.open()))
    const pollAll = async (): Promise<void> => {
      const run = await runSource(jdbcSource, settings)
      onTestFinished(() => run.stop().catch(() => undefined))
      for (let n = 0; n < 10; n++) {
        await writers[draw(0, 1)]?.execute(`INSERT INTO ${table} (n) VALUES (${n})`)
        expect(await run.take(1)).toMatchObject([{ value: { value: { n } } }])
      }
      expect(run.reports.statuses.join()).not.toContain('warning')
      await run.stop()
    }
    const outcome = await pollAll().then(() => 'polled all rows', String)
    expect(outcome).toContain(cache > 1 ? 'Alter it to CACHE 1' : 'polled all rows')
  })
}
