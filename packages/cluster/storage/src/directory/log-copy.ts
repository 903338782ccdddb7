import { type DirEntry, type Disk, type Done, type File, IoError, replaceSmallFile, type Steps } from '@millrace/base'
import {
  EARLIER_PRODUCERS,
  DELETED_SUFFIX,
  FUTURE_REPLICAS,
  LEADER_EPOCHS,
  PARTITION_METADATA,
  PURGE_MARK,
  segmentFileName,
  parseSnapshotName,
} from '../disk/file-names.ts'
import { tryIo, eachLimited, inOrder, type Step } from '../disk/flow.ts'
import { scheduled } from '../disk/scheduled-file.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import type { Segment } from '../segment/segment.ts'
import type { CopyOptions, LogCopy, PartitionLog } from '../types.ts'
import { encodeEpochs, encodePartitionMetadata } from './checkpoint-text.ts'
import { randomHex } from './dir-claims.ts'
import { NO_LOG } from './log-creation.ts'
import type { CopiedLog } from './log-installation.ts'
import type { PartitionDirs, PartitionDirDeps } from './partition-dirs.ts'
import { hasMaxLag } from '../compaction/plan.ts'
import { ChunkCheck } from '../segment/batch-check.ts'
import { CorruptLogError, isLostFile, UnreadableError } from '../segment/segment-file.ts'

const TRUNCATION_POLL_US = 10_000

/** Describes either a source file or its copy, which may still be partial. */
interface FileState {
  /**
   * The segment that this file belongs to. The name alone does not identify it, because compaction replaces a segment
   * with another of the same name.
   */
  readonly segment: Segment | null
  /** The file's version. As long as the version and the segment are unchanged, the file only grows. */
  version: string
  size: number
  /** The check of the batches that have been copied. */
  check?: ChunkCheck
}

/**
 * Copies the files of a live log to another log directory. Each pass transfers what changed since the previous pass, so
 * appends, truncation, retention and compaction need not know about the copy. Until it is complete, the copy stays in
 * `future-replicas/`, which startup empties.
 */
export class FileLogCopy implements LogCopy<PartitionLog> {
  private readonly source: SegmentedLog
  private readonly target: PartitionDirDeps & { readonly dirs: PartitionDirs }
  private readonly options: CopyOptions
  private readonly dir: string
  private readonly copied = new Map<string, FileState>()
  private readonly resumeCompaction: () => void
  private buffer = new Uint8Array(0)
  private isPrepared = false
  private isFinishing = false
  private isRunning = false
  private isClosed = false

  constructor(source: SegmentedLog, target: FileLogCopy['target'], options: CopyOptions) {
    this.source = source
    this.target = target
    this.options = options
    this.dir = `${target.path}/${FUTURE_REPLICAS}/${randomHex(target.world)}`
    // Pause compaction, which could rewrite segments faster than they are copied.
    this.resumeCompaction = source.deps.compactor.pause(source)
  }

  get missingBytes(): number {
    return this.source.segments.reduce((sum, segment) => sum + segment.size - (this.validCopy(segment)?.size ?? 0), 0)
  }

  catchUp(done: Done<void>): void {
    this.run([(ended) => this.prepare(ended), (ended) => this.pass(ended)], done)
  }

  finish(highWatermark: number, done: Done<PartitionLog>): void {
    const { source, target, dir } = this
    const { disk } = target.world
    let copied: CopiedLog
    let installed: PartitionLog = NO_LOG
    this.isFinishing = true
    const lastPass: Step = (ended) => {
      // If the source disk is too full to write the buffered appends, they are copied from memory, and the target
      // rebuilds their index.
      if (tryIo(() => source.store.writeBuffered()) === null) source.flushIndexes()
      const segments = source.segments.slice()
      const { topic, topicId, partition, logStart, endOffset, cleanedEnd, config } = source
      copied = { dir, topic, topicId, partition, logStart, endOffset, cleanedEnd, config, highWatermark }
      this.pass((error) => {
        // Check the segments again, because a compaction or deletion that was already running may have changed them
        // during the pass.
        const isComplete =
          segments.length === source.segments.length &&
          source.segments.every(
            (segment, at) => segment === segments[at] && this.validCopy(segment)?.size === segment.size,
          )
        if (error !== null || isComplete) ended(error)
        else this.guard(lastPass)(ended)
      })
    }
    const writeEpochs: Step = (ended) =>
      replaceSmallFile(disk, dir, LEADER_EPOCHS, encodeEpochs(source.epochs.withRecords(source.endOffset)))(ended)
    const install: Step = (ended) =>
      target.dirs.install(copied, (error, log) => {
        installed = log
        ended(error)
      })
    this.run([lastPass, writeEpochs, install], (error) => done(error, installed))
  }

  close(): void {
    this.isClosed = true
    this.resumeCompaction()
    if (!this.isRunning) this.target.remover.removeLater([this.dir], 0, { erases: hasMaxLag(this.source) })
  }

  private run(steps: readonly Step[], done: Done<void>): void {
    this.isRunning = true
    inOrder(
      steps.map((step) => this.guard(step)),
      (error) => {
        this.isRunning = false
        if (this.isClosed) this.close()
        done(error)
      },
    )
  }

  private guard(step: Step): Step {
    const { source, target } = this
    return (done) => {
      if (this.isClosed || !source.isUsable)
        return done(new IoError('ECLOSED', source.dir, 'the log is out of service'))
      if (!source.findings.isEmpty) return done(new IoError('EAGAIN', source.dir, 'the log awaits a repair'))
      if (target.failed !== null) return done(target.failed)
      if (target.space.full) return done(new IoError('ENOSPC', target.path, 'the disk is full'))
      step(done)
    }
  }

  private prepare(done: Done<void>): void {
    if (this.isPrepared) return done(null)
    const { target, dir, source } = this
    const { disk } = target.world
    const steps: readonly Step[] = [
      (ended) => disk.mkdir(dir, ended),
      replaceSmallFile(disk, dir, PARTITION_METADATA, encodePartitionMetadata(source.topicId, source.incarnation)),
      // The target log directory may have held this partition before, so its journal may still have entries for it. Run
      // a checkpoint to make those entries obsolete, or crash recovery could replay them into the copy.
      (ended) => (target.journal === null ? target.checkpoint(ended) : target.journal.checkpoint(ended)),
    ]
    inOrder(steps, (error) => {
      this.isPrepared = error === null
      done(error)
    })
  }

  /**
   * Runs one copy pass. The purge mark, which records how far tombstones and markers have been removed, is copied after
   * the segments. This ensures that the mark is at least as recent as the copied segments.
   */
  private pass(done: Done<void>): void {
    const { source, target } = this
    if (source.truncation.isUnfinished)
      return void target.world.timers.after(TRUNCATION_POLL_US, () => this.guard((ended) => this.pass(ended))(done))
    const wanted = new Map<string, FileState>()
    const copyAll = (files: Steps<readonly string[]>, ended: Done<void>): void =>
      target.background.run(files, (names) =>
        eachLimited(names, 1, (name, next) => this.copyFile(name, wanted.get(name) as FileState, next), ended),
      )
    const steps: readonly Step[] = [
      (ended) => copyAll(this.changedSegments(wanted), ended),
      (ended) =>
        source.deps.world.disk.list(source.dir, (error, entries) =>
          error === null ? copyAll(this.changedAuxiliaryFiles(entries, wanted), ended) : ended(error),
        ),
      (ended) =>
        eachLimited(
          [...this.copied.keys()].filter((name) => !wanted.has(name)),
          1,
          (name, next) => this.remove(name, next),
          ended,
        ),
    ]
    inOrder(steps, done)
  }

  /** Adds the segment files to `wanted`, and returns the names of those that are not fully copied yet. */
  private *changedSegments(wanted: Map<string, FileState>): Steps<string[]> {
    const changed: string[] = []
    for (const segment of this.source.segments.slice()) {
      const name = segmentFileName(segment.baseOffset, 'log')
      wanted.set(name, segmentState(segment))
      if (this.validCopy(segment)?.size !== segment.size) changed.push(name)
      yield
    }
    return changed
  }

  /** Like `changedSegments`, for indexes, producer state and the purge mark. */
  private *changedAuxiliaryFiles(entries: readonly DirEntry[], wanted: Map<string, FileState>): Steps<string[]> {
    const changed: string[] = []
    for (const { name, size, modifiedMs } of entries) {
      yield
      const stem = /^(\d{20})\.(?:time)?index$/.exec(name)?.[1]
      const segment = wanted.get(`${stem}.log`)?.segment ?? null
      const isIndex = segment !== null && !segment.index.isOutdated && segment.bufferedBytes === 0
      const isRewritten = name === PURGE_MARK || name === EARLIER_PRODUCERS
      if (!isIndex && !isRewritten && parseSnapshotName(name) === null) continue
      if (!this.isFinishing && (isRewritten || segment === this.source.active)) continue
      const state = {
        segment,
        size,
        version: `${segment?.truncations ?? this.source.generation}/${size}/${modifiedMs}`,
      }
      wanted.set(name, state)
      const old = this.copied.get(name)
      if (isRewritten || !isPrefix(old, state) || old.size !== size) changed.push(name)
    }
    return changed
  }

  private validCopy(segment: Segment): FileState | null {
    const copy = this.copied.get(segmentFileName(segment.baseOffset, 'log'))
    return isPrefix(copy, segmentState(segment)) ? copy : null
  }

  private remove(name: string, done: Done<void>): void {
    if (!this.copied.has(name)) return done(null)
    const { world, path, remover } = this.target
    // The file leaves the copy's directory, because that may be renamed before the paced removal begins.
    const discarded = `${path}/${FUTURE_REPLICAS}/${remover.uniqueNumber()}${DELETED_SUFFIX}`
    world.disk.rename(`${this.dir}/${name}`, discarded, (error) => {
      if (error !== null && error.code !== 'ENOENT') return done(error)
      remover.removeLater([discarded], 0, { erases: hasMaxLag(this.source) })
      this.copied.delete(name)
      done(null)
    })
  }

  private copyFile(name: string, wanted: FileState, done: Done<void>): void {
    const { source, target } = this
    const records = holdsRecords(name) ? wanted.segment : null
    const old = this.copied.get(name)
    const copy = records !== null && isPrefix(old, wanted) ? old : { ...wanted, size: 0 }
    const append = (from: File, ended: Done<void>): void => {
      this.copied.set(name, copy)
      const end = records === null ? from.size : wanted.size
      withOpenFile(
        (opened) => this.diskOf(target).open(`${this.dir}/${name}`, 'append', opened),
        (to, written) => this.transfer({ from, to, copy, end, records }, written),
        ended,
      )
    }
    const path = records?.logPath ?? `${source.dir}/${name}`
    const steps: readonly Step[] = [
      (ended) => (copy === old ? ended(null) : this.remove(name, ended)),
      (ended) => withOpenFile((opened) => this.diskOf(source.deps).open(path, 'read', opened), append, ended),
    ]
    this.guard((ended) => inOrder(steps, ended))((error) => {
      // A file that was removed or replaced is not an error. The next pass copies its replacement.
      const mayBeGone = records === null || records.removed || records.logPath !== path
      if (error?.path !== path || !isLostFile(error)) return done(error)
      if (mayBeGone) return done(error.code === 'ENOENT' ? null : error)
      source.reportCorruption(new UnreadableError(path, copy.size, error))
      done(new IoError('EAGAIN', path, 'the segment cannot be read', error))
    })
  }

  private diskOf({ disks }: Pick<PartitionDirDeps, 'disks'>): Disk {
    return this.isFinishing ? disks.handover : disks.moves
  }

  /** Appends to `to` until it has `end` bytes, and syncs it. */
  private transfer(transfer: Transfer, done: Done<void>): void {
    const { to, copy, end, records } = transfer
    const isObsolete = (): boolean => records !== null && (records.removed || !isPrefix(copy, segmentState(records)))
    if (copy.size >= end || isObsolete()) return this.sync(to, done)
    const next: Done<void> = (error) => (error === null ? this.transfer(transfer, done) : done(error))
    const copyChunk =
      (maxBytes: number): Step =>
      (ended) =>
        this.read(transfer, Math.min(maxBytes, end - copy.size), (error, bytes) => {
          if (isObsolete()) return ended(null)
          if (error !== null) return ended(error)
          const rejected = this.check(transfer, bytes) ?? tryIo(() => to.appendBlocking([bytes]))
          if (rejected !== null) {
            // The check has seen bytes that the file lacks, so the next pass must start this file over.
            copy.version = ''
            return ended(rejected)
          }
          copy.size += bytes.length
          this.target.space.wrote(bytes.length)
          // Sync a large file in parts, so that the target's journal writes never queue behind a lot of data.
          if (scheduled(to).syncs.isFull('copy')) this.sync(to, ended)
          else ended(null)
        })
    this.options.acquire(end - copy.size, (maxBytes) => this.guard(copyChunk(maxBytes))(next))
  }

  /** Checks the next bytes of a file. Damage fails the pass with EAGAIN, because the move can go on after a repair. */
  private check({ from, copy, end, records }: Transfer, bytes: Uint8Array): IoError | null {
    const short = bytes.length === 0 ? 'the file is shorter than expected' : null
    if (records !== null) copy.check ??= new ChunkCheck({ position: 0, offset: records.baseOffset }, this.source.epochs)
    const problem = short ?? copy.check?.push(bytes, end) ?? null
    if (problem === null) return null
    if (records !== null) this.source.reportCorruption(new CorruptLogError(records.logPath, problem))
    return new IoError('EAGAIN', from.path, problem)
  }

  /**
   * Syncs a file. Any failure except ENOSPC is reported as EIO, so that the caller does not treat it as transient and
   * retry.
   */
  private sync(file: File, done: Done<void>): void {
    file.sync((error) =>
      done(error === null || error.code === 'ENOSPC' ? error : new IoError('EIO', file.path, 'the sync failed', error)),
    )
  }

  private read({ from, copy, records }: Transfer, maxBytes: number, done: Done<Uint8Array>): void {
    const inFile = records === null ? Infinity : records.size - records.bufferedBytes - copy.size
    if (inFile <= 0) return done(null, Buffer.concat(this.source.delayed).subarray(-inFile, maxBytes - inFile))
    if (this.buffer.length < maxBytes) this.buffer = new Uint8Array(maxBytes)
    const into = this.buffer.subarray(0, Math.min(maxBytes, inFile))
    from.read(copy.size, into, (error, count) => done(error, into.subarray(0, count)))
  }
}

interface Transfer {
  readonly from: File
  readonly to: File
  readonly copy: FileState
  readonly end: number
  /** The segment whose `.log` file is being copied, or null when another kind of file is being copied. */
  readonly records: Segment | null
}

function segmentState(segment: Segment): FileState {
  return { segment, version: String(segment.truncations), size: segment.size }
}

function isPrefix(copy: FileState | undefined, file: FileState): copy is FileState {
  return copy?.segment === file.segment && copy.version === file.version
}

function holdsRecords(name: string): boolean {
  return name.endsWith('.log')
}

function withOpenFile(
  open: (opened: Done<File>) => void,
  use: (file: File, ended: Done<void>) => void,
  done: Done<void>,
): void {
  open((openError, file) =>
    openError === null ? use(file, (error) => file.close(() => done(error))) : done(openError),
  )
}
