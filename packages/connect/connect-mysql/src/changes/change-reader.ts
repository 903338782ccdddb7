import {
  asTransaction,
  type ClosedWindow,
  filterOf,
  IncrementalSnapshot,
  namesTables,
  type Pattern,
  progressIn,
  type Row,
  type SourceItem,
} from '@millrace/cdc'
import type { Logger, SourceMap, SourceRecord, SourceRemoval } from '@millrace/connect'
import type { BinlogEvent, EventData, EventHeader } from '../binlog/events.ts'
import { type BinlogPosition, FIRST_POSITION, offsetOf, type Origin } from '../binlog/position.ts'
import { readRows, type RowsEvent } from '../binlog/rows.ts'
import { UnreadableChanges } from '../server/errors.ts'
import { type Dialect, type Path, statementIn } from '../statements/statement.ts'
import { type CapturedTable, type Rows, rowsOf } from '../tables/captured-table.ts'
import { currentChange } from '../tables/hidden-columns.ts'
import type { Place } from '../tables/schema-history.ts'
import type { TableChange } from '../tables/versions.ts'
import { LogCursor } from './cursor.ts'
import { type KnownTable, LoggedTables, type LoggedTablesParts } from './logged-tables.ts'
import type { ReplacedTables } from './replaced-tables.ts'
import { fieldsOf, type Rereads } from './rereads.ts'
import type { SchemaChange, SchemaChanges } from './schema-changes.ts'
import { placeOf, SessionSettings } from './session-settings.ts'
import type { Moment, SourceInfo } from './source-info.ts'

export interface ReaderParts extends LoggedTablesParts, Dialect {
  readonly source: SourceInfo
  readonly partition: SourceMap
  readonly replaced: ReplacedTables
  readonly rereads: Rereads
  /** Null without `include.schema.changes`. */
  readonly schemaChanges: SchemaChanges | null
  /** The incremental snapshot fields of the last offset. */
  readonly progress: SourceMap
  /** The names of the captured tables. */
  readonly tableNames: () => Promise<readonly string[]>
  /** Supplies GTIDs to a cursor that has none and is at the start of a file. */
  readonly gainGtids: (cursor: LogCursor) => Promise<void>
  readonly log: Logger
}

/** A row of an event, or the statement that truncates a table. */
interface ChangePlace {
  readonly header: EventHeader
  readonly table: CapturedTable
  readonly row: number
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
  /** The number of heartbeats so far. */
  heartbeats = 0
  private readonly parts: ReaderParts
  private readonly cursor: LogCursor
  private readonly tables: LoggedTables
  private readonly sessions: SessionSettings
  private readonly includesSource: Pattern
  private moment: Moment = { micros: 0, gtid: null, thread: null, query: null }
  /** Newer servers log a transaction's timestamp in microseconds; otherwise each event has one in seconds. */
  private hasExactTime = false
  /** Whether the next statement has changed nothing. */
  private isWithoutEffect = false
  private offset: SourceMap
  /** The position of the last item, and where its change was made. */
  private noted: BinlogPosition
  private origin: Origin
  private items: SourceItem[] = []
  private taken: Reached

  constructor(parts: ReaderParts, start: BinlogPosition) {
    const { 'gtid.source.includes': included, 'gtid.source.excludes': excluded } = parts.config
    this.parts = parts
    this.cursor = new LogCursor(start, parts.isMariaDb)
    this.tables = new LoggedTables(parts)
    this.sessions = new SessionSettings(parts)
    this.includesSource = filterOf(included, excluded)
    this.snapshot = new IncrementalSnapshot(parts.progress, parts.log)
    this.noted = start
    this.origin = { serverId: 0, seconds: Math.floor(Date.now() / 1000) }
    this.offset = this.offsetWith(progressIn(parts.progress))
    this.taken = { position: start, progress: parts.progress }
  }

  /** The end of what `read` has returned. */
  get reached(): Reached {
    return this.taken
  }

  /** Processes a batch of events. */
  async *read(events: readonly BinlogEvent[]): Items {
    for (const { header, data } of events) {
      // What the server sends before the first event carries the timestamp of its file.
      if (!this.hasExactTime && header.timestamp > 0 && header.end > 0)
        this.moment = { ...this.moment, micros: header.timestamp * SECOND }
      if (data.kind === 'rows') this.checkRows(data.rows, header)
      if (data.kind === 'rows' && this.signals(data.rows) !== null) await this.followSignals(data.rows, header)
      else if (data.kind === 'rows') yield* this.rows(data.rows, header)
      else if (data.kind !== 'query') await this.other(header, data)
      else if (this.cursor.isWithinTransaction && /^rollback$/i.test(data.sql)) this.commit(header)
      // The rows of an XA transaction follow, as after `BEGIN`.
      else if (!this.cursor.isWithinTransaction && /^xa start\b/i.test(data.sql)) this.begin(header)
      else yield* this.query(header, data)
    }
    const last = events.at(-1)
    if (last !== undefined) this.reach(last.header)
    await this.reread()
    const items = this.take()
    if (items.length > 0) yield items
  }

  /** The offset also advances over changes of tables that are not captured. */
  private reach(header: EventHeader): void {
    const { events, partition } = this.parts
    const endsTransaction = !this.cursor.isWithinTransaction
    if (this.cursor.position !== this.noted) {
      this.note(header)
      this.items.push({ sourcePartition: partition, sourceOffset: this.offset, endsTransaction })
    }
    const beats = events.heartbeat({ sourcePartition: partition, sourceOffset: this.offset })
    this.items.push(...beats.map((beat) => ({ ...beat, endsTransaction })))
    this.heartbeats += beats.length
  }

  private async reread(): Promise<void> {
    const { cursor, snapshot } = this
    const { rereads, events, partition: sourcePartition } = this.parts
    const before = rereads.progress
    const window = await rereads.step(cursor.isWithinTransaction ? null : cursor.position)
    if (window === null && rereads.progress === before) return
    if (window !== null) {
      const header = { serverId: 0, end: cursor.position.pos, size: 0 }
      const source = this.sourceOf(header, { path: window.path, snapshot: 'incremental', row: 0 })
      const offsetWith = (at: SourceMap): SourceMap => ({ ...this.offsetWith(snapshot.progress), ...fieldsOf(at) })
      for (const record of events.windowRecords(window, { source, sourcePartition, offsetWith }))
        this.items.push(record)
    }
    this.offset = this.offsetWith(snapshot.progress)
    this.items.push({ sourcePartition, sourceOffset: this.offset, endsTransaction: true })
  }

  private note({ serverId }: EventHeader): void {
    this.noted = this.cursor.position
    this.origin = { serverId, seconds: Math.floor(this.moment.micros / SECOND) }
    this.offset = this.offsetWith(this.snapshot.progress)
  }

  private offsetWith(progress: SourceMap): SourceMap {
    return { ...offsetOf(this.noted, this.origin), ...progress, ...this.parts.rereads.progress }
  }

  private take(): readonly (SourceItem | SourceRemoval)[] {
    const items = [...this.parts.versions.changes(), ...this.items]
    this.items = []
    this.taken = { position: this.noted, progress: { ...this.snapshot.progress, ...this.parts.rereads.progress } }
    return items
  }

  private async other(
    header: EventHeader,
    data: Exclude<EventData, { readonly kind: 'rows' | 'query' }>,
  ): Promise<void> {
    const { cursor, parts } = this
    switch (data.kind) {
      case 'rotate':
        cursor.rotate(data.file, data.position)
        return cursor.gtids === null && data.position === FIRST_POSITION ? parts.gainGtids(cursor) : undefined
      case 'heartbeat':
        return
      case 'gtid':
        cursor.pass(header.end - header.size)
        this.hasExactTime = data.committedUs > 0
        this.moment = { micros: data.committedUs || this.moment.micros, gtid: data.gtid, thread: null, query: null }
        cursor.name(data.gtid)
        this.isWithoutEffect = data.isWithoutEffect === true
        return parts.isMariaDb && !data.isStandalone ? this.begin(header) : undefined
      case 'begin':
        this.moment = { ...this.moment, thread: data.thread }
        return this.begin(header)
      case 'commit':
        return this.commit(header)
      case 'table':
        // A transaction can begin with the statement that creates the table.
        await this.tables.describe(data, () => ({ file: cursor.file, pos: header.end, gtids: cursor.gtidsAfter() }))
        return cursor.next()
      case 'statement':
        if (parts.config['include.query']) this.moment = { ...this.moment, query: data.sql }
        return cursor.next()
      case 'incident':
        throw new UnreadableChanges(
          `The server has lost changes before ${placeOf(cursor.file, header)}: the binlog has an incident event there.`,
        )
      default:
        return cursor.isWithinTransaction ? cursor.next() : cursor.pass(header.end)
    }
  }

  private begin(header: EventHeader): void {
    const { cursor, parts } = this
    cursor.begin(header.end)
    const id = cursor.gtid ?? `file=${cursor.file},pos=${header.end - header.size}`
    const timestampMs = Math.floor(this.moment.micros / 1000)
    const at = { sourcePartition: parts.partition, sourceOffset: this.offset }
    const records = parts.events.begin({ ...at, id, timestampMs })
    if (!cursor.isResumed) this.items.push(...records)
  }

  private commit(header: EventHeader): void {
    const { cursor, parts } = this
    const hasChanges = cursor.position.event > 0
    const wasWithin = cursor.isWithinTransaction
    cursor.commit(header.end)
    this.hasExactTime = false
    const isNumbered = wasWithin && parts.config['provide.transaction.metadata']
    if (!hasChanges && !isNumbered) return
    this.note(header)
    const at = { sourcePartition: parts.partition, sourceOffset: this.offset }
    const timestampMs = Math.floor(this.moment.micros / 1000)
    this.items.push(...(isNumbered ? parts.events.end({ ...at, timestampMs }) : [{ ...at, endsTransaction: true }]))
  }

  /** A statement outside of a transaction commits implicitly. */
  private async *query(header: EventHeader, data: Extract<EventData, { readonly kind: 'query' }>): Items {
    const { cursor, parts } = this
    this.sessions.checkStatement(data, placeOf(cursor.file, header))
    const statement = this.isWithoutEffect ? null : statementIn(data, parts)
    const place = { file: cursor.file, pos: header.end, gtids: cursor.gtidsAfter() }
    const tables = statement === null ? [] : this.tables.run(statement, place)
    const emptied = await this.tables.emptied(statement, place)
    for (const { path } of emptied === null ? tables : [emptied])
      for (const snapshot of [this.snapshot, parts.rereads.snapshot]) snapshot.replaced(path)
    if (cursor.isWithinTransaction) {
      yield* this.replace(tables, header, place)
      cursor.next()
      return
    }
    const changes = (await parts.schemaChanges?.of(data.sql, statement, place)) ?? []
    for (const change of changes) this.schemaChange(change, header)
    yield* this.replace(tables, header, place)
    this.commit(header)
    if (emptied === null && changes.length === 0 && tables.length === 0) return
    const previousOffset = this.offset
    this.note(header)
    if (emptied !== null) {
      const rows = (): Rows => ({ operation: 't', before: null, after: null })
      this.items.push(...this.recordsOf({ header, table: emptied, row: 0 }, rows, previousOffset))
    }
    this.items.push({ sourcePartition: parts.partition, sourceOffset: this.offset, endsTransaction: true })
  }

  private async *replace(tables: readonly TableChange[], header: EventHeader, place: Place): Items {
    const { cursor, parts } = this
    const position = { sourcePartition: parts.partition, sourceOffset: this.offset }
    const source = (path: Path, snapshot: string): Row => this.sourceOf(header, { path, snapshot, row: 0 })
    for (const table of tables)
      for await (const records of parts.replaced.follow(table, { place, position, source })) {
        // `CREATE TABLE … SELECT` comes before its rows. If one of them was delivered, so was the truncate event.
        if (cursor.isResumed) continue
        this.items.push(...(cursor.isWithinTransaction ? records : asTransaction(records)))
        if (this.items.length > 0) yield this.take()
      }
  }

  private sourceOf(
    { serverId, end, size }: Pick<EventHeader, 'serverId' | 'end' | 'size'>,
    place: { readonly path: Path; readonly snapshot: string; readonly row: number },
  ): Row {
    const moment = place.snapshot === 'false' ? this.moment : { ...this.moment, micros: Date.now() * 1000 }
    const { path, snapshot, row } = place
    return this.parts.source.at(moment, { path, snapshot, row, serverId, file: this.cursor.file, pos: end - size })
  }

  private schemaChange(change: SchemaChange, header: EventHeader): void {
    const { partition, schemaChanges } = this.parts
    const path: Path = change.table?.path ?? [change.database, '']
    const source = this.sourceOf(header, { path, snapshot: 'false', row: 0 })
    const record = schemaChanges?.record(change, source, { sourcePartition: partition, sourceOffset: this.offset })
    if (record !== undefined) this.items.push(record)
  }

  private checkRows(event: RowsEvent, header: EventHeader): void {
    const known = this.tables.get(event.table)
    if (known !== null) this.sessions.checkRows(event, known, placeOf(this.cursor.file, header))
  }

  private *rows(event: RowsEvent, header: EventHeader): Generator<readonly (SourceItem | SourceRemoval)[]> {
    const { cursor, parts } = this
    const known = this.tables.get(event.table)
    const skipped = cursor.skippedRows
    // Transactions are numbered including what was delivered before a restart.
    const isNumbered = parts.config['provide.transaction.metadata']
    let row = 0
    if (known !== null && (skipped !== Infinity || isNumbered) && this.isFromIncludedServer()) {
      for (const change of readRows(event, known.reader)) {
        const place = { header, table: known.table, row }
        const rows = (): Rows | null => {
          const current = currentChange(change, known.rowEnd)
          return current && rowsOf(current, known.table)
        }
        if (row >= skipped) this.change(place, rows)
        else if (isNumbered) this.recordsOf(place, rows)
        row++
        if (this.items.length >= BATCH) yield this.take()
      }
    }
    cursor.next(skipped === Infinity ? 0 : row)
  }

  /** The signaling table, if the rows belong to it. */
  private signals({ table }: RowsEvent): KnownTable | null {
    const known = this.tables.get(table)
    return known !== null && this.parts.events.signals.has(known.table.path) ? known : null
  }

  /** A signal takes effect before it becomes a record, so that the record's offset reflects it. */
  private async followSignals(event: RowsEvent, header: EventHeader): Promise<void> {
    const { cursor, parts, snapshot } = this
    const { table, reader } = this.signals(event) as KnownTable
    const skipped = cursor.skippedRows
    let row = 0
    for (const change of readRows(event, reader)) {
      const place = { header, table, row }
      const rows = rowsOf(change, table)
      const signal = row < skipped ? null : parts.events.signals.signalOf(rows.operation, rows)
      if (signal !== null) {
        const names = namesTables(signal) ? await parts.tableNames() : []
        const closed = snapshot.signal(signal, names)
        if (closed !== null) this.closeWindow(closed, place)
      }
      if (row >= skipped) this.change(place, () => rows)
      else if (parts.config['provide.transaction.metadata']) this.recordsOf(place, () => rows)
      row++
    }
    cursor.next(skipped === Infinity ? 0 : row)
  }

  private closeWindow(window: ClosedWindow, { header, row }: ChangePlace): void {
    const { events, partition } = this.parts
    const records = events.windowRecords(window, {
      source: this.sourceOf(header, { path: window.path, snapshot: 'incremental', row }),
      sourcePartition: partition,
      offsetWith: (progress) => this.offsetWith(progress),
    })
    for (const record of records) this.items.push(record)
    this.offset = this.offsetWith(this.snapshot.progress)
  }

  private isFromIncludedServer(): boolean {
    const { gtid } = this.cursor
    if (gtid === null) return true
    return this.includesSource(gtid.replace(this.parts.isMariaDb ? /-\d+$/ : /:.*/, ''))
  }

  private change(place: ChangePlace, rows: () => Rows | null): void {
    this.cursor.delivered(place.row + 1)
    const previousOffset = this.offset
    this.note(place.header)
    this.items.push(...this.recordsOf(place, rows, previousOffset))
  }

  private recordsOf(
    { header, table, row }: ChangePlace,
    rows: () => Rows | null,
    previousOffset = this.offset,
  ): readonly SourceRecord[] {
    const { events, partition } = this.parts
    const position = { sourcePartition: partition, sourceOffset: this.offset }
    const source = this.sourceOf(header, { path: table.path, snapshot: 'false', row })
    try {
      const changed = rows()
      if (changed === null) return []
      const records = table.events.records({ ...changed, ...position, previousOffset, source })
      const seen = { ...changed, isSkipped: records.length === 0 }
      this.snapshot.change(table.path, changed.operation, seen)
      this.parts.rereads.snapshot.change(table.path, changed.operation, seen)
      return records
    } catch (error) {
      events.failed(error, position)
      return []
    }
  }
}
