import { type Pattern, patternOf } from '@millrace/cdc'
import { type Client, escapeIdentifier } from 'pg'
import type { PostgresConfig } from '../config.ts'

/** An index that identifies a table's rows in the WAL. */
export const IDENTITY_INDEX = (table: string): string =>
  `EXISTS (SELECT 1 FROM pg_index WHERE indrelid = ${table}.oid AND indisvalid AND indimmediate
     AND CASE ${table}.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident ELSE false END)`

/** Whether PostgreSQL allows updates and deletes on a published table. */
export const HAS_IDENTITY = (table: string): string => `(${table}.relreplident = 'f' OR ${IDENTITY_INDEX(table)})`

const IDENTITIES: Readonly<Record<string, string>> = { DEFAULT: 'd', FULL: 'f', NOTHING: 'n', INDEX: 'i' }

interface IdentityRule {
  readonly fits: Pattern
  /** Such as `FULL`, or `INDEX orders_code`. */
  readonly identity: string
}

/** Parses `TABLE:IDENTITY,TABLE:IDENTITY`, where tables are regular expressions. */
export function identityRules(list: readonly string[]): readonly IdentityRule[] {
  return list.map((entry) => {
    const [, table, word = '', index] = /^(.+):\s*(\w+)(?:\s+(\S+))?$/.exec(entry) ?? []
    const kind = word.toUpperCase()
    if (table === undefined || IDENTITIES[kind] === undefined || (kind === 'INDEX') !== (index !== undefined))
      throw new Error(`"${entry}" is not TABLE:IDENTITY with DEFAULT, FULL, NOTHING or INDEX NAME`)
    return { fits: patternOf(table), identity: index === undefined ? kind : `INDEX ${escapeIdentifier(index)}` }
  })
}

/** Sets the replica identity of the tables that `replica.identity.autoset.values` names, where it differs. */
export async function setIdentities(
  sql: Client,
  config: PostgresConfig,
  includes: (path: readonly [string, string]) => boolean,
): Promise<void> {
  const rules = identityRules(config['replica.identity.autoset.values'])
  if (rules.length === 0) return
  const { rows } = await sql.query<{ schema: string; name: string; path: string; identity: string }>(
    `SELECT nspname AS schema, relname AS name, format('%I.%I', nspname, relname) AS path, relreplident AS identity
     FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') AND nspname !~ '^pg_'`,
  )
  for (const { schema, name, path, identity } of rows) {
    const rule = includes([schema, name]) ? rules.find(({ fits }) => fits(`${schema}.${name}`)) : undefined
    if (rule !== undefined && IDENTITIES[rule.identity.split(' ')[0] as string] !== identity)
      await sql.query(`ALTER TABLE ${path} REPLICA IDENTITY ${rule.identity.replace(/^INDEX/, 'USING INDEX')}`)
  }
}
