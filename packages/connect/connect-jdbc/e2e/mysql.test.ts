import { DECIMAL, runSink, runSource, TIME } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parseConnectionUrl } from '../src/database/connection-url.ts'
import { Session } from '../src/database/session.ts'
import { jdbcSink, jdbcSource } from '../src/index.ts'
import { keyed, struct, TEXT } from '../test/suites/place.ts'
import { useServer } from './servers.ts'

describe.skipIf(!HAS_SERVERS).each(['mysql', 'mariadb'] as const)('%s', (name) => {
  const database = useServer(name)

  it('notices that a float is rounded to the scale of its column', async () => {
    await database.query('CREATE TABLE scaled_floats (f FLOAT(7,2), d DOUBLE(10,3))')
    await using run = await runSink(jdbcSink, { 'connection.url': database.url })
    const rows = [{ f: Math.fround(19.99), d: 0.1 + 0.2 }, { f: 0 }, { f: 1.125 }, { d: 0.0001 }]
    await run.put(rows.map((value) => ({ topic: 'scaled_floats', value: { schema: null, value } })))
    expect(run.rejected.map(({ record }) => record.offset)).toEqual([2, 3])
  })

  it('resumes reading after the server is killed in the middle of a response', async () => {
    await database.query('CREATE TABLE slow (id INTEGER PRIMARY KEY)')
    await database.query('INSERT INTO slow VALUES (1), (2)')
    const query = 'SELECT id, SLEEP(1) AS pause FROM slow'
    const config = { 'connection.url': database.url, mode: 'bulk', query, 'topic.prefix': 'slow' }
    await using run = await runSource(jdbcSource, config)
    const reading = run.take(2)
    const running = `SELECT COUNT(*) AS n FROM information_schema.processlist WHERE info LIKE '%millrace_0%SLEEP%' AND id <> CONNECTION_ID()`
    await expect.poll(() => database.query(running)).toEqual([{ n: '1' }])
    await database.server.kill()
    await database.server.start()
    expect(await reading).toMatchObject([{ value: { value: { id: 1 } } }, { value: { value: { id: 2 } } }])
  })

  it("reads all rows of a query despite the server's default limits", async () => {
    await database.query('CREATE TABLE limited (id INTEGER PRIMARY KEY)')
    await database.query('INSERT INTO limited VALUES (1), (2), (3), (4), (5)')
    const limits = {
      sql_select_limit: 3,
      ...(name === 'mysql' ? { max_execution_time: 500 } : { max_statement_time: 0.5 }),
    }
    for (const [limit, value] of Object.entries(limits)) await database.query(`SET GLOBAL ${limit} = ${value}`)
    const config = { 'connection.url': database.url, mode: 'bulk', 'topic.prefix': 'limited' }
    await using source = await runSource(jdbcSource, {
      ...config,
      query: 'SELECT id, SLEEP(0.2) AS pause FROM limited',
    })
    expect(await source.take(5)).toMatchObject([1, 2, 3, 4, 5].map((id) => ({ value: { value: { id } } })))
    for (const limit of Object.keys(limits)) await database.query(`SET GLOBAL ${limit} = DEFAULT`)
  })

  it('reads new rows from a server whose sessions keep transactions open', async () => {
    await database.query('CREATE TABLE polled (id INTEGER AUTO_INCREMENT PRIMARY KEY)')
    await database.query('INSERT INTO polled VALUES (1)')
    await database.query("SET GLOBAL autocommit = 0, GLOBAL completion_type = 'CHAIN'")
    onTestFinished(async () => {
      await database.query('SET GLOBAL autocommit = 1, GLOBAL completion_type = DEFAULT')
    })
    const config = { 'connection.url': database.url, mode: 'incrementing', 'topic.prefix': 'shop-' }
    await using run = await runSource(jdbcSource, { ...config, 'table.whitelist': 'polled', 'poll.interval.ms': '50' })
    await run.take(1)
    // Re-enable autocommit for the insert, which uses a new session. The source's session is unaffected.
    await database.query('SET GLOBAL autocommit = 1')
    await database.query('INSERT INTO polled VALUES (2)')
    expect(await run.take(1)).toMatchObject([{ value: { value: { id: 2 } } }])
  })

  it('reads only committed rows from a server whose default is READ UNCOMMITTED', async () => {
    await database.query('CREATE TABLE dirty (id INTEGER PRIMARY KEY, amount INTEGER)')
    await database.query('INSERT INTO dirty VALUES (1, 10)')
    await database.query('SET GLOBAL TRANSACTION ISOLATION LEVEL READ UNCOMMITTED')
    const writer = new Session(parseConnectionUrl(database.url))
    onTestFinished(async () => {
      await writer.close()
      await database.query('SET GLOBAL TRANSACTION ISOLATION LEVEL REPEATABLE READ')
    })
    await (await writer.open()).execute('BEGIN; UPDATE dirty SET amount = 99')
    const config = { 'connection.url': database.url, mode: 'bulk', 'topic.prefix': 'shop-', 'table.whitelist': 'dirty' }
    await using run = await runSource(jdbcSource, config)
    expect(await run.take(1)).toMatchObject([{ value: { value: { id: 1, amount: 10 } } }])
  })

  it('writes to invisible columns and system-versioned tables', async () => {
    const versioned = name === 'mariadb' ? ' WITH SYSTEM VERSIONING' : ''
    const times =
      name === 'mariadb'
        ? ', since TIMESTAMP(6) AS ROW START, until TIMESTAMP(6) AS ROW END, PERIOD FOR SYSTEM_TIME (since, until)'
        : ''
    await database.query(`CREATE TABLE unseen (id INTEGER PRIMARY KEY, name VARCHAR(20) INVISIBLE${times})${versioned}`)
    const schema = struct({ name: TEXT, ...(name === 'mariadb' && { since: TEXT, until: TEXT }) })
    const config = { 'connection.url': database.url, 'insert.mode': 'upsert', 'pk.mode': 'record_key' }
    await using run = await runSink(jdbcSink, { ...config, 'delete.enabled': 'true' })
    const record = (id: number, text: string) =>
      keyed('unseen', id, { schema, value: { name: text, since: '2024-02-12', until: '2038-01-19' } })
    await run.put([record(1, 'a'), record(2, 'a')])
    await run.put([record(1, 'b'), keyed('unseen', 2)])
    expect(run.rejected).toEqual([])
    expect(await database.query('SELECT id, name FROM unseen')).toEqual([{ id: '1', name: 'b' }])
  })

  it('reads the numbers and times that are too large for the usual types of their columns', async () => {
    await database.query('CREATE TABLE oversized (id BIGINT UNSIGNED PRIMARY KEY, clock TIME)')
    await database.query(
      `INSERT INTO oversized VALUES (1, '596:31:23'), (2, '-838:59:59'), (18446744073709551615, '24:00:00')`,
    )
    const config = { 'connection.url': database.url, 'topic.prefix': '', 'table.whitelist': 'oversized' }
    const given = { ...config, mode: 'incrementing', 'incrementing.column.name': 'id' }
    await using source = await runSource(jdbcSource, given)
    const records = await source.take(3)
    expect(records.map(({ value }) => value.value)).toEqual([
      { id: 1, clock: 2_147_483_000 },
      { id: 2, clock: -3_020_399_000_000 },
      { id: '18446744073709551615', clock: 86_400_000 },
    ])
    const types = records.map(({ value }) => value.schema?.fields?.map(({ schema }) => schema.name ?? schema.type))
    expect(types).toEqual([
      ['int64', TIME],
      ['int64', 'io.debezium.time.MicroTime'],
      [DECIMAL, TIME],
    ])
    await database.query('CREATE TABLE copied LIKE oversized')
    await using sink = await runSink(jdbcSink, { 'connection.url': database.url, 'table.name.format': 'copied' })
    await sink.put(records)
    expect(sink.rejected).toEqual([])
    expect(await database.query('SELECT * FROM copied ORDER BY id')).toEqual(
      await database.query('SELECT * FROM oversized ORDER BY id'),
    )
  })

  it('waits while its user has too many connections, and rejects no record for it', async () => {
    await database.query('CREATE TABLE crowded (id INTEGER PRIMARY KEY, name VARCHAR(20))')
    await database.query(`CREATE USER crowd IDENTIFIED BY 'crowd' WITH MAX_USER_CONNECTIONS 1`)
    await database.query(`GRANT ALL ON ${database.login.database}.* TO crowd`)
    const url = `${database.url.replace(/[?].*/, '')}?user=crowd&password=crowd`
    const other = new Session(parseConnectionUrl(url))
    await other.open()
    const config = { 'connection.url': url, 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'retry.backoff.ms': '50' }
    await using run = await runSink(jdbcSink, { ...config, 'max.retries': '1000' })
    const putting = run.put([keyed('crowded', 1, { schema: struct({ name: TEXT }), value: { name: 'a' } })])
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^waiting .* for the database/)
    await other.close()
    await putting
    expect(run.rejected).toEqual([])
    expect(await database.query('SELECT id FROM crowded')).toEqual([{ id: '1' }])
  })

  it('refuses to add a row for each change when the table has no key', async () => {
    await database.query('CREATE TABLE keyless (id INTEGER, name VARCHAR(20))')
    const config = { 'connection.url': database.url, 'insert.mode': 'upsert', 'pk.mode': 'record_key' }
    await using run = await runSink(jdbcSink, config)
    const record = keyed('keyless', 1, { schema: struct({ name: TEXT }), value: { name: 'a' } })
    await expect(run.put([record])).rejects.toThrow(/has no primary key or unique index/)
  })

  it("rejects no record when a table cannot be created or its trigger's definer is gone", async () => {
    await database.query('CREATE TABLE orphaned (name TEXT)')
    await database.query('CREATE DEFINER = gone TRIGGER orphan BEFORE INSERT ON orphaned FOR EACH ROW SET @seen = 1')
    const config = { 'connection.url': database.url, 'auto.create': 'true' }
    await using run = await runSink(jdbcSink, config)
    const value = { schema: struct({ name: TEXT }), value: { name: 'a' } }
    await expect(run.put([{ topic: 'orphaned', value }])).rejects.toThrow(/definer/)
    const key = { schema: struct({ a: TEXT, b: TEXT, c: TEXT, d: TEXT }), value: { a: 'a', b: 'b', c: 'c', d: 'd' } }
    await using creating = await runSink(jdbcSink, { ...config, 'pk.mode': 'record_key' })
    await expect(creating.put([{ topic: 'long_key', key, value }])).rejects.toThrow(/long_key.*key was too long/)
  })

  it('writes into a view whose definition it may not see', async () => {
    await database.query('CREATE TABLE behind (name TEXT)')
    await database.query('CREATE VIEW facade AS SELECT name FROM behind')
    await database.query(`CREATE USER writer IDENTIFIED BY 'writer'`)
    await database.query('GRANT SELECT, INSERT ON facade TO writer')
    const url = `${database.url.replace(/[?].*/, '')}?user=writer&password=writer`
    const records = [{ topic: 'facade', value: { schema: struct({ name: TEXT }), value: { name: 'a' } } }]
    await using refused = await runSink(jdbcSink, { 'connection.url': url })
    await expect(refused.put(records)).rejects.toThrow('The progress table millrace_sink_progress cannot be used')
    await using run = await runSink(jdbcSink, { 'connection.url': url, 'progress.table': '' })
    await run.put(records)
    expect(await database.query('SELECT name FROM behind')).toEqual([{ name: 'a' }])
  })

  it('increases the scale of a decimal column that it created, unless a row needs all integer digits', async () => {
    const config = { 'connection.url': database.url, 'auto.create': 'true', 'auto.evolve': 'true' }
    const record = (price: string) => {
      const parameters = { scale: String(price.split('.')[1]?.length) }
      const schema = struct({ price: { type: 'bytes', name: DECIMAL, parameters } })
      return { topic: 'rescaled', value: { schema, value: { price } } }
    }
    const prices = ['1.25', '1.2345', `${'9'.repeat(61)}.0000`, '2.000001']
    await using run = await runSink(jdbcSink, { ...config, 'rounding.enabled': 'true' })
    for (const price of prices) await run.put([record(price)])
    const rows = await database.query('SELECT price FROM rescaled ORDER BY price')
    expect(rows.map(({ price }) => price)).toEqual(['1.2345', '1.2500', '2.0000', prices[2]])
    expect(run.reports.statuses[0]).toContain('rounds values of rescaled.price.')
  })
})
