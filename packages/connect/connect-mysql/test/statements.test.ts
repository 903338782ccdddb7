import { describe, expect, it } from 'vitest'
import { applyAlter, createdShape, newPath } from '../src/statements/alter-table.ts'
import { rowEffect } from '../src/statements/changed-values.ts'
import { computeEffects } from '../src/statements/effects.ts'
import { changedTable, temporaryTables } from '../src/statements/row-statement.ts'
import { type AlterStatement, readStatement, type Statement, withLowercaseNames } from '../src/statements/statement.ts'
import { parseType } from '../src/tables/sql-type.ts'
import type { TableShape } from '../src/tables/shape.ts'

/** Evaluates conditional comments as MySQL 9 does. */
const runsComment = (version: number, isMariaDbOnly: boolean): boolean => !isMariaDbOnly && version <= 90704
const read = (sql: string): Statement | null => readStatement(sql, 'shop', runsComment)

function created(sql: string): TableShape | null {
  const statement = read(sql)
  return statement?.kind === 'create' ? createdShape(statement.parts, statement.charset) : null
}

function altered(shape: TableShape | null, sql: string): TableShape | null {
  const statement = read(sql)
  return statement?.kind === 'alter' && shape !== null ? applyAlter(shape, statement.clauses) : null
}

const column = (name: string, type: string, more: object = {}) => ({
  name,
  type,
  charset: 'latin1',
  isOptional: true,
  default: null,
  ...more,
})

it.each([
  ['TRUNCATE orders', { kind: 'truncate', table: ['shop', 'orders'] }],
  ['truncate table `other`.`a``b`', { kind: 'truncate', table: ['other', 'a`b'] }],
  [
    '/* by ann */ DROP TABLE IF EXISTS a, b.c /* generated */',
    {
      kind: 'drop',
      tables: [
        ['shop', 'a'],
        ['b', 'c'],
      ],
    },
  ],
  [
    'RENAME TABLE a TO b, c.d TO e.f',
    {
      kind: 'rename',
      pairs: [
        [
          ['shop', 'a'],
          ['shop', 'b'],
        ],
        [
          ['c', 'd'],
          ['e', 'f'],
        ],
      ],
    },
  ],
  ['CREATE TABLE a LIKE b', { kind: 'create', table: ['shop', 'a'], like: ['shop', 'b'], parts: [], charset: null }],
  ['SET STATEMENT max_statement_time=0 FOR ALTER TABLE a FORCE', { kind: 'alter', table: ['shop', 'a'] }],
  ['DROP DATABASE IF EXISTS `other`', { kind: 'drop database', database: 'other' }],
  ['CREATE UNIQUE INDEX i ON a (b)', { kind: 'alter', table: ['shop', 'a'], clauses: [] }],
])('reads %s', (sql, expected) => {
  expect(read(sql)).toMatchObject(expected)
})

it.each([
  'FLUSH TABLES',
  "INSERT INTO log VALUES ('DROP TABLE orders')",
  'CREATE VIEW v AS SELECT 1',
  'CREATE USER ann',
  "ALTER USER ann IDENTIFIED BY 'x'",
  'CREATE DATABASE other',
  'XA START 1',
  '# only a comment: alter',
  '',
])('ignores %s', (sql) => {
  expect(read(sql)).toBeNull()
})

it('knows the columns that a statement creates', () => {
  const shape = created(`CREATE TABLE IF NOT EXISTS t (
    id INT UNSIGNED AUTO_INCREMENT, -- the key, of course
    \`the name\` VARCHAR(20) CHARACTER SET utf8mb4 NOT NULL DEFAULT 'it''s' COMMENT 'a, b',
    price DECIMAL(10, 2) DEFAULT -1.50, kind ENUM('a','b,c') DEFAULT 'a',
    at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP,
    total INT GENERATED ALWAYS AS (price * (1 + 2)) STORED, /*!80000 late INT DEFAULT (1 + 1), */
    PRIMARY KEY (id), KEY (price), CONSTRAINT c CHECK (price > 0)
  ) ENGINE=InnoDB DEFAULT CHARSET=latin1`)
  expect(shape).toEqual({
    columns: [
      column('id', 'INT unsigned', { isOptional: false, isNumbered: true }),
      column('the name', 'VARCHAR(20)', { charset: 'utf8mb4', isOptional: false, default: "it's" }),
      column('price', 'DECIMAL(10,2)', { default: '-1.50' }),
      column('kind', "ENUM('a','b,c')", { default: 'a' }),
      column('at', 'TIMESTAMP', { isOptional: false, default: 'CURRENT_TIMESTAMP' }),
      column('total', 'INT'),
      column('late', 'INT'),
    ],
    key: ['id'],
    hasPrimaryKey: true,
  })
})

it.each([
  ['LONG', 'mediumtext', 'latin1'],
  ['LONG CHARACTER SET utf8mb4 NOT NULL', 'mediumtext', 'utf8mb4'],
  ['LONG VARCHAR', 'mediumtext', 'latin1'],
  ['TEXT CHAR SET utf8mb4', 'text', 'utf8mb4'],
  ['long varbinary', 'mediumblob', 'latin1'],
  ['LONG CHAR VARYING', 'mediumtext', 'latin1'],
  ['DOUBLE PRECISION UNSIGNED', 'double', 'latin1'],
  ['CHARACTER VARYING(5)', 'varchar', 'latin1'],
  ['NATIONAL CHARACTER(5)', 'char', 'utf8mb3'],
  ['NATIONAL CHAR VARYING(5)', 'varchar', 'utf8mb3'],
  ['NVARCHAR(5)', 'varchar', 'utf8mb3'],
])('knows the type %s', (text, type, charset) => {
  const [first, second] = created(`CREATE TABLE t (a ${text}, b INT) CHARSET latin1`)?.columns ?? []
  expect([parseType(first?.type ?? '').name, first?.charset]).toEqual([type, charset])
  expect(second?.name).toBe('b')
})

describe('a table that is altered', () => {
  const before = created('CREATE TABLE t (id INT PRIMARY KEY, a TEXT, b INT NOT NULL) CHARSET latin1')
  const names = (shape: TableShape | null) => shape?.columns.map(({ name, type }) => `${name} ${type}`)

  it.each([
    ['ADD COLUMN c INT AFTER id, ADD d INT FIRST', ['d INT', 'id INT', 'c INT', 'a TEXT', 'b INT'], ['id']],
    ['ADD (c INT, d BIGINT UNSIGNED)', ['id INT', 'a TEXT', 'b INT', 'c INT', 'd BIGINT unsigned'], ['id']],
    ['ADD COLUMN IF NOT EXISTS a INT, ADD IF NOT EXISTS c INT', ['id INT', 'a TEXT', 'b INT', 'c INT'], ['id']],
    ['CHANGE A other VARCHAR(5) FIRST', ['other VARCHAR(5)', 'id INT', 'b INT'], ['id']],
    ['MODIFY COLUMN id BIGINT AFTER b', ['a TEXT', 'b INT', 'id BIGINT'], ['id']],
    ['RENAME COLUMN id TO number, DROP a', ['number INT', 'b INT'], ['number']],
    ['DROP PRIMARY KEY, ADD UNIQUE KEY u (b)', ['id INT', 'a TEXT', 'b INT'], ['b']],
    ['DROP PRIMARY KEY, ADD PRIMARY KEY (b, id)', ['id INT', 'a TEXT', 'b INT'], ['b', 'id']],
    ['CHANGE a b INT, CHANGE b a INT NOT NULL', ['id INT', 'b INT', 'a INT'], ['id']],
    ['RENAME COLUMN a TO id, RENAME COLUMN id TO a', ['a INT', 'id TEXT', 'b INT'], ['a']],
    ['CHANGE a c INT, ADD a BIGINT AFTER c, MODIFY b INT FIRST', ['b INT', 'id INT', 'c INT', 'a BIGINT'], ['id']],
    ['RENAME COLUMN IF EXISTS a TO c, RENAME COLUMN IF EXISTS x TO y', ['id INT', 'c TEXT', 'b INT'], ['id']],
    ['ADD period INT, ADD CONSTRAINT CHECK (b > 0)', ['id INT', 'a TEXT', 'b INT', 'period INT'], ['id']],
    ['ADD IF NOT EXISTS (a INT, c INT, INDEX (c))', ['id INT', 'a TEXT', 'b INT', 'c INT'], ['id']],
    ['ADD c INT, ADD d INT, MODIFY c TEXT', ['id INT', 'a TEXT', 'b INT', 'd INT', 'c TEXT'], ['id']],
    ['DROP a, ADD a INT FIRST', ['a INT', 'id INT', 'b INT'], ['id']],
    ['ADD INDEX (b), DROP INDEX i, ENGINE=InnoDB, ALGORITHM=INPLACE', ['id INT', 'a TEXT', 'b INT'], ['id']],
  ])('by %s', (clauses, columns, key) => {
    const after = altered(before, `ALTER TABLE t ${clauses}`)
    expect(names(after)).toEqual(columns)
    expect(after?.key).toEqual(key)
  })

  it.each([
    ['uuid()', null],
    ['CURRENT_USER', null],
    ["_utf8mb4'x'", 'x'],
  ])('does not mistake a word for the value of DEFAULT %s', (written, value) => {
    const after = altered(before, `ALTER TABLE t ADD c varchar(40) DEFAULT ${written}`)
    expect(after?.columns.at(-1)?.default).toBe(value)
  })

  it('has new defaults', () => {
    const after = altered(before, "ALTER TABLE t ALTER b SET DEFAULT 5, ALTER COLUMN a SET DEFAULT 'x'")
    expect(after?.columns.map((altered) => altered.default)).toEqual([null, 'x', '5'])
  })

  it.each([
    ['MODIFY a TEXT', 'utf8mb4'],
    ['MODIFY a TEXT CHARACTER SET latin2', 'latin2'],
    ['CONVERT TO CHARACTER SET greek', 'greek'],
    ['CHARSET greek', 'latin1'],
    ['CHARSET greek, MODIFY a TEXT', 'greek'],
    ['COLLATE = greek_bin, DROP a, ADD a TEXT', 'greek'],
    ['RENAME COLUMN a TO c', 'latin1'],
  ])('has the right character sets after %s', (clauses, charset) => {
    const after = altered(before && { ...before, charset: 'utf8mb4' }, `ALTER TABLE t ${clauses}`)
    expect(after?.columns.find(({ type }) => type === 'TEXT')?.charset).toBe(charset)
  })

  it('can get a new name', () => {
    const statement = read('ALTER TABLE t ADD c INT, RENAME TO archive.old')
    expect(statement?.kind === 'alter' && newPath(statement.table, statement.clauses)).toEqual(['archive', 'old'])
  })
})

it.each([
  ['ALTER TABLE Orders RENAME Other.Old', { table: ['shop', 'orders'], to: ['other', 'old'] }],
  ['CREATE TABLE Orders LIKE Old', { table: ['shop', 'orders'], like: ['shop', 'old'] }],
  [
    'RENAME TABLE A TO B',
    {
      pairs: [
        [
          ['shop', 'a'],
          ['shop', 'b'],
        ],
      ],
    },
  ],
  [
    'DROP TABLE A, B',
    {
      tables: [
        ['shop', 'a'],
        ['shop', 'b'],
      ],
    },
  ],
  ['DROP DATABASE Other', { database: 'other' }],
  ['TRUNCATE Orders', { table: ['shop', 'orders'] }],
])('reads %s on a server with lowercase table names', (sql, expected) => {
  expect(withLowercaseNames(readStatement(sql, 'Shop', runsComment) as Statement)).toMatchObject(expected)
})

it.each([
  ['insert low_priority into orders values (1)', ['shop', 'orders']],
  ['/* by ann */ REPLACE `other`.`a` SET b = 1', ['other', 'a']],
  ['UPDATE orders AS o SET a = 1', ['shop', 'orders']],
  ['UPDATE orders, items SET a = 1', 'unknown'],
  ['DELETE FROM orders WHERE id = 1', ['shop', 'orders']],
  ['DELETE orders FROM orders JOIN items', 'unknown'],
  ["LOAD DATA INFILE 'x' INTO TABLE `orders` (a, b)", ['shop', 'orders']],
  ['CREATE TABLE copied (id INT) SELECT * FROM orders', ['shop', 'copied']],
  ['CREATE TABLE orders (id INT, a INT AS (id + 1))', null],
  ['WITH a AS (SELECT 1) UPDATE orders SET a = 1', 'unknown'],
  ['SAVEPOINT `one`', null],
  ["XA END X'31',X'',1", null],
])('finds the table whose rows are changed by %s', (sql, expected) => {
  expect(changedTable(sql, 'shop', runsComment)).toEqual(expected)
})

it('knows temporary tables', () => {
  const create = 'CREATE TEMPORARY TABLE IF NOT EXISTS report (id INT)'
  expect(temporaryTables(create, 'shop', runsComment)).toEqual({ created: [['shop', 'report']], dropped: [] })
  const drop = 'DROP /*!40005 TEMPORARY */ TABLE IF EXISTS `a`,`b`'
  expect(temporaryTables(drop, 'shop', runsComment).dropped).toHaveLength(2)
})

it.each([
  ['ALTER TABLE t ALGORITHM=INPLACE, LOCK=NONE, DROP PARTITION a, b', 'reduced shop.t'],
  ['ALTER TABLE t ALGORITHM=DEFAULT, TRUNCATE PARTITION ALL', 'reduced shop.t'],
  ['ALTER TABLE t LOCK=DEFAULT, IMPORT TABLESPACE', 'refilled shop.t'],
  ['ALTER TABLE old.t LOCK=DEFAULT, EXCHANGE PARTITION a WITH TABLE u', 'refilled old.t, refilled shop.u'],
  ['ALTER TABLE t CONVERT TABLE old.u TO PARTITION a VALUES IN (1)', 'refilled shop.t, gone old.u'],
  ['ALTER ONLINE IGNORE TABLE t ADD UNIQUE (a)', 'refilled shop.t'],
  ['ALTER TABLE t ALGORITHM=INPLACE, ADD PARTITION (PARTITION a VALUES IN (1))', 'altered shop.t'],
  ["ALTER TABLE t ADD `table` int COMMENT 'TABLE', DROP `partition`", 'altered shop.t'],
])('knows what happens to the rows in %s', (sql, expected) => {
  const effects = computeEffects(read(sql) as Statement, () => [])
  expect(effects.map(({ kind, path }) => `${kind} ${path.join('.')}`).join(', ')).toBe(expected)
})

it.each([
  ['ADD n int, ADD m text DEFAULT NULL, DROP price', null, null],
  ['MODIFY id integer(11) NOT NULL', null, null],
  ['RENAME COLUMN name TO title', 'altered', 'altered'],
  ['MODIFY id bigint, MODIFY at datetime(6), MODIFY name text', null, null],
  ['MODIFY id decimal(10), MODIFY price decimal(12,4), MODIFY name varchar(10)', null, null],
  ['MODIFY id bigint unsigned', null, 'rekeyed'],
  ['MODIFY id decimal(9)', null, 'rekeyed'],
  ['MODIFY price decimal(9,4)', null, 'altered'],
  ["MODIFY state enum('new', 'paid', 'sent')", null, null],
  ["MODIFY state enum('new', 'sent')", null, 'altered'],
  ['MODIFY state varchar(2)', null, 'altered'],
  ['MODIFY name varchar(3)', null, 'altered'],
  ['MODIFY price decimal(9,2) NOT NULL', null, 'altered'],
  ['ADD n char(36) DEFAULT (uuid())', 'altered', 'altered'],
  ['ADD n int NOT NULL', 'altered', 'altered'],
  ['CHANGE price total decimal(9,1)', 'altered', 'altered'],
  ['MODIFY at date', 'altered', 'altered'],
  ['MODIFY at timestamp', 'altered', 'altered'],
  ['MODIFY name int', 'altered', 'altered'],
  ['MODIFY name char(9)', 'altered', 'altered'],
  ['ADD dropped int', 'altered', 'altered'],
  ['RENAME COLUMN name TO dropped', 'altered', 'altered'],
  ['DROP name, ADD name varchar(9)', 'altered', 'altered'],
  ['DROP PRIMARY KEY, ADD PRIMARY KEY (id, at)', 'rekeyed', 'rekeyed'],
  ['DROP PRIMARY KEY, ADD PRIMARY KEY (id)', null, null],
  ['MODIFY id varchar(36) NOT NULL', 'rekeyed', 'rekeyed'],
  ['MODIFY id bigint NOT NULL AUTO_INCREMENT', null, null],
  ['REORGANIZE PARTITION a, b INTO (PARTITION a VALUES IN (1))', 'missed', 'missed'],
  ['REORGANIZE PARTITION a INTO (PARTITION a VALUES LESS THAN (9))', null, null],
])('knows whether %s changes rows, in strict and in lenient sessions', (clauses, strict, lenient) => {
  const before = created(
    'CREATE TABLE t (id int PRIMARY KEY, price decimal(9,2), at datetime, name varchar(9), state enum("new", "paid"))',
  )
  const history = [altered(before, 'ALTER TABLE t ADD dropped int'), before] as readonly TableShape[]
  const statement = read(`ALTER TABLE t ${clauses}`) as AlterStatement
  expect(rowEffect(history, statement)).toBe(strict)
  expect(rowEffect(history, { ...statement, isLenient: true })).toBe(lenient)
})
