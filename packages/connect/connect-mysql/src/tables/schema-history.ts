import type { SourceMap, SourcePosition, SourceRemoval } from '@millrace/connect'
import { type BinlogPosition, isReached } from '../binlog/position.ts'
import type { Path } from '../statements/alter-table.ts'
import type { TableShape } from './shape.ts'

export type BinlogCoordinates = Pick<BinlogPosition, 'file' | 'pos' | 'gtids'>

/**
 * One entry in a table's history, valid from the binlog position `since`. Versions are stored with the offsets, so any
 * new field must be optional, or old offsets become unreadable.
 */
export interface Version extends TableShape {
  readonly since: BinlogCoordinates
  /**
   * Set if the version was derived from DDL and no row has confirmed it yet. An empty column list means that the
   * columns are unknown.
   */
  readonly isExpected?: true
  /** Set if the binlog has shown the creation of the table, and no row since. */
  readonly isEmpty?: boolean
  /** Set if the table was dropped or renamed. */
  readonly isGone?: true
  /**
   * Set if the table is only assumed to exist, because this connector took over from another connector at this
   * position. The topic may already have rows from that connector.
   */
  readonly isAssumed?: true
  /**
   * If set, the table's changes from this binlog position up to `since` are skipped. The table was reread at `since`,
   * so the emitted rows already reflect those changes.
   */
  readonly covers?: BinlogCoordinates
}

export interface SchemaHistoryDeps {
  /** Whether a table is captured. */
  readonly includes: (path: Path) => boolean
  /**
   * The source partition under which the binlog position is stored. Each table's history is stored under the same
   * fields plus the table name.
   */
  readonly partition: SourceMap
  /** The committed offsets of the connector. */
  readonly offsets: readonly SourcePosition[]
}

/**
 * The size limit for one table's versions. They are stored in a single record, which must fit the topic's size limit.
 */
const MAX_BYTES = 500_000
const MAX_VERSIONS = 20
/** How many uncaptured tables the history keeps. The least recently changed are evicted. */
const MAX_OTHERS = 100

/**
 * The schema history: the versions of each table, stored with the offsets. A restart replays part of the binlog, so the
 * history may contain versions that streaming has not reached yet.
 */
export class SchemaHistory {
  private readonly deps: SchemaHistoryDeps
  /** The versions of each table, keyed by name, oldest first. */
  private readonly tables = new Map<string, readonly Version[]>()
  /** The names of the uncaptured tables, least recently changed first. */
  private readonly others = new Set<string>()
  private readonly saved = new Set<string>()
  private readonly unsaved = new Set<string>()

  constructor(deps: SchemaHistoryDeps) {
    this.deps = deps
    for (const { sourcePartition, sourceOffset } of deps.offsets) {
      const { server, table } = sourcePartition
      if (server !== deps.partition['server'] || typeof table !== 'string') continue
      this.tables.set(table, JSON.parse(String(sourceOffset['versions'] ?? '[]')) as readonly Version[])
      this.saved.add(table)
      const path = parsePath(table)
      if (deps.includes(path)) continue
      this.others.add(table)
      // The rows of an excluded table go unnoticed.
      for (const version of this.of(path)) if (version.isEmpty) this.store(path, { ...version, isEmpty: false })
    }
  }

  get paths(): readonly Path[] {
    return Array.from(this.tables.keys(), parsePath)
  }

  of(path: Path): readonly Version[] {
    return this.tables.get(path.join('.')) ?? []
  }

  /** Returns a table's versions up to a binlog position. */
  until(path: Path, coordinates: BinlogCoordinates): readonly Version[] {
    return this.of(path).filter(({ since }) => isReached(since, coordinates))
  }

  store(path: Path, version: Version): void {
    const name = path.join('.')
    const others = this.of(path).filter(({ since }) => !isSameCoordinates(since, version.since))
    const later = others.filter(({ since }) => !isReached(since, version.since))
    const versions = [...others.filter((other) => !later.includes(other)), version, ...later]
    while (versions.length > MAX_VERSIONS || (versions.length > 1 && JSON.stringify(versions).length > MAX_BYTES))
      versions.shift()
    this.tables.set(name, versions)
    this.unsaved.add(name)
    if (this.deps.includes(path)) return
    this.others.delete(name)
    this.others.add(name)
    this.keepOthers(MAX_OTHERS)
  }

  forget(path: Path): void {
    const name = path.join('.')
    this.others.delete(name)
    if (this.tables.delete(name)) this.unsaved.add(name)
  }

  /** Keeps only the versions at or before a position. */
  forgetAfter(coordinates: BinlogCoordinates): void {
    for (const [name, versions] of this.tables) {
      const kept = this.until(parsePath(name), coordinates)
      if (kept.length === 0) this.forget(parsePath(name))
      else if (kept.length < versions.length) {
        this.tables.set(name, kept)
        this.unsaved.add(name)
      }
    }
  }

  /**
   * Called when the connector starts to track GTIDs. Gives the existing versions an empty GTID set, so that they sort
   * before all later versions. File positions cannot guarantee that order, because a failover changes the binlog file
   * numbers.
   */
  beginGtids(coordinates: BinlogCoordinates): void {
    const isEarlier = ({ since }: Version): boolean => since.gtids === null && isReached(since, coordinates)
    const counted = (version: Version): Version =>
      isEarlier(version) ? { ...version, since: { ...version.since, gtids: '' } } : version
    for (const [name, versions] of this.tables) {
      if (!versions.some(isEarlier)) continue
      this.tables.set(name, versions.map(counted))
      this.unsaved.add(name)
    }
  }

  /** Evicts uncaptured tables until at most `max` remain. */
  keepOthers(max: number): void {
    for (const name of this.others) if (this.others.size > max) this.forget(parsePath(name))
  }

  /**
   * Returns the offset updates since the last call. Removals come last, because a renamed table's old entry is needed
   * until its new entry is stored.
   */
  changes(): readonly (SourcePosition | SourceRemoval)[] {
    const written: SourcePosition[] = []
    const removed: SourceRemoval[] = []
    for (const table of this.unsaved) {
      const [versions, sourcePartition] = [this.tables.get(table), { ...this.deps.partition, table }]
      if (versions !== undefined) {
        written.push({ sourcePartition, sourceOffset: { versions: JSON.stringify(versions) } })
        this.saved.add(table)
      } else if (this.saved.delete(table)) removed.push({ sourcePartition, sourceOffset: null })
    }
    this.unsaved.clear()
    return [...written, ...removed]
  }
}

/**
 * Compares two positions including their GTIDs, because file positions can repeat on another server or after a reset.
 */
export function isSameCoordinates(one: BinlogCoordinates, other: BinlogCoordinates): boolean {
  return one.file === other.file && one.pos === other.pos && isReached(one, other) && isReached(other, one)
}

export function toCoordinates({ file, pos, gtids }: BinlogCoordinates): BinlogCoordinates {
  return { file, pos, gtids }
}

/** Splits a qualified name such as `shop.orders` into database and table. */
export function parsePath(name: string): Path {
  const at = name.indexOf('.')
  return [name.slice(0, at), name.slice(at + 1)]
}
