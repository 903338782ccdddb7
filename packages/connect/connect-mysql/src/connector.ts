import { VERSION } from '@millrace/base'
import {
  capturedNames,
  checkPosition,
  eventProblems,
  hasEventKey,
  compilePattern,
  hidingRules,
  isChangelog,
  offsetsAfterReset,
} from '@millrace/cdc'
import { type ConfigContext, type ConfigProblem, problemsOf, type SourceConnector } from '@millrace/connect'
import { parsePosition } from './binlog/position.ts'
import type { ConnectorName } from './changes/source-info.ts'
import { CONFIG, type MySqlConfig } from './config.ts'
import { Database, DRIVER_KEYS, sslOptions } from './server/connection.ts'
import { serverProblems } from './server/server-state.ts'
import { findUnloggedChanges } from './server/unlogged-changes.ts'
import { tableFilter } from './tables/table-filter.ts'
import { MySqlTask } from './task.ts'
import { MySqlVerifier } from './verify/verifier.ts'

/**
 * Captures changes from MySQL tables into topics. It accepts the class name, settings and offsets of Debezium's
 * connector.
 */
export const mysql = connector('mysql', ['MySqlConnector', 'io.debezium.connector.mysql.MySqlConnector'])

/** Captures changes from MariaDB tables into topics, in Debezium's format. */
export const mariadb = connector('mariadb', ['MariaDbConnector', 'io.debezium.connector.mariadb.MariaDbConnector'])

function connector(name: ConnectorName, aliases: readonly string[]): SourceConnector<typeof CONFIG> {
  return {
    kind: 'source',
    name,
    aliases,
    version: VERSION,
    config: CONFIG,
    hasKey: (key) => hasEventKey(key) || DRIVER_KEYS.includes(key),
    exactlyOnce: () => true,
    endsTransactions: () => true,
    checkPosition: (position) => checkPosition(position, parsePosition),
    isChangelog,
    offsetsAfterReset,
    validate,
    verifier: (context) => MySqlVerifier.open(name, context),
    createTask: () => new MySqlTask(name),
  }
}

const PATTERNS = [
  'database.include.list',
  'database.exclude.list',
  'snapshot.include.collection.list',
  'gtid.source.includes',
  'gtid.source.excludes',
] as const

async function validate(config: MySqlConfig, { properties }: ConfigContext): Promise<readonly ConfigProblem[]> {
  const problems = [
    ...eventProblems(config, properties),
    ...PATTERNS.flatMap((key) => problemsOf(key, () => compilePattern(config[key]))),
    ...problemsOf('database.ssl.truststore', () => sslOptions(config)),
  ]
  const hidesColumns = hidingRules(properties).length > 0 || config['column.include.list'].length > 0
  if (config['include.query'] && hidesColumns && !config['column.rules.optional'])
    problems.push({
      key: 'include.query',
      message:
        'The statements would show masked and excluded columns in clear text. Remove include.query, or set column.rules.optional=true if those values are not sensitive.',
    })
  if (problems.length > 0) return problems
  try {
    await using database = await Database.connect(config, properties)
    const settings = await serverProblems(database)
    if (settings.length > 0 || config['snapshot.mode'] === 'initial_only') return settings
    const includes = tableFilter(config, capturedNames(config))
    const unlogged = await findUnloggedChanges(database, config, includes)
    return unlogged === null ? [] : [{ key: unlogged.key, message: unlogged.message }]
  } catch (error) {
    return [{ key: 'database.hostname', message: `The database cannot be used: ${(error as Error).message}` }]
  }
}
