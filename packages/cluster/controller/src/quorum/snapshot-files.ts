import {
  fromCallback,
  runInTurns,
  LIMITS,
  MillraceError,
  publishFile,
  readSmallFile,
  tryAppend,
  type DirEntry,
  type Disk,
  type Done,
  type File,
  type IoError,
  type Logger,
  type Steps,
  type Timers,
  type World,
} from '@millrace/base'
import {
  decodeSnapshot,
  encodeSnapshot,
  type Snapshot,
  type SnapshotHeader,
  type SnapshotDecodeResult,
} from './snapshot-format.ts'

/** The position of a snapshot in the log. Snapshots at the same position have the same content on all nodes. */
export interface SnapshotId {
  readonly index: number
  readonly term: number
}

const NAME = /^snapshot-(\d{20})-(\d+)\.mrsnap$/
const PART = /^snapshot-(\d{20})-\d+\.mrsnap\.part$/
const LEFTOVER = /^snapshot-\d{20}-\d+\.mrsnap\.tmp$/

/**
 * The snapshot files of one node. The newest two are kept, and the log has all entries since the older one. So if the
 * newest file is damaged, the older one and the log give the same state.
 */
export class SnapshotFiles {
  readonly #disk: Disk
  readonly #directory: string
  readonly #log: Logger
  readonly #timers: Timers
  #held: SnapshotId[] = []

  constructor({ disk, log, timers }: Pick<World, 'disk' | 'log' | 'timers'>, directory: string) {
    this.#timers = timers
    this.#disk = disk
    this.#directory = directory
    this.#log = log
  }

  get newest(): SnapshotId | null {
    return this.#held.at(-1) ?? null
  }

  has(point: SnapshotId): boolean {
    return this.#held.some(({ index, term }) => index === point.index && term === point.term)
  }

  pathOf(point: SnapshotId): string {
    return `${this.#directory}/${fileName(point)}`
  }

  /** Returns the temporary path of a snapshot that is being fetched. */
  partPath(point: SnapshotId): string {
    return `${this.pathOf(point)}.part`
  }

  /**
   * Loads the newest intact snapshot, or null if there is none. Damaged snapshot files are renamed and skipped. Fails
   * with a `MillraceError` if a snapshot was written by a newer release, whose format we cannot fully read.
   */
  load(done: (error: IoError | MillraceError | null, snapshot: Snapshot | null) => void): void {
    this.#disk.list(this.#directory, (error, entries) => {
      if (error !== null) return done(error, null)
      const points = entries.flatMap(parseSnapshotName).toSorted((a, b) => a.index - b.index)
      for (const { name, kind } of entries)
        if (kind === 'file' && (LEFTOVER.test(name) || isOldPart(name, points.at(-1)?.index ?? 0)))
          removeQuietly(this.#disk, `${this.#directory}/${name}`)
      this.#held = [...points]
      this.#loadNewest(points, done)
    })
  }

  /** Writes a snapshot, and calls `done` once it is on disk. Of the older snapshots, only the most recent is kept. */
  save(header: SnapshotHeader, content: readonly Uint8Array[], done: Done<void>): void {
    const path = this.pathOf(header)
    const ended = (error: IoError | null): void => {
      if (error === null) this.#hold(header, 2)
      // Remove the temporary file after a failure. The next snapshot has a different name and will not overwrite it, so
      // the file would otherwise remain until a restart.
      else removeQuietly(this.#disk, `${path}.tmp`)
      done(error)
    }
    this.#disk.open(`${path}.tmp`, 'create', (error, file) => {
      if (error !== null) return ended(error)
      runInTurns(this.#timers, appendAll(file, encodeSnapshot(header, content)), (refused) => {
        if (refused === null) publishFile(this.#disk, file, path, ended)
        else file.close(() => ended(refused))
      })
    })
  }

  /** Adopts a fetched snapshot that is already under its final name, and removes all other snapshots. */
  adopted(point: SnapshotId): void {
    this.#hold(point, 1)
  }

  /** Renames the snapshots before this index, so that they are kept but never loaded. */
  async setAside(belowIndex: number, suffix: string): Promise<void> {
    const entries = await fromCallback<readonly DirEntry[]>((done) => this.#disk.list(this.#directory, done))
    for (const point of entries.flatMap(parseSnapshotName).filter(({ index }) => index < belowIndex))
      await fromCallback<void>((done) => this.#disk.rename(this.pathOf(point), `${this.pathOf(point)}.${suffix}`, done))
  }

  #hold(point: SnapshotId, keep: number): void {
    this.#held = [...this.#held.filter(({ index }) => index < point.index), { index: point.index, term: point.term }]
    while (this.#held.length > keep) removeQuietly(this.#disk, this.pathOf(this.#held.shift() as SnapshotId))
  }

  #loadNewest(
    points: SnapshotId[],
    done: (error: IoError | MillraceError | null, snapshot: Snapshot | null) => void,
  ): void {
    const point = points.pop()
    if (point === undefined) return done(null, null)
    const decoded = (reading: SnapshotDecodeResult): void => {
      if (reading.kind === 'future') return done(futureVersion(this.pathOf(point), reading.version), null)
      if (reading.kind === 'valid') return done(null, reading.snapshot)
      this.#log.warn(
        { snapshot: this.pathOf(point), reason: reading.reason },
        'a metadata snapshot is damaged: it is renamed to .damaged, and an older one is used',
      )
      this.#held = this.#held.filter(({ index }) => index !== point.index)
      this.#disk.rename(this.pathOf(point), `${this.pathOf(point)}.damaged`, () => this.#loadNewest(points, done))
    }
    const read: Done<Uint8Array | null> = (error, content) => {
      if (error !== null) return done(error, null)
      runInTurns(this.#timers, decodeSnapshot(content ?? new Uint8Array(0)), decoded)
    }
    readSmallFile(this.#disk, this.pathOf(point), read, Infinity)
  }
}

function* appendAll(file: File, parts: Iterable<Uint8Array>): Steps<IoError | null> {
  let group: Uint8Array[] = []
  let bytes = 0
  for (const part of parts) {
    group.push(part)
    bytes += part.length
    if (bytes < LIMITS.snapshotTurnBytes) continue
    const refused = tryAppend(file, group)
    if (refused !== null) return refused
    group = []
    bytes = 0
    yield
  }
  return group.length === 0 ? null : tryAppend(file, group)
}

function fileName({ index, term }: SnapshotId): string {
  return `snapshot-${String(index).padStart(20, '0')}-${term}.mrsnap`
}

function parseSnapshotName({ name, kind }: DirEntry): readonly SnapshotId[] {
  const match = NAME.exec(name)
  return match === null || kind !== 'file' ? [] : [{ index: Number(match[1]), term: Number(match[2]) }]
}

/** Removes a file if it exists. Errors are ignored, because a leftover file only wastes space. */
export function removeQuietly(disk: Disk, path: string): void {
  disk.remove(path, () => {})
}

/**
 * Whether a file is an obsolete partial download. A partial download of a newer snapshot is kept, so that it can be
 * resumed.
 */
function isOldPart(name: string, newestIndex: number): boolean {
  const index = PART.exec(name)?.[1]
  return index !== undefined && Number(index) <= newestIndex
}

function futureVersion(path: string, version: number): MillraceError {
  return new MillraceError('STORE_DAMAGED', `${path} has format version ${version}, which this release cannot read`, {
    fix: 'start the release that wrote it, or a newer one',
  })
}
