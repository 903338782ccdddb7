import { readSmallFile, replaceSmallFile, type Done, type IoError, type Steps, type World } from '@millrace/base'
import type { EpochStart } from '../types.ts'
import type { BackgroundWork } from '../disk/background-work.ts'
import {
  CLEANED_ENDS,
  HIGH_WATERMARKS,
  LEADER_EPOCHS,
  LOG_SIZES,
  LOG_STARTS,
  RECOVERY_POINTS,
} from '../disk/file-names.ts'
import { eachLimited, inOrder, coalesce, type Step } from '../disk/flow.ts'
import { LOGS_PER_PAUSE, type PauseDeps, producerPause } from '../disk/producer-pause.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { encodeEpochs, encodeOffsets, parseOffsets } from './checkpoint-text.ts'

const PARALLEL_FILES = 4

/**
 * The checkpointed offsets from the previous run, keyed by partition directory name. If a checkpoint file is missing or
 * damaged, its map is empty, except that `logStarts` is null.
 */
export interface Checkpoints {
  readonly recoveryPoints: ReadonlyMap<string, number>
  readonly highWatermarks: ReadonlyMap<string, number>
  readonly logStarts: ReadonlyMap<string, number> | null
  readonly cleanedEnds: ReadonlyMap<string, number>
  /** The size of each log in bytes at the last clean shutdown. Older releases did not write sizes. */
  readonly sizes: ReadonlyMap<string, number>
}

interface EpochsToWrite {
  readonly log: SegmentedLog
  readonly epochs: readonly EpochStart[]
}

/** What one write puts into the files. The values of each log are from one moment. */
interface Capture extends Checkpoints {
  readonly logStarts: ReadonlyMap<string, number>
  readonly epochs: readonly EpochsToWrite[]
}

interface CheckpointDeps extends PauseDeps {
  readonly path: string
  readonly background: BackgroundWork
  readonly dirs: { logs(): Iterable<SegmentedLog>; includes(log: SegmentedLog): boolean }
  /** Set when the log directory has failed or is closed. */
  readonly stopped: IoError | null
}

/**
 * Reads and writes the offset checkpoints of a log directory and the epoch histories of its logs. One write runs at a
 * time.
 */
export class DirectoryCheckpoints {
  private readonly world: World
  private readonly path: string
  private readonly deps: CheckpointDeps
  private readonly writeNext = coalesce((done) => this.writeNow([...this.deps.dirs.logs()], this.clean, done))
  private clean = false
  /** What this process has written to each file. A file is written only when its offsets change. */
  private readonly written = new Map<string, ReadonlyMap<string, number>>()
  /** The partitions that may appear in the checkpoint files on disk. */
  private mentioned = new Set<string>()

  constructor(deps: CheckpointDeps) {
    this.world = deps.world
    this.path = deps.path
    this.deps = deps
  }

  /** Reads all checkpoints. `clean` means that the last shutdown was clean, so the recorded log sizes are valid. */
  read(clean: boolean, done: Done<Checkpoints>): void {
    const found = new Map<string, ReadonlyMap<string, number> | null>()
    const names = [RECOVERY_POINTS, HIGH_WATERMARKS, LOG_STARTS, CLEANED_ENDS, ...(clean ? [LOG_SIZES] : [])]
    const readOne = (name: string, ended: Done<void>): void =>
      readSmallFile(this.world.disk, `${this.path}/${name}`, (error, bytes) => {
        const offsets = bytes === null ? null : parseOffsets(bytes)
        if (bytes !== null && offsets === null)
          this.world.log.warn(
            { path: `${this.path}/${name}` },
            'checkpoint is damaged and ignored; startup reads more of the logs instead',
          )
        found.set(name, offsets)
        ended(error)
      })
    eachLimited(names, names.length, readOne, (error) => {
      this.mentioned = new Set([...found.values()].flatMap((offsets) => [...(offsets?.keys() ?? [])]))
      // Treat a missing compaction checkpoint as if an empty one had been written. This avoids creating the file in
      // directories that have no compacted logs.
      this.written.set(CLEANED_ENDS, found.get(CLEANED_ENDS) ?? new Map())
      done(error, {
        recoveryPoints: found.get(RECOVERY_POINTS) ?? new Map(),
        highWatermarks: found.get(HIGH_WATERMARKS) ?? new Map(),
        logStarts: found.get(LOG_STARTS) ?? null,
        cleanedEnds: found.get(CLEANED_ENDS) ?? new Map(),
        sizes: found.get(LOG_SIZES) ?? new Map(),
      })
    })
  }

  /** Whether this partition may appear in the checkpoint files on disk, even if its log has since been removed. */
  mentions(name: string): boolean {
    return this.mentioned.has(name)
  }

  /**
   * Checkpoints the state of the logs as of this call or later. Pass `clean` if the directory is closing and
   * accepts no more appends.
   */
  write(done: Done<void>, clean = false): void {
    this.clean ||= clean
    this.writeNext(done)
  }

  private writeNow(logs: readonly SegmentedLog[], clean: boolean, done: Done<void>): void {
    this.deps.background.run(this.capture(logs, clean), (capture) => this.writeFiles(logs, { ...capture, clean }, done))
  }

  private *capture(logs: readonly SegmentedLog[], clean: boolean): Steps<Capture> {
    const epochs: EpochsToWrite[] = []
    const recoveryPoints = new Map<string, number>()
    const highWatermarks = new Map<string, number>()
    const logStarts = new Map<string, number>()
    const cleanedEnds = new Map<string, number>()
    const sizes = new Map<string, number>()
    for (const log of logs) {
      // The name of a log that was deleted since the first step may already belong to a new log.
      if (!this.deps.dirs.includes(log)) continue
      const { name } = log
      this.mentioned.add(name)
      // A quarantined log gets no recovery point, so that the next startup reads all of it.
      const recoveryPoint = clean ? log.endOffset : this.recoveryPointOf(log)
      log.offsets.promiseRecoveryPoint(recoveryPoint)
      if (log.quarantined === null) recoveryPoints.set(name, recoveryPoint)
      highWatermarks.set(name, log.highWatermarkForCheckpoint)
      const logStart = log.logStartForCheckpoint
      if (logStart > 0) logStarts.set(name, logStart)
      if (clean) sizes.set(name, log.sizeBytes)
      if (log.cleanedEnd > 0) cleanedEnds.set(name, log.cleanedEnd)
      if (!log.truncation.isDelayed && log.epochs.isOutdated(log.endOffset))
        epochs.push({ log, epochs: log.epochs.withRecords(log.endOffset) })
      yield
    }
    return { recoveryPoints, highWatermarks, logStarts, cleanedEnds, sizes, epochs }
  }

  private writeFiles(logs: readonly SegmentedLog[], capture: Capture & { clean: boolean }, done: Done<void>): void {
    const { recoveryPoints, highWatermarks, logStarts, cleanedEnds, sizes, epochs, clean } = capture
    inOrder(
      [
        // Write the log start offsets before the epoch files, which omit the epochs below those offsets.
        this.writeStep(LOG_STARTS, logStarts),
        // Write the epoch files before the recovery points. Recovery skips the batches below a recovery point, so it
        // could not rebuild their epochs.
        (ended) => this.writeAllEpochs(epochs, ended),
        // Write the quarantine markers first, because the next step drops the recovery points of quarantined logs. If a
        // corrupt log had neither a marker nor a recovery point, startup would mistake the corruption for a torn tail.
        (ended) => writeQuarantineMarkers(logs, ended),
        this.writeStep(RECOVERY_POINTS, recoveryPoints),
        this.writeStep(HIGH_WATERMARKS, highWatermarks),
        this.writeStep(CLEANED_ENDS, cleanedEnds),
        ...(clean ? [this.writeStep(LOG_SIZES, sizes)] : []),
      ],
      (error) => {
        if (error === null) this.mentioned = new Set(highWatermarks.keys())
        done(error)
      },
    )
  }

  /**
   * Returns the recovery point to checkpoint. It does not advance while a truncation is waiting to be applied to the
   * log's files.
   *
   * During that wait, a crash would bring the truncated records back, so the leader epoch file must keep describing
   * them instead of the new records. The recovery point must wait too, because startup expects that file to cover every
   * record below the recovery point.
   */
  private recoveryPointOf({ name, truncation, recoveryPoint }: SegmentedLog): number {
    if (!truncation.isDelayed) return recoveryPoint
    return Math.min(recoveryPoint, this.written.get(RECOVERY_POINTS)?.get(name) ?? 0)
  }

  /** Writes one file, unless it has these offsets already. */
  private writeStep(name: string, offsets: ReadonlyMap<string, number>): Step {
    return (done) => {
      if (isSame(this.written.get(name), offsets)) return done(this.deps.stopped)
      this.written.delete(name)
      this.deps.background.run(encodeOffsets(offsets), (bytes) => {
        // A directory that has stopped skips the epoch files of its logs, and another process may own it by now.
        if (this.deps.stopped !== null) return done(this.deps.stopped)
        const replace = replaceSmallFile(this.world.disk, this.path, name, bytes)
        replace((error) => {
          if (error === null) this.written.set(name, offsets)
          done(error)
        })
      })
    }
  }

  private writeAllEpochs(epochs: readonly EpochsToWrite[], done: Done<void>, from = 0): void {
    const to = from + LOGS_PER_PAUSE
    const pause = producerPause(this.deps)
    const write = (entry: EpochsToWrite, written: Done<void>): void => this.writeEpochs(entry, written)
    eachLimited(epochs.slice(from, to), PARALLEL_FILES, write, (error) => {
      if (error !== null || to >= epochs.length) done(error)
      else pause(() => this.writeAllEpochs(epochs, done, to))
    })
  }

  private writeEpochs({ log, epochs }: EpochsToWrite, done: Done<void>): void {
    if (log.closed) return done(null)
    replaceSmallFile(
      this.world.disk,
      log.dir,
      LEADER_EPOCHS,
      encodeEpochs(epochs),
    )((error: IoError | null) => {
      if (error === null) log.epochs.markCheckpointed(epochs)
      // Ignore the error if the log is closed, because its directory may have been renamed or removed.
      done(log.closed ? null : error)
    })
  }
}

function writeQuarantineMarkers(logs: readonly SegmentedLog[], done: Done<void>): void {
  const due = logs.filter(({ quarantineMark }) => quarantineMark?.isDue === true)
  const write = (log: SegmentedLog, ended: Done<void>): void => {
    // Skip a closed log, because its directory may belong to another log by now.
    if (log.closed) ended(null)
    else log.quarantineMark?.write((error) => ended(log.closed ? null : error))
  }
  if (due.length === 0) done(null)
  else eachLimited(due, 1, write, done)
}

function isSame(before: ReadonlyMap<string, number> | undefined, offsets: ReadonlyMap<string, number>): boolean {
  if (before?.size !== offsets.size) return false
  for (const [name, offset] of offsets) if (before.get(name) !== offset) return false
  return true
}
