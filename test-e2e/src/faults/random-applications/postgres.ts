import type { TestServer } from '@millrace/test-servers'
import { connect, connectionSettings, queryOnce } from '../../harness/databases/connection.ts'
import { type Dialect, type Draw, documentKind, hexOf, pick, type ValueKind, type World } from './dialect.ts'
import { persist } from './retry.ts'

const WORDS = ["'plain'", "''", "'tab\t, line\n and \\ back'", "'é€😀'", "'NULL'", "'it''s \"quoted\"'", "'{a,b}'"]

function kind(sql: string, literal: ValueKind['literal'], more: Partial<ValueKind> = {}): ValueKind {
  return { sql, literal, expected: (column) => `${column}::text`, actual: String, ...more }
}

const day = (draw: Draw): string =>
  `${pick(draw, [1, 1600, 1969, 1970, 2024, 9999]).toString().padStart(4, '0')}-${pick(draw, ['01-01', '02-28', '12-31'])}`
const time = (draw: Draw): string => pick(draw, ['00:00:00', '23:59:59.999999', '12:30:00.5'])
/** Returns a value so large that PostgreSQL leaves it out of the WAL when an update does not change it. */
const large = (draw: Draw): string => `'${Array.from({ length: 900 }, () => draw(2 ** 32).toString(36)).join('')}'`
const asJson = (column: string): string => `array_to_json(${column})::text`

const KINDS: readonly ValueKind[] = [
  kind('integer', (draw) => String(draw(2 ** 32) - 2 ** 31), { isKey: true, wider: 'bigint' }),
  kind('smallint', (draw) => String(draw(65_536) - 32_768), { wider: 'integer' }),
  kind('bigint', (draw) => pick(draw, ['9223372036854775807', '-9223372036854775807', '7', '9007199254740993'])),
  kind('text', (draw) => (draw(12) === 0 ? large(draw) : pick(draw, WORDS))),
  kind('varchar(30)', (draw) => pick(draw, WORDS), { isKey: true, wider: 'text' }),
  kind('boolean', (draw) => pick(draw, ['true', 'false'])),
  kind('real', (draw) => pick(draw, ['1.5', '-0.25', '1000.5']), { wider: 'double precision' }),
  kind('double precision', (draw) => pick(draw, ['0.1', '1234567.89', "'NaN'", "'Infinity'", '1e300', '-5e-324']), {
    normal: (digits) => String(Number(digits)),
  }),
  kind('numeric(12,4)', (draw) => pick(draw, ['0', '-0.0001', '99999999.9999', '12.5']), { wider: 'numeric(20,6)' }),
  kind('numeric(20,6)', (draw) => pick(draw, ['0.000001', '-99999999999999.999999'])),
  kind('bytea', (draw) => pick(draw, ["'\\x'", "'\\x00ff5c'", "'\\x41'"]), {
    expected: (column) => `encode(${column}, 'hex')`,
    actual: hexOf,
  }),
  kind('date', (draw) => `'${day(draw)}'`, {
    expected: (column) => `(${column} - date '1970-01-01')::text`,
    isKey: true,
    wider: 'timestamp',
  }),
  kind('timestamp', (draw) => `'${day(draw)} ${time(draw)}'`, {
    expected: (column) => `(extract(epoch from ${column}) * 1000000)::bigint::text`,
  }),
  kind('timestamp(3)', (draw) => `'${day(draw)} ${time(draw)}'`, {
    expected: (column) => `floor(extract(epoch from ${column}) * 1000)::bigint::text`,
    wider: 'timestamp',
  }),
  kind('timestamptz', (draw) => `'${day(draw)} ${time(draw)}+00'`, {
    expected: (column) => `to_char(${column} AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')`,
  }),
  kind('uuid', (draw) => `'00000000-0000-4000-8000-${String(draw(1e9)).padStart(12, '0')}'`),
  kind('jsonb', (draw) => pick(draw, [`'{"a": [1, null]}'`, `'"text"'`, `'null'`])),
  kind('mood', (draw) => pick(draw, ["'sad'", "'so, so'", "'happy'"])),
  kind('mood[]', (draw) => pick(draw, ["'{sad,happy}'", "'{}'", `'{"so, so",NULL}'`]), {
    expected: asJson,
    actual: (value) => JSON.stringify(value),
  }),
  kind('integer[]', (draw) => pick(draw, ["'{1,NULL,3}'", "'{}'", "'{-7}'"]), {
    expected: asJson,
    actual: (value) => `[${(value as (string | null)[]).map(String).join()}]`,
  }),
]

const DIALECT: Dialect = {
  kinds: KINDS,
  document: documentKind('text', (column) => `encode(sha256(convert_to(${column}, 'UTF8')), 'hex')`),
  sourceHabits: [{}],
  dataDirectory: "current_setting('data_directory')",
  logsCascades: true,
  hasTransactionalDdl: true,
  upsert: (key, set) => `ON CONFLICT (${key.join(', ')}) DO UPDATE SET ${set}`,
  changeType: (table, { name, kind: { sql } }, literal) =>
    `ALTER TABLE ${table} ALTER COLUMN ${name} DROP DEFAULT, ALTER COLUMN ${name} TYPE ${sql} USING ${literal}::${sql}`,
  changeNull: ({ name: table }, { name, isNullable }) =>
    `ALTER TABLE ${table} ALTER COLUMN ${name} ${isNullable ? 'DROP' : 'SET'} NOT NULL`,
  // Switch to the default replica identity first. With REPLICA IDENTITY FULL, the connector cannot tell from the WAL
  // which of a transaction's row changes still used the old primary key.
  emptyWithNewKey: (table, key) => [
    `ALTER TABLE ${table} REPLICA IDENTITY DEFAULT`,
    `DELETE FROM ${table}`,
    `ALTER TABLE ${table} DROP CONSTRAINT ${table}_pkey, ADD PRIMARY KEY (${key.join(', ')})`,
  ],
  swap: (table, one, other) =>
    [
      [one, 'swapped'],
      [other, one],
      ['swapped', other],
    ].map(([from, to]) => `ALTER TABLE ${table} RENAME COLUMN ${from} TO ${to}`),
  widen: (table, { name }, type) => `ALTER TABLE ${table} ALTER COLUMN ${name} TYPE ${type}`,
  createLike: (copy, table) => `CREATE TABLE ${copy} (LIKE ${table} INCLUDING ALL)`,
  lock: (tables) => `BEGIN; LOCK TABLE ${tables.join(', ')}`,
  mirror: () => [],
  cutOver: (table, copy) => [
    `DROP TABLE ${table}; ALTER TABLE ${copy} RENAME TO ${table}; ALTER INDEX ${copy}_pkey RENAME TO ${table}_pkey`,
  ],
  message: (content, type) => `SELECT pg_logical_emit_message(${type === 'transactional'}, '${type}', '${content}')`,
  columnPosition: () => '',
  logOldRows: (table) => [`ALTER TABLE ${table} REPLICA IDENTITY FULL`],
  sleep: (seconds) => `pg_sleep(${seconds}) IS NOT NULL`,
  runningQueries: "SELECT query FROM pg_stat_activity WHERE state = 'active' AND datname = current_database()",
}

export async function openPostgres(server: TestServer, name: string): Promise<World> {
  const databases = { source: name, target: `${name}_target` }
  for (const database of Object.values(databases)) {
    await run(server, `CREATE DATABASE ${database}`)
    await run(server, "CREATE TYPE mood AS ENUM ('sad', 'so, so', 'happy')", database)
  }
  const { HOST, PORT } = server.settings
  return {
    name,
    dialect: DIALECT,
    source: {
      'connector.class': 'postgres',
      'slot.name': name,
      ...connectionSettings(server),
      'database.dbname': name,
    },
    jdbcUrl: (to) => `jdbc:postgresql://${HOST}:${PORT}/${databases[to]}`,
    schema: 'public',
    async connect(to) {
      const sql = await connect('postgres', server, databases[to])
      await sql.query("SET lock_timeout = '2s'")
      return sql
    },
    delayCommit: async () => undefined,
    async close() {
      // Retry, because the slot stays in use until the deleted connector's task has stopped.
      const slots = `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = '${name}'`
      await persist(() => run(server, slots))
      for (const databaseName of Object.values(databases))
        await persist(() => run(server, `DROP DATABASE ${databaseName} WITH (FORCE)`))
    },
  }
}

async function run(server: TestServer, text: string, database?: string): Promise<void> {
  await queryOnce(await connect('postgres', server, database), text)
}
