import { fixedStruct, type Row, struct, topicName } from '@millrace/cdc'
import { OPTIONAL_STRING, type Schema, type SourcePosition, type SourceRecord, STRING } from '@millrace/connect'
import type { MySqlConfig } from '../config.ts'
import type { Path } from '../statements/alter-table.ts'
import type { Statement } from '../statements/statement.ts'
import { isGeometry, parseType } from '../tables/sql-type.ts'
import { quotedName } from '../tables/catalog.ts'
import { type ColumnShape, type TableShape, TEXT } from '../tables/shape.ts'
import type { BinlogCoordinates } from '../tables/schema-history.ts'
import type { TableVersions } from '../tables/versions.ts'
import { type ConnectorName, SOURCES } from './source-info.ts'

const INT32: Schema = Object.freeze({ type: 'int32' })
const OPTIONAL_INT32: Schema = Object.freeze({ type: 'int32', optional: true })
const OPTIONAL_BOOLEAN: Schema = Object.freeze({ type: 'boolean', optional: true })
const TEXTS: Schema = Object.freeze({ type: 'array', optional: true, values: STRING })

const COLUMN = fixedStruct('io.debezium.connector.schema.Column', {
  name: STRING,
  jdbcType: INT32,
  nativeType: OPTIONAL_INT32,
  typeName: STRING,
  typeExpression: OPTIONAL_STRING,
  charsetName: OPTIONAL_STRING,
  length: OPTIONAL_INT32,
  scale: OPTIONAL_INT32,
  position: INT32,
  optional: OPTIONAL_BOOLEAN,
  autoIncremented: OPTIONAL_BOOLEAN,
  generated: OPTIONAL_BOOLEAN,
  comment: OPTIONAL_STRING,
  defaultValueExpression: OPTIONAL_STRING,
  enumValues: TEXTS,
})

const TABLE = struct(
  'io.debezium.connector.schema.Table',
  [
    { name: 'defaultCharsetName', schema: OPTIONAL_STRING },
    { name: 'primaryKeyColumnNames', schema: TEXTS },
    { name: 'columns', schema: Object.freeze({ type: 'array', values: COLUMN }) },
    { name: 'comment', schema: OPTIONAL_STRING },
  ],
  { version: 1, optional: true },
)

const CHANGE = fixedStruct('io.debezium.connector.schema.Change', {
  type: STRING,
  id: STRING,
  table: TABLE,
})

/** The state of a table after a DDL statement. */
interface TableChange {
  readonly type: 'CREATE' | 'ALTER' | 'DROP'
  readonly path: Path
  /** The table's new structure, or null if it no longer exists. */
  readonly shape: TableShape | null
  readonly charset: string | null
}

export interface SchemaChange {
  /** The database name, or empty if the statement belongs to no database. */
  readonly database: string
  readonly sql: string
  /** The affected table, or null if the statement changes no table. */
  readonly table: TableChange | null
}

export interface SchemaDeps {
  readonly connector: ConnectorName
  readonly config: MySqlConfig
  readonly versions: TableVersions
  readonly includes: (path: Path) => boolean
  /** Returns a table's default character set. */
  readonly charsetOf: (path: Path) => Promise<string>
}

const OF_DATABASE =
  /^\s*(?:create|alter|drop)\s+(?:database|schema)\s+(?:if\s+(?:not\s+)?exists\s+)?(?:`((?:[^`]|``)+)`|([\w$]+))/i

/** Builds the records of the schema change topic, for `include.schema.changes`. */
export class SchemaChanges {
  private readonly deps: SchemaDeps
  private readonly topic: string
  private readonly key: Schema
  private readonly value: Schema

  constructor(deps: SchemaDeps) {
    const { connector, config } = deps
    this.deps = deps
    this.topic = topicName(config['topic.prefix'])
    const name = `io.debezium.connector.${connector}`
    this.key = fixedStruct(`${name}.SchemaChangeKey`, { databaseName: STRING })
    this.value = fixedStruct(`${name}.SchemaChangeValue`, {
      source: SOURCES[connector],
      ts_ms: Object.freeze({ type: 'int64' }),
      databaseName: OPTIONAL_STRING,
      schemaName: OPTIONAL_STRING,
      ddl: OPTIONAL_STRING,
      tableChanges: Object.freeze({ type: 'array', values: CHANGE }),
    })
  }

  /**
   * Returns the schema changes of a binlog statement, one for each table. `coordinates` is the position after the
   * statement.
   */
  async of(sql: string, statement: Statement | null, coordinates: BinlogCoordinates): Promise<readonly SchemaChange[]> {
    if (statement === null || statement.kind === 'drop database') {
      const [, quoted, plain] = OF_DATABASE.exec(sql) ?? []
      const database = quoted?.replaceAll('``', '`') ?? plain
      return database === undefined ? [] : [{ database, sql, table: null }]
    }
    const changes = changedTables(sql, statement).filter(({ path }) => this.deps.includes(path))
    return Promise.all(changes.map((change) => this.describeTable(change, coordinates)))
  }

  private async describeTable(
    { type, path, sql }: ChangedTable,
    coordinates: BinlogCoordinates,
  ): Promise<SchemaChange> {
    const { versions, charsetOf } = this.deps
    const isGone = type === 'DROP'
    const shape = isGone ? null : await versions.last(path, coordinates)
    const charset = isGone ? null : await charsetOf(path)
    return { database: path[0], sql, table: { type, path, shape, charset } }
  }

  record({ database, sql, table }: SchemaChange, source: Row, position: SourcePosition): SourceRecord {
    const value = {
      source,
      ts_ms: source['ts_ms'],
      databaseName: database,
      schemaName: null,
      ddl: sql,
      tableChanges: table === null ? [] : [toChangeStruct(table)],
    }
    return {
      topic: this.topic,
      partition: 0,
      key: { schema: this.key, value: { databaseName: database } },
      value: { schema: this.value, value },
      ...position,
    }
  }
}

interface ChangedTable extends Pick<TableChange, 'type' | 'path'> {
  readonly sql: string
}

function changedTables(sql: string, statement: Statement): readonly ChangedTable[] {
  switch (statement.kind) {
    case 'create':
      return [{ type: 'CREATE', path: statement.table, sql }]
    case 'alter':
      return [{ type: 'ALTER', path: statement.to, sql }]
    case 'drop':
      return statement.tables.map((path) => ({ type: 'DROP', path, sql: `DROP TABLE ${quotedName(path)}` }))
    case 'rename':
      if (statement.pairs.length === 1) return statement.pairs.map(([, path]) => ({ type: 'ALTER', path, sql }))
      return statement.pairs.map(([old, path]) => {
        const names = `${quotedName(old)} TO ${quotedName(path)}`
        return { type: 'ALTER', path, sql: `RENAME TABLE ${names}` }
      })
    default:
      return []
  }
}

function toChangeStruct({ type, path, shape, charset }: TableChange): Row {
  const id = path.map((name) => `"${name}"`).join('.')
  return { type, id, table: shape === null ? null : toTableStruct(shape, charset) }
}

function toTableStruct(shape: TableShape, charset: string | null): Row {
  return {
    defaultCharsetName: charset,
    primaryKeyColumnNames: shape.key,
    columns: shape.columns.map((column, at) => toColumnStruct(column, at + 1, charset)),
    comment: null,
  }
}

/** The constants of `java.sql.Types`. */
const JDBC: Readonly<Record<string, number>> = {
  tinyint: -6,
  smallint: 5,
  mediumint: 4,
  int: 4,
  bigint: -5,
  float: 6,
  double: 8,
  decimal: 3,
  bit: -7,
  year: 4,
  date: 91,
  time: 92,
  datetime: 93,
  timestamp: 2014,
  char: 1,
  varchar: 12,
  tinytext: 12,
  text: 12,
  mediumtext: 12,
  longtext: 12,
  binary: -2,
  varbinary: -3,
  tinyblob: 2004,
  blob: 2004,
  mediumblob: 2004,
  longblob: 2004,
  enum: 1,
  set: 1,
}
const OTHER = 1111

function toColumnStruct(column: ColumnShape, position: number, charset: string | null): Row {
  const type = parseType(column.type)
  const { name, sizes, labels } = type
  const typeName = baseTypeName(column.type)
  const lengthOfLabels = name === 'enum' ? 1 : name === 'set' ? Math.max(0, labels.length * 2 - 1) : null
  return {
    name: column.name,
    jdbcType: isGeometry(type) ? OTHER : (JDBC[name] ?? OTHER),
    nativeType: null,
    typeName,
    typeExpression: typeName,
    charsetName: TEXT.test(name) ? (column.charset ?? charset) : null,
    length: sizes[0] ?? lengthOfLabels,
    scale: sizes[1] ?? null,
    position,
    optional: column.isOptional,
    autoIncremented: column.isNumbered === true,
    generated: column.isNumbered === true,
    comment: null,
    defaultValueExpression: name === 'bit' ? formatBits(column.default) : column.default,
    enumValues: labels.length === 0 ? null : labels.map((label) => `'${label.replaceAll("'", "''")}'`),
  }
}

/** Returns the type name as written, without its parenthesized arguments. */
function baseTypeName(type: string): string {
  const [word = ''] = /^[^(]+/.exec(type) ?? []
  const signs = type.includes('(') ? (/\)([^)]*)$/.exec(type)?.[1] ?? '') : ''
  return `${word}${signs}`.trim().toUpperCase()
}

/** Formats a BIT value as binary digits. A `ColumnShape` stores such a value as `latin1` bytes. */
function formatBits(text: string | null): string | null {
  return text === null ? null : BigInt(`0x${Buffer.from(text, 'latin1').toString('hex') || '0'}`).toString(2)
}
