import { type Client, DatabaseError, escapeIdentifier } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { INSUFFICIENT_PRIVILEGE } from '../server/errors.ts'
import { IDLE_TIMEOUT, unlessLocked } from '../server/locks.ts'
import { isInRecovery } from '../server/visibility.ts'
import { IS_USER_TABLE } from '../tables/catalog.ts'
import { fromClause, IS_WHOLE } from '../tables/published-tables.ts'
import { inBatches, runTableDdl } from '../tables/table-ddl.ts'
import { tableKey } from '../tables/table-names.ts'
import {
  changeUnread,
  readComment,
  readCreationLsn,
  belongsToSlot,
  isOwnComment,
  recordCreation,
  recordStart,
  ownerText,
  type UnreadEntry,
  unreadTables,
} from './publication-comment.ts'

/** A table, with its current publication and the publication that it belongs in. */
export interface Placement {
  readonly id: number
  readonly path: readonly [string, string]
  readonly isPartitioned: boolean
  /** The publication that currently contains the table, or null. */
  readonly present: string | null
  /** The publication that should contain the table, or null. */
  readonly wanted: string | null
  /** Whether the table's changes are published but its existing rows are not in the topics yet. */
  readonly isUnread: boolean
}

const MAX_NAME_LENGTH = 63

const TABLES = `
  SELECT c.oid AS id, ARRAY[nspname, relname]::text[] AS path, relkind = 'p' AS "isPartitioned", ${IS_WHOLE} AS "isWhole",
    (SELECT max(pubname::text) FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid
     WHERE prrelid = c.oid AND pubname = ANY ($1)) AS present
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE ${IS_USER_TABLE}
    AND CASE WHEN $2 THEN relkind IN ('r', 'p') AND NOT relispartition ELSE relkind = 'r' END
  ORDER BY nspname, relname`

/**
 * The two publications that the connector manages when `publication.autocreate.mode` is not set. Together they contain
 * exactly the captured tables.
 *
 * If a table has no replica identity and its updates and deletes are published, PostgreSQL rejects those statements.
 * Such tables therefore go into the second publication, which publishes only inserts and truncates, until
 * `addIdentities` finds that they need more.
 */
export class OwnPublications {
  /** The publication names. The first publishes all changes, and the second only inserts and truncates. */
  readonly names: readonly [string, string]
  readonly includes: (path: readonly [string, string]) => boolean
  private readonly config: PostgresConfig

  constructor(name: string, config: PostgresConfig, includes: (path: readonly [string, string]) => boolean) {
    this.names = [name, `${name.slice(0, MAX_NAME_LENGTH - 8)}_inserts`]
    this.config = config
    this.includes = includes
  }

  async create(sql: Client): Promise<void> {
    const [whole, inserts] = this.names.map((name) => escapeIdentifier(name))
    const root = await publicationOptions(sql, this.config)
    await sql.query('BEGIN')
    await sql.query(`CREATE PUBLICATION ${whole}${root.length > 0 ? ` WITH (${root.join()})` : ''}`)
    await sql.query(`DROP PUBLICATION IF EXISTS ${inserts}`)
    await sql.query(`CREATE PUBLICATION ${inserts} WITH (${["publish = 'insert, truncate'", ...root].join(', ')})`)
    await recordCreation(sql, this.names[0], ownerText(this.config['slot.name']))
    await sql.query('COMMIT')
  }

  /** Records where a new slot begins, which later shows whether the slot has advanced. */
  async beginAt(sql: Client, lsn: number): Promise<void> {
    await recordStart(sql, this.names[0], lsn)
  }

  /** Applies `publish.via.partition.root`, which may have changed, and the options of a newer server version. */
  async setOptions(sql: Client): Promise<void> {
    const root = this.config['publish.via.partition.root']
    const { rows } = await sql.query<{ name: string }>(
      `SELECT pubname AS name FROM pg_publication p WHERE pubname = ANY ($1)
       AND ((to_jsonb(p) ->> 'pubviaroot')::boolean <> $2 OR to_jsonb(p) ->> 'pubgencols' <> 's')`,
      [this.names, root],
    )
    const options = [
      ...(root ? [] : ['publish_via_partition_root = false']),
      ...(await publicationOptions(sql, this.config)),
    ]
    for (const { name } of rows) await sql.query(`ALTER PUBLICATION ${escapeIdentifier(name)} SET (${options.join()})`)
  }

  /** The tables that are not in the right publication, and those whose rows were not read. */
  async misplaced(sql: Client): Promise<readonly Placement[]> {
    const { rows } = await sql.query<Omit<Placement, 'wanted' | 'isUnread'> & { isWhole: boolean }>(
      queryWithTimeout(TABLES, [this.names, this.config['publish.via.partition.root']]),
    )
    const unread = new Set((await unreadTables(sql, this.names[0])).map(({ id }) => id))
    return rows.flatMap(({ id, path, isPartitioned, present, isWhole }) => {
      const wanted = this.includes(path) ? this.names[isWhole ? 0 : 1] : null
      const isUnread = wanted !== null && unread.has(id)
      return present === wanted && !isUnread ? [] : [{ id, path, isPartitioned, present, wanted, isUnread }]
    })
  }

  /**
   * Moves every table into the right publication, before streaming or a snapshot starts. Locked tables are left for
   * later. Returns the newly published tables.
   *
   * `marksUnread` records that those tables still need to be read. Set it when repeating a snapshot, because their
   * topics may have rows of earlier tables with the same names.
   */
  async assignAll(sql: Client, marksUnread: boolean): Promise<readonly Placement[]> {
    const all = await this.misplaced(sql)
    const isAdded = ({ wanted }: Placement): boolean => wanted !== null
    if (marksUnread)
      await changeUnread(sql, this.names[0], (unread) => [
        ...unread.filter(({ name }) => name !== undefined),
        ...all.filter(isAdded).map(({ id }) => ({ id })),
      ])
    try {
      const assigned: Placement[] = []
      for (const batch of inBatches(all))
        if (await this.assign(sql, batch)) assigned.push(...batch)
        else for (const table of batch) if (await this.assign(sql, [table])) assigned.push(table)
      return assigned.filter(isAdded)
    } catch (error) {
      throw withAdvice(error)
    }
  }

  /** Puts tables in the right publication. Returns false if one of them is locked. */
  async assign(sql: Client, tables: readonly Placement[]): Promise<boolean> {
    const isAssigned = await unlessLocked(sql, async () => {
      await sql.query(queryWithTimeout(IDLE_TIMEOUT))
      await moveTables(sql, tables)
      return true
    })
    return isAssigned ?? false
  }

  /**
   * Records that a table's rows are being read, and moves the table to the right publication if it is in `misplaced`.
   * The caller must hold a lock on the table.
   */
  async publish(
    sql: Client,
    { id, path }: Pick<Placement, 'id' | 'path'>,
    misplaced: readonly Placement[],
  ): Promise<void> {
    await moveTables(sql, misplaced)
    await changeUnread(sql, this.names[0], (unread) => [...unread, { id, name: tableKey(path) }])
  }

  /** Returns the unfinished reads whose tables have been dropped or renamed since, each with the name that it had. */
  async abandonedReads(sql: Client): Promise<readonly Required<UnreadEntry>[]> {
    const reads = (await unreadTables(sql, this.names[0])).flatMap(({ id, name }) => (name ? [{ id, name }] : []))
    if (reads.length === 0) return []
    const { rows } = await sql.query<Placement>(
      queryWithTimeout(TABLES, [this.names, this.config['publish.via.partition.root']]),
    )
    const names = new Map(rows.map(({ id, path }) => [id, tableKey(path)]))
    return reads.filter(({ id, name }) => names.get(id) !== name)
  }

  /** Records that the rows of these tables are in the topics. */
  async markRead(sql: Client, ids: readonly number[]): Promise<void> {
    await changeUnread(sql, this.names[0], (unread) => unread.filter(({ id }) => !ids.includes(id)))
  }
}

/** The publications to stream from. */
export interface Publications {
  readonly names: readonly string[]
  /**
   * The publications that the connector manages, or null if it does not modify them while streaming. A standby uses the
   * primary's publications as they are.
   */
  readonly own: OwnPublications | null
  /** Whether the publications were just created. */
  readonly isNew: boolean
  /**
   * The LSN at which the connector created the publications or the slot of its own publications, or 0 if it did not
   * create them. PostgreSQL cannot send changes from before this LSN.
   */
  readonly since: number
}

/** Finds or creates the connector's own publications. Returns null if the user manages the publication. */
export async function findOwnPublications(
  sql: Client,
  config: PostgresConfig,
  includes: (path: readonly [string, string]) => boolean,
): Promise<Publications | null> {
  // Two connectors on one database may have the same `publication.name`. If another connector already manages that
  // publication, name ours after the slot, whose name is unique.
  const found: { readonly name: string; readonly comment: string | null | undefined }[] = []
  for (const name of [config['publication.name'], config['slot.name']])
    found.push({ name, comment: await readComment(sql, name) })
  const mine = found.find(({ comment }) => belongsToSlot(comment, config['slot.name']))
  const chosen = mine ?? found.find(({ comment }) => !isOwnComment(comment))
  if (chosen === undefined || (mine === undefined && chosen.comment !== undefined)) return null
  const own = new OwnPublications(chosen.name, config, includes)
  const isStandby = await isInRecovery(sql)
  const isNew = mine === undefined && !isStandby
  if (!isStandby) await (isNew ? own.create(sql) : own.setOptions(sql))
  return { names: own.names, own: isStandby ? null : own, isNew, since: await readCreationLsn(sql, chosen.name) }
}

/**
 * Returns the options of a publication that the connector creates. PostgreSQL 18 rejects the updates and deletes of a
 * table whose replica identity has a generated column, unless that column is published.
 */
export async function publicationOptions(sql: Client, config: PostgresConfig): Promise<readonly string[]> {
  const { rowCount } = await sql.query("SELECT WHERE current_setting('server_version_num')::integer >= 180000")
  return [
    ...(config['publish.via.partition.root'] ? ['publish_via_partition_root = true'] : []),
    ...(rowCount === 1 ? ['publish_generated_columns = stored'] : []),
  ]
}

/** Adds advice to the error if the user lacks the privilege to publish a table. */
export function withAdvice(error: unknown): unknown {
  if (!(error instanceof DatabaseError) || error.code !== INSUFFICIENT_PRIVILEGE) return error
  const advice = 'Make the database user the owner of the captured tables, or create the publication yourself.'
  return new Error(`The tables cannot be published: ${error.message}. ${advice}`, { cause: error })
}

async function moveTables(sql: Client, tables: readonly Placement[]): Promise<void> {
  const moved = tables.filter(({ present, wanted }) => present !== wanted)
  const changes = (what: 'ADD' | 'DROP', of: 'present' | 'wanted'): readonly string[] =>
    [...Map.groupBy(moved, (table) => table[of])].flatMap(([name, own]) =>
      name === null
        ? []
        : [`ALTER PUBLICATION ${escapeIdentifier(name)} ${what} TABLE ${own.map(fromClause).join(', ')}`],
    )
  for (const statement of [...changes('DROP', 'present'), ...changes('ADD', 'wanted')])
    await runTableDdl(sql, moved, queryWithTimeout(statement))
}
