import type { SourceContext } from '@millrace/connect'
import { type Client, escapeIdentifier } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { IS_USER_TABLE } from '../tables/catalog.ts'
import { qualifiedName } from '../tables/published-tables.ts'
import { commitTableDdl, inBatches, type TableRef } from '../tables/table-ddl.ts'
import { missingTables, nameLister } from '../tables/table-filter.ts'
import { HAS_IDENTITY } from '../tables/replica-identity.ts'
import { findOwnPublications, publicationOptions, type Publications, withAdvice } from './own-publications.ts'
import { readComment, readCreationLsn, isOwnComment, recordCreation } from './publication-comment.ts'

/** Creates any missing publications, according to `publication.autocreate.mode`. */
export async function preparePublications(
  sql: Client,
  { config, log }: Pick<SourceContext<PostgresConfig>, 'config' | 'log'>,
  includes: (path: readonly [string, string]) => boolean,
): Promise<Publications> {
  const name = config['publication.name']
  let isNew = false
  try {
    if (config['publication.autocreate.mode'] === null) {
      const found = await findOwnPublications(sql, config, includes)
      if (found !== null) return found
    } else isNew = await ensurePublication(sql, config, includes)
  } catch (error) {
    throw withAdvice(error)
  }
  const tables = await tablesWithoutIdentity(sql, name)
  if (tables.length > 0)
    log.warn(
      { publication: name, tables },
      'PostgreSQL rejects updates and deletes on these tables, because they are published and have no key; ALTER TABLE … REPLICA IDENTITY FULL allows it',
    )
  return { names: [name], own: null, isNew, since: await readCreationLsn(sql, name) }
}

/**
 * Creates the publication if it is missing, and returns whether it was created. In `filtered` mode, also updates the
 * publication to contain exactly the captured tables.
 */
async function ensurePublication(
  sql: Client,
  config: PostgresConfig,
  includes: (path: readonly [string, string]) => boolean,
): Promise<boolean> {
  const name = config['publication.name']
  const mode = config['publication.autocreate.mode']
  const comment = await readComment(sql, name)
  const exists = comment !== undefined
  if (mode === 'all_tables' && isOwnComment(comment))
    throw new Error(
      `The publication ${name} lists individual tables, because the connector was first started without publication.autocreate.mode. Remove that setting, or set another slot.name and publication.name to start over.`,
    )
  if (exists && mode !== 'filtered') return false
  if (mode === 'disabled')
    throw new Error(
      `The publication ${name} does not exist. Create it, or set publication.autocreate.mode to filtered.`,
    )
  const tables = mode === 'filtered' ? await includedTables(sql, includes) : []
  if (mode === 'filtered' && tables.length === 0)
    throw new Error(
      `The database has no table that passes the include and exclude lists${await missingTables(config).search(nameLister(sql))}.`,
    )
  if (!exists) {
    const options = await publicationOptions(sql, config)
    const content = `${mode === 'all_tables' ? ' FOR ALL TABLES' : ''}${options.length > 0 ? ` WITH (${options.join()})` : ''}`
    await sql.query(`BEGIN; CREATE PUBLICATION ${escapeIdentifier(name)}${content}`)
    await recordCreation(sql, name, 'Made by the connector')
    await sql.query('COMMIT')
  }
  await addTables(sql, name, tables)
  return !exists
}

/** Returns the published tables that lack a replica identity. Updates and deletes on them fail. */
async function tablesWithoutIdentity(sql: Client, publication: string): Promise<readonly string[]> {
  const { rows } = await sql.query<{ name: string }>(
    `SELECT schemaname || '.' || tablename AS name FROM pg_publication_tables JOIN pg_publication USING (pubname)
     JOIN pg_namespace ON nspname = schemaname JOIN pg_class c ON relnamespace = pg_namespace.oid AND relname = tablename
     WHERE pubname = $1 AND (pubupdate OR pubdelete) AND relkind = 'r' AND NOT ${HAS_IDENTITY('c')}`,
    [publication],
  )
  return rows.map(({ name }) => name)
}

async function addTables(sql: Client, name: string, tables: readonly TableRef[]): Promise<void> {
  const { rows } = await sql.query<{ id: number }>(
    'SELECT prrelid AS id FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE pubname = $1',
    [name],
  )
  const present = new Set(rows.map(({ id }) => id))
  const missing = tables.filter(({ id }) => !present.has(id))
  for (const batch of inBatches(missing)) {
    const names = batch.map(qualifiedName).join(', ')
    await commitTableDdl(sql, batch, `ALTER PUBLICATION ${escapeIdentifier(name)} ADD TABLE ${names}`)
  }
}

async function includedTables(
  sql: Client,
  includes: (path: readonly [string, string]) => boolean,
): Promise<readonly TableRef[]> {
  // PostgreSQL 12 can publish partitions, but not their table.
  const { rows } = await sql.query<TableRef>(
    `SELECT c.oid AS id, ARRAY[nspname, relname]::text[] AS path
     FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
     WHERE (relkind = 'r' OR relkind = 'p' AND current_setting('server_version_num')::integer >= 130000)
       AND ${IS_USER_TABLE}
     ORDER BY nspname, relname`,
  )
  return rows.filter(({ path }) => includes(path))
}
