import {
  type DirEntry,
  type Disk,
  type Done,
  type File,
  IoError,
  LIMITS,
  parentOf,
  readSmallFile,
  replaceSmallFile,
} from '@millrace/base'
import { encodeGap } from '@millrace/records'
import {
  CLEAN_SHUTDOWN,
  folderName,
  HIGH_WATERMARKS,
  LEADER_EPOCHS,
  LOG_STARTS,
  PROVISIONAL_FILE,
  QUARANTINED,
  RECOVERY_POINTS,
  segmentFileName,
} from '../disk/file-names.ts'
import { attempted, eachLimited, inOrder, type Step } from '../disk/flow.ts'
import { readListing } from '../segment/folder-listing.ts'
import { REPAIRED } from '../log/quarantine.ts'
import { parseEpochs, parseOffsets } from './checkpoint-text.ts'
import { readPartitionOf } from './folder-survey.ts'
import { findRuns, MOST_OFFSETS, type Run } from './segment-salvage.ts'

/** Suffix of the copy of a damaged segment file. */
const DAMAGED_FILE = '.damaged'

export interface RepairRequest {
  readonly disk: Disk
  /** The folder of the partition, without a slash at its end. */
  readonly folder: string
  /** Finds out what is lost, and changes nothing. */
  readonly dryRun: boolean
  /** Called before each segment is read, with the bytes of those before it and of all. */
  readonly reads?: (bytes: number, total: number) => void
}

/** Offsets without records: from `from` up to, but not including, `to`. */
export interface LostOffsets {
  readonly from: number
  readonly to: number
}

/**
 * `open`: the directory was not closed cleanly, so its journal may have records that the log lacks. `whole`: every record can be read, and
 * nothing was changed.
 */
export type RepairOutcome =
  | { readonly kind: 'open' }
  | { readonly kind: 'whole' }
  | {
      readonly kind: 'repaired'
      readonly logStart: number
      readonly endOffset: number
      readonly lost: readonly LostOffsets[]
      /** The copies of the damaged files. */
      readonly copies: readonly string[]
    }

/**
 * Repairs a damaged log, while no process has its directory open. Everything that can be read is kept, and a gap replaces what is lost, so
 * that all other records keep their offsets. The log is marked as repaired then (`PartitionLog.repaired`). After a crash in the middle it
 * is quarantined, and can be repaired again. Fails if the disk cannot read or write a file.
 */
export function repairLog(request: RepairRequest, done: Done<RepairOutcome>): void {
  const { disk, folder } = request
  disk.list(parentOf(folder), (error, directory) => {
    if (error !== null) return done(error, { kind: 'open' })
    if (directory.every(({ name }) => name !== CLEAN_SHUTDOWN)) return done(null, { kind: 'open' })
    disk.list(folder, (failed, entries) => {
      if (failed !== null) return done(failed, { kind: 'open' })
      const { segments, quarantined } = readListing(folder, entries)
      readPartitionOf(disk, folder, (unread, named) => {
        if (unread !== null) return done(unread, { kind: 'open' })
        const name = named === null ? '' : folderName(named.topic, named.partition)
        new Repair({ ...request, name, entries }, segments, quarantined).run(done)
      })
    })
  })
}

/** `name` is what the checkpoints call the log, and `entries` is what its folder had before the repair. */
type NamedRequest = RepairRequest & { readonly name: string; readonly entries: readonly DirEntry[] }

interface SegmentFile {
  readonly baseOffset: number
  readonly size: number
}

/** A file of the repaired log. */
interface RepairedFile {
  readonly baseOffset: number
  /** The size of the damaged file; null if it is missing. */
  readonly size: number | null
  readonly parts: readonly (Run | Uint8Array)[]
}

class Repair {
  private readonly request: NamedRequest
  private segments: readonly SegmentFile[]
  private readonly files: RepairedFile[] = []
  private readonly lost: LostOffsets[] = []
  private readonly copies: string[] = []
  private readonly quarantined: boolean
  private logStart = 0
  /** The log had records up to here. */
  private knownEnd = 0
  /** The end of what was read until now, and the leader epoch there. */
  private next = 0
  private epoch = -1
  /** The last leader epoch of the log, as far as the checkpoint knows; Infinity without one. */
  private knownEpoch = Number.POSITIVE_INFINITY

  constructor(request: NamedRequest, segments: readonly SegmentFile[], quarantined: boolean) {
    this.request = request
    this.segments = segments
    this.quarantined = quarantined
  }

  run(done: Done<RepairOutcome>): void {
    const steps: readonly Step[] = [
      (ended) => this.readCheckpoints(ended),
      (ended) => ended(this.begin()),
      (ended) => eachLimited([...this.segments.keys()], 1, (at, next) => this.read(at, next), ended),
    ]
    inOrder(steps, (error) => {
      if (error !== null || (this.files.length === 0 && !this.quarantined)) return done(error, { kind: 'whole' })
      const { logStart, next: endOffset, lost, copies } = this
      const end: Done<void> = (failed) => done(failed, { kind: 'repaired', logStart, endOffset, lost, copies })
      if (this.request.dryRun) end(null)
      else this.replaceFiles(end)
    })
  }

  private replaceFiles(done: Done<void>): void {
    const { disk, folder } = this.request
    const mark = (reason: string): Step => replaceSmallFile(disk, folder, QUARANTINED, new TextEncoder().encode(reason))
    const steps: readonly Step[] = [
      mark('its repair was interrupted'),
      (ended) => eachLimited(this.files, 1, (file, next) => this.write(file, next), ended),
      (ended) => disk.syncDir(folder, ended),
      mark(REPAIRED),
    ]
    inOrder(steps, done)
  }

  private readCheckpoints(done: Done<void>): void {
    const { disk, folder, name } = this.request
    const directory = parentOf(folder)
    const reading = (path: string, take: (bytes: Uint8Array | null) => void): Step => {
      return (ended) =>
        readSmallFile(disk, path, (error, bytes) => {
          if (error === null) take(bytes)
          ended(error)
        })
    }
    const offsets = (bytes: Uint8Array | null): Map<string, number> | null =>
      bytes === null ? null : parseOffsets(bytes)
    inOrder(
      [
        reading(`${directory}/${LOG_STARTS}`, (bytes) => {
          const starts = offsets(bytes)
          this.logStart = starts === null ? (this.segments[0]?.baseOffset ?? 0) : (starts.get(name) ?? 0)
        }),
        ...[HIGH_WATERMARKS, RECOVERY_POINTS].map((checkpoint) =>
          reading(`${directory}/${checkpoint}`, (bytes) => {
            this.knownEnd = Math.max(this.knownEnd, offsets(bytes)?.get(name) ?? 0)
          }),
        ),
        reading(`${folder}/${LEADER_EPOCHS}`, (bytes) => {
          this.knownEpoch = (bytes === null ? null : parseEpochs(bytes))?.at(-1)?.epoch ?? Number.POSITIVE_INFINITY
        }),
      ],
      done,
    )
  }

  /** Decides where the log begins, and adds a file if the first one is missing. */
  private begin(): IoError | null {
    const { logStart, knownEnd } = this
    // Segments that end at or below the log start were being deleted.
    this.segments = this.segments.filter(
      (_, at) => (this.segments[at + 1]?.baseOffset ?? Number.POSITIVE_INFINITY) > logStart,
    )
    const first = this.segments[0]?.baseOffset ?? null
    // A log that begins above its former end was restarted there, and has lost nothing.
    const isComplete = first !== null && (first <= logStart || first > knownEnd)
    const baseOffset = isComplete ? first : logStart
    this.next = baseOffset
    this.logStart = Math.max(logStart, baseOffset)
    const parts = this.gapUntil(first ?? knownEnd)
    if (parts.length > 0) this.files.push({ baseOffset, size: null, parts })
    return this.checkLength(baseOffset)
  }

  private read(at: number, done: Done<void>): void {
    const { disk, folder, reads } = this.request
    const { baseOffset, size } = this.segments[at] as SegmentFile
    const below = this.segments[at + 1]?.baseOffset ?? Number.POSITIVE_INFINITY
    reads?.(bytesIn(this.segments.slice(0, at)), bytesIn(this.segments))
    const path = `${folder}/${segmentFileName(baseOffset, 'log')}`
    const expectedEnd = Number.isFinite(below) ? below : this.knownEnd
    const { epoch, knownEpoch } = this
    findRuns(disk, { path, size, baseOffset, below, expectedEnd, epoch, knownEpoch }, (error, runs) => {
      if (error !== null) return done(error)
      const parts: (Run | Uint8Array)[] = []
      for (const run of runs) {
        parts.push(...this.gapUntil(run.baseOffset), run)
        this.next = run.endOffset
        this.epoch = run.lastEpoch
      }
      parts.push(...this.gapUntil(expectedEnd))
      const [only] = parts
      const kept = only === undefined || only instanceof Uint8Array ? 0 : only.to - only.from
      const isWhole = kept === size && parts.every((part) => !(part instanceof Uint8Array))
      if (!isWhole) this.files.push({ baseOffset, size, parts })
      done(this.checkLength(baseOffset))
    })
  }

  /** The gap up to this offset if records are missing there, else nothing. */
  private gapUntil(to: number): readonly Uint8Array[] {
    const from = this.next
    if (to <= from) return []
    this.next = to
    const before = this.lost.at(-1)?.to === from ? this.lost.pop() : undefined
    this.lost.push({ from: before?.from ?? from, to })
    return [encodeGap({ baseOffset: from, lastOffset: to - 1, leaderEpoch: Math.max(this.epoch, 0) })]
  }

  /** A segment can only have so many offsets. */
  private checkLength(baseOffset: number): IoError | null {
    if (this.next - baseOffset <= MOST_OFFSETS) return null
    const detail = `${this.next - baseOffset} offsets in a row are missing, which are too many to repair the log`
    return new IoError('EIO', this.request.folder, detail)
  }

  /** Writes a file anew. The damaged one is copied first, and replaced at once. */
  private write(repaired: RepairedFile, done: Done<void>): void {
    const { disk, folder } = this.request
    const { baseOffset, size, parts } = repaired
    const path = `${folder}/${segmentFileName(baseOffset, 'log')}`
    const copy = this.freeCopyPath(baseOffset)
    if (size !== null) this.copies.push(copy)
    // The next start creates the indexes again.
    const remove = (kind: 'index' | 'timeindex'): Step => {
      const index = `${folder}/${segmentFileName(baseOffset, kind)}`
      return (ended) => disk.remove(index, (error) => ended(error?.code === 'ENOENT' ? null : error))
    }
    const steps: readonly Step[] = [
      (ended) => (size === null ? ended(null) : this.keepCopy(copy, path, size, ended)),
      (ended) => this.fill(path + PROVISIONAL_FILE, path, parts, ended),
      (ended) => disk.rename(path + PROVISIONAL_FILE, path, ended),
      remove('index'),
      remove('timeindex'),
    ]
    inOrder(steps, done)
  }

  /** The copy of an earlier repair may have the only bytes of records that were lost then. So later ones get a number. */
  private freeCopyPath(baseOffset: number): string {
    const { folder, entries } = this.request
    const first = segmentFileName(baseOffset, 'log') + DAMAGED_FILE
    const taken = new Set(entries.map(({ name }) => name))
    let name = first
    for (let number = 2; taken.has(name); number++) name = first.replace('.log', `.${number}.log`)
    return `${folder}/${name}`
  }

  /** The copy gets its name when it is complete, and that name is on disk when `done` is called. */
  // oxlint-disable-next-line max-params -- the two files, the size and the callback.
  private keepCopy(copy: string, path: string, size: number, done: Done<void>): void {
    const { disk, folder } = this.request
    const steps: readonly Step[] = [
      (ended) => this.fill(copy + PROVISIONAL_FILE, path, [{ from: 0, to: size }], ended),
      (ended) => disk.rename(copy + PROVISIONAL_FILE, copy, ended),
      (ended) => disk.syncDir(folder, ended),
    ]
    inOrder(steps, done)
  }

  // oxlint-disable-next-line max-params -- the two files, the parts and the callback.
  private fill(to: string, from: string, parts: readonly (Uint8Array | Part)[], done: Done<void>): void {
    const { disk } = this.request
    disk.open(to, 'create', (error, file) => {
      if (error !== null) return done(error)
      const end: Done<void> = (failed) => file.close((unclosed) => done(failed ?? unclosed))
      const add = (part: Part | Uint8Array, ended: Done<void>): void => {
        if (part instanceof Uint8Array) ended(attempted(() => file.appendNow([part])))
        else copyBytes(disk, from, part, file, ended)
      }
      eachLimited(parts, 1, add, (failed) => (failed === null ? file.sync(end) : end(failed)))
    })
  }
}

/** A part of a file, in bytes. */
type Part = Pick<Run, 'from' | 'to'>

function bytesIn(segments: readonly SegmentFile[]): number {
  return segments.reduce((sum, { size }) => sum + size, 0)
}

/** Appends the bytes `from` to `to` of a file to another one. */
// oxlint-disable-next-line max-params -- the source, its part, the target and the callback.
function copyBytes(disk: Disk, path: string, { from, to }: Part, into: File, done: Done<void>): void {
  disk.open(path, 'read', (error, file) => {
    if (error !== null) return done(error)
    const end: Done<void> = (failed) => file.close((unclosed) => done(failed ?? unclosed))
    const step = (at: number): void => {
      if (at >= to) return end(null)
      const bytes = new Uint8Array(Math.min(LIMITS.segmentChunkBytes, to - at))
      file.read(at, bytes, (unread, count) => {
        if (unread !== null) return end(unread)
        if (count === 0) return end(new IoError('EIO', path, 'the file is shorter than expected'))
        const failed = attempted(() => into.appendNow([bytes.subarray(0, count)]))
        if (failed === null) step(at + count)
        else end(failed)
      })
    }
    step(from)
  })
}
