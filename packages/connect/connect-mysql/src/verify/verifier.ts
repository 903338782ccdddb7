import { ChangeEvents, progressFields, repairRequest, sourceTable, type VerifiedDatabase } from '@millrace/cdc'
import type {
  RequestedTable,
  SourceContext,
  SourcePosition,
  SourceTable,
  SourceVerifier,
  Wait,
} from '@millrace/connect'
import { comparedJson } from '../binlog/json.ts'
import { isReached, isWithinSnapshot, parsePosition } from '../binlog/position.ts'
import { type ConnectorName, SourceInfo, SOURCES } from '../changes/source-info.ts'
import type { MySqlConfig } from '../config.ts'
import { Database } from '../server/connection.ts'
import { currentPosition } from '../server/server-state.ts'
import { commitsInProgress } from '../server/visibility.ts'
import { MySqlChunks } from '../snapshot/chunk-source.ts'
import { readTables } from '../tables/catalog.ts'
import { nameLister, tableFilter } from '../tables/table-filter.ts'

type Context = SourceContext<MySqlConfig>

const LOCK_SECONDS = 60

/** Reads the connector's tables for `millrace connector verify`. */
export class MySqlVerifier implements SourceVerifier {
  readonly comparedJson = comparedJson
  private readonly connector: ConnectorName
  private readonly context: Context
  private readonly database: Database
  private readonly events: ChangeEvents

  private constructor(connector: ConnectorName, context: Context, database: Database) {
    const { config, properties, log } = context
    this.connector = connector
    this.context = context
    this.database = database
    this.events = new ChangeEvents({ config, properties, source: SOURCES[connector], log })
  }

  static async open(connector: ConnectorName, context: Context): Promise<MySqlVerifier> {
    const database = await Database.connect(context.config, context.properties)
    try {
      // Each query must see the latest committed rows, whatever the server's defaults or the connection's initial
      // statements have set.
      await database.run(`SET lock_wait_timeout = ${LOCK_SECONDS}, autocommit = 1`)
      await database.run('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED')
      return new MySqlVerifier(connector, context, database)
    } catch (error) {
      database.destroy()
      throw error
    }
  }

  async tables(): Promise<readonly SourceTable[]> {
    const { context, events, database } = this
    const includes = tableFilter(context.config, events)
    await events.start({ offsets: await context.offsets(), listNames: nameLister(database), includes })
    const read = (await readTables(database)).filter(({ path }) => includes(path) && !events.signals.has(path))
    const info = new SourceInfo(this.connector, context.config['topic.prefix'])
    const moment = { micros: 0, gtid: null, thread: null, query: null }
    const verified: VerifiedDatabase = {
      chunks: new MySqlChunks({ context, events, database }),
      signal: context.signal,
      source: (path) => info.at(moment, { path, snapshot: 'true', serverId: 0, file: '', pos: 0, row: 0 }),
    }
    return read.map(({ path }) => sourceTable(path.join('.'), verified))
  }

  repairRequest(tables: readonly RequestedTable[]): SourcePosition {
    return repairRequest(this.context.config, tables)
  }

  /**
   * Returns a function that checks whether the transactions in the binlog are visible to queries yet. They may not be,
   * because the server sends a transaction to replicas before committing it in the storage engine.
   */
  async visibility(): Promise<Wait> {
    const awaited = 'a transaction in the binlog is not committed yet'
    if (this.database.isMariaDb) {
      const logged = { ...(await currentPosition(this.database)), gtids: null }
      return async () => (isReached(logged, await this.lastCommit()) ? null : awaited)
    }
    const haveEnded = await commitsInProgress(this.database)
    return async () => ((await haveEnded()) ? null : awaited)
  }

  async delivery(table?: string): Promise<Wait> {
    const end = await currentPosition(this.database)
    return async () => {
      const offset = await this.context.offset({ server: this.context.config['topic.prefix'] })
      if (offset === null || isWithinSnapshot(offset)) return 'the first snapshot is not complete'
      const position = parsePosition(offset)
      const location = `position ${position.pos} of ${position.file}`
      if (table === undefined && Object.keys(progressFields(offset)).length > 0)
        return `an incremental snapshot is at ${location}`
      return isReached(end, position) ? null : `the connector is at ${location}`
    }
  }

  async close(): Promise<void> {
    this.database.destroy()
  }

  /** Returns the binlog position after the last visible transaction. MariaDB only. */
  private async lastCommit(): Promise<Parameters<typeof isReached>[1]> {
    const rows = await this.database.rows<{ Variable_name: string; Value: string }>(
      "SHOW STATUS LIKE 'binlog_snapshot_%'",
    )
    const valueOf = (end: string): string => rows.find((row) => row.Variable_name.endsWith(end))?.Value ?? ''
    return { file: valueOf('file'), pos: Number(valueOf('position')), gtids: null }
  }
}
