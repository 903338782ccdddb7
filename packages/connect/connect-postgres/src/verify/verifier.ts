import { ChangeEvents, repairRequest, sourceTable, type VerifiedDatabase } from '@millrace/cdc'
import type {
  RequestedTable,
  SourceContext,
  SourcePosition,
  SourceTable,
  SourceVerifier,
  Wait,
} from '@millrace/connect'
import type { Client } from 'pg'
import { toCommitInfo, SOURCE, SourceInfo } from '../changes/source-info.ts'
import type { PostgresConfig } from '../config.ts'
import { OwnPublications, type Publications } from '../publications/own-publications.ts'
import { readComment, belongsToSlot } from '../publications/publication-comment.ts'
import { isPartOfSnapshot, formatLsn, parsePosition } from '../replication/position.ts'
import { closeClient, connect, queryWithTimeout } from '../server/connection.ts'
import { PostgresChunks } from '../snapshot/chunk-source.ts'
import { markLog } from '../snapshot/table-snapshot.ts'
import { IS_USER_TABLE } from '../tables/catalog.ts'
import { nameLister, tableFilter } from '../tables/table-filter.ts'
import { publishedTables } from '../tables/published-tables.ts'
import { tableKey } from '../tables/table-names.ts'
import { TopicTables } from '../tables/topic-tables.ts'

/**
 * Selects the transactions that hold write locks on the tables. A transaction keeps its locks until its changes are
 * visible, so the result includes commits that are in the WAL but not visible yet.
 */
const WRITERS = `
  SELECT DISTINCT virtualtransaction AS id, pid FROM pg_locks JOIN pg_stat_activity USING (pid)
  WHERE mode IN ('RowExclusiveLock', 'AccessExclusiveLock') AND granted AND datname = current_database()
    AND (relation = ANY ($1) OR pg_partition_root(relation) = ANY ($1)) AND pid <> pg_backend_pid()
    AND coalesce(state, '') NOT LIKE 'idle in transaction%' AND wait_event_type IS DISTINCT FROM 'Lock'`

const PLAIN_TABLES = `SELECT nspname AS schema, relname AS name FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind = 'r' AND NOT relispartition AND ${IS_USER_TABLE} ORDER BY 1, 2`

type Context = SourceContext<PostgresConfig>

/** Reads the connector's tables for `millrace connector verify`. It does not modify the slot or the publications. */
export class PostgresVerifier implements SourceVerifier {
  readonly placeholder: string
  private readonly context: Context
  private readonly sql: Client
  private readonly events: ChangeEvents
  private readonly includes: (path: readonly [string, string]) => boolean
  private ids: readonly number[] = []

  private constructor(context: Context, events: ChangeEvents, sql: Client) {
    this.context = context
    this.events = events
    this.sql = sql
    this.includes = tableFilter(context.config, events)
    this.placeholder = context.config['unavailable.value.placeholder']
  }

  static async open(context: Context): Promise<PostgresVerifier> {
    const { config, properties, log } = context
    const events = new ChangeEvents({ config, properties, source: SOURCE, log })
    return new PostgresVerifier(context, events, await connect({ config }, 'sql'))
  }

  async tables(): Promise<readonly SourceTable[]> {
    const { context, events, includes, sql } = this
    await events.start({ offsets: await context.offsets(), listNames: nameLister(sql), includes })
    const publications = await this.publications()
    const published = (await publishedTables(this.sql, publications)).filter(({ path }) => this.isRead(path))
    const names = new Set(published.map(({ path }) => path.join('.')))
    this.ids = published.map(({ id }) => id)
    const database = this.database(publications)
    // If there is no include list and the user manages the publication, only the published tables count as captured.
    const isListed = publications.own !== null || this.context.config['table.include.list'].length > 0
    const { rows } = await this.sql.query<{ schema: string; name: string }>(queryWithTimeout(PLAIN_TABLES))
    for (const { schema, name } of rows) if (isListed && this.isRead([schema, name])) names.add(`${schema}.${name}`)
    return Array.from(names, (name) => sourceTable(name, database))
  }

  async visibility(): Promise<Wait> {
    const writers = async () =>
      (await this.sql.query<{ id: string; pid: number }>(queryWithTimeout(WRITERS, [this.ids]))).rows
    let open = await writers()
    return async () => {
      const now = new Set((await writers()).map(({ id }) => id))
      open = open.filter(({ id }) => now.has(id))
      return open[0] === undefined ? null : `the transaction of pid ${open[0].pid} is still open`
    }
  }

  repairRequest(tables: readonly RequestedTable[]): SourcePosition {
    return repairRequest(this.context.config, tables)
  }

  async delivery(table?: string): Promise<Wait> {
    const end = await markLog(this.sql)
    return async () => {
      const offset = await this.context.offset({ server: this.context.config['topic.prefix'] })
      if (offset === null || isPartOfSnapshot(offset)) return 'the first snapshot is not complete'
      const { committed, progress, tables = null } = parsePosition(offset)
      const unread = await this.unreadTable(new TopicTables(tables), table)
      if (unread !== null) return `the connector has not read the rows of ${unread} yet`
      if (table === undefined && Object.keys(progress).length > 0)
        return `an incremental snapshot is at ${formatLsn(committed)}`
      return committed >= end ? null : `the connector is at ${formatLsn(committed)}`
    }
  }

  close(): Promise<void> {
    return closeClient(this.sql)
  }

  /**
   * Returns a new or replaced table whose rows are not in its topic yet, or null. The stream does not reveal such
   * tables.
   */
  private async unreadTable(topics: TopicTables, only: string | undefined): Promise<string | null> {
    const publications = await this.publications()
    const isWanted = (path: readonly [string, string]): boolean => only === undefined || only === path.join('.')
    const misplaced = (await publications.own?.misplaced(this.sql))?.find(
      ({ wanted, path }) => wanted !== null && isWanted(path),
    )
    const published = await publishedTables(this.sql, publications)
    const replaced = published.find(
      ({ id, path }) =>
        this.isRead(path) &&
        isWanted(path) &&
        (topics.needsSnapshot(tableKey(path)) || topics.hasOther(tableKey(path), id)),
    )
    return (misplaced ?? replaced)?.path.join('.') ?? null
  }

  private isRead(path: readonly [string, string]): boolean {
    return this.includes(path) && !this.events.signals.has(path)
  }

  private async publications(): Promise<Publications> {
    const { config } = this.context
    const found = { isNew: false, since: 0 }
    if (config['publication.autocreate.mode'] === null)
      for (const name of [config['publication.name'], config['slot.name']]) {
        if (!belongsToSlot(await readComment(this.sql, name), config['slot.name'])) continue
        const own = new OwnPublications(name, config, this.includes)
        return { ...found, names: own.names, own }
      }
    return { ...found, names: [config['publication.name']], own: null }
  }

  private database(publications: Publications): VerifiedDatabase {
    const { context, events, sql } = this
    const chunks = new PostgresChunks({ context, events, publications, sql })
    const info = new SourceInfo(context.config['topic.prefix'], context.config['database.dbname'])
    return {
      chunks,
      signal: context.signal,
      source: (path) => info.at(toCommitInfo(0, null), { path, committed: null, lsn: 0, snapshot: 'true' }),
    }
  }
}
