import {
  type Change,
  type ClosedWindow,
  IncrementalSnapshot,
  namesTables,
  type Signal,
  type SourceItem,
} from '@millrace/cdc'
import type { Logger, SourceMap, SourcePosition, SourceRecord } from '@millrace/connect'
import type { Chunk } from '../server/copy-reader.ts'
import { ByteReader } from '../replication/byte-reader.ts'
import {
  KEEPALIVE,
  readBegin,
  readCommit,
  readKeepalive,
  readLogicalMessage,
  readOrigin,
  readLsn,
  readTable,
  readTruncated,
  readType,
} from '../replication/messages.ts'
import { type ChangeState, LogCursor } from './cursor.ts'
import { type CapturedTable, LoggedTables, type LoggedTablesDeps } from './logged-tables.ts'
import { LogicalMessages } from './logical-messages.ts'
import { type Horizon, toOffset, type Position } from '../replication/position.ts'
import { readRowChange, type RowChange } from './row-change.ts'
import { type CommitInfo, toCommitInfo, SourceInfo } from './source-info.ts'
import type { ToastValues } from './toast-values.ts'

export interface ReaderDeps extends LoggedTablesDeps {
  readonly partition: SourceMap
  readonly position: Position
  /** The names of the captured tables. */
  readonly tables: () => Promise<readonly string[]>
  readonly log: Logger
  /** The chunk of the current repair. */
  readonly repair: IncrementalSnapshot
  /** Null if the configuration asks for placeholders. */
  readonly toast: ToastValues | null
}

/**
 * The records of the last change, held back until it is known whether they end the transaction. They must be returned
 * together: a restart cannot resume between them, so a partial delivery would cause duplicates.
 */
interface HeldChange {
  readonly records: readonly SourceRecord[]
  /** The position after these records. */
  readonly position: Position
}

/** Converts the WAL stream to records, starting at a given position. Each connection has its own reader. */
export class ChangeReader {
  /** Whether the server has requested a status update. */
  isReplyRequested = false
  /** The error that has stopped the reader, if any. */
  failure: { readonly error: unknown } | null = null
  readonly snapshot: IncrementalSnapshot
  readonly tables: LoggedTables
  private readonly deps: ReaderDeps
  private readonly info: SourceInfo
  private readonly messages: LogicalMessages
  private readonly reader = new ByteReader()
  private items: SourceItem[] = []
  private readonly cursor: LogCursor
  /** The last LSN that was reported in an offset. */
  private reportedLsn: number
  private commitInfo: CommitInfo | null = null
  private held: HeldChange | null = null
  /** The transaction's BEGIN record. It has no position of its own, so it is held back until the next record. */
  private beginning: readonly SourceRecord[] = []
  /** The LSN set by `stopAt`. Transactions that committed at or after it are not processed yet. */
  private limit = Infinity
  private isHalted = false
  /** Messages received from the server and held back by the limit. */
  private readonly waiting: Chunk[] = []

  constructor(deps: ReaderDeps) {
    const { config, position } = deps
    this.deps = deps
    this.cursor = new LogCursor(position)
    // Use -1 to force an offset to be reported right away. This ensures that `position.tables` is stored, even if the
    // snapshot had no records to store it with.
    this.reportedLsn = position.tables === undefined ? position.committed : -1
    this.tables = new LoggedTables(deps, position)
    this.snapshot = new IncrementalSnapshot(position.progress, deps.log, deps.states)
    this.info = new SourceInfo(config['topic.prefix'], config['database.dbname'])
    this.messages = new LogicalMessages(config, deps.events)
  }

  /** The position up to which records were returned. */
  get position(): Position {
    return this.cursor.position
  }

  get isBetweenTransactions(): boolean {
    return this.commitInfo === null
  }

  /** Whether `read` has buffered messages to process. */
  get hasWaiting(): boolean {
    return this.waiting.length > 0
  }

  /** Whether streaming has stopped at the limit, with all earlier transactions returned. */
  get isAtLimit(): boolean {
    return this.commitInfo === null && (this.isHalted || this.position.committed >= this.limit)
  }

  /** Makes streaming stop at an LSN that it has not passed yet. `Infinity` removes the limit. */
  stopAt(lsn: number): void {
    this.limit = lsn
    this.isHalted = false
  }

  /** Called between transactions when the known tables have changed, so that the next offset includes the change. */
  noteTables(): void {
    const { tables, files, known } = this.stateAt(null)
    if (tables === this.position.tables && files === this.position.files && known === this.position.known) return
    this.cursor.move({ tables, files, known })
    this.reportedLsn = -1
  }

  /** Sets the horizon of the next offsets. Call this only between transactions. */
  noteHorizon(horizon: Horizon): void {
    this.cursor.move({ horizon })
  }

  /**
   * Converts chunks to records, up to the LSN set with `stopAt`. If a change cannot be converted, returns only the
   * records before that change.
   */
  async read(chunks: readonly Chunk[]): Promise<readonly SourceItem[]> {
    if (this.failure !== null) return []
    const { waiting } = this
    waiting.push(...chunks)
    try {
      while (waiting.length > 0 && !this.mustReturn) await this.readAll(waiting.shift() as Chunk)
    } catch (error) {
      this.failure = { error }
      this.release()
    }
    await this.deps.toast?.complete()
    const { items } = this
    this.items = []
    return items
  }

  /**
   * Returns the current offset without a record, so that the stored position also moves past changes that produce no
   * records. Returns null inside a transaction, or if this offset was already reported.
   */
  idlePosition(): SourcePosition | null {
    const { committed } = this.position
    if (this.commitInfo !== null || committed === this.reportedLsn) return null
    this.reportedLsn = committed
    return { sourcePartition: this.deps.partition, sourceOffset: this.cursor.offset, endsTransaction: true }
  }

  /** Returns any heartbeat that is due, at the position of the last record. */
  heartbeat(): readonly SourceRecord[] {
    const { events, partition } = this.deps
    const beats = events.heartbeat({ sourcePartition: partition, sourceOffset: toOffset(this.position) })
    return beats.map((beat) => ({ ...beat, endsTransaction: this.commitInfo === null }))
  }

  /**
   * Handles a signal that is not in the stream, because it was written before the signaling table was added to the
   * publication.
   */
  async follow(signal: Signal): Promise<void> {
    await this.applySignal(signal)
    this.cursor.move({ progress: this.snapshot.progress })
  }

  /** Discards the pending chunks of a table that may have been altered or replaced. */
  onTableAltered(path: ClosedWindow['path']): void {
    for (const snapshot of [this.snapshot, this.deps.repair]) snapshot.onTableAltered(path)
  }

  /** Returns the records of a repair, and the current offset. Call this only between transactions. */
  repairItems(window: ClosedWindow | undefined): readonly SourceItem[] {
    const { committed } = this.position
    const records = window === undefined ? [] : this.windowRecords(window, committed, () => this.cursor.offset)
    return [
      ...records,
      { sourcePartition: this.deps.partition, sourceOffset: this.cursor.offset, endsTransaction: true },
    ]
  }

  /** Whether `read` leaves the next messages waiting. */
  private get mustReturn(): boolean {
    return this.isHalted || this.deps.toast?.isFull === true
  }

  private async readAll({ bytes, start, ends }: Chunk): Promise<void> {
    const { reader } = this
    let from = start
    for (const end of ends) {
      reader.move(bytes, from)
      if (reader.uint8() === KEEPALIVE) this.keepalive()
      else {
        const lsn = readLsn(reader)
        const kind = String.fromCharCode(reader.uint8())
        this.isHalted = kind === 'B' && Number(bytes.readBigUInt64BE(reader.at)) >= this.limit
        if (this.mustReturn)
          return void this.waiting.unshift({ bytes, start: from, ends: ends.slice(ends.indexOf(end)) })
        if (kind === 'R') await this.describeTable()
        else if ((kind === 'I' || kind === 'D') && bytes.readUInt32BE(reader.at) === this.tables.signals)
          await this.signal(kind, lsn)
        else if (kind === 'I' || kind === 'U' || kind === 'D') {
          const rest = this.rowChange(kind, lsn)
          if (rest !== undefined) await rest
        } else this.message(kind, lsn)
      }
      from = end
    }
  }

  private async describeTable(): Promise<void> {
    const table = readTable(this.reader)
    const isRead = await this.tables.describe(table, this.commitInfo?.transaction ?? null)
    if (isRead) this.onTableAltered(table.path)
  }

  private describeType(): void {
    const { id, name } = readType(this.reader)
    this.tables.typeNames.set(id, name)
  }

  private keepalive(): void {
    const { end, isReplyRequested } = readKeepalive(this.reader)
    this.isReplyRequested ||= isReplyRequested
    if (this.commitInfo !== null || end <= this.position.committed) return
    this.tables.keys.advanceTo(end)
    this.cursor.advance(end, { keys: this.tables.keys.text })
  }

  private message(kind: string, lsn: number): void {
    switch (kind) {
      case 'B':
        return this.begin(lsn)
      case 'C':
        return this.commit()
      case 'T':
        return this.truncate(lsn)
      case 'M':
        return this.logicalMessage()
      case 'O':
        return this.origin()
      case 'Y':
        return this.describeType()
      default:
        return undefined
    }
  }

  private begin(lsn: number): void {
    const { cursor } = this
    const { timeMicros, transaction } = readBegin(this.reader)
    this.snapshot.begin(transaction)
    this.deps.repair.begin(transaction)
    this.commitInfo = toCommitInfo(timeMicros, transaction)
    cursor.begin(transaction)
    const start = { id: `${transaction}:${lsn}`, timestampMs: Math.floor(timeMicros / 1000) }
    const records = this.deps.events.begin({
      ...start,
      sourcePartition: this.deps.partition,
      sourceOffset: cursor.offset,
    })
    this.beginning = cursor.isResumed ? [] : records
  }

  private origin(): void {
    if (this.commitInfo !== null) this.commitInfo = { ...this.commitInfo, ...readOrigin(this.reader) }
  }

  private commit(): void {
    const { cursor, held, commitInfo } = this
    if (commitInfo === null) return
    const end = readCommit(this.reader)
    this.tables.deferred.commit()
    cursor.commit(end, this.stateAt(commitInfo))
    this.commitInfo = null
    const offsets = { sourcePartition: this.deps.partition, sourceOffset: cursor.offset }
    const last = this.deps.events.end({ ...offsets, timestampMs: Math.floor(commitInfo.timeMicros / 1000) })
    this.held = null
    const records = [...(held?.records ?? []), ...last]
    const final = records.pop()
    if (final === undefined) return
    this.emit([...records, { ...final, ...offsets, endsTransaction: true }])
    this.reportedLsn = end
  }

  /**
   * Handles a row change. It returns a promise only if the catalog must be queried, because a promise per change would
   * be slow.
   */
  private rowChange(kind: 'I' | 'U' | 'D', lsn: number): Promise<void> | undefined {
    const id = this.reader.uint32()
    const table = this.tables.of(id)
    const change = table === null ? undefined : this.attempt(() => readRowChange(this.reader, kind, table))
    if (table === null || change === undefined) return undefined
    const write = (known: CapturedTable): void => this.attempt(() => this.change(known, change, lsn))
    if (table.labels.add(change.after)) return this.tables.withNewLabels(id, table).then(write)
    write(table)
    return undefined
  }

  /** Applies a signal before emitting its record, so that the record's offset reflects the signal. */
  private async signal(kind: 'I' | 'D', lsn: number): Promise<void> {
    const table = this.tables.of(this.reader.uint32())
    if (table === null) return
    const change = readRowChange(this.reader, kind, table)
    const signal = this.cursor.isNextDelivered(lsn)
      ? null
      : this.deps.events.signals.parseSignal(change.operation, change)
    const closed = signal === null ? null : await this.applySignal(signal)
    if (closed !== null) this.closeWindow(closed, lsn)
    this.attempt(() => this.change(table, change, lsn))
  }

  private async applySignal(signal: Signal): Promise<ClosedWindow | null> {
    return this.snapshot.signal(signal, namesTables(signal) ? await this.deps.tables() : [])
  }

  private closeWindow(window: ClosedWindow, lsn: number): void {
    this.release()
    const { position } = this
    this.emit(this.windowRecords(window, lsn, (progress) => toOffset({ ...position, progress })))
    this.cursor.move({ progress: this.snapshot.progress })
  }

  private windowRecords(
    window: ClosedWindow,
    lsn: number,
    offsetWith: (progress: SourceMap) => SourceMap,
  ): Iterable<SourceRecord> {
    const origin = { path: window.path, committed: this.position.committed, lsn, snapshot: 'incremental' }
    // As in Debezium, incremental snapshot rows have no LSN.
    const source = { ...this.info.at(toCommitInfo(Date.now() * 1000, null), origin), lsn: null }
    return this.deps.events.windowRecords(window, { source, sourcePartition: this.deps.partition, offsetWith })
  }

  private truncate(lsn: number): void {
    for (const id of readTruncated(this.reader)) {
      const table = this.tables.truncated(id, this.commitInfo?.transaction ?? null)
      if (table === null) continue
      this.attempt(() => this.change(table, { operation: 't', before: null, after: null }, lsn))
    }
  }

  private change(table: CapturedTable, change: RowChange, lsn: number): void {
    const { commitInfo, position } = this
    if (commitInfo === null) return
    const { path, events, rows, deferrableKey } = table
    const { operation, before, after, oldKey = null, incompleteKey: key } = change
    const row = events.keyColumns.length === 0 ? this.cursor.changeCount(lsn) - 1 : 0
    const source = this.info.at(commitInfo, { path, committed: position.committed, lsn, row, snapshot: 'false' })
    this.add(lsn, (offsets) => {
      const whole = { operation, before, after, oldKey, source, ...offsets }
      const records = deferrableKey === null ? events.records(whole) : this.tables.deferred.records(table, whole)
      const { transaction } = commitInfo
      const record = key && records.findLast(({ value }) => value.value !== null)
      if (key && after && record && transaction !== null)
        this.deps.toast?.add({ table, transaction, key, after, record })
      const unavailableIn = rows.unavailableIn.bind(rows)
      const changed = { before, after, unavailableIn, isSkipped: records.length === 0 }
      this.snapshot.change(path, operation, changed)
      this.deps.repair.change(path, operation, changed)
      return records
    })
  }

  private logicalMessage(): void {
    const { isTransactional, lsn, prefix, content } = readLogicalMessage(this.reader)
    const { position } = this
    const commitInfo = this.commitInfo ?? toCommitInfo(Date.now() * 1000, null)
    const committed = isTransactional ? position.committed : lsn
    const source = this.info.at(commitInfo, { path: ['', ''], committed, lsn, snapshot: 'false' })
    if (isTransactional) return this.add(lsn, (offsets) => this.messages.records({ prefix, content, source }, offsets))
    // A non-transactional message arrives between transactions, and its LSN is the end of the message. Advance exactly
    // to that LSN and no further, because a commit record may start there.
    this.cursor.advance(lsn)
    const offsets = { sourcePartition: this.deps.partition, sourceOffset: this.cursor.offset }
    const records = this.messages.records({ prefix, content, source }, offsets)
    if (records.length > 0) this.reportedLsn = this.position.committed
    this.items.push(...records.map((record) => ({ ...record, endsTransaction: true })))
  }

  /** Emits the records of a change, unless an earlier connection already delivered them. */
  private add(lsn: number, recordsAt: (offsets: ChangeOffsets) => readonly SourceRecord[]): void {
    const { cursor, commitInfo } = this
    const behind = cursor.next(lsn, this.stateAt(commitInfo))
    const sourceOffset = toOffset(behind)
    const records = recordsAt({ sourcePartition: this.deps.partition, sourceOffset, previousOffset: cursor.offset })
    if (records.length === 0 || cursor.isDelivered(behind)) return
    this.release()
    this.held = { records, position: behind }
    cursor.offset = sourceOffset
  }

  private stateAt(commitInfo: CommitInfo | null): ChangeState {
    const { transaction = null, timeMicros = 0 } = commitInfo ?? {}
    const { keys, topics, files, known } = this.tables
    const { progress } = this.snapshot
    return {
      transaction,
      timeMicros,
      progress,
      keys: keys.text,
      tables: topics.text,
      files: files.text,
      known: known.text,
    }
  }

  /** Emits the held records, now that their transaction is known to continue. */
  private release(): void {
    if (this.held === null) return
    this.emit(this.held.records)
    this.cursor.position = this.held.position
    this.held = null
  }

  private emit(records: Iterable<SourceRecord>): void {
    if (this.beginning.length > 0) {
      this.items.push(...this.beginning)
      this.beginning = []
    }
    for (const record of records) this.items.push(record)
  }

  private attempt<Result>(convert: () => Result): Result | undefined {
    try {
      return convert()
    } catch (error) {
      this.deps.events.failed(error, { sourcePartition: this.deps.partition, sourceOffset: this.cursor.offset })
      return undefined
    }
  }
}

type ChangeOffsets = Pick<Change, 'sourcePartition' | 'sourceOffset' | 'previousOffset'>
