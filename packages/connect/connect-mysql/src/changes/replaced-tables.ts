import { type Row, snapshotFilter, writesTruncates } from '@millrace/cdc'
import type { SourcePosition, SourceRecord } from '@millrace/connect'
import type { RereadBinlog } from '../binlog/committed.ts'
import { type RowsDeps, tableRows } from '../snapshot/table-rows.ts'
import { openView, type View } from '../snapshot/view.ts'
import type { Dialect } from '../statements/statement.ts'
import type { Path } from '../statements/alter-table.ts'
import { type CapturedTable, capturedTable } from '../tables/captured-table.ts'
import { hasRows, lockMetadata, readTables } from '../tables/catalog.ts'
import type { BinlogCoordinates } from '../tables/schema-history.ts'
import type { TableChange, TableVersions } from '../tables/versions.ts'
import { lookAhead } from './look-ahead.ts'

export interface ReplacedDeps extends RowsDeps, Dialect {
  readonly versions: TableVersions
  readonly rereadBinlog: RereadBinlog
  readonly isMissedBySnapshot: (path: Path, statement: BinlogCoordinates) => boolean
  /** Sets the task status to the current activity. Pass null when streaming resumes. */
  readonly setStatus: (activity: string | null) => Promise<void>
}

/** The statement that has changed a table. */
export interface Cause {
  /** The binlog position after the statement. */
  readonly coordinates: BinlogCoordinates
  /**
   * The offset before the statement. All records that result from the statement carry this offset, so that a restart
   * partway through them replays the statement.
   */
  readonly position: SourcePosition
  /** The `source` field of the records. */
  readonly source: (path: Path, snapshot: 'false' | 'incremental') => Row
}

const EXCLUDED = 'a statement replaced its rows, and snapshot.include.collection.list excludes it'

const UNREADABLE = 'its first changes were skipped, because their columns are unknown without binlog_row_metadata=FULL'

type ReadTable = Pick<TableChange, 'path' | 'shape' | 'isRepeated'>
type Records = AsyncGenerator<readonly SourceRecord[], void, void>

/**
 * Resynchronizes a topic with its table after a statement changed rows without logging row events. It emits a truncate
 * event, then the table's current rows.
 *
 * The rows are normally left to a repair, while streaming continues. Streaming pauses only if the table has no key, or
 * if the preceding snapshot missed the table.
 */
export class ReplacedTables {
  private readonly deps: ReplacedDeps

  constructor(deps: ReplacedDeps) {
    this.deps = deps
  }

  async *resync(change: TableChange, cause: Cause): Records {
    const { context, events, states } = this.deps
    const { kind, path, hadTable } = change
    const table = path.join('.')
    if (events.signals.has(path)) return
    if (kind === 'gone') {
      // No repair could end the warnings about a missing table. The schema history tells if its name is reused.
      states.onTruncated(table)
      states.forgetRead(table)
    }
    if (kind === 'altered') await this.onAltered(change)
    if (kind === 'gone' || kind === 'altered') return
    if (change.isEmpty) {
      states.beginRead(table)
      states.finishRead(table)
    }
    const isSkipped = !writesTruncates(context.config)
    const isChosen = snapshotFilter(context.config, events)(change)
    // If rows were only removed, a repair finds them. Only after a truncate event must the others be read again.
    const needsRows = kind !== 'created' && (kind !== 'reduced' || !isSkipped)
    if (hadTable && isSkipped) states.mark(table, kind === 'reduced' ? 'partition' : 'former')
    if (needsRows && !isChosen) states.mark(table, hadTable ? 'missed' : 'unread', EXCLUDED)
    // A truncate event must not empty the topic of a table that still has rows, unless they are read again.
    const truncates = hadTable && (needsRows ? isChosen : kind === 'created')
    const withRows = needsRows && isChosen
    if (withRows || change.shape === null) yield* this.read(change, cause, { truncates, withRows })
    else if (truncates) yield this.truncation(path, change.shape, cause)
    await this.deps.setStatus(null)
  }

  /** Called for `TRUNCATE TABLE`, before its event. */
  onTruncated(path: Path): void {
    const { context, events, states } = this.deps
    if (!writesTruncates(context.config) && !events.signals.has(path)) states.mark(path.join('.'), 'gap')
  }

  /** Empties the topic of a table without a key, and writes all its rows again. */
  async *reload(path: Path, cause: Cause): Records {
    const shape = await this.deps.versions.last(path, cause.coordinates)
    yield* this.read({ path, shape, isRepeated: false }, cause, { truncates: true, withRows: true })
    await this.deps.setStatus(null)
  }

  private async onAltered({ path, rows }: TableChange): Promise<void> {
    const { catalog, states } = this.deps
    if (rows !== null && (rows !== 'altered' || (await hasRows(catalog, path)))) states.mark(path.join('.'), rows)
  }

  /** Leaves the rows of a table with a key to a repair, which reads them while streaming continues. */
  private markUnread(path: Path): void {
    const { states } = this.deps
    states.forgetRead(path.join('.'))
    states.mark(path.join('.'), 'unread', 'a statement replaced its rows')
  }

  private async isKeyless(path: Path): Promise<boolean> {
    // A DDL statement reaches the binlog before the catalog shows its result. Taking the table's metadata lock waits
    // until the statement has completed.
    await lockMetadata(this.deps.catalog, path)
    const [now] = await readTables(this.deps.catalog, path)
    return now?.shape.key.length === 0
  }

  private async *read(
    change: ReadTable,
    cause: Cause,
    { truncates, withRows }: { readonly truncates: boolean; readonly withRows: boolean },
  ): Records {
    const { catalog, context, events, versions, states, setStatus } = this.deps
    const { path } = change
    if (withRows) states.beginRead(path.join('.'))
    const isKeyless = await this.isKeyless(path)
    const isBlocking = isKeyless || this.deps.isMissedBySnapshot(path, cause.coordinates)
    if (!isBlocking && change.shape !== null) {
      if (truncates) yield this.truncation(path, change.shape, cause)
      this.markUnread(path)
      return
    }
    await setStatus(`reading ${path.join('.')}, because a statement replaced its rows`)
    // Lock the table only if it has no key. Reading such a table without duplicates requires the exact binlog position
    // of the read, which MySQL reports only under a lock.
    const isLocked = !catalog.isMariaDb && withRows && isKeyless
    await using view = await openView(this.deps, { tables: (database) => readTables(database, path), isLocked })
    const { isCovered, isUnreadable } = await this.storeColumns(change, {
      view,
      coordinates: cause.coordinates,
      withRows,
    })
    // Also truncate before repeating an interrupted read of a keyless table. Without keys, the rows would be
    // duplicated.
    if (truncates || (withRows && isKeyless && change.isRepeated)) {
      const present = view.tables[0]?.shape
      // By default only a table without a key gets a truncate event, and the key may have been dropped since.
      const shape = withRows && present?.key.length === 0 ? present : (change.shape ?? present)
      yield this.truncation(path, shape ?? versions.known(path), cause)
    }
    // Mark the table only now, because a truncate event clears its marks.
    if (isUnreadable) states.mark(path.join('.'), 'missed', UNREADABLE)
    if (!withRows && !(isCovered && snapshotFilter(context.config, events)(change))) return
    if (!isBlocking && view.tables[0]?.shape.key.length !== 0) {
      this.markUnread(path)
      return
    }
    states.beginRead(path.join('.'))
    for await (const rows of tableRows(view.database, path, this.deps)) {
      const source = cause.source(path, 'incremental')
      yield rows.flatMap(({ table, row }) => this.records(table, { after: row, source }, cause))
    }
    states.finishRead(path.join('.'))
  }

  /**
   * Stores the table's columns as the transaction `view` sees them.
   *
   * The rows in `view` already reflect the table's changes from `coordinates` up to `view.position`. `isCovered` is
   * true if streaming must skip those changes, for either of two reasons:
   * - Their columns are unknown, so they cannot be decoded (`isUnreadable`).
   * - The table has no key, so consumers could not detect duplicates.
   */
  private async storeColumns(
    { path, shape: known }: ReadTable,
    {
      view,
      coordinates,
      withRows,
    }: { readonly view: View; readonly coordinates: BinlogCoordinates; readonly withRows: boolean },
  ): Promise<{ readonly isCovered: boolean; readonly isUnreadable: boolean }> {
    const { versions } = this.deps
    const shape = view.tables[0]?.shape ?? null
    const preview = known === null ? await lookAhead(path, { from: coordinates, to: view.position }, this.deps) : null
    const isUnreadable = preview !== null && preview.isChanged && preview.hasNamelessRows
    if (preview !== null && shape !== null) versions.add(path, shape, preview.isChanged ? view.position : coordinates)
    const isCovered = isUnreadable || (withRows && shape?.key.length === 0)
    if (isCovered) versions.cover(path, shape, { from: coordinates, to: view.position })
    return { isCovered, isUnreadable }
  }

  private truncation(path: Path, shape: CapturedTable['shape'] | null, cause: Cause): readonly SourceRecord[] {
    const { context, events } = this.deps
    const table = capturedTable(path, shape ?? { columns: [], key: [] }, {
      config: context.config,
      events,
      isFollowed: true,
    })
    return this.records(table, { after: null, source: cause.source(path, 'false') }, cause)
  }

  /** Builds the record for a row, or a truncate event if no row is given. */
  private records(
    table: CapturedTable,
    { after, source }: { readonly after: Row | null; readonly source: Row },
    { position }: Cause,
  ): readonly SourceRecord[] {
    const change = { operation: after === null ? 't' : 'r', before: null, after, source } as const
    const convert = () => table.events.records({ ...change, ...position, previousOffset: position.sourceOffset })
    return this.deps.events.attempt(position, convert) ?? []
  }
}
