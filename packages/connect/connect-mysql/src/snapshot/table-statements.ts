import type { SchemaChange } from '../changes/schema-changes.ts'
import type { Database } from '../server/connection.ts'
import { createdShape, type Path } from '../statements/alter-table.ts'
import { readStatement } from '../statements/statement.ts'
import { quotedName, type CurrentTable } from '../tables/catalog.ts'

/** The DDL that would recreate the tables, in Debezium's order: all existing tables are dropped first. */
export async function tableStatements(
  database: Database,
  tables: readonly CurrentTable[],
): Promise<readonly SchemaChange[]> {
  const paths = tables.map(({ path }) => path).toSorted((one, other) => (one.join('.') < other.join('.') ? -1 : 1))
  const changes: SchemaChange[] = [{ database: '', sql: await serverCharset(database), table: null }]
  for (const path of paths) {
    const table = { type: 'DROP', path, shape: null, charset: null } as const
    changes.push({ database: path[0], sql: `DROP TABLE IF EXISTS ${quotedName(path)}`, table })
  }
  for (const [name, own] of Map.groupBy(paths, ([first]) => first)) {
    const quoted = quotedName([name])
    for (const sql of [`DROP DATABASE IF EXISTS ${quoted}`, await showCreate(database, name), `USE ${quoted}`])
      changes.push({ database: name, sql, table: null })
    for (const path of own) changes.push(await showCreateTable(database, path))
  }
  return changes
}

async function serverCharset(database: Database): Promise<string> {
  const { charset, collation } = await database.one<{ readonly charset: string; readonly collation: string }>(
    'SELECT @@GLOBAL.character_set_server AS charset, @@GLOBAL.collation_server AS collation',
  )
  return `SET character_set_server=${charset}, collation_server=${collation}`
}

async function showCreate(database: Database, name: string): Promise<string> {
  const [row] = await database.rows<{ readonly charset: string; readonly collation: string }>(
    `SELECT DEFAULT_CHARACTER_SET_NAME AS charset, DEFAULT_COLLATION_NAME AS collation
     FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ?`,
    [name],
  )
  const charset = row === undefined ? '' : ` CHARSET ${row.charset} COLLATE ${row.collation}`
  return `CREATE DATABASE ${quotedName([name])}${charset}`
}

async function showCreateTable(database: Database, path: Path): Promise<SchemaChange> {
  const { 'Create Table': sql = '' } = await database.one<{ readonly 'Create Table'?: string }>(
    `SHOW CREATE TABLE ${quotedName(path)}`,
  )
  const statement = readStatement(sql, path[0], database.runsComment)
  const { parts, charset } = statement?.kind === 'create' ? statement : { parts: [], charset: null }
  return { database: path[0], sql, table: { type: 'CREATE', path, shape: createdShape(parts, charset), charset } }
}
