import { type Client, DatabaseError, escapeIdentifier } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { INSUFFICIENT_PRIVILEGE } from '../server/errors.ts'
import { IDLE_TIMEOUT, unlessLocked } from '../server/locks.ts'
import { IS_USER_TABLE } from '../tables/catalog.ts'
import { leafPartitionsSql, fromClause } from '../tables/published-tables.ts'
import { HAS_IDENTITY } from '../tables/replica-identity.ts'
import { runTableDdl } from '../tables/table-ddl.ts'
import {
  changeUnread,
  readComment,
  readCreationLsn,
  belongsToSlot,
  isOwnComment,
  recordCreation,
  ownerText,
  unreadTables,
} from './publication-comment.ts'

/** A table, and where it is published. */
export interface Placement {
  readonly id: number
  readonly path: readonly [string, string]
  readonly isPartitioned: boolean
  /** The publication that contains it now; null for none. */
  readonly present: string | null
  /** The publication that it belongs to. */
  readonly wanted: string | null
  /** Its rows are not in the topics yet, although its changes are published. */
  readonly isUnread: boolean
}

const MAX_NAME_LENGTH = 63

/** New partitions of a table with a primary key have it, too. */
const IS_WHOLE = `CASE relkind WHEN 'r' THEN ${HAS_IDENTITY('c')} ELSE
  EXISTS (SELECT 1 FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate) AND NOT EXISTS
    (SELECT 1 FROM pg_class part WHERE part.oid IN (${leafPartitionsSql('c.oid')}) AND NOT ${HAS_IDENTITY('part')}) END`

const TABLES = `
  SELECT c.oid AS id, nspname AS schema, relname AS name, relkind = 'p' AS "isPartitioned", ${IS_WHOLE} AS "isWhole",
    (SELECT max(pubname::text) FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid
     WHERE prrelid = c.oid AND pubname = ANY ($1)) AS present
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE ${IS_USER_TABLE}
    AND CASE WHEN $2 THEN relkind IN ('r', 'p') AND NOT relispartition ELSE relkind = 'r' END
  ORDER BY 2, 3`

interface TableRow extends Pick<Placement, 'id' | 'isPartitioned' | 'present'> {
  readonly schema: string
  readonly name: string
  readonly isWhole: boolean
}

/**
 * The two publications that a connector manages when `publication.autocreate.mode` is not set. They contain exactly the captured tables. PostgreSQL rejects
 * updates and deletes on a published table without a replica identity, so such tables are in a separate publication, which publishes neither.
 */
export class OwnPublications {
  /** The first publishes all changes, the second only inserts and truncates. */
  readonly names: readonly [string, string]
  private readonly config: PostgresConfig
  private readonly includes: (path: readonly [string, string]) => boolean

  constructor(name: string, config: PostgresConfig, includes: (path: readonly [string, string]) => boolean) {
    this.names = [name, `${name.slice(0, MAX_NAME_LENGTH - 8)}_inserts`]
    this.config = config
    this.includes = includes
  }

  async create(sql: Client): Promise<void> {
    const [whole, inserts] = this.names.map((name) => escapeIdentifier(name))
    const root = this.config['publish.via.partition.root'] ? ['publish_via_partition_root = true'] : []
    await sql.query('BEGIN')
    await sql.query(`CREATE PUBLICATION ${whole}${root.length > 0 ? ` WITH (${root.join()})` : ''}`)
    await sql.query(`DROP PUBLICATION IF EXISTS ${inserts}`)
    await sql.query(`CREATE PUBLICATION ${inserts} WITH (${["publish = 'insert, truncate'", ...root].join(', ')})`)
    await recordCreation(sql, this.names[0], ownerText(this.config['slot.name']))
    await sql.query('COMMIT')
  }

  /** Applies `publish.via.partition.root`, which may have changed. */
  async setRoot(sql: Client): Promise<void> {
    const root = this.config['publish.via.partition.root']
    const { rows } = await sql.query<{ name: string }>(
      "SELECT pubname AS name FROM pg_publication p WHERE pubname = ANY ($1) AND (to_jsonb(p) ->> 'pubviaroot')::boolean <> $2",
      [this.names, root],
    )
    for (const { name } of rows)
      await sql.query(`ALTER PUBLICATION ${escapeIdentifier(name)} SET (publish_via_partition_root = ${root})`)
  }

  /** The tables that are not in the right publication, and those whose rows were not read. */
  async misplaced(sql: Client): Promise<readonly Placement[]> {
    const { rows } = await sql.query<TableRow>(
      queryWithTimeout(TABLES, [this.names, this.config['publish.via.partition.root']]),
    )
    const unread = await unreadTables(sql, this.names[0])
    return rows.flatMap(({ id, schema, name, isPartitioned, present, isWhole }) => {
      const path = [schema, name] as const
      const wanted = this.includes(path) ? this.names[isWhole ? 0 : 1] : null
      const isUnread = wanted !== null && unread.includes(id)
      return present === wanted && !isUnread ? [] : [{ id, path, isPartitioned, present, wanted, isUnread }]
    })
  }

  /**
   * Puts all tables in the right publication, before streaming or a snapshot. A locked table is deferred. Returns the tables that were not published until now.
   * With `marksUnread` their rows are marked unread: an earlier snapshot may have read other tables with their names.
   */
  async assignAll(sql: Client, marksUnread: boolean): Promise<readonly Placement[]> {
    const all = await this.misplaced(sql)
    const isAdded = ({ wanted }: Placement): boolean => wanted !== null
    if (marksUnread) await changeUnread(sql, this.names[0], () => all.filter(isAdded).map(({ id }) => id))
    try {
      if (await this.assign(sql, all)) return all.filter(isAdded)
      const assigned: Placement[] = []
      for (const one of all) if (await this.assign(sql, [one])) assigned.push(one)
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

  /** Records that a table's rows are being read, and moves it to the right publication if it is `misplaced`. The caller has locked it. */
  async publish(sql: Client, id: number, misplaced: readonly Placement[]): Promise<void> {
    await moveTables(sql, misplaced)
    await changeUnread(sql, this.names[0], (unread) => [...new Set([...unread, id])])
  }

  /** Records that the rows of these tables are in the topics. */
  async markRead(sql: Client, ids: readonly number[]): Promise<void> {
    await changeUnread(sql, this.names[0], (unread) => unread.filter((one) => !ids.includes(one)))
  }
}

/** The publications to stream from. */
export interface Publications {
  readonly names: readonly string[]
  /** Null if the connector does not modify them while it streams. On a standby, their tables are those that the primary has. */
  readonly own: OwnPublications | null
  /** They were missing until now. */
  readonly isNew: boolean
  /** PostgreSQL cannot send what was committed before this LSN; 0 if the connector did not create them. */
  readonly since: number
}

/** The publications that the connector created, or creates now; null if there is one that the user manages. */
export async function findOwnPublications(
  sql: Client,
  config: PostgresConfig,
  includes: (path: readonly [string, string]) => boolean,
): Promise<Publications | null> {
  // Two connectors may read one database with the same publication.name. The name of a slot is unique.
  const found: { readonly name: string; readonly comment: string | null | undefined }[] = []
  for (const name of [config['publication.name'], config['slot.name']])
    found.push({ name, comment: await readComment(sql, name) })
  const mine = found.find(({ comment }) => belongsToSlot(comment, config['slot.name']))
  const chosen = mine ?? found.find(({ comment }) => !isOwnComment(comment))
  if (chosen === undefined || (mine === undefined && chosen.comment !== undefined)) return null
  const own = new OwnPublications(chosen.name, config, includes)
  const { rows } = await sql.query<{ standby: boolean }>('SELECT pg_is_in_recovery() AS standby')
  const isStandby = rows[0]?.standby === true
  const isNew = mine === undefined && !isStandby
  if (!isStandby) await (isNew ? own.create(sql) : own.setRoot(sql))
  return { names: own.names, own: isStandby ? null : own, isNew, since: await readCreationLsn(sql, chosen.name) }
}

/** Adds the fix to the error if the user lacks the privilege to publish something. */
export function withAdvice(error: unknown): unknown {
  if (!(error instanceof DatabaseError) || error.code !== INSUFFICIENT_PRIVILEGE) return error
  const advice = 'Make the database user the owner of the captured tables, or create the publication yourself.'
  return new Error(`The tables cannot be published: ${error.message}. ${advice}`, { cause: error })
}

async function moveTables(sql: Client, tables: readonly Placement[]): Promise<void> {
  const moved = tables.filter(({ present, wanted }) => present !== wanted)
  const changes = (what: 'ADD' | 'DROP', of: 'present' | 'wanted'): readonly string[] =>
    [...Map.groupBy(moved, (one) => one[of])].flatMap(([name, own]) =>
      name === null
        ? []
        : [`ALTER PUBLICATION ${escapeIdentifier(name)} ${what} TABLE ${own.map(fromClause).join(', ')}`],
    )
  for (const statement of [...changes('DROP', 'present'), ...changes('ADD', 'wanted')])
    await runTableDdl(sql, moved, queryWithTimeout(statement))
}
