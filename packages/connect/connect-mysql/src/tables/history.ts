import type { SourceMap, SourcePosition, SourceRemoval } from '@millrace/connect'
import { type BinlogPosition, isReached } from '../binlog/position.ts'
import type { Path } from '../statements/statement.ts'
import type { TableShape } from './shape.ts'

export type Place = Pick<BinlogPosition, 'file' | 'pos' | 'gtids'>

/** What a name stands for from a position on. It is stored with the offsets, so new fields must be optional. */
export interface Version extends TableShape {
  readonly since: Place
  /** The version that a statement should have made. No row has confirmed it yet. Without columns they are unknown. */
  readonly isExpected?: true
  /** The table was dropped or got another name. */
  readonly isGone?: true
  /** Another program has read the binlog up to here, so the topic may have rows of a table with this name. */
  readonly isAssumed?: true
  /** The rows of the table were read at `since`, and stand for all its changes after this position. */
  readonly covers?: Place
}

export interface HistoryParts {
  /** Whether changes of a table are read. */
  readonly includes: (path: Path) => boolean
  /** That of the position in the binlog. The partition of a table has its name in addition. */
  readonly partition: SourceMap
  /** The committed offsets of the connector. */
  readonly offsets: readonly SourcePosition[]
}

/** The versions of a name are stored in one record, which must stay below the limit of a topic. */
const MAX_BYTES = 500_000
const MAX_VERSIONS = 20
/** Of the tables that are not read, so many are remembered: those that were changed last. */
const MAX_OTHERS = 100

/** The versions of each name, as they are stored with the offsets. They can be ahead of the position, because a restart repeats a part of the binlog. */
export class History {
  private readonly parts: HistoryParts
  /** By name, the oldest version first. */
  private readonly tables = new Map<string, readonly Version[]>()
  /** The names whose changes are not read, the one that was changed last at the end. */
  private readonly others = new Set<string>()
  private readonly saved = new Set<string>()
  private readonly unsaved = new Set<string>()

  constructor(parts: HistoryParts) {
    this.parts = parts
    for (const { sourcePartition, sourceOffset } of parts.offsets) {
      const { server, table } = sourcePartition
      if (server !== parts.partition['server'] || typeof table !== 'string') continue
      this.tables.set(table, JSON.parse(String(sourceOffset['versions'] ?? '[]')) as readonly Version[])
      this.saved.add(table)
      if (!parts.includes(pathIn(table))) this.others.add(table)
    }
  }

  get paths(): readonly Path[] {
    return Array.from(this.tables.keys(), pathIn)
  }

  /** All versions of a name. */
  of(path: Path): readonly Version[] {
    return this.tables.get(path.join('.')) ?? []
  }

  /** The versions up to a position. */
  until(path: Path, place: Place): readonly Version[] {
    return this.of(path).filter(({ since }) => isReached(since, place))
  }

  store(path: Path, version: Version): void {
    const name = path.join('.')
    const others = this.of(path).filter(({ since }) => !isSamePlace(since, version.since))
    const later = others.filter(({ since }) => !isReached(since, version.since))
    const versions = [...others.filter((one) => !later.includes(one)), version, ...later]
    while (versions.length > MAX_VERSIONS || (versions.length > 1 && JSON.stringify(versions).length > MAX_BYTES))
      versions.shift()
    this.tables.set(name, versions)
    this.unsaved.add(name)
    if (this.parts.includes(path)) return
    this.others.delete(name)
    this.others.add(name)
    this.keepOthers(MAX_OTHERS)
  }

  forget(path: Path): void {
    const name = path.join('.')
    this.others.delete(name)
    if (this.tables.delete(name)) this.unsaved.add(name)
  }

  /** Forgets the versions that are not from a position or before it. */
  forgetAfter(place: Place): void {
    for (const [name, versions] of this.tables) {
      const kept = this.until(pathIn(name), place)
      if (kept.length === 0) this.forget(pathIn(name))
      else if (kept.length < versions.length) {
        this.tables.set(name, kept)
        this.unsaved.add(name)
      }
    }
  }

  /** The versions up to a position without GTIDs get an empty set of them, so that they are also in the past on a server whose files have other numbers. */
  beginGtids(place: Place): void {
    const isEarlier = ({ since }: Version): boolean => since.gtids === null && isReached(since, place)
    const counted = (one: Version): Version => (isEarlier(one) ? { ...one, since: { ...one.since, gtids: '' } } : one)
    for (const [name, versions] of this.tables) {
      if (!versions.some(isEarlier)) continue
      this.tables.set(name, versions.map(counted))
      this.unsaved.add(name)
    }
  }

  /** Forgets all but so many of the tables that are not read. */
  keepOthers(most: number): void {
    for (const name of this.others) if (this.others.size > most) this.forget(pathIn(name))
  }

  /** The offsets to write since the last call. Removals come last: the version of a copy is needed until that of its new name is stored. */
  changes(): readonly (SourcePosition | SourceRemoval)[] {
    const written: SourcePosition[] = []
    const removed: SourceRemoval[] = []
    for (const table of this.unsaved) {
      const [versions, sourcePartition] = [this.tables.get(table), { ...this.parts.partition, table }]
      if (versions !== undefined) {
        written.push({ sourcePartition, sourceOffset: { versions: JSON.stringify(versions) } })
        this.saved.add(table)
      } else if (this.saved.delete(table)) removed.push({ sourcePartition, sourceOffset: null })
    }
    this.unsaved.clear()
    return [...written, ...removed]
  }
}

/** Names of files and positions can come again, on another server or after a reset. */
export function isSamePlace(one: Place, other: Place): boolean {
  return one.file === other.file && one.pos === other.pos && isReached(one, other) && isReached(other, one)
}

/** The path of a name such as `shop.orders`. */
export function pathIn(name: string): Path {
  const at = name.indexOf('.')
  return [name.slice(0, at), name.slice(at + 1)]
}
