import {
  type DirEntry,
  type Disk,
  type Done,
  IoError,
  parentPath,
  readSmallFile,
  replaceSmallFile,
} from '@millrace/base'
import {
  BATCH_HEADER_BYTES,
  baseOffset as baseOffsetOf,
  encodeGap,
  isGap,
  leaderEpoch,
  nextOffset,
} from '@millrace/records'
import {
  CLEAN_SHUTDOWN,
  dirName,
  HIGH_WATERMARKS,
  LEADER_EPOCHS,
  LOG_STARTS,
  QUARANTINED,
  RECOVERY_POINTS,
  rescuedFileName,
  segmentFileName,
  snapshotFileName,
} from '../disk/file-names.ts'
import { eachLimited, inOrder, type Step } from '../disk/flow.ts'
import { type DirListing, readListing, type RescuedFile } from '../segment/dir-listing.ts'
import { LeaderEpochCache } from '../log/leader-epoch-cache.ts'
import { REPAIRED } from '../log/quarantine.ts'
import type { EpochStart } from '../types.ts'
import { parseEpochs, parseOffsets } from './checkpoint-text.ts'
import { readTopicPartition } from './dir-scan.ts'
import { type CopyReader, openGapFiller } from './gap-filler.ts'
import { readFirstHeader } from './log-recovery.ts'
import { type LostOffsets, RepairNotes } from './repair-notes.ts'
import { type RepairedFile, RepairWriter } from './repair-writer.ts'
import { findRuns, MAX_OFFSETS, type BatchRun, type SalvageRequest } from './segment-salvage.ts'
import { forgetApplied } from '../erasure/checkpoint.ts'

export interface RepairRequest {
  readonly disk: Disk
  /** The partition directory, without a trailing slash. */
  readonly dir: string
  /** If true, only report what would be lost, without changing any file. */
  readonly dryRun: boolean
  /** The log's end according to an earlier dry run. The checkpoints forget it when the log is quarantined. */
  readonly endOffset?: number
  /** Supplies the unreadable batches that the bucket has. */
  readonly readCopy?: CopyReader | undefined
  /** Called before each segment is read, with the bytes read so far and the total. */
  readonly onProgress?: (bytes: number, total: number) => void
}

/**
 * The result of a repair. `open` means that the log directory was not closed cleanly, so its journal may have records
 * that the log lacks. `whole` means that every record is readable and nothing was changed.
 */
export type RepairOutcome =
  | { readonly kind: 'open' }
  | { readonly kind: 'whole' }
  | {
      readonly kind: 'repaired'
      readonly logStart: number
      readonly endOffset: number
      readonly epochs: readonly EpochStart[]
      readonly lost: readonly LostOffsets[]
      /** The unreadable records that were taken from the bucket. */
      readonly fromBucket: readonly LostOffsets[]
      /** The copies of the damaged files. */
      readonly copies: readonly string[]
    }

/**
 * Repairs a corrupt log. No process may have the log directory open. All readable records are kept, including those
 * rescued from the journal. Unreadable records are taken from the bucket, or else replaced by gap batches, so that no
 * offsets change. The log is then marked as repaired (`PartitionLog.repaired`). If the repair is interrupted, the log
 * is left quarantined and can be repaired again. Fails if a file cannot be read or written.
 */
export function repairLog(request: RepairRequest, done: Done<RepairOutcome>): void {
  const { disk, dir } = request
  disk.list(parentPath(dir), (error, directory) => {
    if (error !== null) return done(error, { kind: 'open' })
    if (directory.every(({ name }) => name !== CLEAN_SHUTDOWN)) return done(null, { kind: 'open' })
    disk.list(dir, (failed, entries) => {
      if (failed !== null) return done(failed, { kind: 'open' })
      readTopicPartition(disk, dir, (readError, named) => {
        if (readError !== null) return done(readError, { kind: 'open' })
        const name = named === null ? '' : dirName(named.topic, named.partition)
        new Repair({ ...request, named, name, entries }, readListing(dir, entries)).run(done)
      })
    })
  })
}

/** `name` is the log's name in the checkpoints, and `entries` is its directory listing before the repair. */
interface NamedRequest extends RepairRequest {
  readonly named: { readonly topic: string; readonly partition: number } | null
  readonly name: string
  readonly entries: readonly DirEntry[]
}

interface SegmentFile {
  readonly baseOffset: number
  readonly size: number
}

type SegmentContent = (BatchRun | Uint8Array)[]

class Repair {
  private readonly request: NamedRequest
  private readonly listing: DirListing
  /** The segments of the repaired log. If records were rescued from the journal, the last segment begins with them. */
  private segments: readonly SegmentFile[]
  /** The files that the repair changes, in write order. */
  private readonly files: RepairedFile[] = []
  private readonly notes = new RepairNotes()
  private readonly fromBucket: LostOffsets[] = []
  private logStart = 0
  /** The offset up to which the log is known to have had records. */
  private knownEnd: number
  /** The offset after the last batch read so far. */
  private next = 0
  /** The leader epochs of the repaired log, as far as it has been read. */
  private readonly epochs = new LeaderEpochCache()
  private checkpointedEpochs = new LeaderEpochCache()
  /** Whether a broker would refuse a batch for its leader epoch. The startup after a repair rebuilds the epochs. */
  private contradictsEpochs = false

  constructor(request: NamedRequest, listing: DirListing) {
    this.request = request
    this.listing = listing
    const { segments, rescued } = listing
    this.segments =
      rescued === null ? segments : [...segments.filter(({ baseOffset }) => baseOffset < rescued.baseOffset), rescued]
    this.knownEnd = Math.max(rescued?.baseOffset ?? 0, request.endOffset ?? 0)
  }

  run(done: Done<RepairOutcome>): void {
    const steps: readonly Step[] = [
      (ended) => this.readCheckpoints(ended),
      (ended) => ended(this.begin()),
      (ended) => eachLimited([...this.segments.keys()], 1, (at, next) => this.read(at, next), ended),
      (ended) => this.fillGaps(ended),
    ]
    inOrder(steps, (error) => {
      const isWhole = this.files.length === 0 && !this.listing.quarantined && !this.contradictsEpochs
      if (error !== null || isWhole) return done(error, { kind: 'whole' })
      const { logStart, next: endOffset, epochs, notes, fromBucket } = this
      const end: Done<void> = (failed) => {
        const copies = notes.copies.map((name) => `${this.request.dir}/${name}`)
        done(failed, {
          kind: 'repaired',
          logStart,
          endOffset,
          epochs: epochs.entries,
          lost: notes.lost,
          fromBucket,
          copies,
        })
      }
      const { disk, dir, named, dryRun } = this.request
      // The bucket may have supplied records that are erased by now.
      const forget: Step = (ended) =>
        fromBucket.length === 0 ? ended(null) : forgetApplied(disk, parentPath(dir), named?.topic, ended)
      if (dryRun) end(null)
      else inOrder([forget, (ended) => this.replaceFiles(ended)], end)
    })
  }

  /** Plans to take from the bucket what it has of each gap. The batches are read again when the files are written. */
  private fillGaps(done: Done<void>): void {
    const { disk, dir, named, readCopy } = this.request
    const gaps = this.files.flatMap(({ parts }) =>
      (parts ?? []).flatMap((gap, at, list) => (gap instanceof Uint8Array ? [{ gap, at, list }] : [])),
    )
    if (readCopy === undefined || named === null || gaps.length === 0) return done(null)
    openGapFiller(readCopy, { disk, dir, ...named, logStart: this.logStart }, (error, filler) => {
      if (error !== null || filler === null) return done(error)
      const plan = ({ gap, at, list }: (typeof gaps)[number], ended: Done<void>): void =>
        filler.fill(
          gap,
          () => null,
          (failed, copied) => {
            if (failed !== null || copied.from === copied.to) return ended(failed)
            const changed = new IoError('EAGAIN', dir, 'the bucket has changed during the repair; repeat it')
            list[at] = (append, written) =>
              filler.fill(gap, append, (again, { to }) => written(again ?? (to < copied.to ? changed : null)))
            this.notes.removeLost(copied)
            this.fromBucket.push(copied)
            ended(null)
          },
        )
      eachLimited(gaps, 1, plan, done)
    })
  }

  private replaceFiles(done: Done<void>): void {
    const { disk, dir, entries } = this.request
    const { rescued } = this.listing
    const writer = new RepairWriter(disk, dir, entries)
    for (const { baseOffset, size } of this.files)
      if (size !== null) this.notes.copies.push(writer.copyName(baseOffset))
    const mark = (reason: string): Step => replaceSmallFile(disk, dir, QUARANTINED, new TextEncoder().encode(reason))
    const remove = (name: string): Step => {
      return (ended) =>
        disk.remove(`${dir}/${name}`, (error) =>
          error === null || error.code === 'ENOENT' ? disk.syncDir(dir, ended) : ended(error),
        )
    }
    const firstLost = this.notes.lost[0]?.from ?? Number.POSITIVE_INFINITY
    const steps: readonly Step[] = [
      mark(this.notes.text),
      // A producer snapshot still knows the lost batches, but coordinators and other replicas go by the log.
      ...this.listing.snapshots
        .filter(({ endOffset }) => endOffset > firstLost)
        .map(snapshotFileName)
        .map(remove),
      (ended) => eachLimited(this.files, 1, (file, next) => writer.write(file, next), ended),
      // Remove the epoch checkpoint: it lacks the epochs of the rescued batches, and a later repair would trust it. The
      // next startup recreates it.
      ...(rescued === null ? [] : [remove(LEADER_EPOCHS), remove(rescuedFileName(rescued))]),
      mark(REPAIRED),
    ]
    inOrder(steps, done)
  }

  private readCheckpoints(done: Done<void>): void {
    const { disk, dir, name, entries } = this.request
    const directory = parentPath(dir)
    const readStep = (path: string, take: (bytes: Uint8Array | null) => void): Step => {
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
        readStep(`${directory}/${LOG_STARTS}`, (bytes) => {
          const starts = offsets(bytes)
          this.logStart = starts === null ? (this.segments[0]?.baseOffset ?? 0) : (starts.get(name) ?? 0)
        }),
        ...[HIGH_WATERMARKS, RECOVERY_POINTS].map((checkpoint) =>
          readStep(`${directory}/${checkpoint}`, (bytes) => {
            this.knownEnd = Math.max(this.knownEnd, offsets(bytes)?.get(name) ?? 0)
          }),
        ),
        readStep(`${dir}/${QUARANTINED}`, (bytes) => {
          const text = new TextDecoder().decode(bytes ?? new Uint8Array(0))
          this.notes.resume(text, (copy) => entries.some((entry) => entry.name === copy))
        }),
        readStep(`${dir}/${LEADER_EPOCHS}`, (bytes) => {
          this.checkpointedEpochs = new LeaderEpochCache((bytes && parseEpochs(bytes)) ?? [])
        }),
      ],
      done,
    )
  }

  /** Determines the log's first offset, and adds a segment if the first one is missing. */
  private begin(): IoError | null {
    const { logStart, knownEnd } = this
    // Ignore segments that end at or below the log start, because their deletion was already under way.
    this.segments = this.segments.filter(
      (_, at) => (this.segments[at + 1]?.baseOffset ?? Number.POSITIVE_INFINITY) > logStart,
    )
    const first = this.segments[0]?.baseOffset ?? null
    // A first segment beyond the known log end does not indicate lost segments: the log was emptied and restarted at
    // that offset.
    const isComplete = first !== null && (first <= logStart || first > knownEnd)
    const baseOffset = isComplete ? first : logStart
    this.next = baseOffset
    this.logStart = Math.max(logStart, baseOffset)
    const parts = [...this.gapUntil(first ?? knownEnd)]
    if (parts.length > 0) this.files.push({ baseOffset, size: null, parts })
    return this.checkLength(baseOffset)
  }

  private read(at: number, done: Done<void>): void {
    const { onProgress } = this.request
    const segment = this.segments[at] as SegmentFile
    onProgress?.(totalBytes(this.segments.slice(0, at)), totalBytes(this.segments))
    if (segment === this.listing.rescued) return this.readRescued(this.listing.rescued, done)
    this.findLastEpoch(at, (error, knownEpoch) =>
      error === null ? this.readSegment(at, knownEpoch, done) : done(error),
    )
  }

  /**
   * Returns an upper bound on the leader epochs in a segment, normally the last epoch in the epoch checkpoint.
   *
   * If records were rescued from the journal, that checkpoint may be outdated: large appends go directly to the
   * segment, and may have newer epochs. The bound is then raised to the epoch of the next file's first batch.
   */
  private findLastEpoch(at: number, done: Done<number>): void {
    const { disk, dir } = this.request
    const { rescued } = this.listing
    const knownEpoch = this.checkpointedEpochs.entries.at(-1)?.epoch ?? Number.POSITIVE_INFINITY
    if (rescued === null) return done(null, knownEpoch)
    const next = this.segments[at + 1] as SegmentFile
    const name = next === rescued ? rescuedFileName(rescued) : segmentFileName(next.baseOffset, 'log')
    readFirstHeader(disk, `${dir}/${name}`, (error, header) => {
      const following = header.length < BATCH_HEADER_BYTES ? Number.POSITIVE_INFINITY : leaderEpoch(header, 0)
      done(error, Math.max(knownEpoch, following))
    })
  }

  private readSegment(at: number, knownEpoch: number, done: Done<void>): void {
    const { dir } = this.request
    const { baseOffset, size } = this.segments[at] as SegmentFile
    const below = this.segments[at + 1]?.baseOffset ?? Number.POSITIVE_INFINITY
    const path = `${dir}/${segmentFileName(baseOffset, 'log')}`
    const expectedEnd = Number.isFinite(below) ? below : this.knownEnd
    const epoch = this.epochs.lastEpoch
    const parts: SegmentContent = []
    this.salvage({ path, size, baseOffset, below, expectedEnd, epoch, knownEpoch }, parts, (error) => {
      if (error !== null) return done(error)
      parts.push(...this.gapUntil(expectedEnd))
      const kept = parts.reduce((sum, part) => (part instanceof Uint8Array ? sum : sum + part.to - part.from), 0)
      const isIntact = kept === size && parts.every((part) => !(part instanceof Uint8Array))
      if (!isIntact) this.files.push({ baseOffset, size, parts })
      done(this.checkLength(baseOffset))
    })
  }

  /**
   * Builds the last segment from the records rescued from the journal. As in a replay, they replace any records at the
   * same offsets. Later batches that were not journaled yet are taken from the segments.
   */
  private readRescued(rescued: RescuedFile, done: Done<void>): void {
    const { dir } = this.request
    const { segments } = this.listing
    const parts: SegmentContent = []
    const take = (name: string, size: number, lowestEpoch: number): Step => {
      // The epoch checkpoint predates these batches, so it cannot limit their epochs.
      const limits = {
        below: Number.POSITIVE_INFINITY,
        expectedEnd: this.knownEnd,
        knownEpoch: Number.POSITIVE_INFINITY,
      }
      const start = { baseOffset: this.next, epoch: Math.max(this.epochs.lastEpoch, lowestEpoch) }
      return (ended) => this.salvage({ path: `${dir}/${name}`, size, ...start, ...limits }, parts, ended)
    }
    const takeTail = (at: number, ended: Done<void>): void => {
      const { baseOffset, size } = segments[at] as SegmentFile
      if ((segments[at + 1]?.baseOffset ?? Number.POSITIVE_INFINITY) <= this.next) ended(null)
      else take(segmentFileName(baseOffset, 'log'), size, rescued.tailEpoch)(ended)
    }
    const steps: readonly Step[] = [
      take(rescuedFileName(rescued), rescued.size, -1),
      (ended) => eachLimited([...segments.keys()], 1, takeTail, ended),
    ]
    inOrder(steps, (error) => {
      if (error !== null) return done(error)
      parts.push(...this.gapUntil(this.knownEnd))
      const { baseOffset } = rescued
      const size = segments.find((segment) => segment.baseOffset === baseOffset)?.size ?? null
      const replaced = segments
        .filter((segment) => segment.baseOffset > baseOffset)
        .map((segment) => ({ ...segment, parts: null }))
      // Write the new segment first, because it copies data from files that the later steps change.
      this.files.unshift({ baseOffset, size, parts }, ...replaced)
      done(this.checkLength(baseOffset))
    })
  }

  /** Adds the valid batches of a file to `parts`, with gaps between them. */
  private salvage(file: Omit<SalvageRequest, 'sawBatch'>, parts: SegmentContent, done: Done<void>): void {
    const sawBatch = (bytes: Uint8Array, at: number): void => {
      if (isGap(bytes, at)) this.notes.sawGap(baseOffsetOf(bytes, at), nextOffset(bytes, at))
      this.contradictsEpochs ||= this.checkpointedEpochs.checkBatch(bytes, at) !== null
    }
    findRuns(this.request.disk, { ...file, sawBatch }, (error, runs) => {
      for (const run of runs) {
        parts.push(...this.gapUntil(run.baseOffset, run.epoch), run)
        this.next = run.endOffset
        this.epochs.assign(run.epoch, run.baseOffset)
      }
      done(error)
    })
  }

  /**
   * Returns gap batches for the missing records up to offset `to`, if there are any. They get the checkpointed leader
   * epochs of those records, because a log that lacks an epoch counts as diverged from its remote tier.
   */
  private gapUntil(to: number, nextEpoch = Number.POSITIVE_INFINITY): readonly Uint8Array[] {
    const from = this.next
    if (to <= from) return []
    this.next = to
    this.notes.addLost(from, to)
    // The checkpoint may predate a truncation that only the rescued journal has.
    const recorded = this.listing.rescued === null ? this.checkpointedEpochs : new LeaderEpochCache()
    const starts = recorded.entries.map(({ startOffset }) => startOffset)
    const bounds = [from, ...starts.filter((offset) => from < offset && offset < to)]
    return bounds.map((baseOffset, at) => {
      const known = Math.min(recorded.epochAt(baseOffset), nextEpoch)
      const leaderEpoch = Math.max(known, this.epochs.lastEpoch, 0)
      this.epochs.assign(leaderEpoch, baseOffset)
      return encodeGap({ baseOffset, lastOffset: (bounds[at + 1] ?? to) - 1, leaderEpoch })
    })
  }

  /** Returns an error if the segment would span more than `MAX_OFFSETS` offsets. */
  private checkLength(baseOffset: number): IoError | null {
    if (this.next - baseOffset <= MAX_OFFSETS) return null
    const detail = `${this.next - baseOffset} consecutive offsets are missing, too many to repair the log`
    return new IoError('EIO', this.request.dir, detail)
  }
}

function totalBytes(segments: readonly SegmentFile[]): number {
  return segments.reduce((sum, { size }) => sum + size, 0)
}
