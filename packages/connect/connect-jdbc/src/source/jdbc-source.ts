import { MillraceError, VERSION } from '@millrace/base'
import {
  hasExactTypes,
  pause,
  typesOffset,
  type SourceConnector,
  type SourceContext,
  type SourcePosition,
  type SourceRecord,
  type SourceTask,
} from '@millrace/connect'
import { parseAddress, authenticationProblems } from '../connection-config.ts'
import { isTable, type Selection } from '../database/database.ts'
import { Session } from '../database/session.ts'
import { type Instant, parseDateTime, settledUntil } from '../times.ts'
import { NO_LANDMARKS } from './landmarks.ts'
import { OptionalColumns } from './optional-columns.ts'
import {
  BEGINNING,
  checkPosition,
  committedPosition,
  FIRST_START,
  parsePosition,
  type Position,
  toOffset,
  toSourcePartition,
} from './position.ts'
import { isIncrementingMode, isTimestampMode, SOURCE_KEYS, type SourceConfig, sourceProblems } from './source-config.ts'
import { selectTables, missingTables, tablesOfTask, taskTables } from './table-filter.ts'
import { TableReader } from './table-reader.ts'
import { TransactionWaits } from './transaction-waits.ts'

/**
 * Reads tables of PostgreSQL, MySQL, MariaDB and SQLite by query. Its settings and offsets are those of Confluent's
 * JDBC source.
 */
export const jdbcSource: SourceConnector<typeof SOURCE_KEYS> = {
  kind: 'source',
  name: 'jdbc-source',
  aliases: ['io.confluent.connect.jdbc.JdbcSourceConnector', 'JdbcSourceConnector'],
  version: VERSION,
  config: SOURCE_KEYS,
  async validate(config, { properties }) {
    const problems = sourceProblems(config, properties)
    return problems.length > 0 ? problems : authenticationProblems(config)
  },
  exactlyOnce: isIncrementingMode,
  checkPosition,
  offsetsAfterReset: (offsets) => [typesOffset(offsets)],
  async taskConfigs(config, { most }) {
    if (config.query !== '') return [{}]
    const session = new Session(parseAddress(config))
    try {
      const database = await session.open()
      return taskTables(database, await selectTables(database, config), most)
    } finally {
      await session.close()
    }
  },
  createTask: () => new JdbcSourceTask(),
}

interface ScheduledReader {
  readonly reader: TableReader
  dueMs: number
}

class JdbcSourceTask implements SourceTask<SourceConfig> {
  private context!: SourceContext<SourceConfig>
  private session: Session | null = null
  private schedule: readonly ScheduledReader[] = []
  private open: AsyncGenerator<readonly (SourceRecord | SourcePosition)[]> | null = null
  private current: TableReader | null = null
  /** When to check for new tables next. Only the first task checks, and never in query mode. */
  private tablesDueMs = Infinity
  /** The status text about configured tables that do not exist; null before the first check. */
  private missing: string | null = null
  /** The start positions of the tables that have no stored offset yet. */
  private starts: readonly SourcePosition[] = []

  async start(context: SourceContext<SourceConfig>): Promise<void> {
    const { config, properties } = context
    this.context = context
    this.session = new Session(parseAddress(config))
    const selections: readonly Selection[] =
      config.query === '' ? tablesOfTask(properties) : [{ query: config.query.trim().replace(/;$/, '') }]
    const schedule: ScheduledReader[] = []
    const offsets = await context.offsets()
    const granularity = config['timestamp.granularity'] ?? (hasExactTypes(offsets) ? 'adaptive' : null)
    const starts: SourcePosition[] = hasExactTypes(offsets) ? [typesOffset(offsets)] : []
    const isFromNow = config['timestamp.initial'] === -1 && isTimestampMode(config)
    const first = isFromNow ? await this.firstStart() : configuredStart(config)
    if (isFromNow && context.task === 0 && config.query === '')
      starts.push({ sourcePartition: FIRST_START, sourceOffset: toOffset(first) })
    const waits = new TransactionWaits(context, selections.length)
    for (const selection of selections) {
      const committed = config.mode === 'bulk' ? null : await committedPosition(context, selection)
      const start = committed ?? { position: first, landmarks: NO_LANDMARKS }
      const queryOffset = isTable(selection) ? null : await context.offset(toSourcePartition(selection, false))
      const optional = new OptionalColumns(queryOffset)
      const reader = new TableReader(selection, context, { ...start, waits, optional, granularity })
      schedule.push({ reader, dueMs: 0 })
      if (committed === null && isFromNow) starts.push(reader.start)
    }
    this.starts = starts
    this.schedule = schedule
    if (context.task === 0 && config.query === '') this.tablesDueMs = Date.now() + config['table.poll.interval.ms']
  }

  async poll(): Promise<readonly (SourceRecord | SourcePosition)[]> {
    const { starts } = this
    this.starts = []
    if (starts.length > 0) return starts
    try {
      const { done, value } = (await this.open?.next()) ?? { done: true }
      if (done !== true) return value
      this.open = null
      await this.openNext()
      return []
    } catch (error) {
      this.open = null
      if (!(await this.isTransient(error)) && !(await this.hasChanged())) throw error
      void this.session?.close()
      throw new MillraceError('UNREACHABLE', (error as Error).message, { retriable: true, cause: error })
    }
  }

  async stop(): Promise<void> {
    const ended = this.open?.return(undefined).catch(() => undefined)
    // Closing the connection aborts any running query.
    await this.session?.close()
    await ended
  }

  /**
   * Whether the database is unavailable or busy. The drivers report some lost connections as plain errors, which look
   * like the connector's own. An error without a code therefore counts only if the connection no longer works.
   */
  private async isTransient(error: unknown): Promise<boolean> {
    const session = this.session as Session
    const errorKind = session.classifyError(error)
    if (errorKind !== 'lost') return errorKind === 'conflict'
    return 'code' in (error as Error) || 'errno' in (error as Error) || !(await session.isConnected())
  }

  /** Whether a schema migration ran after the columns were read and before the query. */
  private async hasChanged(): Promise<boolean> {
    const { session, current } = this
    if (session === null || current === null) return false
    // Reconnect, because a failed query may have closed the connection.
    await session.close()
    return session
      .open()
      .then((database) => current.hasChanged(database))
      .catch(() => false)
  }

  /** Starts reading the table that has waited longest, when its poll interval has elapsed. */
  private async openNext(): Promise<void> {
    const { signal } = this.context
    this.missing ??= await this.findMissing()
    const [next] = this.schedule.toSorted((one, other) => one.dueMs - other.dueMs)
    const dueMs = Math.min(next?.dueMs ?? Infinity, this.tablesDueMs)
    if (next === undefined) this.context.status(`waiting for a table that the connector may read${this.missing}`)
    await pause(Math.max(dueMs - Date.now(), 0), { signal })
    if (signal.aborted) return
    this.checkForTables()
    if (next === undefined || next.dueMs > Date.now()) return
    next.dueMs = Date.now() + this.context.config['poll.interval.ms']
    this.current = next.reader
    this.open = await next.reader.read(await (this.session as Session).open())
    const hints = this.schedule.flatMap(({ reader }) => reader.hint ?? [])
    const activity = hints.length > 0 ? hints : [`reading ${next.reader.name}`]
    const notes = new Set(this.schedule.flatMap(({ reader }) => reader.notes))
    this.context.status(`${[...activity, ...[...notes].slice(0, MAX_NOTES)].join('; ')}${this.missing ?? ''}`)
    if (this.open === null) this.context.log.warn({ table: next.reader.name }, 'table no longer exists')
  }

  /** Asks the worker to reassign the tables. The worker restarts the tasks if the set of tables has changed. */
  private checkForTables(): void {
    const { config } = this.context
    if (Date.now() < this.tablesDueMs) return
    this.tablesDueMs = Date.now() + config['table.poll.interval.ms']
    this.missing = null
    this.context.requestTaskConfigs()
  }

  /** Returns the status text for configured tables that do not exist. Only the first task reports them. */
  private async findMissing(): Promise<string> {
    const { config, task } = this.context
    return task === 0 && config.query === '' ? missingTables(await (this.session as Session).open(), config) : ''
  }

  /**
   * Returns the time of the connector's first start. It also applies to tables that are found later, which would
   * otherwise lose their first rows. Earlier releases did not store it, so their latest offset stands in for it.
   */
  private async firstStart(): Promise<Position> {
    const { config } = this.context
    const stored = await this.context.offset(FIRST_START)
    if (stored !== null) return parsePosition(stored)
    const times = (await this.context.offsets()).flatMap(({ sourceOffset }) => parsePosition(sourceOffset).time ?? [])
    const [latest] = times.toSorted((one, other) => other.ms - one.ms)
    if (latest !== undefined) return { number: null, time: latest }
    const now = parseDateTime(await (await (this.session as Session).open()).now()) as Instant
    return { number: null, time: settledUntil(now, config['db.timezone']) }
  }
}

function configuredStart(config: SourceConfig): Position {
  const ms = config['timestamp.initial']
  return ms === null || !isTimestampMode(config) ? BEGINNING : { number: null, time: { ms, nanos: 0 } }
}

const MAX_NOTES = 10
