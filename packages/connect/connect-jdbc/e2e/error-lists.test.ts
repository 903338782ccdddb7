// The sink skips a record only after an error that is listed as a record's fault. Each entry of those lists is provoked
// here on a real database, or has its source beside it.
import { DatabaseSync } from 'node:sqlite'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import * as mysql from '../src/database/mysql-errors.ts'
import * as postgres from '../src/database/postgres-errors.ts'
import * as sqlite from '../src/database/sqlite-errors.ts'
import { openServer } from './servers.ts'

/** The columns of a new table `t`, and statements of which the last one fails. */
type Fault = readonly [columns: string, ...statements: string[]]

const insert = (type: string, value: string): Fault => [`a ${type}`, `INSERT INTO t VALUES (${value})`]
const remove = (type: string, condition: string): Fault => [`a ${type}`, `DELETE FROM t WHERE a ${condition}`]
const add = (column: string): Fault => ['a INT', 'INSERT INTO t VALUES (1)', `ALTER TABLE t ADD COLUMN ${column}`]
const many = (count: number, item: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => item(at)).join()
const tooMany = (max: number): Fault => [many(max, (at) => `c${at} BOOLEAN`), 'ALTER TABLE t ADD COLUMN a INT']
const CHECKED_VIEW: Fault = [
  'a INT',
  'CREATE VIEW v AS SELECT a FROM t WHERE a > 0 WITH CHECK OPTION',
  'INSERT INTO v VALUES (0)',
]

/** The fields of the three drivers' errors. */
type DriverError = Error & Record<'sqlState' | 'code' | 'file', string> & Record<'errno' | 'errcode', number>

/** Returns the error of each fault that the database has. */
async function provoke(query: (sql: string) => unknown, faults: readonly Fault[]): Promise<DriverError[]> {
  const errors: DriverError[] = []
  const run = async (statements: readonly string[]): Promise<void> => {
    for (const sql of statements) await query(sql)
  }
  for (const [columns, ...statements] of faults) {
    const setup = ['DROP VIEW IF EXISTS v', 'DROP TABLE IF EXISTS t', `CREATE TABLE t (${columns})`, ...statements]
    const last = setup.pop() as string
    const isSupported = await run(setup).then(
      () => true,
      () => false,
    )
    if (isSupported) await run([last]).catch((error: unknown) => errors.push(error as DriverError))
  }
  return errors
}

const missing = <Entry>(entries: Iterable<Entry>, isSeen: (entry: Entry) => boolean): Entry[] =>
  [...entries].filter((entry) => !isSeen(entry))

describe.skipIf(!HAS_SERVERS)('each listed fault of a record', () => {
  it('comes from MySQL or MariaDB', async () => {
    const LATIN = 'VARCHAR(9) CHARACTER SET latin1'
    const LIST = "JSON, INDEX ((CAST(a -> '$' AS CHAR(200) ARRAY)))"
    const signal = (state: string): Fault => [
      'a INT',
      `CREATE TRIGGER s BEFORE INSERT ON t FOR EACH ROW SIGNAL SQLSTATE '${state}'`,
      'INSERT INTO t VALUES (1)',
    ]
    const common: readonly Fault[] = [
      insert('TINYINT', '1000'),
      insert('INT NOT NULL', 'NULL'),
      CHECKED_VIEW,
      ['a INT NOT NULL, b INT', 'INSERT INTO t (b) VALUES (1)'],
      ['a INT NOT NULL, b INT', 'CREATE VIEW v AS SELECT b FROM t', 'INSERT INTO v VALUES (1)'],
      insert("ENUM('a')", "'b'"),
      insert('LONGTEXT', "REPEAT('x', 2e9)"),
      insert('INT', "'x'"),
      insert('DATE', "STR_TO_DATE('x', '%Y')"),
      ['a DATE', "SELECT 1 FROM t WHERE a = 'x'"],
      remove(LATIN, "= '😀'"),
      remove(LATIN, "IN ('😀', 'b')"),
      remove(LATIN, "IN ('😀', 'b', 'c')"),
      insert('TEXT', "_utf8mb4 x'ff'"),
      insert('INT CHECK (a > 0)', '0'),
      signal('02000'),
      signal('45000'),
      add(`${'b'.repeat(65)} INT`),
      add('A INT'),
      add('`b ` INT'),
      add("b INT DEFAULT 'x'"),
      add("b TEXT DEFAULT 'x'"),
      add('b VARCHAR(70000)'),
      add('b VARCHAR(16383) CHARACTER SET utf8mb4'),
      add('b DECIMAL(65,40)'),
      add('b DECIMAL(66)'),
      [many(1017, (at) => `c${at} BOOLEAN`), `ALTER TABLE t ADD (${many(4000, (at) => `d${at} BOOLEAN`)})`],
    ]
    const own = {
      mysql: [
        insert('GEOMETRY', "ST_GeomFromText('POINT(0 0)', 9999999)"),
        insert('POINT SRID 4326', 'POINT(0, 0)'),
        remove('VARCHAR(9)', "= x'ff'"),
        [
          `a ${LATIN}`,
          "CREATE PROCEDURE p() BEGIN PREPARE s FROM 'INSERT INTO t VALUES (?)'; SET @a = '😀'; EXECUTE s USING @a; END",
          'CALL p()',
        ],
        insert("JSON, INDEX ((CAST(a ->> '$' AS DECIMAL(4,1))))", "'1.25'"),
        insert('VARCHAR(9), INDEX ((CAST(a AS UNSIGNED)))', "'1x'"),
        insert("JSON, INDEX ((CAST(a -> '$' AS UNSIGNED ARRAY)))", `'[${many(70_000, String)}]'`),
        insert(LIST, `'[${many(400, (at) => `"${String(at).padEnd(200, 'x')}"`)}]'`),
      ],
      mariadb: [remove('INET6', '= 1'), insert(LATIN, "CONVERT('😀' USING latin1)")],
    } satisfies Record<string, readonly Fault[]>
    const errors: DriverError[] = []
    for (const name of ['mysql', 'mariadb'] as const) {
      await using database = await openServer(name)
      errors.push(...(await provoke(database.query, [...common, ...own[name]])))
    }
    expect(
      errors
        .filter((error) => mysql.classifyError(error) !== 'refused')
        .map(({ errno, message }) => `${errno} ${message}`),
    ).toEqual([])
    expect(missing(mysql.RECORD_STATES, (state) => errors.some(({ sqlState }) => sqlState.startsWith(state)))).toEqual(
      [],
    )
    expect(missing(mysql.RECORD_ERRORS, (number) => errors.some(({ errno }) => errno === number))).toEqual([])
  })

  it('comes from PostgreSQL', async () => {
    await using database = await openServer('postgres')
    await database.query('CREATE EXTENSION hstore; CREATE EXTENSION ltree')
    const block = (body: string): Fault => ['a INT', `DO $$DECLARE n INT; BEGIN ${body}; END$$`]
    const errors = await provoke(database.query, [
      ['a INT UNIQUE', 'INSERT INTO t VALUES (1), (1) ON CONFLICT (a) DO UPDATE SET a = 1'],
      insert('INT', "'x'"),
      insert('INT NOT NULL', 'NULL'),
      CHECKED_VIEW,
      insert('TEXT UNIQUE', "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1000) n)"),
      tooMany(1600),
      block("RAISE 'no'"),
      block('SELECT a INTO STRICT n FROM t'),
      block('ASSERT false'),
      add('a INT'),
      insert('TSVECTOR', "'a:x'"),
      insert('TSQUERY', "'a &'"),
      insert('JSONPATH', "'$..'"),
      insert('HSTORE', "'a'"),
      insert('LTREE', "'a..b'"),
    ])
    expect(errors.filter((error) => postgres.classifyError(error) !== 'refused').map(String)).toEqual([])
    expect(missing(postgres.RECORD_STATES, (state) => errors.some(({ code }) => code.startsWith(state)))).toEqual([])
    // The test server lacks PostGIS. It reports invalid geometries as XX000, in postgis/lwgeom_inout.c and
    // libpgcommon/lwgeom_pg.c of https://github.com/postgis/postgis.
    expect(missing(postgres.VALUE_PARSERS, (name) => errors.some(({ file }) => file.startsWith(name)))).toEqual([
      'lwgeom',
    ])
  })

  it('comes from SQLite', async () => {
    using database = new DatabaseSync(':memory:')
    const errors = await provoke(
      (sql) => database.exec(sql),
      [
        insert('BLOB', 'zeroblob(2e9)'),
        insert('INT NOT NULL', 'NULL'),
        insert('INTEGER PRIMARY KEY', "'x'"),
        insert("TEXT CHECK (a ->> 'id')", "'x'"),
        insert('INT CHECK (abs(a))', '-9223372036854775808'),
        add('A INT'),
        tooMany(2000),
        add('b INT NOT NULL'),
      ],
    )
    expect(errors.filter((error) => sqlite.classifyError(error) !== 'refused').map(String)).toEqual([])
    const codes = Object.keys(sqlite.FAULTS)
      .map(Number)
      .filter((code) => sqlite.FAULTS[code] === 'refused')
    expect(missing(codes, (code) => errors.some(({ errcode }) => (errcode & 0xff) === code))).toEqual([])
    expect(missing(sqlite.RECORD_MESSAGES, (start) => errors.some(({ message }) => message.startsWith(start)))).toEqual(
      [],
    )
  })
})
