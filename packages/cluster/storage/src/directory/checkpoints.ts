import { readSmallFile, replaceSmallFile, type Done, type IoError, type World } from '@millrace/base'
import type { EpochStart } from '../types.ts'
import {
  CLEANED_ENDS,
  HIGH_WATERMARKS,
  LEADER_EPOCHS,
  LOG_SIZES,
  LOG_STARTS,
  RECOVERY_POINTS,
} from '../disk/file-names.ts'
import { eachLimited, inOrder, coalesce, type Step } from '../disk/flow.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { encodeEpochs, encodeOffsets, parseOffsets } from './checkpoint-text.ts'

const PARALLEL_FILES = 4

/** The checkpoints of the last process, by directory name. A missing or damaged file gives an empty map, or null for the log starts. */
export interface Checkpoints {
  readonly recoveryPoints: ReadonlyMap<string, number>
  readonly highWatermarks: ReadonlyMap<string, number>
  readonly logStarts: ReadonlyMap<string, number> | null
  readonly cleanedEnds: ReadonlyMap<string, number>
  /** In bytes, at the last clean shutdown. Older releases did not write them. */
  readonly sizes: ReadonlyMap<string, number>
}

interface EpochsToWrite {
  readonly log: SegmentedLog
  readonly epochs: readonly EpochStart[]
}

/** Reads and writes the offset checkpoints of a log directory and the epoch histories of its logs. One write runs at a time. */
export class DirectoryCheckpoints {
  private readonly world: World
  private readonly path: string
  private readonly logs: () => Iterable<SegmentedLog>
  private readonly writeNext = coalesce((done) => this.writeNow([...this.logs()], this.clean, done))
  private clean = false
  /** What this process has written to each file. A file is written only when its offsets change. */
  private readonly written = new Map<string, ReadonlyMap<string, number>>()
  /** The partitions that the files on disk may mention. */
  private mentioned: ReadonlySet<string> = new Set()

  constructor(world: World, path: string, logs: () => Iterable<SegmentedLog>) {
    this.world = world
    this.path = path
    this.logs = logs
  }

  /** `clean`: the last shutdown was clean, so its sizes are valid. */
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
      // Few directories have compacted logs, so an empty file is not written.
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

  /** Whether the files on disk may mention this partition, also if its log was removed meanwhile. */
  mentions(name: string): boolean {
    return this.mentioned.has(name)
  }

  /**
   * Writes the checkpoints, with the state of the logs when the write begins. `clean`: the log directory is closing and accepts no more appends.
   */
  write(done: Done<void>, clean = false): void {
    this.clean ||= clean
    this.writeNext(done)
  }

  private writeNow(logs: readonly SegmentedLog[], clean: boolean, done: Done<void>): void {
    const recoveryPoints = new Map<string, number>()
    const highWatermarks = new Map<string, number>()
    const logStarts = new Map<string, number>()
    const cleanedEnds = new Map<string, number>()
    const sizes = new Map<string, number>()
    for (const log of logs) {
      const { name } = log
      // A quarantined log gets no recovery point, so that the next startup reads all of it.
      const recoveryPoint = clean ? log.endOffset : this.recoveryPointOf(log)
      log.offsets.promiseRecoveryPoint(recoveryPoint)
      if (log.quarantined === null) recoveryPoints.set(name, recoveryPoint)
      highWatermarks.set(name, log.highWatermarkForCheckpoint)
      const logStart = log.logStartForCheckpoint
      if (logStart > 0) logStarts.set(name, logStart)
      if (clean) sizes.set(name, log.sizeBytes)
      if (log.cleanedEnd > 0) cleanedEnds.set(name, log.cleanedEnd)
    }
    const names = new Set(highWatermarks.keys())
    this.mentioned = new Set([...this.mentioned, ...names])
    // Take all values now: the files that are written last must not be newer than the first ones.
    const epochs = logs
      .filter((log) => !log.truncation.isDelayed && log.epochs.isOutdated(log.endOffset))
      .map((log) => ({ log, epochs: log.epochs.withRecords(log.endOffset) }))
    inOrder(
      [
        // The epoch files lack epochs below the log start, so write the log starts first.
        this.writeStep(LOG_STARTS, logStarts),
        // Recovery does not read batches below the recovery point, so write the epochs of that part first.
        (ended) => eachLimited(epochs, PARALLEL_FILES, (one, written) => this.writeEpochs(one, written), ended),
        // Without its marker and recovery point, startup would mistake a corrupt log for a torn tail.
        (ended) => writeQuarantineMarkers(logs, ended),
        this.writeStep(RECOVERY_POINTS, recoveryPoints),
        this.writeStep(HIGH_WATERMARKS, highWatermarks),
        this.writeStep(CLEANED_ENDS, cleanedEnds),
        ...(clean ? [this.writeStep(LOG_SIZES, sizes)] : []),
      ],
      (error) => {
        if (error === null) this.mentioned = names
        done(error)
      },
    )
  }

  /**
   * While a truncation is delayed, a crash restores the old records. So the epochs on disk stay as they are, and the recovery point must not rise above
   * what they cover: startup takes the epochs of the records below it from there.
   */
  private recoveryPointOf({ name, truncation, recoveryPoint }: SegmentedLog): number {
    if (!truncation.isDelayed) return recoveryPoint
    return Math.min(recoveryPoint, this.written.get(RECOVERY_POINTS)?.get(name) ?? 0)
  }

  /** Writes one file, unless it has these offsets already. */
  private writeStep(name: string, offsets: ReadonlyMap<string, number>): Step {
    return (done) => {
      if (isSame(this.written.get(name), offsets)) return done(null)
      this.written.delete(name)
      replaceSmallFile(
        this.world.disk,
        this.path,
        name,
        encodeOffsets(offsets),
      )((error) => {
        if (error === null) this.written.set(name, offsets)
        done(error)
      })
    }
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
      // The directory may have been renamed or removed meanwhile.
      done(log.closed ? null : error)
    })
  }
}

function writeQuarantineMarkers(logs: readonly SegmentedLog[], done: Done<void>): void {
  const due = logs.filter(({ quarantineMark }) => quarantineMark?.isDue === true)
  const write = (log: SegmentedLog, ended: Done<void>): void => {
    // The directory of a closed log may belong to another log by now.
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
