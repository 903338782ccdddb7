import type { SourceMap, SourcePosition, SourceRemoval } from '@millrace/connect'
import { type BinlogPosition, isReached } from '../binlog/position.ts'
import type { Path } from '../statements/alter-table.ts'
import type { TableShape } from './shape.ts'

export type BinlogCoordinates = Pick<BinlogPosition, 'file' | 'pos' | 'gtids'>

/** What a table name refers to from a position on. It is stored with the offsets, so new fields must be optional. */
export interface Version extends TableShape {
  readonly since: BinlogCoordinates
  /** The version derived from a DDL statement, which no row has confirmed yet. If it has no columns, they are unknown. */
  readonly isExpected?: true
  /** The table was dropped or renamed. */
  readonly isGone?: true
  /** Another connector has read the binlog up to here, so the topic may have rows of a table with this name. */
  readonly isAssumed?: true
  /** The rows of the table were read at `since`, and supersede all its changes after this position. */
  readonly covers?: BinlogCoordinates
}

export interface SchemaHistoryDeps {
  /** Whether a table is captured. */
  readonly includes: (path: Path) => boolean
  /** The source partition of the binlog position. A table's partition adds its name. */
  readonly partition: SourceMap
  /** The committed offsets of the connector. */
  readonly offsets: readonly SourcePosition[]
}

/** The versions of a name are stored in one record, which must stay below the topic's size limit. */
const MAX_BYTES = 500_000
const MAX_VERSIONS = 20
/** The maximum number of stored tables that are not captured: the most recently changed ones. */
const MAX_OTHERS = 100

/** The schema history: the versions of each name, stored with the offsets. They can be ahead of the position, because a restart replays part of the binlog. */
export class SchemaHistory {
  private readonly deps: SchemaHistoryDeps
  /** By name, the oldest version first. */
  private readonly tables = new Map<string, readonly Version[]>()
  /** The names that are not captured, the most recently changed one last. */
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
      if (!deps.includes(parsePath(table))) this.others.add(table)
    }
  }

  get paths(): readonly Path[] {
    return Array.from(this.tables.keys(), parsePath)
  }

  /** All versions of a name. */
  of(path: Path): readonly Version[] {
    return this.tables.get(path.join('.')) ?? []
  }

  /** The versions up to a position. */
  until(path: Path, coordinates: BinlogCoordinates): readonly Version[] {
    return this.of(path).filter(({ since }) => isReached(since, coordinates))
  }

  store(path: Path, version: Version): void {
    const name = path.join('.')
    const others = this.of(path).filter(({ since }) => !isSameCoordinates(since, version.since))
    const later = others.filter(({ since }) => !isReached(since, version.since))
    const versions = [...others.filter((one) => !later.includes(one)), version, ...later]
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

  /** Discards the versions that are not at or before a position. */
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

  /** Gives the versions without GTIDs up to a position an empty GTID set, so that they are also in the past on a server with different file numbers. */
  beginGtids(coordinates: BinlogCoordinates): void {
    const isEarlier = ({ since }: Version): boolean => since.gtids === null && isReached(since, coordinates)
    const counted = (one: Version): Version => (isEarlier(one) ? { ...one, since: { ...one.since, gtids: '' } } : one)
    for (const [name, versions] of this.tables) {
      if (!versions.some(isEarlier)) continue
      this.tables.set(name, versions.map(counted))
      this.unsaved.add(name)
    }
  }

  /** Evicts tables that are not captured, down to this number. */
  keepOthers(max: number): void {
    for (const name of this.others) if (this.others.size > max) this.forget(parsePath(name))
  }

  /** The offsets to write since the last call. Removals come last: the version of a copy is needed until that of its new name is stored. */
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

/** File names and positions can recur, on another server or after a reset. */
export function isSameCoordinates(one: BinlogCoordinates, other: BinlogCoordinates): boolean {
  return one.file === other.file && one.pos === other.pos && isReached(one, other) && isReached(other, one)
}

/** The path of a name such as `shop.orders`. */
export function parsePath(name: string): Path {
  const at = name.indexOf('.')
  return [name.slice(0, at), name.slice(at + 1)]
}
