import { type ChangeEvents, createFilter, MissingTables, type NameLister } from '@millrace/cdc'
import type { MySqlConfig } from '../config.ts'
import type { Database } from '../server/connection.ts'
import type { Path } from '../statements/alter-table.ts'
import { IS_USER_TABLE, isSystem } from './catalog.ts'

/** Whether a table is captured. System tables never are. */
export function tableFilter(
  config: MySqlConfig,
  events: Pick<ChangeEvents, 'includes' | 'signals'>,
): (path: Path) => boolean {
  const includesDatabase = createFilter(config['database.include.list'], config['database.exclude.list'])
  return (path) => !isSystem(path) && events.includes(path) && (includesDatabase(path[0]) || events.signals.has(path))
}

/** The include and exclude settings, grouped by the kind of name that they match. */
export const LISTS = {
  database: ['database.include.list', 'database.exclude.list'],
  table: ['table.include.list', 'table.exclude.list'],
  column: ['column.include.list', 'column.exclude.list'],
} as const

export function missingTables(config: MySqlConfig): MissingTables<keyof typeof LISTS> {
  return new MissingTables({ config, lists: LISTS, signals: config['signal.data.collection'] })
}

const NAMES = {
  database: `SELECT SCHEMA_NAME AS name FROM information_schema.SCHEMATA WHERE ${IS_USER_TABLE.replace('TABLE_SCHEMA', 'SCHEMA_NAME')} ORDER BY 1`,
  table: `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name FROM information_schema.TABLES WHERE ${IS_USER_TABLE} ORDER BY 1`,
  column: `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME, '.', COLUMN_NAME) AS name FROM information_schema.COLUMNS WHERE ${IS_USER_TABLE} ORDER BY TABLE_SCHEMA, TABLE_NAME, ORDINAL_POSITION`,
}

/** The fully qualified names of all databases, tables or columns, such as `shop.orders.total`. */
export function nameLister(database: Database): NameLister<keyof typeof NAMES> {
  return async (kind, max) => {
    const rows = await database.rows<{ readonly name: string }>(`${NAMES[kind]} LIMIT ${max}`)
    return rows.map(({ name }) => name)
  }
}
