import { DATE, DECIMAL, runSink, type SinkContext, TIMESTAMP } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { jdbcSink } from '../../src/index.ts'
import { change, envelope, INT32, keyed, type TestDatabase, sinkWith, struct, TEXT } from './place.ts'

const ROW = struct({ id: INT32, name: TEXT })
const row = (id: number, name: string | null) => ({ schema: ROW, value: { id, name } })

const DECIMAL_2 = { type: 'bytes', name: DECIMAL, parameters: { scale: '2' } } as const

/** The sink tests that run against every database. */
export function describeSink(open: () => Promise<TestDatabase>): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })

  const config = (more: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> => ({
    'connection.url': database.url,
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
    'retry.backoff.ms': '50',
    ...more,
  })

  describe('the sink', () => {
    it('stores the last of several changes of a row in one batch, also after a deletion', async () => {
      await database.query('CREATE TABLE last (id INTEGER PRIMARY KEY, name VARCHAR(20))')
      await using run = await runSink(jdbcSink, config())
      await run.put([keyed('last', 1, row(1, 'v1')), keyed('last', 1), keyed('last', 1, row(1, 'v2'))])
      await run.put([keyed('last', 2, row(2, 'v1')), keyed('last', 2, row(2, 'v2')), keyed('last', 1, row(1, 'v3'))])
      await run.put([keyed('last', 3, row(3, 'v1')), keyed('last', 3)])
      expect(await database.query('SELECT id, name FROM last ORDER BY id')).toEqual([
        { id: '1', name: 'v3' },
        { id: '2', name: 'v2' },
      ])
      expect(run.rejected).toEqual([])
    })

    it('deletes only the row whose key it is, when the column has another type than the record', async () => {
      await database.query('CREATE TABLE codes (id VARCHAR(20) PRIMARY KEY, name VARCHAR(20))')
      await database.query("INSERT INTO codes VALUES ('123', 'a'), ('0123', 'b'), ('00123', 'c')")
      await database.query('CREATE TABLE large_ids (id DECIMAL(30) PRIMARY KEY, name VARCHAR(20))')
      await database.query("INSERT INTO large_ids VALUES (1234567890123456781, 'a'), (1234567890123456782, 'b')")
      const ID = struct({ id: { type: 'string' } })
      await using run = await runSink(jdbcSink, config())
      const deleted = { schema: null, value: null }
      const large = { schema: ID, value: { id: '1234567890123456781' } }
      await run.put([keyed('codes', 123), { topic: 'large_ids', key: large, value: deleted }])
      expect(run.rejected).toEqual([])
      expect(await database.query('SELECT id FROM codes ORDER BY id')).toEqual([{ id: '00123' }, { id: '0123' }])
      expect(await database.query('SELECT name FROM large_ids')).toEqual([{ name: 'b' }])
    })

    it('finds the row of a change without a key by all its old values, and changes only one', async () => {
      const row = struct({
        name: TEXT,
        score: { type: 'float32', optional: true },
        data: { type: 'bytes', optional: true },
        doc: { ...TEXT, name: 'io.debezium.data.Json' },
        at: { type: 'int64', optional: true, name: 'io.debezium.time.MicroTimestamp' },
      })
      const full = { name: 'a', score: 0.1, data: Buffer.of(0x80), doc: '{"b":1, "a":[2]}', at: 1_000_001 }
      const empty = { name: null, score: null, data: null, doc: null, at: null }
      const event = (op: string, rows: object) => ({ topic: 'unkeyed', value: change(envelope(row), op, rows) })
      await using run = await runSink(jdbcSink, { 'connection.url': database.url, 'auto.create': 'true' })
      await run.put([
        ...[{ ...full, name: 'A' }, full, full, full, empty].map((after) => event('c', { after })),
        event('u', { before: full, after: { ...full, name: 'b' } }),
        event('d', { before: full }),
        event('d', { before: empty }),
      ])
      expect(run.rejected).toEqual([])
      const names = (await database.query('SELECT name FROM unkeyed')).map(({ name }) => String(name))
      expect(names.toSorted()).toEqual(['A', 'a', 'b'])
    })

    it('tells rows apart whose keys are bytes that are no text', async () => {
      const key = struct({ id: { type: 'bytes' } })
      const event = (id: number, former = id) => ({
        topic: 'binary_keys',
        key: { schema: key, value: { id: Buffer.of(1, id) } },
        value: change(envelope(key), 'u', { before: { id: Buffer.of(1, former) }, after: { id: Buffer.of(1, id) } }),
      })
      await using run = await runSink(jdbcSink, config({ 'auto.create': 'true' }))
      await run.put([event(0x80), event(0x81), event(0x82)])
      expect(await database.query('SELECT count(*) AS n FROM binary_keys')).toEqual([{ n: '3' }])
      // The key has changed from 82 to 83.
      await run.put([event(0x83, 0x82)])
      expect(await database.query('SELECT count(*) AS n FROM binary_keys')).toEqual([{ n: '3' }])
    })

    it('creates a table and adds a column, and stores every value exactly', async () => {
      const fields = {
        big: { type: 'int64' },
        amount: { type: 'bytes', name: DECIMAL, parameters: { scale: '4' } },
        day: { type: 'int32', name: DATE },
        at: { type: 'int64', name: TIMESTAMP },
        micros: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
        note: TEXT,
      } as const
      const value = {
        big: 9007199254740993n,
        amount: '12345678901234567890.1234',
        day: 19765,
        at: 1707732672123,
        micros: 1707732672123456,
        note: 'a "quoted" \\ {text}, \'with\'\nlines ✓ 🙂',
      }
      await using run = await runSink(jdbcSink, config({ 'auto.create': 'true', 'auto.evolve': 'true' }))
      await run.put([keyed('exact', 1, { schema: struct(fields), value })])
      await run.put([keyed('exact', 2, { schema: struct({ ...fields, more: TEXT }), value: { ...value, more: 'x' } })])
      expect(run.rejected).toEqual([])
      const [first] = await database.query('SELECT * FROM exact WHERE id = 1')
      expect(first).toMatchObject({
        id: '1',
        big: '9007199254740993',
        amount: value.amount,
        day: '2024-02-12',
        note: value.note,
      })
      expect(first?.['at']).toMatch(/^2024-02-12 10:11:12\.1230*$/)
      expect(first?.['micros']).toBe('2024-02-12 10:11:12.123456')
      expect(first).toHaveProperty('more', null)
    })

    it('gives the rows of a table the default of a column that it adds', async () => {
      await using run = await runSink(jdbcSink, config({ 'auto.create': 'true', 'auto.evolve': 'true' }))
      await run.put([keyed('defaults', 1, { schema: struct({ name: TEXT }), value: { name: 'a' } })])
      const fields = {
        name: TEXT,
        state: { type: 'string', default: "it's new" },
        count: { type: 'int32', default: 7 },
        price: { ...DECIMAL_2, default: '1.50' },
        day: { type: 'int32', name: DATE, default: 19765 },
        flag: { type: 'boolean', optional: true, default: true },
        data: { type: 'bytes', default: Buffer.from('ab') },
        note: TEXT,
      } as const
      const value = { name: 'b', state: 'x', count: 1, price: '2.00', day: 1, flag: null, data: Buffer.of(1) }
      await run.put([keyed('defaults', 2, { schema: struct(fields), value: { ...value, note: null } })])
      expect(run.rejected).toEqual([])
      const [first] = await database.query('SELECT * FROM defaults WHERE id = 1')
      expect(first).toMatchObject({ state: "it's new", count: '7', price: '1.50', day: '2024-02-12', note: null })
      expect(first?.['flag']).toMatch(/^(1|t)$/)
      expect(first?.['data']).toMatch(/^(ab|97,98|\\x6162)$/)
      // A table that the sink creates has the defaults too, so other clients can omit these columns.
      await run.put([keyed('with_defaults', 2, { schema: struct(fields), value: { ...value, note: null } })])
      await database.query("INSERT INTO with_defaults (id, name) VALUES (1, 'a')")
      expect(await database.query('SELECT * FROM with_defaults WHERE id = 1')).toEqual([first])
    })

    it('tells keys apart that differ in case, in accents or in spaces at the end', async () => {
      const key = struct({ code: { type: 'string' } })
      const record = (topic: string, code: string, name: string | null) => ({
        topic,
        key: { schema: key, value: { code } },
        value: name === null ? { schema: null, value: null } : { schema: struct({ name: TEXT }), value: { name } },
      })
      const codes = ['a', 'A', 'a ', 'á', 'a  ', 'b', ' a']
      await using run = await runSink(jdbcSink, config({ 'auto.create': 'true' }))
      await run.put(codes.map((code) => record('exact_keys', code, code)))
      expect(run.rejected).toEqual([])
      const stored = await database.query('SELECT code, name FROM exact_keys')
      expect(new Set(stored.map(({ code }) => code))).toEqual(new Set(codes))
      expect(stored.every(({ code, name }) => code === name)).toBe(true)

      await database.query(`CREATE TABLE loose_keys (code ${database.looseText} PRIMARY KEY, name VARCHAR(20))`)
      await run.put([record('loose_keys', 'a', 'first'), record('loose_keys', 'b', 'first')])
      await run.put([record('loose_keys', 'A', 'other'), record('loose_keys', 'b', 'second')])
      expect(run.rejected.map(({ error }) => error.message)).toEqual([
        expect.stringMatching(/The key differs from that of another row, but code treats both as equal/),
      ])
      await run.put([record('loose_keys', 'A', null), record('loose_keys', 'B', null)])
      await using updating = await runSink(jdbcSink, config({ 'insert.mode': 'update' }))
      await updating.put([record('loose_keys', 'A', 'other'), record('loose_keys', 'b', 'third')])
      expect(await database.query('SELECT code, name FROM loose_keys ORDER BY code')).toEqual([
        { code: 'a', name: 'first' },
        { code: 'b', name: 'third' },
      ])
    })

    it('overwrites no other row that has the same value in a second unique index', async () => {
      await database.query('CREATE TABLE two_indexes (id INTEGER PRIMARY KEY, email VARCHAR(20), name VARCHAR(20))')
      await database.query('CREATE UNIQUE INDEX only_email ON two_indexes (email)')
      const schema = struct({ email: TEXT, name: TEXT })
      const record = (id: number, email: string, name: string) =>
        keyed('two_indexes', id, { schema, value: { email, name } })
      await using run = await runSink(jdbcSink, config())
      await run.put([record(1, 'x', 'a'), record(2, 'y', 'a')])
      await run.put([record(1, 'x', 'b'), record(3, 'x', 'c'), record(2, 'y', 'b')])
      expect(run.rejected.map(({ error }) => error.message)).toEqual([
        expect.stringMatching(/only_email|two_indexes\.email/),
      ])
      expect(await database.query('SELECT id, name FROM two_indexes ORDER BY id')).toEqual([
        { id: '1', name: 'b' },
        { id: '2', name: 'b' },
      ])
    })

    it.each(['insert', 'upsert', 'update'])('leaves columns to the database that it computes: %s', async (mode) => {
      const table = `computed_${mode}`
      await database.query(
        `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, a INTEGER, twice INTEGER GENERATED ALWAYS AS (a * 2) STORED)`,
      )
      await database.query(`INSERT INTO ${table} (id, a) VALUES (2, 5)`)
      const schema = struct({ twice: INT32, a: INT32 })
      await using run = await runSink(jdbcSink, config({ 'insert.mode': mode }))
      const id = mode === 'insert' ? 1 : 2
      await run.put([keyed(table, id, { schema, value: { a: 10, twice: 0 } })])
      expect(run.rejected).toEqual([])
      expect(await database.query(`SELECT a, twice FROM ${table} WHERE id = ${id}`)).toEqual([{ a: '10', twice: '20' }])
    })

    it('finds a column that somebody has added to the table since', async () => {
      await database.query('CREATE TABLE grown (id INTEGER PRIMARY KEY, name VARCHAR(20))')
      await using run = await runSink(jdbcSink, config())
      await run.put([keyed('grown', 1, row(1, 'a'))])
      await database.query('ALTER TABLE grown ADD COLUMN note VARCHAR(20)')
      const value = { schema: struct({ name: TEXT, note: TEXT }), value: { name: 'b', note: 'new' } }
      await run.put([keyed('grown', 2, value)])
      expect(run.rejected).toEqual([])
      expect(await database.query('SELECT note FROM grown ORDER BY id')).toEqual([{ note: null }, { note: 'new' }])
    })

    it('stores the same day and converts times, whatever the time zone of the database is', async () => {
      await database.query(
        `CREATE TABLE zoned (id INTEGER PRIMARY KEY, day DATE, at ${database.timestamp}, iso ${database.timestamp})`,
      )
      const schema = struct({ day: { type: 'int32', name: DATE }, at: { type: 'int64', name: TIMESTAMP }, iso: TEXT })
      await using run = await runSink(jdbcSink, config({ 'db.timezone': 'America/New_York' }))
      const value = { day: 19765, at: Date.UTC(2024, 1, 12, 3), iso: '2024-07-01T12:00:00Z' }
      await run.put([keyed('zoned', 1, { schema, value })])
      const [found] = await database.query('SELECT day, at, iso FROM zoned')
      expect(found?.['day']).toBe('2024-02-12')
      expect(found?.['at']).toMatch(/^2024-02-11 22:00:00/)
      expect(found?.['iso']).toMatch(/^2024-07-01 08:00:00/)
    })

    it('rejects only the records that the database refuses', async () => {
      await database.query(
        `CREATE TABLE strict (id INTEGER PRIMARY KEY, name VARCHAR(20) NOT NULL CHECK (name <> 'bad'))`,
      )
      await using run = await runSink(jdbcSink, config())
      const records = Array.from({ length: 50 }, (_, at) =>
        keyed('strict', at, row(at, at === 17 ? null : at === 40 ? 'bad' : `n${at}`)),
      )
      await run.put([...records, { topic: 'strict', value: row(99, 'without a key') }])
      expect(run.rejected.map(({ record }) => record.offset)).toEqual([50, 17, 40])
      expect(await database.query('SELECT count(*) AS n FROM strict')).toEqual([{ n: '48' }])
    })

    it('stores nothing of a batch when it must not leave out a record', async () => {
      await database.query('CREATE TABLE once (id INTEGER NOT NULL, name VARCHAR(20) NOT NULL)')
      const given = config({ 'insert.mode': 'insert', 'pk.mode': 'none', 'delete.enabled': 'false', 'batch.size': '2' })
      await using run = await runSink(strictSink, given)
      const records = ['a', 'b', 'c', null].map((name, id) => ({ topic: 'once', value: row(id, name) }))
      await expect(run.put(records)).rejects.toThrow(/null/i)
      expect(await database.query('SELECT id FROM once ORDER BY id')).toEqual([{ id: '0' }, { id: '1' }])
      expect(await run.close()).toEqual([{ topic: 'once', partition: 0, offset: 2 }])
    })

    it('stores and rejects each record once when the dead letter queue does not answer for a while', async () => {
      await database.query('CREATE TABLE repeated (id INTEGER NOT NULL, name VARCHAR(20))')
      const rejected: unknown[] = []
      let failures = 3
      const failingSink = rejecting(async ({ value: { value } }) => {
        const { name } = value as { readonly name: string }
        if (name === 'd' && failures-- > 0)
          throw Object.assign(new Error('no answer within 2 min'), { retriable: true })
        rejected.push(name)
      })
      const given = config({ 'insert.mode': 'insert', 'pk.mode': 'none', 'delete.enabled': 'false', 'batch.size': '2' })
      await using run = await runSink(failingSink, given)
      const ids = { a: 1, b: 2, c: null, d: null }
      // The last two records do not fit the table, and form a separate batch.
      const values = Object.entries(ids).map(([name, id]) => ({ schema: null, value: { id, name } }))
      await run.put(values.map((value) => ({ topic: 'repeated', value })))
      expect(await database.query('SELECT id FROM repeated ORDER BY id')).toEqual([{ id: '1' }, { id: '2' }])
      expect(rejected).toEqual(['c', 'd'])
    })

    it('follows the change events of Debezium', async () => {
      await database.query('CREATE TABLE orders (id INTEGER PRIMARY KEY, doc VARCHAR(100) NOT NULL, state VARCHAR(20))')
      const schema = envelope(struct({ id: INT32, doc: TEXT, state: TEXT }))
      const topic = 'shop.public.orders'
      await using run = await runSink(jdbcSink, config({ 'table.name.format': '${source.table}' }))
      const after = (id: number, doc: string, state: string) => ({ after: { id, doc, state } })
      await run.put([1, 2, 3, 4].map((id) => keyed(topic, id, change(schema, 'r', after(id, `doc ${id}`, 'new')))))
      const unavailable = '__debezium_unavailable_value'
      await run.put([
        // This update omits the unchanged large value, which the table must keep.
        keyed(topic, 1, change(schema, 'u', after(1, unavailable, 'paid'))),
        keyed(topic, 2, change(schema, 'u', after(2, 'new doc', 'paid'))),
        keyed(topic, 2, change(schema, 'u', after(2, unavailable, 'sent'))),
        // A deletion is followed by a tombstone.
        keyed(topic, 3, change(schema, 'd', { before: { id: 3, doc: 'doc 3', state: 'new' } })),
        keyed(topic, 3),
        // Compaction has removed the delete event before this tombstone.
        keyed(topic, 6, change(schema, 'c', after(6, 'doc 6', 'new'))),
        keyed(topic, 6),
        // The key has changed from 4 to 5.
        keyed(
          topic,
          5,
          change(schema, 'u', { before: { id: 4, doc: 'doc 4', state: 'new' }, ...after(5, 'doc 5', 'moved') }),
        ),
      ])
      expect(await database.query('SELECT id, doc, state FROM orders ORDER BY id')).toEqual([
        { id: '1', doc: 'doc 1', state: 'paid' },
        { id: '2', doc: 'new doc', state: 'sent' },
        { id: '5', doc: 'doc 5', state: 'moved' },
      ])
      expect(run.rejected).toEqual([])
    })

    it('empties a table when it was truncated, and keeps what came later', async () => {
      await database.query('CREATE TABLE emptied (id INTEGER PRIMARY KEY, name VARCHAR(20))')
      const schema = envelope(ROW)
      const event = (id: number) => keyed('emptied', id, change(schema, 'c', { after: { id, name: 'x' } }))
      await using run = await runSink(jdbcSink, config({ 'truncate.enabled': 'true' }))
      await run.put([event(1)])
      await run.put([event(2), { topic: 'emptied', value: change(schema, 't', {}) }, event(3)])
      expect(await database.query('SELECT id FROM emptied')).toEqual([{ id: '3' }])
    })

    it('stores plain JSON in a table that exists, and says what it needs to create one', async () => {
      await database.query(
        `CREATE TABLE plain (id INTEGER PRIMARY KEY, flag INTEGER, word VARCHAR(20), data VARCHAR(100), at ${database.timestamp})`,
      )
      const data = { n: [1, 2n ** 60n] }
      const record = (topic: string) => ({
        topic,
        key: { schema: null, value: { id: 1 } },
        value: { schema: null, value: { flag: true, word: true, data, at: '2024-02-12T10:11:12.123Z' } },
      })
      await using run = await runSink(jdbcSink, config({ 'auto.create': 'true' }))
      await run.put([record('plain')])
      const [found] = await database.query('SELECT * FROM plain')
      expect(found).toMatchObject({ id: '1', flag: '1', word: 'true', data: '{"n":[1,1152921504606846976]}' })
      expect(found?.['at']).toMatch(/^2024-02-12 10:11:12\.123/)
      await expect(run.put([record('missing')])).rejects.toThrow(/Create the table .* or use a converter with schemas/)
    })

    it('leaves large values alone in whatever form an event says that it does not have them', async () => {
      await database.query(
        'CREATE TABLE large (id INTEGER PRIMARY KEY, amount VARCHAR(40), list VARCHAR(200), day DATE)',
      )
      const marker = Buffer.from('__debezium_unavailable_value')
      const decimal = struct({ scale: INT32, value: { type: 'bytes' } }, 'io.debezium.data.VariableScaleDecimal')
      const schema = struct({
        amount: decimal,
        list: { type: 'array', values: INT32 },
        day: { type: 'string', name: 'io.debezium.time.IsoDate' },
      })
      const event = (value: object) => keyed('large', 1, { schema, value })
      await using run = await runSink(jdbcSink, config())
      await run.put([event({ amount: { scale: 2, value: Buffer.from([1, 0]) }, list: [1, 2], day: '2024-02-12Z' })])
      await run.put([event({ amount: { scale: 0, value: marker }, list: [...marker], day: '2024-02-13Z' })])
      expect(await database.query('SELECT amount, list, day FROM large')).toEqual([
        { amount: '2.56', list: '[1,2]', day: '2024-02-13' },
      ])
    })

    it('stores the chosen fields under the Kafka coordinates of their record', async () => {
      const given = { 'pk.mode': 'kafka', 'delete.enabled': 'false', 'fields.whitelist': 'name', 'auto.create': 'true' }
      await using run = await runSink(jdbcSink, config(given))
      const record = { topic: 'placed', partition: 1, offset: 7, value: row(1, 'a') }
      await run.put([record])
      await run.put([record])
      expect(await database.query('SELECT * FROM placed')).toEqual([
        { __connect_topic: 'placed', __connect_partition: '1', __connect_offset: '7', name: 'a' },
      ])
    })

    it('updates only rows that exist in the mode "update"', async () => {
      await database.query('CREATE TABLE updated (a INTEGER, b VARCHAR(20), name VARCHAR(20), PRIMARY KEY (a, b))')
      await database.query(`INSERT INTO updated VALUES (1, 'x', 'old'), (2, 'x', 'old')`)
      const schema = struct({ a: INT32, b: TEXT, name: TEXT })
      const record = (a: number, name: string) => ({ topic: 'updated', value: { schema, value: { a, b: 'x', name } } })
      const given = {
        'insert.mode': 'update',
        'pk.mode': 'record_value',
        'pk.fields': 'a,b',
        'delete.enabled': 'false',
      }
      await using run = await runSink(jdbcSink, config(given))
      await run.put([record(1, 'new'), record(3, 'new')])
      expect(await database.query('SELECT a, name FROM updated ORDER BY a')).toEqual([
        { a: '1', name: 'new' },
        { a: '2', name: 'old' },
      ])
    })

    it('ends without an error when tasks write the same rows in opposite order', async () => {
      await database.query('CREATE TABLE shared (id INTEGER PRIMARY KEY, name VARCHAR(20))')
      await using first = await runSink(jdbcSink, config({ 'batch.size': '40' }))
      await using second = await runSink(jdbcSink, config({ 'batch.size': '40' }))
      const ids = Array.from({ length: 200 }, (_, id) => id)
      for (let round = 0; round < 5; round++) {
        const records = (name: string) => ids.map((id) => keyed('shared', id, row(id, `${name}${round}`)))
        await Promise.all([first.put(records('a')), second.put(records('b').toReversed())])
      }
      const rows = await database.query('SELECT name, count(*) AS n FROM shared GROUP BY name')
      expect(rows.every(({ name }) => name === 'a4' || name === 'b4')).toBe(true)
      expect(rows.reduce((sum, { n }) => sum + Number(n), 0)).toBe(200)
    })
  })
}

const rejecting = (reject: SinkContext<never>['reject']): typeof jdbcSink => sinkWith({ reject })

/** A sink whose task fails on a rejected record, as it does without errors.tolerance=all. */
const strictSink = rejecting((_record, error) => Promise.reject(error))
