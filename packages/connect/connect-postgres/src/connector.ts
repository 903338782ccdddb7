import { VERSION } from '@millrace/base'
import {
  checkPosition,
  eventProblems,
  hasEventKey,
  compilePattern,
  isChangelog,
  offsetsAfterReset,
} from '@millrace/cdc'
import { type ConfigProblem, type SourceConnector, valueProblems } from '@millrace/connect'
import { CONFIG, type PostgresConfig } from './config.ts'
import { parsePosition } from './replication/position.ts'
import { closeClient, connect } from './server/connection.ts'
import { identityRules } from './tables/identity-autoset.ts'
import { PostgresTask } from './task.ts'
import { PostgresVerifier } from './verify/verifier.ts'

/** Captures the rows and changes of PostgreSQL tables into topics, in Debezium's format. */
export const postgres: SourceConnector<typeof CONFIG> = {
  kind: 'source',
  name: 'postgres',
  aliases: ['PostgresConnector', 'io.debezium.connector.postgresql.PostgresConnector'],
  version: VERSION,
  config: CONFIG,
  hasKey: hasEventKey,
  exactlyOnce: () => true,
  endsTransactions: () => true,
  async validate(config, { properties }) {
    const problems = [...eventProblems(config, properties), ...ownProblems(config)]
    return problems.length > 0 ? problems : databaseProblems(config)
  },
  checkPosition: (position) => checkPosition(position, parsePosition),
  isChangelog,
  offsetsAfterReset,
  verifier: (context) => PostgresVerifier.open(context),
  createTask: () => new PostgresTask(),
}

const PATTERNS = [
  'schema.include.list',
  'schema.exclude.list',
  'snapshot.include.collection.list',
  'message.prefix.include.list',
  'message.prefix.exclude.list',
] as const

function ownProblems(config: PostgresConfig): readonly ConfigProblem[] {
  const problems = PATTERNS.flatMap((key) => valueProblems(key, () => compilePattern(config[key])))
  const identities = 'replica.identity.autoset.values'
  problems.push(...valueProblems(identities, () => identityRules(config[identities])))
  if (!/^[a-z0-9_]{1,63}$/.test(config['slot.name']))
    problems.push({
      key: 'slot.name',
      message: 'A slot name consists of up to 63 lowercase letters, digits and underscores.',
    })
  return problems
}

async function databaseProblems(config: PostgresConfig): Promise<readonly ConfigProblem[]> {
  const client = await connect({ config }, 'sql').catch((error: unknown) => error as Error)
  if (client instanceof Error) {
    const isAuthentication = /password|authentication|role/.test(client.message)
    return [{ key: isAuthentication ? 'database.user' : 'database.hostname', message: client.message }]
  }
  try {
    const { rows } = await client.query<{ level: string; version: number }>(
      "SELECT current_setting('wal_level') AS level, current_setting('server_version_num')::integer AS version",
    )
    const [row] = rows
    const problems: ConfigProblem[] = []
    if (row !== undefined && row.version < 120_000)
      problems.push({ key: 'database.hostname', message: 'The connector requires PostgreSQL 12 or later.' })
    if (row?.level !== 'logical')
      problems.push({
        key: 'database.hostname',
        message: 'Set wal_level = logical in postgresql.conf, and restart PostgreSQL.',
      })
    return problems
  } finally {
    await closeClient(client)
  }
}
