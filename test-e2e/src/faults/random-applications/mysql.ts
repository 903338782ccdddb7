import type { TestServer } from '@millrace/test-servers'
import { connect, connectionSettings, type Row, queryOnce } from '../../harness/databases/connection.ts'
import {
  type Dialect,
  type Draw,
  documentKind,
  hexOf,
  pick,
  type Table,
  type ValueKind,
  type World,
} from './dialect.ts'

const WORDS = ["'plain'", "''", "'tab\\t, line\\n and \\\\ back'", "'é€😀'", "'NULL'", "'it''s \"quoted\"'", "'{a,b}'"]

function kind(sql: string, literal: ValueKind['literal'], more: Partial<ValueKind> = {}): ValueKind {
  return { sql, literal, expected: (column) => `CAST(${column} AS char)`, actual: String, ...more }
}

const day = (draw: Draw): string =>
  `${pick(draw, [1000, 1600, 1969, 1970, 2024, 9999])}-${pick(draw, ['01-01', '02-28', '12-31'])}`
const time = (draw: Draw): string => pick(draw, ['00:00:00', '23:59:59', '12:30:00'])

const KINDS: readonly ValueKind[] = [
  kind('integer', (draw) => String(draw(2 ** 32) - 2 ** 31), { isKey: true, wider: 'bigint' }),
  kind('smallint unsigned', (draw) => String(draw(65_536)), { wider: 'bigint unsigned' }),
  kind('tinyint', (draw) => String(draw(256) - 128), { wider: 'mediumint' }),
  kind('mediumint', (draw) => String(draw(2 ** 24) - 2 ** 23), { wider: 'integer' }),
  kind('bigint', (draw) => pick(draw, ['9223372036854775807', '-9223372036854775807', '7', '9007199254740993'])),
  kind('bigint unsigned', (draw) => pick(draw, ['18446744073709551615', '0', '9007199254740993'])),
  kind('text', (draw) => pick(draw, WORDS)),
  kind('varchar(30)', (draw) => pick(draw, WORDS)),
  kind('varchar(300) CHARACTER SET latin1', (draw) => pick(draw, ["'é'", "'plain'", "''"])),
  kind('char(12)', (draw) => pick(draw, ["'é€😀'", "'plain'", "''"]), { wider: 'varchar(30)' }),
  kind('float', (draw) => pick(draw, ['1.5', '-0.25', '1000.5']), { wider: 'double' }),
  kind('double', (draw) => pick(draw, ['0.1', '1234567.89', '1e300', '-2.5']), {
    normal: (digits) => String(Number(digits)),
  }),
  kind('decimal(12,4)', (draw) => pick(draw, ['0.0000', '-0.0001', '99999999.9999', '12.5000']), {
    wider: 'decimal(20,6)',
  }),
  kind('decimal(20,6)', (draw) => pick(draw, ['0.000001', '-99999999999999.999999'])),
  kind('varbinary(20)', (draw) => pick(draw, ["''", "x'00ff5c'", "x'41'"]), {
    expected: (column) => `lower(hex(${column}))`,
    actual: hexOf,
  }),
  kind('date', (draw) => `'${day(draw)}'`, {
    expected: (column) => `CAST(datediff(${column}, '1970-01-01') AS char)`,
    isKey: true,
    wider: 'datetime',
  }),
  kind('datetime', (draw) => `'${day(draw)} ${time(draw)}'`, {
    expected: (column) => `CAST(timestampdiff(SECOND, '1970-01-01', ${column}) * 1000 AS char)`,
    wider: 'datetime(6)',
  }),
  kind('datetime(6)', (draw) => `'${day(draw)} ${time(draw)}.000001'`, {
    expected: (column) => `CAST(timestampdiff(MICROSECOND, '1970-01-01', ${column}) AS char)`,
  }),
  kind('timestamp', (draw) => `'${pick(draw, [1971, 2024, 2037])}-06-01 ${time(draw)}'`, {
    expected: (column) => `date_format(${column}, '%Y-%m-%dT%H:%i:%sZ')`,
  }),
  kind('time', (draw) => pick(draw, ["'-838:59:59'", "'00:00:01'", "'23:59:59'"]), {
    expected: (column) => `CAST(time_to_sec(${column}) * 1000000 AS char)`,
  }),
  kind("enum('sad','so; so','happy')", (draw) => pick(draw, ["'sad'", "'so; so'", "'happy'"])),
  kind("enum('happy','sad')", (draw) => pick(draw, ["'sad'", "'happy'"])),
  kind("set('a','b','c')", (draw) => pick(draw, ["''", "'a,c'", "'b'"])),
]

const DIALECT: Dialect = {
  kinds: KINDS,
  document: documentKind('longtext', (column) => `sha2(${column}, 256)`),
  sourceHabits: [{}, { 'snapshot.locking.mode': 'none' }],
  dataDirectory: '@@datadir',
  logsCascades: false,
  hasTransactionalDdl: false,
  upsert: (_, set) => `ON DUPLICATE KEY UPDATE ${set}`,
  changeType: (table, { name, kind: { sql }, isNullable }) =>
    `ALTER TABLE ${table} MODIFY ${name} ${sql} ${isNullable ? 'NULL' : 'NOT NULL'}`,
  changeNull: (table, { name, kind: { sql }, isNullable }, draw) => {
    const others = table.columns.filter((existing) => existing.name !== name)
    return `ALTER TABLE ${table.name} MODIFY ${name} ${sql} ${isNullable ? 'NULL' : 'NOT NULL'}${drawColumnPosition(others, draw)}`
  },
  emptyWithNewKey: (table, key) => [
    `DELETE FROM ${table}`,
    `ALTER TABLE ${table} DROP PRIMARY KEY, ADD PRIMARY KEY (${key.join(', ')})`,
  ],
  swap: (table, one, other) => [
    `ALTER TABLE ${table} RENAME COLUMN ${one} TO ${other}, RENAME COLUMN ${other} TO ${one}`,
  ],
  widen: (table, { name, isNullable }, type) =>
    `ALTER TABLE ${table} MODIFY ${name} ${type} ${isNullable ? 'NULL' : 'NOT NULL'}`,
  createLike: (copy, table) => `CREATE TABLE ${copy} LIKE ${table}`,
  lock: (tables) => `LOCK TABLES ${tables.map((tableName) => `${tableName} WRITE`).join(', ')}`,
  mirror,
  cutOver: (table, copy) => [`RENAME TABLE ${table} TO _${table}_old, ${copy} TO ${table}`, `DROP TABLE _${table}_old`],
  columnPosition: ({ columns }, draw) => drawColumnPosition(columns, draw),
  logOldRows: () => [],
  sleep: (seconds) => `SLEEP(${seconds}) = 0`,
  runningQueries: 'SELECT info AS query FROM information_schema.processlist',
}

function drawColumnPosition(columns: readonly { readonly name: string }[], draw: Draw): string {
  return pick(draw, ['', ' FIRST', ...columns.map(({ name }) => ` AFTER ${name}`)])
}

function mirror({ name, columns, key }: Table, copy: string): readonly string[] {
  const names = ['id', 'epoch', ...columns.map((column) => column.name)]
  const write = `REPLACE INTO ${copy} (${names.join(', ')}) VALUES (${names.map((field) => `NEW.${field}`).join(', ')})`
  const remove = `DELETE FROM ${copy} WHERE ${key.map((field) => `${field} = OLD.${field}`).join(' AND ')}`
  return Object.entries({ INSERT: write, UPDATE: `BEGIN ${remove}; ${write}; END`, DELETE: remove }).map(
    ([event, body]) => `CREATE TRIGGER pt_osc_${name}_${event} AFTER ${event} ON ${name} FOR EACH ROW ${body}`,
  )
}

export type Flavour = 'mysql' | 'mariadb'

/** Draws global server settings that a connector must cope with. They do not survive a restart. */
export function drawServerSettings(flavour: Flavour, draw: Draw): string {
  const metadata = pick(draw, ["'FULL'", flavour === 'mysql' ? "'MINIMAL'" : "'NO_LOG'"])
  return `SET GLOBAL binlog_row_metadata = ${metadata}, GLOBAL net_write_timeout = ${pick(draw, [2, 60])}`
}

/**
 * SQL that delays one commit. The server waits for a semi-synchronous replica that does not exist, and falls back to
 * asynchronous replication after the timeout.
 */
const DELAY_COMMIT = `SET GLOBAL rpl_semi_sync_master_enabled = OFF;
  SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC, GLOBAL rpl_semi_sync_master_timeout = 4000;
  SET GLOBAL rpl_semi_sync_master_enabled = ON`
const SESSION =
  "SET sql_mode = '', time_zone = '+00:00', innodb_lock_wait_timeout = 2, lock_wait_timeout = 3, net_write_timeout = 600"

export async function openMysql(flavour: Flavour, server: TestServer, name: string): Promise<World> {
  const databases = { source: name, target: `${name}_target` }
  const run = async (text: string): Promise<readonly Row[]> => queryOnce(await connect(flavour, server), text)
  for (const database of Object.values(databases)) await run(`CREATE DATABASE ${database} CHARACTER SET utf8mb4`)
  const version = String((await run('SELECT version() AS version'))[0]?.['version'])
  const { HOST, PORT } = server.settings
  return {
    name,
    dialect: {
      ...DIALECT,
      // Skip the `text` type on MySQL, because MySQL accepts a default for a `text` column only in parentheses.
      kinds: KINDS.filter(({ sql }) => flavour === 'mariadb' || sql !== 'text'),
      logsCascades: flavour === 'mysql' && version.localeCompare('9.6', 'en', { numeric: true }) >= 0,
    },
    source: {
      'connector.class': flavour,
      ...connectionSettings(server),
      'database.include.list': name,
      'bigint.unsigned.handling.mode': 'precise',
      'snapshot.lock.timeout.ms': '500',
    },
    jdbcUrl: (to) => `jdbc:mysql://${HOST}:${PORT}/${databases[to]}`,
    schema: name,
    async connect(to) {
      const sql = await connect(flavour, server, databases[to])
      await sql.query(SESSION)
      return sql
    },
    async delayCommit() {
      if (flavour === 'mariadb') await run(DELAY_COMMIT)
    },
    async close() {
      for (const database of Object.values(databases)) await run(`DROP DATABASE ${database}`)
    },
  }
}
