import { isDeepStrictEqual } from 'node:util'
import type { SourcePosition, SourceRemoval } from '@millrace/connect'
import type { Charsets } from '../binlog/charsets.ts'
import { isReached } from '../binlog/position.ts'
import type { TableMap } from '../binlog/table-map.ts'
import { UnreadableChanges } from '../server/errors.ts'
import { type Effect, computeEffects } from '../statements/effects.ts'
import type { Path } from '../statements/alter-table.ts'
import { type RowEffect, rowEffect } from '../statements/changed-values.ts'
import type { Statement } from '../statements/statement.ts'
import {
  SchemaHistory,
  type SchemaHistoryDeps,
  isSameCoordinates,
  type BinlogCoordinates,
  toCoordinates,
  type Version,
} from './schema-history.ts'
import { parseType } from './sql-type.ts'
import { fits, resolveShape, shapeFromTableMap, type TableShape } from './shape.ts'

export interface VersionsDeps extends SchemaHistoryDeps {
  readonly charsets: Charsets
  /** The current structure of a table. */
  readonly current: (path: Path) => Promise<TableShape | null>
}

/** The effect of a statement on a captured table. */
export interface TableChange extends Pick<Effect, 'kind' | 'path'> {
  /** Whether a table with this name existed before, so that the topic may contain its rows. */
  readonly hadTable: boolean
  /** Whether the statement is being replayed after a restart. */
  readonly isRepeated: boolean
  /** Whether the table is known to have no rows. */
  readonly isEmpty: boolean
  readonly rows: RowEffect
  /** The table's structure after the statement. Null if the table is gone or its columns are unknown. */
  readonly shape: TableShape | null
}

const UNKNOWN: TableShape = { columns: [], key: [] }

/**
 * Tracks the structure of the captured tables over time, because a binlog row must be decoded with the structure that
 * its table had when the row was written.
 *
 * The binlog's table map supplies part of that structure, depending on `binlog_row_metadata`. The rest comes from the
 * schema history, later DDL, and information_schema. Uncaptured tables are tracked too, because they can be renamed to
 * a captured name.
 */
export class TableVersions {
  private readonly deps: VersionsDeps
  private readonly history: SchemaHistory

  constructor(deps: VersionsDeps) {
    this.deps = deps
    this.history = new SchemaHistory(deps)
  }

  get hasHistory(): boolean {
    return this.paths.length > 0
  }

  /** The names that have a history, including those of dropped and uncaptured tables. */
  get paths(): readonly Path[] {
    return this.history.paths
  }

  /** Returns the offset updates for the versions that have changed since the last call. */
  changes(): readonly (SourcePosition | SourceRemoval)[] {
    return this.history.changes()
  }

  /** Records a table's structure at a position. */
  add(path: Path, shape: TableShape, coordinates: BinlogCoordinates): void {
    const last = this.history.until(path, coordinates).at(-1)
    if (last !== undefined && last.isExpected !== true && isSameShape(last, shape)) return
    this.history.store(path, { ...toShape(shape), since: toCoordinates(coordinates) })
  }

  /**
   * Gives a table's last version the ENUM and SET labels that were appended since, which change no earlier value.
   * Returns whether there are any.
   */
  appendLabels(path: Path, current: TableShape): boolean {
    const last = withColumns(this.history.of(path).at(-1))
    if (last === null) return false
    const columns = last.columns.map((column, at) => {
      const now = current.columns[at]
      return now?.name === column.name && hasMoreLabels(now.type, column.type) ? { ...column, type: now.type } : column
    })
    const isChanged = columns.some((column, at) => column !== last.columns[at])
    if (isChanged) this.history.store(path, { ...last, columns })
    return isChanged
  }

  /** Records that a name has lost its table by this position, through a statement that the connector did not follow. */
  addGone(path: Path, coordinates: BinlogCoordinates): void {
    if (this.history.until(path, coordinates).at(-1)?.isGone === true) return
    this.history.store(path, { ...UNKNOWN, since: toCoordinates(coordinates), isExpected: true, isGone: true })
  }

  /**
   * Initializes the history when resuming from the offset of another connector, which stored no table versions. `paths`
   * returns the tables that the other connector may have captured.
   */
  async takeOver(paths: () => Promise<readonly Path[]>, coordinates: BinlogCoordinates): Promise<void> {
    if (this.hasHistory) return
    for (const path of await paths())
      this.history.store(path, { ...UNKNOWN, since: toCoordinates(coordinates), isExpected: true, isAssumed: true })
  }

  /**
   * Called when a snapshot skips part of the binlog. Forgets the uncaptured tables, because the skipped DDL statements
   * may have changed them. Only the tables that the snapshot finds are known afterwards.
   */
  skipStatements(): void {
    this.history.keepOthers(0)
  }

  /**
   * Discards the versions beyond the end of the binlog. They come from another server or from before a reset, and would
   * wrongly apply once the binlog grows that far.
   */
  endAt(coordinates: BinlogCoordinates): void {
    this.history.forgetAfter(coordinates)
  }

  /** Records that GTID tracking starts at this position. */
  beginGtids(coordinates: BinlogCoordinates): void {
    this.history.beginGtids(coordinates)
  }

  /** Records that a table was reread at `to`, so that its changes between `from` and `to` are skipped. */
  cover(
    path: Path,
    shape: TableShape | null,
    { from, to }: { readonly from: BinlogCoordinates; readonly to: BinlogCoordinates },
  ): void {
    if (isReached(to, from)) return
    const version = shape === null ? ({ ...UNKNOWN, isExpected: true, isGone: true } as const) : toShape(shape)
    this.history.store(path, { ...version, since: toCoordinates(to), covers: toCoordinates(from) })
  }

  /** Whether the change that ends at this position is already reflected in rows that were reread from the table. */
  isCovered(path: Path, coordinates: BinlogCoordinates): boolean {
    return this.history
      .of(path)
      .some(
        ({ covers, since }) => covers !== undefined && !isReached(coordinates, covers) && isReached(coordinates, since),
      )
  }

  /** Returns the table version for the rows that follow a table map. */
  async at(map: TableMap, coordinates: BinlogCoordinates): Promise<TableShape> {
    const path: Path = [map.database, map.name]
    const { charsets } = this.deps
    const isFit = (shape: TableShape | null): shape is TableShape => shape !== null && fits(shape, map, charsets)
    const known = this.history.until(path, coordinates)
    const last = known.at(-1) ?? null
    if (last?.isExpected !== true && isFit(last)) return last
    const current = await this.deps.current(path)
    const isKnown = last?.isExpected === true && last.columns.length > 0
    const expected = isKnown ? resolveShape(last, map, { charsets, current }) : null
    const others = [current, expected, ...known.toReversed()].filter((candidate) => candidate !== null)
    const found = candidates(current, expected, map).find(isFit) ?? shapeFromTableMap(map, others, charsets)
    if (found === null) throw unknownVersion(path)
    this.add(path, found, last?.isExpected === true && last.isGone !== true ? last.since : coordinates)
    return found
  }

  /**
   * Returns a table's version at a position, without using a table map. If that version's columns are unknown, this
   * reads the current structure from the catalog. It never falls back to an older version, which may describe a
   * different table with the same name.
   */
  async last(path: Path, coordinates: BinlogCoordinates): Promise<TableShape | null> {
    return withColumns(this.history.until(path, coordinates).at(-1)) ?? (await this.deps.current(path))
  }

  /** Returns a table's latest version, ignoring versions with unknown columns. */
  known(path: Path): TableShape | null {
    return this.history.of(path).findLast(withColumns) ?? null
  }

  /** Records the effects of a statement that ends at `coordinates`. Returns the changes of captured tables. */
  applyDdl(statement: Statement, coordinates: BinlogCoordinates): readonly TableChange[] {
    const isConditional = 'isConditional' in statement && statement.isConditional
    // Compute all effects before applying any, because each depends on the tables as they were before the statement.
    const steps = computeEffects(statement, () => this.history.paths).map((effect) => {
      const before = effect.from === null ? null : withColumns(this.before(effect.from, coordinates).at(-1))
      return { effect, last: this.before(effect.path, coordinates).at(-1), shape: effect.shape(before) }
    })
    return steps.flatMap(({ effect, last, shape }) => {
      const { kind, path, isSwap } = effect
      const isCertain = last !== undefined && last.isAssumed !== true
      // Ignore a statement that did nothing because of `IF EXISTS` or `IF NOT EXISTS`. The server logs it anyway.
      if (kind === 'created' && isConditional && isCertain && last.isGone !== true) return []
      if (kind === 'gone' && (last === undefined ? isConditional : last.isGone === true)) return []
      if (!this.deps.includes(path)) return this.followOther(effect, shape, coordinates)
      const isRepeated = this.history.of(path).some(({ since }) => isSameCoordinates(since, coordinates))
      const isKept = kind !== 'created' && kind !== 'moved'
      const hadTable = isKept || isCertain || (isSwap === true && (kind === 'moved' || last !== undefined))
      // `IF NOT EXISTS` may have found a table that the history lacks.
      const isNew = kind === 'created' && (!isConditional || last?.isGone === true)
      const isEmpty = isNew || (kind === 'altered' && last?.isEmpty === true)
      const hasOldRows = statement.kind === 'alter' && kind === 'altered' && !isEmpty
      const rows = hasOldRows ? rowEffect(this.before(path, coordinates), statement) : null
      const after = withColumns(this.expect({ ...effect, isEmpty }, shape, coordinates))
      return { kind, path, hadTable, isRepeated, isEmpty, shape: after, rows }
    })
  }

  /** Returns a table's versions before the statement that ends at `coordinates`. */
  private before(path: Path, coordinates: BinlogCoordinates): readonly Version[] {
    return this.history.until(path, coordinates).filter(({ since }) => !isSameCoordinates(since, coordinates))
  }

  private expect(
    { kind, path, isEmpty }: Effect & Pick<Version, 'isEmpty'>,
    shape: TableShape | null,
    coordinates: BinlogCoordinates,
  ): Version {
    // If the statement is replayed after a restart, reuse its stored result.
    const stored = this.history.of(path).find(({ since }) => isSameCoordinates(since, coordinates))
    if (stored !== undefined) return stored
    const since = toCoordinates(coordinates)
    const version: Version = {
      ...toShape(shape ?? UNKNOWN),
      since,
      isExpected: true,
      ...(isEmpty && { isEmpty }),
      ...(kind === 'gone' && { isGone: true }),
    }
    this.history.store(path, version)
    return version
  }

  /**
   * Applies a statement's effect to an uncaptured table. The table stays in the history only if its columns are known.
   */
  private followOther(
    effect: Effect,
    shape: TableShape | null,
    coordinates: BinlogCoordinates,
  ): readonly TableChange[] {
    if (shape === null) this.history.forget(effect.path)
    else this.expect(effect, shape, coordinates)
    return []
  }
}

function withColumns(version: Version | undefined): Version | null {
  return version !== undefined && version.columns.length > 0 ? version : null
}

/** Strips the history fields from a version, leaving only the table structure. */
function toShape({ columns, key, hasPrimaryKey, charset }: TableShape): TableShape {
  return { columns, key, ...(hasPrimaryKey && { hasPrimaryKey }), ...(charset !== undefined && { charset }) }
}

function isSameShape(one: TableShape, other: TableShape): boolean {
  return isDeepStrictEqual(toShape(one), toShape({ ...one, ...toShape(other) }))
}

/**
 * Returns the table versions that may apply after a DDL statement, likeliest first. The candidates are the current
 * table and the version derived from the statement.
 */
function candidates(
  current: TableShape | null,
  expected: TableShape | null,
  map: TableMap,
): readonly (TableShape | null)[] {
  if (current === null || expected === null) return [current, expected]
  // Prefer the columns as the statement wrote them, because the server may add a display width to `int`. If there is no
  // primary key, take the key from the current table, because only the server knows which unique index it uses.
  if (hasSameColumns(current, expected))
    return [expected.hasPrimaryKey ? expected : { ...toShape(expected), key: current.key }, current]
  // Normally try `expected` first, because `current` may be a later version that happens to fit the table map too. But
  // try `current` first if the binlog has column names and the table has no primary key. Only `current` shows which
  // unique index serves as the key.
  return map.key === null || expected.hasPrimaryKey ? [expected, current] : [current, expected]
}

/**
 * Whether two table versions have the same column names, signedness and ENUM or SET labels. These are the details that
 * the binlog omits unless `binlog_row_metadata` is `FULL`.
 */
function hasSameColumns(one: TableShape, other: TableShape): boolean {
  const written = ({ columns }: TableShape): string =>
    JSON.stringify(columns.map(({ name, type }) => [name.toLowerCase(), { ...parseType(type), name: '', sizes: [] }]))
  return written(one) === written(other)
}

function hasMoreLabels(type: string, former: string): boolean {
  const [now, before] = [parseType(type), parseType(former)]
  const isLonger = now.name === before.name && now.labels.length > before.labels.length
  return isLonger && before.labels.every((label, at) => label === now.labels[at])
}

function unknownVersion(path: Path): Error {
  return new UnreadableChanges(
    `The columns that ${path.join('.')} had at this position of the binlog are unknown: the table was altered since, and the binlog has only the types of its columns. Set binlog_row_metadata=FULL on the server.`,
  )
}
