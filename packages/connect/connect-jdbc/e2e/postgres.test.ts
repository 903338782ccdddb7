import { readFile } from 'node:fs/promises'
import { runSink, runSource } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { Client } from 'pg'
import { describe, expect, it } from 'vitest'
import { jdbcSink, jdbcSource } from '../src/index.ts'
import { INT32, keyed, sinkWith, struct, TEXT } from '../test/suites/place.ts'
import { useServer } from './servers.ts'

describe.skipIf(!HAS_SERVERS)('PostgreSQL', () => {
  const database = useServer('postgres', 'CREATE EXTENSION citext')

  it('skips no record because a sequence has outgrown its column', async () => {
    await database.query('CREATE SEQUENCE wide_ids START 2147483648')
    await database.query("CREATE TABLE narrow_ids (id integer DEFAULT nextval('wide_ids'), n integer)")
    await using run = await runSink(jdbcSink, { 'connection.url': database.url })
    const put = (value: object) => run.put([{ topic: 'narrow_ids', value: { schema: null, value } }])
    await put({ id: 1, n: 2 ** 31 })
    await expect(put({ n: 1 })).rejects.toThrow('out of range')
    expect(run.rejected).toHaveLength(1)
  })

  it("reads an ordinary table with the guide's configuration", async () => {
    const guide = await readFile(new URL('../../../../docs/connect/jdbc.md', import.meta.url), 'utf8')
    const settings = JSON.parse(/\{\s+"connector.class": "jdbc-source"[^}]+\}/.exec(guide)?.[0] ?? '')
    await database.query('CREATE TABLE guided (id serial PRIMARY KEY, updated_at timestamptz NOT NULL DEFAULT now())')
    await database.query("INSERT INTO guided VALUES (1, '2020-01-02 03:04:05.678901Z')")
    const own = { 'connection.url': database.url, 'table.whitelist': 'guided' }
    await using run = await runSource(jdbcSource, { ...settings, ...own })
    expect(await run.take(1)).toMatchObject([{ value: { value: { updated_at: 1_577_934_245_678_901 } } }])
  })

  it('adds a column with its default although a lock timeout has delayed it', async () => {
    await database.query('CREATE TABLE busy (id integer PRIMARY KEY); INSERT INTO busy VALUES (1)')
    await database.query(
      "CREATE ROLE impatient SUPERUSER LOGIN PASSWORD 'p'; ALTER ROLE impatient SET lock_timeout = '1s'",
    )
    const report = new Client(database.login)
    await report.connect()
    await report.query('BEGIN; SELECT FROM busy')
    const url = database.url.replace(/user=.*/, 'user=impatient&password=p')
    await using run = await runSink(jdbcSink, { 'connection.url': url, 'pk.mode': 'record_key', 'auto.evolve': 'true' })
    const schema = struct({ currency: { type: 'string', default: 'EUR' } })
    const putting = run.put([keyed('busy', 2, { schema, value: { currency: 'USD' } })])
    const attempts = new Set<unknown>()
    while (attempts.size < 2)
      for (const row of await database.query("SELECT query_start FROM pg_stat_activity WHERE wait_event_type = 'Lock'"))
        attempts.add(row['query_start'])
    await report.end()
    await putting
    expect(await database.query('SELECT currency FROM busy ORDER BY id')).toEqual([
      { currency: 'EUR' },
      { currency: 'USD' },
    ])
  })

  it.each([
    ['cached_identity', 'GENERATED ALWAYS AS IDENTITY (CACHE 20)', true],
    ['cached_default', "DEFAULT nextval('cached_default_ids')", true],
    ['uncached_identity', 'GENERATED ALWAYS AS IDENTITY', false],
  ])('reports a sequence whose sessions reserve numbers: %s', async (table, source, isCached) => {
    await database.query(
      `CREATE SEQUENCE ${table}_ids CACHE 20; CREATE TABLE ${table} (id integer PRIMARY KEY ${source})`,
    )
    await database.query(`INSERT INTO ${table} DEFAULT VALUES`)
    const settings = {
      'connection.url': database.url,
      'table.whitelist': table,
      mode: 'incrementing',
      'topic.prefix': 'db-',
    }
    const outcome = async (more: object): Promise<string> => {
      const run = await runSource(jdbcSource, { ...settings, ...more })
      await run.take(1)
      await run.take(1, 300).catch(() => null)
      await run.stop()
      return run.reports.statuses.join()
    }
    expect(
      await outcome({}).then(
        () => false,
        (error) => String(error).includes('CACHE 1'),
      ),
    ).toBe(isCached)
    expect(await outcome({ 'open.transactions.wait': 'false' })).not.toContain('warning')
  })

  it('fails at a row that it cannot convert, or skips only that row', async () => {
    await database.query('CREATE TABLE unconvertible (id INTEGER PRIMARY KEY, amount NUMERIC(10))')
    await database.query(`INSERT INTO unconvertible VALUES (1, 1), (2, 'NaN'), (3, 3)`)
    const settings = {
      'connection.url': database.url,
      'table.whitelist': 'unconvertible',
      mode: 'incrementing',
      'incrementing.column.name': 'id',
      'numeric.mapping': 'best_fit',
      'topic.prefix': 'db-',
    }
    const strict = await runSource(jdbcSource, settings)
    await expect(strict.take(1)).rejects.toThrow('unconvertible cannot be converted')
    await using tolerant = await runSource(jdbcSource, { ...settings, 'errors.tolerance': 'all' })
    expect((await tolerant.take(2)).map(({ value }) => value.value)).toMatchObject([{ id: 1 }, { id: 3 }])
    expect(tolerant.rejected).toHaveLength(1)
  })

  it('names the column whose value the database rejects', async () => {
    await database.query(
      'CREATE TABLE picky (small SMALLINT, code VARCHAR(2), name VARCHAR(9), price NUMERIC(3), key UUID, host INET)',
    )
    const valid = { small: 1, code: 'a', name: 'a', price: 1, key: '0'.repeat(32), host: '::1' }
    const invalid = { small: 70_000, code: 'abc', price: 1_000, key: 'x', host: 'x' }
    await using run = await runSink(jdbcSink, { 'connection.url': database.url })
    await run.put(
      Object.entries(invalid).map(([name, value]) => ({
        topic: 'picky',
        value: { schema: null, value: { ...valid, [name]: value } },
      })),
    )
    expect(run.rejected.map(({ error }) => /^The column (\w+) \([\w ]+\) cannot/.exec(error.message)?.[1])).toEqual(
      Object.keys(invalid),
    )
  })

  it.each(['bulk', 'incrementing'])(
    'makes a joined field optional from its first null on, in the mode %s',
    async (mode) => {
      await database.query(`DROP TABLE IF EXISTS carts, coupons;
      CREATE TABLE carts (id INTEGER PRIMARY KEY); INSERT INTO carts VALUES (1), (2), (3);
      CREATE TABLE coupons (id INTEGER, code TEXT NOT NULL); INSERT INTO coupons VALUES (1, 'a'), (3, 'c'), (4, 'd')`)
      const config = {
        'connection.url': database.url,
        mode,
        'incrementing.column.name': 'id',
        query: 'SELECT carts.id, code FROM carts LEFT JOIN coupons ON carts.id = coupons.id ORDER BY 1',
        'topic.prefix': 'carts',
      }
      const id = { name: 'id', schema: { type: 'int32' } }
      const required = [id, { name: 'code', schema: { type: 'string' } }]
      const optional = [id, { name: 'code', schema: { type: 'string', optional: true } }]
      const first = await runSource(jdbcSource, config)
      expect((await first.take(3)).map(({ value }) => value.schema?.fields)).toEqual([required, optional, optional])
      await first.commit()
      await first.stop()
      await database.query('INSERT INTO carts VALUES (4)')
      await using second = await runSource(jdbcSource, config, { offsets: first.offsets })
      expect((await second.take(1)).map(({ value }) => value.schema?.fields)).toEqual([optional])
    },
  )

  it('reads a null from a column that is declared NOT NULL', async () => {
    await database.query(`CREATE TABLE coded (code TEXT NOT NULL); CREATE TABLE lax () INHERITS (coded);
      ALTER TABLE lax ALTER code DROP NOT NULL; INSERT INTO lax VALUES (NULL)`)
    await using run = await runSource(jdbcSource, {
      'connection.url': database.url,
      mode: 'bulk',
      'table.whitelist': 'coded',
      'topic.prefix': '',
    })
    expect(await run.take(1)).toMatchObject([{ value: { schema: struct({ code: TEXT }), value: { code: null } } }])
  })

  it('inserts values into an identity column that cannot be updated', async () => {
    await database.query(
      'CREATE TABLE identities (id INTEGER PRIMARY KEY, number INTEGER GENERATED ALWAYS AS IDENTITY, name TEXT)',
    )
    const config = { 'connection.url': database.url, 'pk.mode': 'record_key', 'insert.mode': 'upsert' }
    const schema = struct({ number: INT32, name: TEXT })
    const record = (number: number, name: string) => keyed('identities', 1, { schema, value: { number, name } })
    await using run = await runSink(jdbcSink, config)
    await run.put([record(7, 'a')])
    await run.put([record(8, 'b')])
    await using updating = await runSink(jdbcSink, { ...config, 'insert.mode': 'update' })
    await updating.put([keyed('identities', 1, { schema: struct({ number: INT32 }), value: { number: 9 } })])
    await updating.put([record(9, 'c')])
    expect([...run.rejected, ...updating.rejected]).toEqual([])
    expect(await database.query('SELECT number, name FROM identities')).toEqual([{ number: '7', name: 'c' }])
  })

  it('reads all kinds of arrays, and infinite dates', async () => {
    await database.query(
      'CREATE TABLE lists (id INTEGER, files BYTEA[], grid INTEGER[], boxes BOX[], places INT2VECTOR, day DATE)',
    )
    await database.query(
      `INSERT INTO lists VALUES (1, ARRAY['\\x00ff'::bytea, NULL], '{{1,2},{3,4}}', '{(1,1),(0,0);(3,3),(2,2)}', '1 2', 'infinity')`,
    )
    await using source = await runSource(jdbcSource, {
      'connection.url': database.url,
      'topic.prefix': '',
      mode: 'bulk',
      'table.whitelist': 'public.lists',
      'inexact.columns': 'lists.grid',
    })
    const [record] = await source.take(1)
    expect(record?.value.value).toEqual({
      id: 1,
      files: [Buffer.from([0, 255]), null],
      grid: [1, 2, 3, 4],
      boxes: '{(1,1),(0,0);(3,3),(2,2)}',
      places: '1 2',
      day: 2 ** 31 - 1,
    })
  })

  it("reads a query that outlasts the database's default timeouts", async () => {
    const limits = ['statement_timeout', 'idle_in_transaction_session_timeout']
    for (const limit of limits) await database.query(`ALTER ROLE ${database.login.user} SET ${limit} = 300`)
    const query = 'SELECT id, pg_sleep(0.2)::text AS pause FROM generate_series(1, 5) AS id'
    const config = { 'connection.url': database.url, mode: 'bulk', query, 'topic.prefix': 'slow' }
    await using source = await runSource(jdbcSource, config)
    expect(await source.take(5)).toMatchObject([1, 2, 3, 4, 5].map((id) => ({ value: { value: { id } } })))
    for (const limit of limits) await database.query(`ALTER ROLE ${database.login.user} RESET ${limit}`)
  })

  it('retries a batch after a deadlock', async () => {
    await database.query('CREATE TABLE locked (id INTEGER PRIMARY KEY, name TEXT)')
    await database.query(`INSERT INTO locked VALUES (1, 'old'), (2, 'old')`)
    const schema = struct({ name: TEXT })
    await using run = await runSink(jdbcSink, {
      'connection.url': database.url,
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
    })
    const other = new Client(database.login)
    await other.connect()
    await other.query(`BEGIN; UPDATE locked SET name = 'other' WHERE id = 2`)
    const putting = run.put([1, 2].map((id) => keyed('locked', id, { schema, value: { name: 'new' } })))
    const waiting = `SELECT count(*) AS n FROM pg_locks WHERE NOT granted`
    await expect.poll(async () => (await database.query(waiting))[0]).toEqual({ n: '1' })
    // The database aborts one of the two transactions, usually the sink's, which has waited longer.
    await other.query(`UPDATE locked SET name = 'other' WHERE id = 1`).catch(() => undefined)
    await other.query('COMMIT')
    await other.end()
    await putting
    expect(await database.query('SELECT id, name FROM locked ORDER BY id')).toEqual([
      { id: '1', name: 'new' },
      { id: '2', name: 'new' },
    ])
    expect(run.rejected).toEqual([])
  })

  it('writes names in lowercase when identifiers are not quoted', async () => {
    const never = { 'quote.sql.identifiers': 'never', 'auto.create': 'true' }
    await using run = await runSink(jdbcSink, { 'connection.url': database.url, ...never })
    await run.put([{ topic: 'Small', value: { schema: struct({ FirstName: TEXT }), value: { FirstName: 'ada' } } }])
    expect(await database.query('SELECT firstname FROM small')).toEqual([{ firstname: 'ada' }])
  })

  it('says what an upsert needs when the table has no key', async () => {
    await database.query('CREATE TABLE keyless (id INTEGER, name TEXT)')
    const config = { 'connection.url': database.url, 'insert.mode': 'upsert', 'pk.mode': 'record_key' }
    await using run = await runSink(jdbcSink, config)
    const record = keyed('keyless', 1, { schema: struct({ name: TEXT }), value: { name: 'a' } })
    await expect(run.put([record])).rejects.toThrow(/no unique or exclusion constraint/)
  })

  const upserts = () => ({ 'connection.url': database.url, 'insert.mode': 'upsert', 'pk.mode': 'record_key' })

  it('keeps the collation of a column that it widens, and leaves a domain as it is', async () => {
    await database.query(`CREATE DOMAIN positive AS INTEGER CHECK (VALUE > 0);
      CREATE TABLE collated (id INTEGER PRIMARY KEY, name VARCHAR(3) COLLATE "C", amount positive)`)
    const schema = struct({ name: TEXT, amount: { type: 'int64' } })
    await using run = await runSink(jdbcSink, { ...upserts(), 'auto.evolve': 'true' })
    await run.put([1, 2 ** 40].map((amount, id) => keyed('collated', id, { schema, value: { name: 'long', amount } })))
    expect(
      await database.query('SELECT name, pg_collation_for(name) AS rule, pg_typeof(amount) AS type FROM collated'),
    ).toEqual([{ name: 'long', rule: '"C"', type: 'positive' }])
    expect(run.rejected.map(({ record }) => record.offset)).toEqual([1])
  })

  it('widens a column again after a concurrent migration left it too narrow', async () => {
    await database.query('CREATE TABLE contested (id INTEGER PRIMARY KEY, name VARCHAR(3), flag BOOLEAN)')
    const migrations: Promise<unknown>[] = []
    // Start an ALTER TABLE when the first record is rejected. The sink still holds its table lock at that point, so the
    // ALTER runs right after the sink's transaction ends.
    const reject = async (): Promise<void> => {
      if (migrations.push(database.query('ALTER TABLE contested ALTER name TYPE VARCHAR(4)')) > 1) return
      await expect.poll(() => database.query('SELECT 1 FROM pg_locks WHERE NOT granted')).toHaveLength(1)
    }
    const schema = struct({ name: TEXT, flag: INT32 })
    await using run = await runSink(sinkWith({ reject }), { ...upserts(), 'auto.evolve': 'true' })
    await run.put([
      keyed('contested', 1, { schema, value: { name: 'a', flag: 2 } }),
      keyed('contested', 2, { schema, value: { name: 'longer', flag: 1 } }),
    ])
    await Promise.all(migrations)
    expect(await database.query('SELECT name FROM contested')).toEqual([{ name: 'longer' }])
  })

  it('names the table that it may not read, among the others of a batch', async () => {
    const tables = ['granted_first', 'denied', 'granted_last']
    for (const table of tables) await database.query(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, name TEXT)`)
    await database.query("CREATE ROLE limited LOGIN PASSWORD 'p'; GRANT ALL ON granted_first, granted_last TO limited")
    const url = database.url.replace(/user=.*/, 'user=limited&password=p')
    await using run = await runSink(jdbcSink, { ...upserts(), 'connection.url': url, 'progress.table': '' })
    const records = tables.map((table) => keyed(table, 1, { schema: struct({ name: TEXT }), value: { name: 'a' } }))
    await expect(run.put(records)).rejects.toThrow('permission denied for table denied')
    expect(run.rejected).toEqual([])
  })

  it('rejects no record when a table refuses all changes', async () => {
    await database.query(
      'CREATE TABLE published (id INTEGER UNIQUE, name TEXT); CREATE PUBLICATION one FOR TABLE published',
    )
    await using run = await runSink(jdbcSink, upserts())
    const record = keyed('published', 1, { schema: struct({ name: TEXT }), value: { name: 'a' } })
    await expect(run.put([record])).rejects.toThrow(/replica identity/)
  })
})
