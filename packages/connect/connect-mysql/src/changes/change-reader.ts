import {
  asTransaction,
  type ClosedWindow,
  createFilter,
  IncrementalSnapshot,
  namesTables,
  type Pattern,
  progressFields,
  type Repairs,
  type Row,
  type SourceItem,
  splitName,
} from '@millrace/cdc'
import type { Logger, SourceMap, SourceRecord, SourceRemoval } from '@millrace/connect'
import { ROLLBACK } from '../binlog/committed.ts'
import type { BinlogEvent, EventData, EventHeader, XaChange } from '../binlog/events.ts'
import { type BinlogPosition, FIRST_POSITION, toOffset, type Origin } from '../binlog/position.ts'
import { readRows, type RowsEvent } from '../binlog/rows.ts'
import { UnreadableChanges } from '../server/errors.ts'
import { type Dialect, parseQueryEvent } from '../statements/statement.ts'
import type { Path } from '../statements/alter-table.ts'
import { type CapturedTable, type Rows, toRows } from '../tables/captured-table.ts'
import { currentChange } from '../tables/hidden-columns.ts'
import { type BinlogCoordinates, toCoordinates } from '../tables/schema-history.ts'
import type { TableChange } from '../tables/versions.ts'
import { LogCursor } from './cursor.ts'
import { type KnownTable, LoggedTables, type LoggedTablesDeps } from './logged-tables.ts'
import type { ReplacedTables } from './replaced-tables.ts'
import type { SchemaChange, SchemaChanges } from './schema-changes.ts'
import { formatPosition, SessionSettings } from './session-settings.ts'
import type { CommitInfo, SourceInfo } from './source-info.ts'

export interface ReaderDeps extends LoggedTablesDeps, Dialect {
  readonly source: SourceInfo
  readonly partition: SourceMap
  readonly replaced: ReplacedTables
  readonly repairs: Repairs
  /** Builds the schema change records. Null unless `include.schema.changes` is enabled. */
  readonly schemaChanges: SchemaChanges | null
  /** The incremental snapshot fields of the last offset. */
  readonly progress: SourceMap
  /** The names of the captured tables. */
  readonly tableNames: () => Promise<readonly string[]>
  /** Starts GTID tracking for a cursor that has no GTID set yet and is at the start of a file. */
  readonly gainGtids: (cursor: LogCursor) => Promise<void>
  readonly log: Logger
}

/** Where a change comes from: one row of a rows event, or a TRUNCATE statement. */
interface RowContext {
  readonly header: EventHeader
  readonly table: CapturedTable
  readonly row: number
  /** The number of rows in earlier events with the same header. */
  readonly rowsBefore?: number
}

/** The streaming position, and the progress of a concurrent incremental snapshot. */
export interface Reached {
  readonly position: BinlogPosition
  readonly progress: SourceMap
}

/** Records and offsets, in batches of bounded size. */
export type Items = AsyncGenerator<readonly (SourceItem | SourceRemoval)[], void, void>

/** The maximum number of records per batch. */
const BATCH = 1_000
const SECOND = 1_000_000

/** Converts binlog events to records, starting at a position. */
export class ChangeReader {
  readonly snapshot: IncrementalSnapshot
  heartbeats = 0
  private readonly deps: ReaderDeps
  private readonly cursor: LogCursor
  private readonly tables: LoggedTables
  private readonly sessions: SessionSettings
  private readonly includesSource: Pattern
  private commitInfo: CommitInfo = { micros: 0, gtid: null, thread: null, query: null }
  /**
   * Whether the transaction has a microsecond timestamp, which newer servers log. If false, each event's own timestamp
   * is used, which has only whole seconds.
   */
  private hasExactTime = false
  /** Whether the next statement in the binlog had no effect. */
  private isWithoutEffect = false
  private offset: SourceMap
  /** The binlog position of the last emitted item. `origin` has the server ID and commit time of its change. */
  private noted: BinlogPosition
  private origin: Origin
  private items: SourceItem[] = []
  private taken: Reached
  /**
   * The transaction's first header, and how many rows have had the same one. All events of an XA transaction share the
   * header of its commit, so `source.row` counts on across them to stay unique.
   */
  private begun: { readonly header: EventHeader; rows: number } | null = null

  constructor(deps: ReaderDeps, start: BinlogPosition) {
    const { 'gtid.source.includes': included, 'gtid.source.excludes': excluded } = deps.config
    this.deps = deps
    this.cursor = new LogCursor(start, deps.isMariaDb)
    this.tables = new LoggedTables(deps)
    this.sessions = new SessionSettings(deps)
    this.includesSource = createFilter(included, excluded)
    this.snapshot = new IncrementalSnapshot(deps.progress, deps.log, deps.states)
    this.noted = start
    this.origin = { serverId: 0, seconds: Math.floor(Date.now() / 1000) }
    this.offset = this.offsetWith(progressFields(deps.progress))
    this.taken = { position: start, progress: deps.progress }
  }

  /** The position after the last item that `read` has returned. */
  get reached(): Reached {
    return this.taken
  }

  /** Processes a batch of events. */
  async *read(events: readonly BinlogEvent[]): Items {
    for (const { header, data } of events) {
      // Ignore the artificial events at the start of a dump, which carry the timestamp of the file.
      if (!this.hasExactTime && header.timestamp > 0 && header.end > 0)
        this.commitInfo = { ...this.commitInfo, micros: header.timestamp * SECOND }
      if (data.kind === 'rows') this.checkRows(data.rows, header)
      if (data.kind === 'rows' && this.signals(data.rows) !== null) await this.applySignals(data.rows, header)
      else if (data.kind === 'rows') yield* this.rows(data.rows, header)
      else if (data.kind !== 'query') await this.other(header, data)
      else if (this.cursor.isWithinTransaction && ROLLBACK.test(data.sql)) this.commit(header)
      // `XA START` begins a transaction, just like `BEGIN`.
      else if (!this.cursor.isWithinTransaction && /^xa start\b/i.test(data.sql)) this.begin(header)
      else yield* this.query(header, data)
    }
    const last = events.at(-1)
    if (last !== undefined) this.advanceTo(last.header)
    const items = this.take()
    if (items.length > 0) yield items
    yield* this.repair()
  }

  /** Advances the offset, even over changes to tables that are not captured. */
  private advanceTo(header: EventHeader): void {
    const { events, partition } = this.deps
    const endsTransaction = !this.cursor.isWithinTransaction
    if (this.cursor.position !== this.noted) {
      this.note(header)
      this.items.push({ sourcePartition: partition, sourceOffset: this.offset, endsTransaction })
    }
    const beats = events.heartbeat({ sourcePartition: partition, sourceOffset: this.offset })
    this.items.push(...beats.map((beat) => ({ ...beat, endsTransaction })))
    this.heartbeats += beats.length
  }

  /** Runs the next step of a repair. All earlier records must have been returned. */
  private async *repair(): Items {
    const { cursor } = this
    const { repairs, replaced, events, partition: sourcePartition } = this.deps
    const step = cursor.isBetweenTransactions ? await repairs.step() : null
    if (step === null) return
    const position = { sourcePartition, sourceOffset: this.offset }
    const header = { serverId: 0, end: cursor.position.pos, size: 0 }
    const source = (path: Path): Row => this.buildSource(header, { path, snapshot: 'incremental', row: 0 })
    if (step.window !== undefined) {
      const at = { source: source(step.window.path), sourcePartition, offsetWith: () => this.offset }
      for (const record of events.windowRecords(step.window, at)) this.items.push(record)
    }
    if (step.reloaded !== undefined) {
      const cause = { coordinates: toCoordinates(cursor.position), position, source }
      for await (const records of replaced.reload(splitName(step.reloaded), cause)) {
        repairs.onReloaded(records.length)
        this.items.push(...asTransaction(records))
        yield this.take()
      }
      this.tables.forget()
    }
    yield [...this.take(), ...step.offsets, { ...position, endsTransaction: true }]
  }

  private note({ serverId }: EventHeader): void {
    this.noted = this.cursor.position
    this.origin = { serverId, seconds: Math.floor(this.commitInfo.micros / SECOND) }
    this.offset = this.offsetWith(this.snapshot.progress)
  }

  private offsetWith(progress: SourceMap): SourceMap {
    return { ...toOffset(this.noted, this.origin), ...progress }
  }

  private take(): readonly (SourceItem | SourceRemoval)[] {
    const items = [...this.deps.versions.changes(), ...this.items]
    this.items = []
    this.taken = { position: this.noted, progress: this.snapshot.progress }
    return items
  }

  private async other(
    header: EventHeader,
    data: Exclude<EventData, { readonly kind: 'rows' | 'query' }>,
  ): Promise<void> {
    const { cursor, deps } = this
    switch (data.kind) {
      case 'rotate':
        cursor.rotate(data.file, data.position)
        return cursor.gtids === null && data.position === FIRST_POSITION ? deps.gainGtids(cursor) : undefined
      case 'heartbeat':
        return
      case 'gtid':
        cursor.advance(header.end - header.size)
        this.hasExactTime = data.committedUs > 0
        this.commitInfo = {
          micros: data.committedUs || this.commitInfo.micros,
          gtid: data.gtid,
          thread: null,
          query: null,
        }
        cursor.setGtid(data.gtid)
        this.isWithoutEffect = data.isWithoutEffect === true
        return deps.isMariaDb && !data.isStandalone ? this.begin(header) : undefined
      case 'begin':
        this.commitInfo = { ...this.commitInfo, thread: data.thread }
        return this.begin(header)
      case 'commit':
        return this.commit(header, data.xa)
      case 'table':
        // Look up the table as of this event, because its CREATE statement may be in the same transaction.
        await this.tables.describe(data, () => ({ file: cursor.file, pos: header.end, gtids: cursor.gtidsAfter() }))
        return cursor.next()
      case 'statement':
        if (deps.config['include.query']) this.commitInfo = { ...this.commitInfo, query: data.sql }
        return cursor.next()
      case 'incident':
        throw new UnreadableChanges(
          `The server has lost changes before ${formatPosition(cursor.file, header)}: the binlog has an incident event there.`,
        )
      default:
        return cursor.isWithinTransaction ? cursor.next() : cursor.advance(header.end)
    }
  }

  private begin(header: EventHeader): void {
    const { cursor, deps } = this
    cursor.begin(header.end)
    this.begun = { header, rows: 0 }
    const id = cursor.gtid ?? `file=${cursor.file},pos=${header.end - header.size}`
    const timestampMs = Math.floor(this.commitInfo.micros / 1000)
    const at = { sourcePartition: deps.partition, sourceOffset: this.offset }
    const records = deps.events.begin({ ...at, id, timestampMs })
    if (!cursor.isResumed) this.items.push(...records)
  }

  private commit(header: EventHeader, xa?: XaChange): void {
    const { cursor, deps } = this
    const hasChanges = cursor.position.event > 0
    const wasWithin = cursor.isWithinTransaction
    cursor.commit(header.end, xa)
    this.tables.onCommit()
    this.hasExactTime = false
    const isNumbered = wasWithin && deps.config['provide.transaction.metadata']
    if (!hasChanges && !isNumbered) return
    this.note(header)
    const at = { sourcePartition: deps.partition, sourceOffset: this.offset }
    const timestampMs = Math.floor(this.commitInfo.micros / 1000)
    this.items.push(...(isNumbered ? deps.events.end({ ...at, timestampMs }) : [{ ...at, endsTransaction: true }]))
  }

  /** Handles a query event. Outside of a transaction, the statement commits implicitly. */
  private async *query(header: EventHeader, data: Extract<EventData, { readonly kind: 'query' }>): Items {
    const { cursor, deps } = this
    this.sessions.checkStatement(data, formatPosition(cursor.file, header))
    const statement = this.isWithoutEffect ? null : parseQueryEvent(data, deps)
    const coordinates = { file: cursor.file, pos: header.end, gtids: cursor.gtidsAfter() }
    const tables = statement === null ? [] : await this.tables.applyDdl(statement, coordinates)
    const emptied = await this.tables.truncatedTable(statement, coordinates)
    for (const { path } of emptied === null ? tables : [emptied])
      for (const snapshot of [this.snapshot, deps.repairs.snapshot]) snapshot.onTableAltered(path)
    if (cursor.isWithinTransaction) {
      yield* this.replace(tables, header, coordinates)
      cursor.next()
      return
    }
    const changes = (await deps.schemaChanges?.of(data.sql, statement, coordinates)) ?? []
    for (const change of changes) this.schemaChange(change, header)
    yield* this.replace(tables, header, coordinates)
    this.commit(header)
    if (emptied === null && changes.length === 0 && tables.length === 0) return
    const previousOffset = this.offset
    this.note(header)
    if (emptied !== null) {
      deps.replaced.onTruncated(emptied.path)
      const rows = (): Rows => ({ operation: 't', before: null, after: null })
      this.items.push(...this.toRecords({ header, table: emptied, row: 0 }, rows, previousOffset))
    }
    this.items.push({ sourcePartition: deps.partition, sourceOffset: this.offset, endsTransaction: true })
  }

  private async *replace(tables: readonly TableChange[], header: EventHeader, coordinates: BinlogCoordinates): Items {
    const { cursor, deps } = this
    const position = { sourcePartition: deps.partition, sourceOffset: this.offset }
    const source = (path: Path, snapshot: string): Row => this.buildSource(header, { path, snapshot, row: 0 })
    for (const table of tables)
      for await (const records of deps.replaced.resync(table, { coordinates, position, source })) {
        // A `CREATE TABLE … SELECT` that replaces a table emits a truncate event before its rows. When resuming among
        // those rows, skip the event, because it was delivered before the restart.
        if (cursor.isResumed) continue
        this.items.push(...(cursor.isWithinTransaction ? records : asTransaction(records)))
        if (this.items.length > 0) yield this.take()
      }
  }

  private buildSource(
    { serverId, end, size }: Pick<EventHeader, 'serverId' | 'end' | 'size'>,
    context: { readonly path: Path; readonly snapshot: string; readonly row: number },
  ): Row {
    const commitInfo =
      context.snapshot === 'false' ? this.commitInfo : { ...this.commitInfo, micros: Date.now() * 1000 }
    const { path, snapshot, row } = context
    return this.deps.source.at(commitInfo, { path, snapshot, row, serverId, file: this.cursor.file, pos: end - size })
  }

  private schemaChange(change: SchemaChange, header: EventHeader): void {
    const { partition, schemaChanges } = this.deps
    const path: Path = change.table?.path ?? [change.database, '']
    const source = this.buildSource(header, { path, snapshot: 'false', row: 0 })
    const record = schemaChanges?.record(change, source, { sourcePartition: partition, sourceOffset: this.offset })
    if (record !== undefined) this.items.push(record)
  }

  private checkRows(event: RowsEvent, header: EventHeader): void {
    this.tables.checkCascades(event)
    const known = this.tables.get(event.table)
    if (known !== null) this.sessions.checkRows(event, known, formatPosition(this.cursor.file, header))
  }

  private *rows(event: RowsEvent, header: EventHeader): Generator<readonly (SourceItem | SourceRemoval)[]> {
    const { cursor, deps } = this
    const known = this.tables.get(event.table)
    const skipped = cursor.skippedRows
    // With this setting, each record carries its position in the transaction. Rows that were delivered before a restart
    // must then still be counted.
    const isNumbered = deps.config['provide.transaction.metadata']
    const shared = this.begun?.header === header ? this.begun : null
    let row = 0
    if (known !== null && (skipped !== Infinity || isNumbered || shared !== null) && this.isFromIncludedServer()) {
      for (const change of readRows(event, known.reader)) {
        const context = { header, table: known.table, row, rowsBefore: shared?.rows ?? 0 }
        const rows = (): Rows | null => {
          const current = currentChange(change, known.rowEnd)
          return current && toRows(current, known.table)
        }
        if (row >= skipped) this.change(context, rows)
        else if (isNumbered) this.toRecords(context, rows)
        row++
        if (this.items.length >= BATCH) yield this.take()
      }
    }
    if (shared !== null) shared.rows += row
    cursor.next(skipped === Infinity ? 0 : row)
  }

  /** Returns the event's table if it is the signaling table, and null otherwise. */
  private signals({ table }: RowsEvent): KnownTable | null {
    const known = this.tables.get(table)
    return known !== null && this.deps.events.signals.has(known.table.path) ? known : null
  }

  /** Applies each signal before emitting its record, so that the record's offset reflects the signal. */
  private async applySignals(event: RowsEvent, header: EventHeader): Promise<void> {
    const { cursor, deps, snapshot } = this
    const { table, reader } = this.signals(event) as KnownTable
    const skipped = cursor.skippedRows
    let row = 0
    for (const change of readRows(event, reader)) {
      const context = { header, table, row }
      const rows = toRows(change, table)
      const signal = row < skipped ? null : deps.events.signals.parseSignal(rows.operation, rows)
      if (signal !== null) {
        const names = namesTables(signal) ? await deps.tableNames() : []
        const closed = snapshot.signal(signal, names)
        if (closed !== null) this.closeWindow(closed, context)
      }
      if (row >= skipped) this.change(context, () => rows)
      else if (deps.config['provide.transaction.metadata']) this.toRecords(context, () => rows)
      row++
    }
    cursor.next(skipped === Infinity ? 0 : row)
  }

  private closeWindow(window: ClosedWindow, { header, row }: RowContext): void {
    const { events, partition } = this.deps
    const records = events.windowRecords(window, {
      source: this.buildSource(header, { path: window.path, snapshot: 'incremental', row }),
      sourcePartition: partition,
      offsetWith: (progress) => this.offsetWith(progress),
    })
    for (const record of records) this.items.push(record)
    this.offset = this.offsetWith(this.snapshot.progress)
  }

  private isFromIncludedServer(): boolean {
    const { gtid } = this.cursor
    if (gtid === null) return true
    return this.includesSource(gtid.replace(this.deps.isMariaDb ? /-\d+$/ : /:.*/, ''))
  }

  private change(coordinates: RowContext, rows: () => Rows | null): void {
    this.cursor.markDelivered(coordinates.row + 1)
    const previousOffset = this.offset
    this.note(coordinates.header)
    this.items.push(...this.toRecords(coordinates, rows, previousOffset))
  }

  private toRecords(
    { header, table, row, rowsBefore = 0 }: RowContext,
    rows: () => Rows | null,
    previousOffset = this.offset,
  ): readonly SourceRecord[] {
    const { events, partition } = this.deps
    const position = { sourcePartition: partition, sourceOffset: this.offset }
    const source = this.buildSource(header, { path: table.path, snapshot: 'false', row: rowsBefore + row })
    try {
      const changed = rows()
      if (changed === null) return []
      const records = table.events.records({ ...changed, ...position, previousOffset, source })
      const seen = { ...changed, isSkipped: records.length === 0 }
      this.snapshot.change(table.path, changed.operation, seen)
      this.deps.repairs.snapshot.change(table.path, changed.operation, seen)
      return records
    } catch (error) {
      events.failed(error, position)
      return []
    }
  }
}
