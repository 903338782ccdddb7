import { missingNames, type Properties } from '@millrace/connect'
import { type Database, type TableName, tableSql } from '../database/database.ts'
import { splitName, plainName, PROGRESS_TABLE, toTableName } from '../database/table-name.ts'
import { tryParseRegex, type SourceConfig, TABLES } from './source-config.ts'

/** The tables that the connector reads. Throws if two of them would share a topic. */
export async function selectTables(database: Database, config: SourceConfig): Promise<readonly TableName[]> {
  const tables = await listTables(database, config)
  const isChosen = tableFilter(database, config)
  const chosen = tables.filter(isChosen)
  const shared = [...Map.groupBy(chosen, ({ name }) => name).values()].find((same) => same.length > 1)
  if (shared !== undefined)
    throw new Error(
      `The tables ${shared.map(plainName).join(' and ')} would share a topic, because its name has no schema. Choose one of them with table.whitelist, and run another connector for the other.`,
    )
  return chosen
}

/** Returns a status suffix with the filter entries that match no table. Empty if all of them match. */
export async function missingTables(database: Database, config: SourceConfig): Promise<string> {
  if ([...EXACT_LISTS, ...PATTERN_LISTS].every((key) => config[key].length === 0)) return ''
  const tables = await listTables(database, config)
  const names = tables.map(plainName)
  const known = new Set(tables.flatMap((table) => [plainName(table), table.name, tableSql(database, table)]))
  const isUnmatched = (entry: string): boolean => {
    const pattern = tryParseRegex(entry)
    return pattern === null || !names.some((name) => pattern.test(name))
  }
  const exact = EXACT_LISTS.map((key) => [key, config[key].filter((entry) => !known.has(entry))] as const)
  const patterns = PATTERN_LISTS.map((key) => [key, config[key].filter(isUnmatched)] as const)
  return [...exact, ...patterns].map(([key, missing]) => missingNames(key, missing, names)).join('')
}

const EXACT_LISTS = ['table.whitelist', 'table.blacklist'] as const
const PATTERN_LISTS = ['table.include.list', 'table.exclude.list'] as const

function listTables(database: Database, config: SourceConfig): Promise<readonly TableName[]> {
  return database.tables(config['table.types'].map((type) => type.toUpperCase()))
}

function tableFilter(database: Database, config: SourceConfig): (table: TableName) => boolean {
  const [white, black] = [new Set(config['table.whitelist']), new Set(config['table.blacklist'])]
  const [included, excluded] = PATTERN_LISTS.map((key) => config[key].flatMap((text) => tryParseRegex(text) ?? [])) as [
    RegExp[],
    RegExp[],
  ]
  const schemas = likePattern(config['schema.pattern'] ?? '%')
  return (table) => {
    const plain = plainName(table)
    const isIn = (list: ReadonlySet<string>): boolean =>
      list.has(plain) || list.has(table.name) || list.has(tableSql(database, table))
    return (
      (table.schema === null || schemas.test(table.schema)) &&
      (white.size === 0 ? table.name !== PROGRESS_TABLE : isIn(white)) &&
      !isIn(black) &&
      (included.length === 0 || included.some((pattern) => pattern.test(plain))) &&
      !excluded.some((pattern) => pattern.test(plain))
    )
  }
}

function likePattern(pattern: string): RegExp {
  const text = pattern.replaceAll(/./gs, (one) => (one === '%' ? '.*' : one === '_' ? '.' : RegExp.escape(one)))
  return new RegExp(`^${text}$`)
}

/** Distributes the tables among tasks. There is always at least one task, so that new tables are detected. */
export function taskTables(database: Database, tables: readonly TableName[], max: number): readonly Properties[] {
  const count = Math.max(Math.min(tables.length, max), 1)
  return Array.from({ length: count }, (_, task) => {
    const own = tables.slice(
      Math.floor((task * tables.length) / count),
      Math.floor(((task + 1) * tables.length) / count),
    )
    return { [TABLES]: own.map((table) => tableSql(database, table)).join() }
  })
}

/** Parses a task's comma-separated table names. A comma inside quotes is not a separator. */
export function tablesOfTask(properties: Properties): readonly TableName[] {
  const names = (properties[TABLES] ?? '').match(/(?:"(?:[^"]|"")*"|`(?:[^`]|``)*`|[^,"`])+/g) ?? []
  return names.map((text) => toTableName(splitName(text)))
}
