import { type Pattern, compilePattern } from '@millrace/cdc'
import { type Client, escapeIdentifier } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { qualifiedName } from './published-tables.ts'
import { commitTableDdl, type TableRef } from './table-ddl.ts'

const IDENTITIES: Readonly<Record<string, string>> = { DEFAULT: 'd', FULL: 'f', NOTHING: 'n', INDEX: 'i' }

interface IdentityRule {
  readonly fits: Pattern
  /** The replica identity, such as `FULL` or `INDEX orders_code`. */
  readonly identity: string
}

/** Parses `TABLE:IDENTITY,TABLE:IDENTITY`, where tables are regular expressions. */
export function identityRules(list: readonly string[]): readonly IdentityRule[] {
  return list.map((entry) => {
    const [, table, word = '', index] = /^(.+):\s*(\w+)(?:\s+(\S+))?$/.exec(entry) ?? []
    const kind = word.toUpperCase()
    if (table === undefined || IDENTITIES[kind] === undefined || (kind === 'INDEX') !== (index !== undefined))
      throw new Error(`"${entry}" is not TABLE:IDENTITY with DEFAULT, FULL, NOTHING or INDEX NAME`)
    return { fits: compilePattern(table), identity: index === undefined ? kind : `INDEX ${escapeIdentifier(index)}` }
  })
}

/** Applies `replica.identity.autoset.values` to the tables whose replica identity differs. */
export async function setIdentities(
  sql: Client,
  config: PostgresConfig,
  includes: (path: readonly [string, string]) => boolean,
): Promise<void> {
  const rules = identityRules(config['replica.identity.autoset.values'])
  if (rules.length === 0) return
  const { rows } = await sql.query<TableRef & { identity: string }>(
    `SELECT c.oid AS id, ARRAY[nspname, relname]::text[] AS path, relreplident AS identity
     FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') AND nspname !~ '^pg_'`,
  )
  for (const table of rows) {
    const rule = includes(table.path) ? rules.find(({ fits }) => fits(table.path.join('.'))) : undefined
    if (rule === undefined || IDENTITIES[rule.identity.split(' ')[0] as string] === table.identity) continue
    const identity = rule.identity.replace(/^INDEX/, 'USING INDEX')
    await commitTableDdl(sql, [table], `ALTER TABLE ${qualifiedName(table)} REPLICA IDENTITY ${identity}`)
  }
}
