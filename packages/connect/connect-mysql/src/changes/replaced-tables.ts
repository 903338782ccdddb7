import { type Row, snapshotFilter } from '@millrace/cdc'
import type { SourcePosition, SourceRecord } from '@millrace/connect'
import type { ReadAgain } from '../binlog/committed.ts'
import { type RowsParts, tableRows } from '../snapshot/table-rows.ts'
import { openView, type View } from '../snapshot/view.ts'
import type { Dialect, Path } from '../statements/statement.ts'
import { type CapturedTable, capturedTable } from '../tables/captured-table.ts'
import { lockMetadata, readTables } from '../tables/catalog.ts'
import type { Place } from '../tables/schema-history.ts'
import type { TableChange, TableVersions } from '../tables/versions.ts'
import { lookAhead } from './look-ahead.ts'
import type { Rereads } from './rereads.ts'
import type { TableWarnings } from './table-warnings.ts'

export interface ReplacedParts extends RowsParts, Dialect {
  readonly versions: TableVersions
  readonly readAgain: ReadAgain
  readonly warnings: TableWarnings
  readonly rereads: Rereads
  readonly isMissedBySnapshot: (path: Path, statement: Place) => boolean
  /** Sets the task status; null when streaming resumes. */
  readonly setStatus: (activity: string | null) => Promise<void>
}

/** The statement that has changed a table. */
export interface Cause {
  /** The position after it. */
  readonly place: Place
  /** The offset before it. All records have this one, so that a restart among them replays the statement. */
  readonly position: SourcePosition
  /** The `source` field of the records. */
  readonly source: (path: Path, snapshot: 'false' | 'incremental') => Row
}

type Records = AsyncGenerator<readonly SourceRecord[], void, void>

/**
 * Resynchronizes a topic with its table after a statement that changed rows without row events: a truncate event, then the table's current rows.
 * They follow in chunks between the changes. Streaming waits only for a table without a key, and for one that the preceding snapshot should have read.
 */
export class ReplacedTables {
  private readonly parts: ReplacedParts

  constructor(parts: ReplacedParts) {
    this.parts = parts
  }

  async *follow(change: TableChange, cause: Cause): Records {
    const { context, events, warnings, rereads } = this.parts
    const { kind, path, hadTable } = change
    if (events.signals.has(path)) return
    if (kind === 'gone' || kind === 'created') rereads.cancel(path)
    if (kind === 'altered') yield* this.altered(change, cause)
    if (kind === 'gone' || kind === 'altered') return
    const isSkipped = context.config['skipped.operations'].includes('t')
    const isChosen = snapshotFilter(context.config, events)(change)
    // Without a truncate event, the remaining rows would not reveal which ones are gone.
    const needsRows = kind !== 'created' && (kind !== 'reduced' || !isSkipped)
    if (hadTable && isSkipped) warnings.add(kind === 'reduced' ? 'partition' : 'former', path)
    if (needsRows && !isChosen) warnings.add('unread', path)
    const truncates = hadTable && (isChosen || !needsRows)
    const withRows = needsRows && isChosen
    if (withRows || change.shape === null) yield* this.read(change, cause, { truncates, withRows })
    else if (truncates) yield this.truncation(path, change.shape, cause)
    await this.parts.setStatus(null)
  }

  /** A table that loses its key before its last chunk starts over. */
  private async *altered(change: TableChange, cause: Cause): Records {
    if (!this.parts.rereads.has(change.path) || !(await this.isKeyless(change.path))) return
    yield* this.read(change, cause, { truncates: true, withRows: true })
    await this.parts.setStatus(null)
  }

  private async isKeyless(path: Path): Promise<boolean> {
    // This waits for the statement to complete: it is in the binlog before its result is visible.
    await lockMetadata(this.parts.catalog, path)
    const [now] = await readTables(this.parts.catalog, path)
    return now?.shape.key.length === 0
  }

  private async *read(
    change: TableChange,
    cause: Cause,
    { truncates, withRows }: { readonly truncates: boolean; readonly withRows: boolean },
  ): Records {
    const { catalog, context, events, versions, rereads, setStatus } = this.parts
    const { path } = change
    const isKeyless = await this.isKeyless(path)
    const isAtOnce = isKeyless || this.parts.isMissedBySnapshot(path, cause.place)
    if (!isAtOnce && change.shape !== null) {
      if (truncates) yield this.truncation(path, change.shape, cause)
      rereads.request(path)
      return
    }
    await setStatus(`reading ${path.join('.')}, because a statement replaced its rows`)
    // Only rows without a key need the exact position, which MySQL does not report without a lock.
    const isLocked = !catalog.isMariaDb && withRows && isKeyless
    await using view = await openView(this.parts, { tables: (database) => readTables(database, path), isLocked })
    const isCovered = await this.learn(change, { view, place: cause.place, withRows })
    // Rows without a key do not replace those of an attempt that was interrupted.
    if (truncates || (withRows && isKeyless && change.isRepeated))
      yield this.truncation(path, change.shape ?? view.tables[0]?.shape ?? versions.known(path), cause)
    if (!withRows && !(isCovered && snapshotFilter(context.config, events)(change))) return
    if (!isAtOnce && view.tables[0]?.shape.key.length !== 0) {
      rereads.request(path)
      return
    }
    rereads.cancel(path)
    for await (const rows of tableRows(view.database, path, this.parts)) {
      const source = cause.source(path, 'incremental')
      yield rows.flatMap(({ table, row }) => this.records(table, { after: row, source }, cause))
    }
  }

  /**
   * Stores the table's columns as the view has them. Returns whether the view's rows supersede the changes before it, which are then skipped. They do if
   * the columns of those changes are unknown, or if there is no key by which a consumer could detect duplicates.
   */
  private async learn(
    { path, shape: known }: TableChange,
    { view, place, withRows }: { readonly view: View; readonly place: Place; readonly withRows: boolean },
  ): Promise<boolean> {
    const { versions, warnings } = this.parts
    const shape = view.tables[0]?.shape ?? null
    const outlook = known === null ? await lookAhead(path, { from: place, to: view.position }, this.parts) : null
    const isUnreadable = outlook !== null && outlook.isChanged && outlook.hasNamelessRows
    if (outlook !== null && shape !== null) versions.add(path, shape, outlook.isChanged ? view.position : place)
    if (isUnreadable) warnings.add('merged', path)
    const isCovered = isUnreadable || (withRows && shape?.key.length === 0)
    if (isCovered) versions.cover(path, shape, { from: place, to: view.position })
    return isCovered
  }

  private truncation(path: Path, shape: CapturedTable['shape'] | null, cause: Cause): readonly SourceRecord[] {
    const { context, events } = this.parts
    const table = capturedTable(path, shape ?? { columns: [], key: [] }, { config: context.config, events })
    return this.records(table, { after: null, source: cause.source(path, 'false') }, cause)
  }

  /** The record of a row, or a truncate event if there is no row. */
  private records(
    table: CapturedTable,
    { after, source }: { readonly after: Row | null; readonly source: Row },
    { position }: Cause,
  ): readonly SourceRecord[] {
    const change = { operation: after === null ? 't' : 'r', before: null, after, source } as const
    try {
      return table.events.records({ ...change, ...position, previousOffset: position.sourceOffset })
    } catch (error) {
      this.parts.events.failed(error, position)
      return []
    }
  }
}
