import { type Pattern, compilePattern, formatNames, wantsRows } from '@millrace/cdc'
import type { SourceContext } from '@millrace/connect'
import { type Client, escapeIdentifier } from 'pg'
import type { PostgresConfig } from '../config.ts'
import type { OwnPublications } from '../publications/own-publications.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { IDLE_TIMEOUT, unlessLocked } from '../server/locks.ts'
import { IS_WHOLE, leafPartitionsSql, qualifiedName } from './published-tables.ts'
import { HAS_VIRTUAL_COLUMN } from './replica-identity.ts'
import { commitTableDdl, runTableDdl, type TableRef } from './table-ddl.ts'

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

/** Selects the tables of the publication `$1` that had updates or deletes, unless a user chose to publish none. */
const CHANGED = `
  SELECT c.oid AS id, ARRAY[nspname, relname]::text[] AS path,
    relkind = 'r' AND NOT ${HAS_VIRTUAL_COLUMN('c')} AND pg_has_role(relowner, 'USAGE') AS "isSettable"
  FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid JOIN pg_class c ON c.oid = prrelid
  JOIN pg_namespace n ON n.oid = relnamespace
  WHERE pubname = $1 AND relreplident <> 'n' AND NOT ${IS_WHOLE}
    AND EXISTS (SELECT FROM unnest(ARRAY(${leafPartitionsSql('c.oid')}) || c.oid) part
      WHERE pg_stat_get_tuples_updated(part) + pg_stat_get_tuples_deleted(part) > 0)`

/**
 * Gives REPLICA IDENTITY FULL to the tables whose updates or deletes are lost, because only their inserts are
 * published. The next search moves such a table to the other publication, and reads it again. Throws if a table cannot
 * have that identity. Returns a suffix for the task status that names the tables that are in use or must not be read.
 */
export async function addIdentities(
  sql: Client,
  { config, log }: Pick<SourceContext<PostgresConfig>, 'config' | 'log'>,
  { names: [, publication], includes }: OwnPublications,
): Promise<string> {
  const skipped = config['skipped.operations'] ?? []
  if (skipped.includes('u') && skipped.includes('d')) return ''
  const { rows } = await sql.query<TableRef & { isSettable: boolean }>(queryWithTimeout(CHANGED, [publication]))
  const mayRead = wantsRows(config) && !skipped.some((operation) => /^[udt]$/.test(operation))
  const isExcluded = compilePattern(config['reread.exclude.list'])
  const left: string[] = []
  for (const table of rows.filter(({ path }) => includes(path))) {
    // Without NOWAIT, each attempt would stall the table's readers, for as long as a backup holds it.
    const [name, target] = [table.path.join('.'), `ONLY ${qualifiedName(table)}`]
    const statement = `${IDLE_TIMEOUT}; LOCK TABLE ${target} NOWAIT; ALTER TABLE ${target} REPLICA IDENTITY FULL`
    const alter = (): Promise<void> => runTableDdl(sql, [table], queryWithTimeout(statement))
    const isWanted = mayRead && !isExcluded(name)
    if (isWanted && !table.isSettable)
      throw new Error(
        `PostgreSQL cannot publish the updates and deletes of ${name}, and the connector cannot give it a replica identity. Give it a primary key that is not deferrable, with REPLICA IDENTITY DEFAULT. To capture only its inserts, add it to reread.exclude.list.`,
      )
    if (isWanted && (await unlessLocked(sql, alter)) !== null)
      log.info({ table: name }, 'a table without a primary key was given REPLICA IDENTITY FULL')
    else left.push(name)
  }
  if (left.length === 0) return ''
  return `; warning: the updates and deletes of ${formatNames(left)} are not published: add a primary key, with REPLICA IDENTITY DEFAULT`
}
