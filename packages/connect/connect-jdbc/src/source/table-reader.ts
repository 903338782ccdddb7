import { isDeepStrictEqual } from 'node:util'
import { type SourceContext, type SourceMap, type SourcePosition, type SourceRecord } from '@millrace/connect'
import {
  type Column,
  type Database,
  fromSql,
  isTable,
  type ReadValue,
  RefusedError,
  type Selection,
  SetupError,
} from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import { dateTimeText, type Instant, parseDateTime, settledUntil } from '../times.ts'
import { Horizon } from './horizon.ts'
import { type Landmark, type Landmarks, landmarksOffset } from './landmarks.ts'
import { type OffsetColumns, findOffsetColumns, missedRowsProblem } from './offset-columns.ts'
import type { OptionalColumns } from './optional-columns.ts'
import { BEGINNING, toOffset, toSourcePartition, type Position, type Start } from './position.ts'
import { type RowSchema, rowSchema } from './row-schema.ts'
import { isTimestampMode, type SourceConfig } from './source-config.ts'
import {
  checkTable,
  currentLandmarks,
  hasUnreadRows,
  landmarksAfter,
  type RowFinder,
  type Verdict,
} from './table-check.ts'
import {
  buildExpressions,
  comparisonZone,
  conditionsAfter,
  NO_ROWS,
  positionAt,
  type Row,
  rowFinder,
  toLandmark,
  toRow,
  type Version,
} from './table-queries.ts'
import type { TransactionWaits } from './transaction-waits.ts'

interface ReaderOptions extends Start {
  readonly waits: TransactionWaits
  readonly granularity: SourceConfig['timestamp.granularity']
  readonly optional: OptionalColumns
}

const SLOW_LOOKUP_MS = 1_000
/** After a slow landmark lookup, the next lookup waits this many times as long as the slow one took. */
const SLOW_LOOKUP_BACKOFF_FACTOR = 50
const HINT_INTERVAL_MS = 60_000
/** How far in the future a timestamp must be to suggest a wrong time zone rather than clock skew. */
const CLOCK_DIFFERENCE_MS = 10 * 60_000

/** Polls a table or query for new rows. */
export class TableReader {
  /** Explains why existing rows may not be read. Null if nothing seems wrong. */
  hint: string | null = null
  private readonly selection: Selection
  private readonly config: SourceConfig
  private readonly context: SourceContext<SourceConfig>
  private readonly waits: TransactionWaits
  private readonly granularity: SourceConfig['timestamp.granularity']
  private readonly optional: OptionalColumns
  private position: Position
  private landmarks!: Landmarks
  /** The landmarks in offset format, cached because many records share them. */
  private landmarksOffset: SourceMap = {}
  /** The table's columns and identity at the last query, or null while they are unknown. */
  private seen: { readonly columns: readonly Column[]; readonly identity: string | null } | null = null
  private lookUpDueMs = 0
  private hintDueMs = 0
  private warning: string | null = null
  private horizon: Horizon

  constructor(
    selection: Selection,
    context: SourceContext<SourceConfig>,
    { position, landmarks, waits, optional, granularity }: ReaderOptions,
  ) {
    this.selection = selection
    this.config = context.config
    this.context = context
    this.horizon = new Horizon(selection, context.config, waits)
    this.waits = waits
    this.granularity = granularity
    this.optional = optional
    this.position = position
    this.mark(landmarks)
  }

  get name(): string {
    return isTable(this.selection) ? plainName(this.selection) : 'the query'
  }

  /**
   * Returns the new rows as records, or null if the table does not exist. If iteration stops early, the next call
   * resumes after the last returned record.
   */
  async read(database: Database): Promise<AsyncGenerator<readonly (SourceRecord | SourcePosition)[]> | null> {
    const { selection } = this
    this.seen = null
    const columns = await database.describe(selection)
    if (columns === null) {
      this.warning = `warning: ${isTable(selection) ? this.name : 'a table of the query'} does not exist`
      return null
    }
    this.seen = { columns, identity: isTable(selection) ? await database.identity(selection) : null }
    const version = { columns, offsetColumns: findOffsetColumns(columns, this.config, this.name) }
    // Check at each poll, because a migration can make a column nullable or change its sequence.
    const problem = isTable(selection) ? missedRowsProblem(version.offsetColumns, this.config, this.name) : null
    if (problem !== null) throw new SetupError(problem)
    this.warning = null
    const moved = await this.check(database, version)
    const sql = await this.sql(database, version)
    const pages = database.read({ sql, columns, pageRows: this.config['batch.max.rows'] })
    const toData = rowSchema(isTable(selection) ? selection.name : null, columns, {
      config: { ...this.config, 'timestamp.granularity': this.granularity },
      properties: this.context.properties,
      optional: this.optional,
    })
    return this.records(pages, toData, { ...version, moved, database })
  }

  /** Whether the table was dropped or replaced since the last query began. */
  async hasChanged(database: Database): Promise<boolean> {
    const { selection, seen } = this
    if (seen === null) return false
    // Read the identity after the columns. In the opposite order, a table that is recreated between the two queries
    // would appear to have columns but no identity.
    const columns = await database.describe(selection)
    const identity = isTable(selection) ? await database.identity(selection) : null
    return !isDeepStrictEqual(seen, { columns, identity })
  }

  /** What the task status says about rows that are delayed or can be missed. */
  get notes(): readonly string[] {
    return [this.warning, this.horizon.note].filter((note) => note !== null)
  }

  /**
   * The position at which reading starts. It is stored so that a task that restarts before its first row resumes there.
   */
  get start(): SourcePosition {
    return { sourcePartition: toSourcePartition(this.selection, false), sourceOffset: this.offset }
  }

  private get offset(): SourceMap {
    const optional = isTable(this.selection) ? {} : this.optional.offset
    return this.config.mode === 'bulk' ? optional : { ...toOffset(this.position), ...this.landmarksOffset, ...optional }
  }

  /**
   * Whether landmarks are used. They need a table identity and a position, so custom queries and `bulk` mode have none.
   */
  private get hasLandmarks(): boolean {
    return isTable(this.selection) && this.config.mode !== 'bulk'
  }

  private mark(landmarks: Landmarks): void {
    this.landmarks = landmarks
    this.landmarksOffset = landmarksOffset(landmarks)
  }

  /** Rewinds the position if it is not valid for the current table. Returns the offset if it has changed. */
  private async check(database: Database, version: Version): Promise<readonly SourcePosition[]> {
    const { selection, hasLandmarks } = this
    const { columns, offsetColumns } = version
    const rows = this.finder(database, version)
    const current = hasLandmarks ? await this.lookUp(rows) : null
    // Read the identity only now, after the queries above have waited for any migration that locks the table.
    const identity = isTable(selection) ? await database.identity(selection) : null
    this.seen = { columns, identity }
    if (!hasLandmarks) return []
    const before = this.offset
    const isCounted = offsetColumns.times.length === 0
    const verdict = await checkTable(this.landmarks, { identity, isCounted, rows, current })
    const wantsAll = isCounted || this.config['timestamp.initial'] === null
    if (verdict.goOn !== 'beginning' && wantsAll && current && (await hasUnreadRows(this.landmarks, current, rows)))
      this.context.warn(
        `${this.name} has new or changed rows before its offset, which are not read. To read them, reset the table's offset.`,
      )
    this.follow(verdict, offsetColumns)
    return isDeepStrictEqual(before, this.offset) ? [] : [this.start]
  }

  /**
   * Checks the position again after a query, in case the table was replaced between the first check and the query.
   * Returns whether the position was rewound.
   *
   * `checked` must be the landmarks from before the query, because later landmarks may already come from the new table.
   */
  private async recheck(database: Database, version: Version, checked: Landmarks): Promise<boolean> {
    if (!this.hasLandmarks || !isTable(this.selection)) return false
    const identity = await database.identity(this.selection)
    if (identity === checked.identity) return false
    const { offsetColumns } = version
    const rows = this.finder(database, version)
    const verdict = await checkTable(checked, {
      identity,
      isCounted: offsetColumns.times.length === 0,
      rows,
      current: null,
    })
    if (verdict.goOn === 'position') return false
    this.follow(verdict, offsetColumns)
    return true
  }

  private follow({ goOn, landmarks }: Verdict, offsetColumns: OffsetColumns): void {
    this.mark(landmarks)
    // The numbers that the horizon has seen may be used again.
    if (goOn !== 'position' && offsetColumns.times.length === 0)
      this.horizon = new Horizon(this.selection, this.config, this.waits)
    if (goOn === 'landmark')
      this.position = positionAt(landmarks.last as Landmark, comparisonZone(offsetColumns, this.config))
    if (goOn === 'beginning') {
      const ms = isTimestampMode(this.config) ? (this.config['timestamp.initial'] ?? -1) : -1
      this.position = ms === -1 ? BEGINNING : { number: null, time: { ms, nanos: 0 } }
      this.context.log.warn({ table: this.name }, 'table was replaced or emptied, and is read from its beginning')
    }
  }

  /** Looks up fresh landmarks. Without an index this scans the table several times, so slow lookups run less often. */
  private async lookUp(rows: RowFinder): Promise<Landmarks | null> {
    const startMs = performance.now()
    if (startMs < this.lookUpDueMs) return null
    const found = await currentLandmarks(rows)
    const tookMs = performance.now() - startMs
    this.lookUpDueMs = tookMs < SLOW_LOOKUP_MS ? 0 : startMs + tookMs * SLOW_LOOKUP_BACKOFF_FACTOR
    return found
  }

  private finder(database: Database, version: Version): RowFinder {
    const hasRead = this.position.number !== null || this.position.time !== null
    return rowFinder(database, this.selection, { ...version, unread: hasRead ? this.unread(database, version) : null })
  }

  private unread(database: Database, version: Version): readonly string[] {
    const zone = comparisonZone(version.offsetColumns, this.config)
    return conditionsAfter(this.position, buildExpressions(database, this.selection, version), zone)
  }

  /**
   * Sets a hint for the user if the table has rows with future timestamps, because such a row is not read until its
   * timestamp has passed. The usual cause is a column that holds local times.
   */
  private async lookAhead(database: Database, time: string, offsetColumns: OffsetColumns): Promise<void> {
    if (Date.now() < this.hintDueMs) return
    this.hintDueMs = Date.now() + HINT_INTERVAL_MS
    const zone = comparisonZone(offsetColumns, this.config)
    const { ms } = parseDateTime(await database.now()) as Instant
    const text = dateTimeText({ ms: ms + CLOCK_DIFFERENCE_MS, nanos: 0 }, zone)
    const sql = `SELECT ${time} AS millrace_0 FROM ${fromSql(database, this.selection)} WHERE ${time} > '${text}' LIMIT 1`
    this.hint = null
    for await (const page of database.read({ sql, columns: [], pageRows: 1 }))
      for (const [found] of page)
        this.hint = `${this.name} has rows with future timestamps, such as ${String(found)}, which are only read when their time has passed. If these are local times, set db.timezone, which is ${zone}`
  }

  private async *records(
    pages: AsyncIterable<readonly (readonly ReadValue[])[]>,
    toData: RowSchema,
    { columns, offsetColumns, moved, database }: Version & { moved: readonly SourcePosition[]; database: Database },
  ): AsyncGenerator<readonly (SourceRecord | SourcePosition)[]> {
    if (moved.length > 0) yield moved
    const checked = this.landmarks
    const zone = comparisonZone(offsetColumns, this.config)
    /** The previous row. It is held back until the next row shows whether more rows have the same timestamp. */
    let held: Row | null = null
    /** The row at the current position. */
    let passed: Row | null = null
    const released = (next: Row | null, at = 0): readonly (SourceRecord | SourcePosition)[] => {
      const row = held
      held = next
      if (row === null) return []
      // Take landmarks only at page boundaries, because hashing every row would be too slow.
      if (this.hasLandmarks && (at === 0 || this.landmarks.first === null))
        this.mark(landmarksAfter(this.landmarks, passed && toLandmark(passed, columns), toLandmark(row, columns)))
      // Without an incrementing column, advance the position only after the last row with this timestamp. A restart
      // then rereads all rows that share the timestamp.
      if (offsetColumns.number !== null || next?.time !== row.time || next === null) {
        this.position = positionAt(row, zone)
        passed = row
      }
      return [this.record(toData, row)]
    }
    for await (const page of pages)
      yield this.atomically(() =>
        page.flatMap((values, at) => released(toRow(values, columns.length, offsetColumns), at)),
      )
    const isMovedBack = held !== null && (await this.recheck(database, { columns, offsetColumns }, checked))
    yield isMovedBack ? [this.start] : this.atomically(() => released(null))
  }

  /**
   * Runs a conversion, and restores the position if it fails, so that no row is skipped. The error is wrapped so that
   * it is not mistaken for a connection error.
   */
  private atomically<T>(convert: () => T): T {
    const { position, landmarks } = this
    try {
      return convert()
    } catch (error) {
      this.position = position
      this.mark(landmarks)
      throw new RefusedError(`A row of ${this.name} cannot be converted: ${(error as Error).message}`, { cause: error })
    }
  }

  /** Converts a row to a record. For a skipped row, returns only the position. */
  private record(toData: RowSchema, { values }: Row): SourceRecord | SourcePosition {
    const { mode, 'topic.prefix': prefix } = this.config
    const topic = isTable(this.selection) ? prefix + this.selection.name : prefix
    const sourcePartition = toSourcePartition(this.selection, mode === 'bulk')
    try {
      const value = toData(values)
      return { topic, value, sourcePartition, sourceOffset: this.offset }
    } catch (error) {
      const sourceOffset = this.offset
      this.context.reject({ sourcePartition, sourceOffset }, error)
      return { sourcePartition, sourceOffset }
    }
  }

  private async sql(database: Database, version: Version): Promise<string> {
    const { offsetColumns } = version
    const { number, time, order, select } = buildExpressions(database, this.selection, version)
    if (time !== null && offsetColumns.times.every(({ kind }) => kind !== 'date'))
      await this.lookAhead(database, time, offsetColumns)
    const conditions = [
      ...(await (time === null
        ? this.settledNumbers(database, number, version)
        : this.settledTimes(database, time, offsetColumns))),
      ...this.unread(database, version),
    ]
    return [
      select,
      ...(conditions.length > 0 ? [`WHERE ${conditions.join(' AND ')}`] : []),
      ...(order.length > 0 ? [`ORDER BY ${order.join()}`] : []),
      this.config['query.suffix'],
    ].join(' ')
  }

  /** Returns the condition that excludes the numbers below which an open transaction may still commit a row. */
  private async settledNumbers(
    database: Database,
    number: string | null,
    version: Version,
  ): Promise<readonly string[]> {
    if (number === null || !this.config['open.transactions.wait']) return []
    const [unread] = this.unread(database, version)
    const sql = `SELECT MAX(${number}) AS millrace_0 FROM ${fromSql(database, this.selection)} WHERE ${unread}`
    let highest = this.position.number
    for await (const [row] of database.read({ sql, columns: [], pageRows: 2 }))
      highest = (row?.[0] as string | null) ?? highest
    const horizon = highest === null ? null : await this.horizon.advance(database, BigInt(highest.replace(/\.0*$/, '')))
    return [horizon === null || highest === this.position.number ? NO_ROWS : `${number} <= ${horizon}`]
  }

  /**
   * Returns the condition that excludes recent timestamps, at which more rows may still appear. For example, if the
   * column stores whole seconds, the current second is excluded.
   */
  private async settledTimes(
    database: Database,
    time: string,
    offsetColumns: OffsetColumns,
  ): Promise<readonly string[]> {
    const now = parseDateTime(await database.now()) as Instant
    const horizon = await this.horizon.advance(database, BigInt(now.ms))
    if (horizon === null) return [NO_ROWS]
    const end = { ms: Number(horizon) - this.config['timestamp.delay.interval.ms'], nanos: 0 }
    const zone = comparisonZone(offsetColumns, this.config)
    const text = dateTimeText(settledUntil(end, zone), zone)
    const digits = Math.min(...offsetColumns.times.map(({ kind, scale = 6 }) => (kind === 'date' ? -9 : scale)))
    return [`${time} < '${text.slice(0, digits > 0 ? 20 + digits : 19 + Math.min(digits, 0))}'`]
  }
}
