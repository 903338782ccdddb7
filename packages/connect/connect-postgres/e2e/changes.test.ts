// Tests the records for rows and changes: types, before images, large values, and schema changes.
import type { SourceRecord } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { commitUntil, createDatabase, type Database, startServer, streaming } from './databases.ts'

const BOX: unknown = expect.objectContaining({ extensions: new Map([['type', 'box']]) })

/** Each column type, with a sample value and Debezium's default representation of it. */
const VALUES: readonly (readonly [type: string, value: string, expected: unknown])[] = [
  ['smallint', '-32768', -32_768],
  ['bigint', '42', 42],
  ['bigint', '9223372036854775807', 9_223_372_036_854_775_807n],
  ['numeric(10, 2)', '12.5', '12.50'],
  ['numeric(38, 10)', '-9999999999999999999999999999.9999999999', '-9999999999999999999999999999.9999999999'],
  ['numeric', '3.14159', { scale: 5, value: Buffer.from([4, 203, 47]) }],
  ['real', '0.1', 0.1],
  ['double precision', 'NaN', NaN],
  ['double precision', '-Infinity', -Infinity],
  ['money', '-1234.56', '-1234.56'],
  ['boolean', 't', true],
  ['char(5)', 'ab', 'ab   '],
  ['text', 'tab\tline\nback\\slash 🎉', 'tab\tline\nback\\slash 🎉'],
  ['text', '\\N', '\\N'],
  ['bytea', '\\x00ff10', Buffer.from([0, 255, 16])],
  ['bit', '1', true],
  ['bit(10)', '1000000001', Buffer.from([1, 2])],
  ['uuid', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'],
  ['json', '{"b": 1,  "a": 1.0}', '{"b": 1,  "a": 1.0}'],
  ['hstore', 'a=>1, b=>NULL, "c\\"d"=>"e, f"', '{"a":"1","b":null,"c\\"d":"e, f"}'],
  ['mood', 'very happy', 'very happy'],
  ['positive', '7', 7],
  ['pair', '(1,"a b")', '(1,"a b")'],
  ['inet', '192.168.0.1/24', '192.168.0.1/24'],
  ['int4range', '[1,5]', '[1,6)'],
  ['date', '2024-02-29', 19_782],
  ['time', '12:34:56.789012', 45_296_789_012],
  ['time(3)', '12:34:56.789', 45_296_789],
  ['timetz', '12:34:56.5+02', '10:34:56.5Z'],
  ['timestamp', '2024-02-29 12:34:56.789012', 1_709_210_096_789_012],
  ['timestamp(3)', '1969-12-31 23:59:59.999', -1],
  ['timestamp', 'infinity', 9_223_372_036_854_775_807n],
  ['timestamptz', '2024-02-29 12:34:56.7+02', '2024-02-29T10:34:56.700000Z'],
  ['timestamptz', '0044-03-15 12:00+00 BC', '-0043-03-15T12:00:00.000000Z'],
  ['interval', '1 year 2 months 3 days 04:05:06.789', 'P1Y2M3DT4H5M6.789S'],
  ['integer[]', '{1,NULL,3}', [1, null, 3]],
  ['text[]', '{a,"b, \\"c\\"",NULL,"NULL",""}', ['a', 'b, "c"', null, 'NULL', '']],
  ['numeric(10, 2)[]', '{1.5,-2}', ['1.50', '-2.00']],
  ['mood[]', '{ok,"very happy"}', ['ok', 'very happy']],
  ['box[]', '{(1,1),(0,0);(3,3),(2,2)}', [BOX, BOX]],
  ['int2vector', '1 2', '1 2'],
]

const TYPES = `
  CREATE EXTENSION hstore;
  CREATE TYPE mood AS ENUM ('sad', 'ok', 'very happy');
  CREATE DOMAIN positive AS integer CHECK (VALUE > 0);
  CREATE TYPE pair AS (a integer, b text);`

const keyOf = ({ key }: SourceRecord): unknown => key?.value

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

const create = (statements: string): Promise<Database> => createDatabase(server, statements)

it.skipIf(!HAS_SERVERS)('records have every type without rounding, from the snapshot as from the log', async () => {
  const columns = VALUES.map(([type], at) => `c${at} ${type}`).join(', ')
  await using database = await create(`${TYPES}; CREATE TABLE types (id integer PRIMARY KEY, ${columns})`)
  const { sql, read } = database
  const placeholders = VALUES.map((_, at) => `$${at + 1}`).join(', ')
  const values = VALUES.map(([, value]) => value)
  await sql.query(`INSERT INTO types VALUES (1, ${placeholders})`, values)
  await sql.query('INSERT INTO types VALUES (2)')
  await using run = await read()
  const [snapshot, empty] = await run.take(2)
  await sql.query(`INSERT INTO types VALUES (3, ${placeholders})`, values)
  const [logged] = await run.take(1)
  const expected = Object.fromEntries(VALUES.map(([, , value], at) => [`c${at}`, value]))
  for (const [record, id] of [
    [snapshot, 1],
    [logged, 3],
  ] as const) {
    const row = changeOf(record as SourceRecord)[1]
    for (const [name, value] of Object.entries({ id, ...expected })) expect([name, row?.[name]]).toEqual([name, value])
  }
  expect(Object.values(changeOf(empty as SourceRecord)[1] ?? {})).toEqual([2, ...VALUES.map(() => null)])
  expect(snapshot?.value.schema).toEqual(logged?.value.schema)
})

it.skipIf(!HAS_SERVERS)(
  'records have the old row as the replica identity says, and never a marker where the log has the value',
  async () => {
    await using database = await create(`
    CREATE TABLE short (id integer PRIMARY KEY, name text NOT NULL, body text);
    CREATE TABLE whole (id integer PRIMARY KEY, name text NOT NULL, body text);
    ALTER TABLE short ALTER body SET STORAGE EXTERNAL;
    ALTER TABLE whole ALTER body SET STORAGE EXTERNAL`)
    const { sql, read } = database
    const marker = '__debezium_unavailable_value'
    await using run = await read({
      'replica.identity.autoset.values': 'public.whole:FULL',
      'unavailable.value.placeholder': marker,
    })
    await streaming(run)
    const body = 'x'.repeat(20_000)
    for (const table of ['short', 'whole']) {
      await sql.query(`INSERT INTO ${table} VALUES (1, 'a', $1)`, [body])
      await sql.query(`UPDATE ${table} SET name = 'b'`)
      await sql.query(`UPDATE ${table} SET id = 2`)
      await sql.query(`DELETE FROM ${table}`)
    }
    const records = await run.take(14)
    const rows = records.map(({ value }) => value.value as { before: unknown; after: unknown } | null)
    expect(rows.slice(0, 7)).toMatchObject([
      { before: null, after: { id: 1, name: 'a', body } },
      { before: null, after: { id: 1, name: 'b', body: marker } },
      { before: { id: 1, name: '', body: null }, after: null },
      null,
      { before: null, after: { id: 2, name: 'b', body: marker } },
      { before: { id: 2, name: '', body: null }, after: null },
      null,
    ] as object[])
    const full = { name: 'b', body }
    expect(rows.slice(7)).toMatchObject([
      { before: null, after: { id: 1, name: 'a', body } },
      { before: { id: 1, name: 'a', body }, after: { id: 1, ...full } },
      { before: { id: 1, ...full }, after: null },
      null,
      { before: null, after: { id: 2, ...full } },
      { before: { id: 2, ...full }, after: null },
      null,
    ] as object[])
    expect(records.map(keyOf)).toEqual([1, 1, 1, 1, 2, 2, 2, 1, 1, 1, 1, 2, 2, 2].map((id) => ({ id })))
  },
)

it.skipIf(!HAS_SERVERS)('records follow a table that changes its shape within a transaction', async () => {
  await using database = await create('CREATE TABLE evolving (id integer PRIMARY KEY, a text)')
  const { sql, read } = database
  await using run = await read()
  await streaming(run)
  await sql.query(`
    BEGIN;
    INSERT INTO evolving VALUES (1, 'first');
    ALTER TABLE evolving ADD COLUMN b integer NOT NULL DEFAULT 7;
    INSERT INTO evolving VALUES (2, 'second', 8);
    ALTER TABLE evolving RENAME a TO c;
    ALTER TABLE evolving ALTER b TYPE numeric(5, 1);
    INSERT INTO evolving VALUES (3, 'third', 9.5);
    COMMIT;
    ALTER TABLE evolving DROP b;
    INSERT INTO evolving VALUES (4, 'fourth')`)
  expect((await run.take(4)).map((record) => changeOf(record)[1])).toEqual([
    { id: 1, a: 'first' },
    { id: 2, a: 'second', b: 8 },
    { id: 3, c: 'third', b: '9.5' },
    { id: 4, c: 'fourth' },
  ])
})

it.skipIf(!HAS_SERVERS)('records report truncations, logical messages and transactions when enabled', async () => {
  await using database = await create('CREATE TABLE items (id integer PRIMARY KEY); CREATE TABLE others (id integer)')
  const { sql, read } = database
  const asked = { 'skipped.operations': 'none', 'provide.transaction.metadata': 'true' }
  await using run = await read({ ...asked, 'message.prefix.include.list': 'app.*' })
  await streaming(run)
  await sql.query(`
    BEGIN;
    INSERT INTO items VALUES (1);
    TRUNCATE items, others;
    SELECT pg_logical_emit_message(true, 'app', 'hello'), pg_logical_emit_message(true, 'other', 'unseen');
    COMMIT`)
  const records = await run.take(6)
  expect(records.map(({ topic }) => topic)).toEqual([
    't.transaction',
    't.public.items',
    't.public.items',
    't.public.others',
    't.message',
    't.transaction',
  ])
  expect(records.map(({ value }) => (value.value as { op?: string }).op)).toEqual([
    undefined,
    'c',
    't',
    't',
    'm',
    undefined,
  ])
  expect(records.map(({ endsTransaction }) => endsTransaction === true)).toEqual([
    false,
    false,
    false,
    false,
    false,
    true,
  ])
  expect(records[4]?.value.value).toMatchObject({ message: { prefix: 'app', content: Buffer.from('hello') } })
  expect(records[5]?.value.value).toMatchObject({ status: 'END', event_count: 4 })
})

it.skipIf(!HAS_SERVERS)(
  'records are those of the chosen tables, columns and rows, in the order of the tables in their list',
  async () => {
    await using database = await create(`
    CREATE SCHEMA shop; CREATE TABLE shop.orders (id integer PRIMARY KEY, secret text, total integer);
    CREATE TABLE shop.hidden (id integer PRIMARY KEY); CREATE TABLE empty (id integer PRIMARY KEY);
    CREATE TABLE days (id integer, day date, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
    CREATE TABLE days_2024 PARTITION OF days FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
    INSERT INTO shop.orders VALUES (1, 'a', 10), (2, 'b', 20); INSERT INTO shop.hidden VALUES (1);
    INSERT INTO days VALUES (3, '2024-05-05')`)
    const { sql, read } = database
    await using run = await read({
      'publication.autocreate.mode': 'filtered',
      'publish.via.partition.root': 'true',
      'table.include.list': 'shop.orders,public.days,public.empty',
      'column.exclude.list': '(.*).secret',
      'snapshot.select.statement.overrides': 'shop.orders',
      'snapshot.select.statement.overrides.shop.orders': 'SELECT * FROM shop.orders WHERE total > 10',
    })
    const snapshot = await run.take(2)
    await sql.query("INSERT INTO shop.hidden VALUES (2); INSERT INTO shop.orders VALUES (4, 'c', 30)")
    await sql.query("INSERT INTO days VALUES (5, '2024-06-06')")
    const records = [...snapshot, ...(await run.take(2))]
    expect(records.map(({ topic }) => topic)).toEqual([
      't.shop.orders',
      't.public.days',
      't.shop.orders',
      't.public.days',
    ])
    expect(idsOf(records)).toEqual([2, 3, 4, 5])
    const marks = records.map(({ value }) => (value.value as { source: { snapshot: string } }).source.snapshot)
    expect(marks).toEqual(['first', 'last', 'false', 'false'])
    expect(changeOf(records[2] as SourceRecord)[1]).toEqual({ id: 4, total: 30 })
  },
)

it.skipIf(!HAS_SERVERS)(
  'records before an unconvertible change are written, and in warn mode also those after it',
  async () => {
    await using database = await create('CREATE TABLE prices (id integer PRIMARY KEY, price numeric(5, 2))')
    const { sql, read } = database
    const first = await read()
    await commitUntil(first, () => first.offsets.length > 0)
    await sql.query("INSERT INTO prices VALUES (1, 1), (2, 'NaN'), (3, 3)")
    expect(idsOf(await first.take(1))).toEqual([1])
    await expect(first.take(1)).rejects.toThrow('NaN does not fit into a Decimal. Set decimal.handling.mode')
    await first.stop().catch(() => undefined)
    await using second = await read({ 'event.processing.failure.handling.mode': 'warn' }, { offsets: first.offsets })
    expect(idsOf(await second.take(1))).toEqual([3])
  },
)
