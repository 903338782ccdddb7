import {
  type Disk,
  type DiskDelay,
  DiskStalled,
  DiskWatchdog,
  type Done,
  IoError,
  isResourceShortage,
  LIMITS,
  retryWhile,
  type Uuid,
  type World,
} from '@millrace/base'
import type {
  BatchObserver,
  CompactionCounts,
  CompactionSettings,
  CopyOptions,
  CreateLog,
  FlushMode,
  LogCopy,
  LogDirectory,
  LogDirectoryOptions,
  OpenedLogs,
  PartitionLog,
} from '../types.ts'
import { BackgroundWork } from '../disk/background-work.ts'
import { DiskSpace } from '../disk/disk-space.ts'
import { journalFileName } from '../disk/file-names.ts'
import { FileRemover } from '../disk/file-remover.ts'
import { inOrder, type Step } from '../disk/flow.ts'
import { reportForeign } from '../disk/foreign-files.ts'
import { OpenFiles } from '../disk/open-files.ts'
import { ShortageReporter } from '../disk/shortages.ts'
import { type SyncSchedule, SyncScheduler } from '../disk/sync-scheduler.ts'
import { type DiskViews, diskViews } from '../disk/disk-views.ts'
import { IoScheduler } from '../disk/io-scheduler.ts'
import { IndexCache } from '../segment/index-cache.ts'
import { TailCache } from '../segment/tail-cache.ts'
import { JOURNAL_FILE_BYTES, replaceJournalId, retireJournal } from '../journal/files.ts'
import { Journal } from '../journal/journal.ts'
import { listSlots } from '../journal/slots.ts'
import { WriteBuffer } from '../log/write-buffer.ts'
import { MaxTimestampScanner } from '../log/max-timestamp-scanner.ts'
import { Compactor } from '../compaction/compactor.ts'
import { DirectoryCheckpoints } from './checkpoints.ts'
import { closeCleanly, CLOSE_ATTEMPTS, type ShutdownDeps, TRUNCATION_POLL_US } from './shutdown.ts'
import { type PartitionDirDeps, PartitionDirs } from './partition-dirs.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { FileLogCopy } from './log-copy.ts'
import { DirectoryLoader, type StartupDeps } from './directory-loader.ts'
import { SettledLogs } from './settled-logs.ts'
import { SegmentedLogIntegrity } from '../integrity/log-integrity.ts'
import type { LogIntegrity } from '../integrity/types.ts'
import { StrayCopies } from '../integrity/stray-copies.ts'
import { DirectoryErasure } from '../erasure/directory-erasure.ts'

/**
 * How long startup waits for file descriptors or memory before it fails. This keeps a node whose limits are too low
 * from hanging.
 */
const OPENING_TIMEOUT_US = 30_000_000
/**
 * Controls how fast compaction gains disk bandwidth when it falls behind. Its I/O weight doubles once a log has waited
 * this long for compaction, triples after twice as long, and so on.
 */
const COMPACTION_DEBT_MS = 60_000

/**
 * Returns a `LogDirectory` on `world.disk`. Call its `open` method, and wait for the result before any other call. The
 * caller must ensure that no other process uses the directory.
 */
export function openLogDirectory(world: World, options: LogDirectoryOptions): LogDirectory {
  return new FileLogDirectory(world, options)
}

class FileLogDirectory implements LogDirectory, PartitionDirDeps, StartupDeps, ShutdownDeps {
  readonly path: string
  readonly directoryId: Uuid
  readonly world: World
  readonly disk: Disk
  private readonly watchdog: DiskWatchdog
  readonly io: IoScheduler
  readonly disks: DiskViews
  readonly flushMode: FlushMode
  readonly files: OpenFiles
  readonly indexes: IndexCache
  readonly tails: TailCache
  readonly background: BackgroundWork
  readonly timestampScanner = new MaxTimestampScanner()
  readonly scheduler: SyncScheduler
  readonly space: DiskSpace
  readonly remover: FileRemover
  private readonly shortages: ShortageReporter
  readonly observe: (() => BatchObserver) | null
  failed: IoError | null = null
  stopped: IoError | null = null
  journal: Journal | null = null
  writeBuffer: WriteBuffer | null = null
  private settled: SettledLogs | null = null
  private opened = false
  private isProbing = false
  closing = false
  private readonly options: LogDirectoryOptions
  readonly checkpoints: DirectoryCheckpoints
  readonly dirs: PartitionDirs
  readonly compactor: Compactor
  readonly strays: StrayCopies
  readonly erasure: DirectoryErasure

  constructor(base: World, options: LogDirectoryOptions) {
    const { path, flushMode, backgroundFlushMs, stallTimeoutMs: timeoutMs = Infinity } = options
    const events = {
      changed: (stalled: boolean, file: string) => this.onStallChanged(stalled, file),
      timedOut: (error: IoError) => this.onStallTimeout(error),
    }
    this.watchdog = new DiskWatchdog({ world: base, path, timeoutMs, ...events })
    this.io = new IoScheduler(base, this.watchdog)
    this.disks = diskViews(base.disk, this.io, { flushMode, failed: (error) => this.fail(error) })
    this.disk = this.disks.general
    const world = (this.world = Object.create(base, { disk: { value: this.disk } }) as World)
    this.background = new BackgroundWork(world)
    this.options = options
    this.path = options.path
    this.directoryId = options.directoryId
    this.flushMode = options.flushMode
    this.files = new OpenFiles(this.disks.segments, options.maxOpenFiles ?? LIMITS.openFiles, () =>
      this.scheduler.syncSoon(null),
    )
    this.indexes = new IndexCache(world.disk, options.indexCacheBytes ?? LIMITS.indexCacheBytes)
    this.tails = new TailCache(options.tailCacheBytes ?? LIMITS.tailCacheBytes)
    const changed = (): void => this.availabilityChanged()
    this.space = new DiskSpace({ world, path: options.path, reserveBytes: options.reserveBytes, changed })
    this.remover = new FileRemover(Object.create(base, { disk: { value: this.disks.remover } }) as World, this.space)
    this.shortages = new ShortageReporter(world, options.path)
    this.observe = options.observe ?? null
    this.checkpoints = new DirectoryCheckpoints(this)
    this.dirs = new PartitionDirs(this)
    this.strays = new StrayCopies(this, path)
    this.compactor = new Compactor(this, () => this.dirs.logs())
    this.erasure = new DirectoryErasure(this)
    this.scheduler = new SyncScheduler({
      timers: world.timers,
      failed: (error) => this.fail(error),
      // In fsync mode, the journal calls `roundEnded` after each of its writes instead.
      roundEnded: () => flushMode === 'pagecache' && options.roundEnded?.(),
      intervalUs: flushMode === 'pagecache' && backgroundFlushMs !== undefined ? backgroundFlushMs * 1000 : null,
    })
  }

  get compaction(): CompactionCounts {
    return this.compactor.counts
  }

  get fsyncs(): IoScheduler['fsyncs'] {
    return this.io.fsyncs
  }

  get journalWrites(): number | null {
    return this.journal?.groups ?? null
  }

  get full(): boolean {
    return this.space.full
  }

  get stalled(): boolean {
    return this.watchdog.stalled
  }

  get delay(): DiskDelay {
    return this.watchdog
  }

  get overloaded(): boolean {
    return this.failed === null && (this.journal?.backlog.isTooLarge === true || this.io.isBehind)
  }

  get usableBytes(): number {
    return Math.max(0, this.space.freeBytes)
  }

  get neededBytes(): number {
    return this.space.neededBytes
  }

  get totalBytes(): number {
    return this.space.totalBytes
  }

  open(done: Done<OpenedLogs>): void {
    new DirectoryLoader(this, this.options, this.checkpoints).run((error, opened) => {
      if (error !== null) return done(error, { logs: [], clean: false, damaged: [], torn: [] })
      this.space.start()
      this.opened = true
      done(null, opened)
    })
  }

  probe(): void {
    if (this.isProbing || !this.opened || this.closing || this.failed !== null || this.full) return
    this.isProbing = true
    const done = (error: IoError | null): void => {
      this.isProbing = false
      if (error !== null && !this.closing && !this.isResourceExhausted(error)) this.fail(error)
    }
    if (this.journal === null) this.disks.journal.syncDir(this.path, done)
    else this.journal.addNoOp(done)
  }

  beginJournal(done: Done<void>): void {
    const { world, path, flushMode } = this
    if (flushMode === 'pagecache') return retireJournal(world, path, done)
    const journal = this.makeJournal()
    listSlots(world.disk, path, (error, slots) => {
      if (error !== null) return done(error)
      reportForeign(world.log, path, slots.unrecognized.map(journalFileName), 'the content is not that of a journal')
      inOrder([replaceJournalId(world.disk, path, journal.id), (ended) => journal.begin(slots, ended)], (failed) => {
        // Close the journal on failure, because a retry opens its files again.
        if (failed !== null) return journal.close(() => done(failed))
        this.journal = journal
        this.settled = new SettledLogs(world, path, journal.id, () => this.dirs.logs())
        this.writeBuffer = this.createWriteBuffer()
        done(null)
      })
    })
  }

  private makeJournal(): Journal {
    const { world, path, tails, space, options } = this
    return new Journal({
      world,
      io: this.io,
      disk: this.disks.journal,
      path,
      tails,
      space,
      isResourceExhausted: (error) => this.isResourceExhausted(error),
      caughtUp: this.caughtUp,
      fileBytes: options.journalFileBytes ?? JOURNAL_FILE_BYTES,
      failed: (error) => this.fail(error),
      groupEnded: () => options.roundEnded?.(),
      checkpoint: (done, covered, schedule) => {
        const steps: readonly Step[] = [
          (ended) => this.watchdog.whenResponsive(() => ended(this.failed)),
          // Write everything to the segments first: the checkpoint allows the journal to drop its copy.
          (ended) => (this.writeBuffer === null ? ended(null) : this.writeBuffer.writeInTurns(ended)),
          (ended) => this.dirs.awaitCreations(ended),
          (ended) => this.syncRemaining(ended, schedule),
          (ended) => this.checkpoint(ended),
          (ended) => this.writeSettled(ended, covered),
        ]
        inOrder(steps, done)
      },
    })
  }

  /**
   * Syncs all segments, so that the journal can drop its copy of their changes.
   *
   * If a truncation has not been applied to the files yet, this method waits for it and then syncs again. Until then,
   * the truncated records are still on disk, and only the journal's entry keeps a crash from bringing them back. A
   * truncation can be held up by a full disk, or by a later truncation that is not journaled yet. One that is applied
   * during the round needs another round too, because its log may have had its turn already.
   */
  private syncRemaining(done: Done<void>, schedule?: SyncSchedule): void {
    const again = (): void => {
      if (this.isTruncating && this.failed === null) this.world.timers.after(TRUNCATION_POLL_US, again)
      else this.syncRemaining(done)
    }
    const wasTruncating = this.isTruncating
    this.scheduler.sync((error) => {
      if (error === null && (wasTruncating || this.isTruncating)) again()
      else done(error)
    }, schedule)
  }

  /** Writes the list of fully synced logs. The last checkpoint covers all journal writes numbered below `covered`. */
  writeSettled(done: Done<void>, covered?: number): void {
    const { settled } = this
    if (this.failed !== null || settled === null) return done(this.failed)
    settled.write((error) => this.afterCheckpoint(error, done), covered)
  }

  private createWriteBuffer(): WriteBuffer {
    return new WriteBuffer(this, {
      bytesPerLog: this.options.delayedBytes ?? LIMITS.delayedBytesPerLog,
      whenResponsive: (work) => this.watchdog.whenResponsive(work),
      failed: (error) => this.fail(error),
      isResourceExhausted: (error) => this.isResourceExhausted(error),
    })
  }

  get isTruncating(): boolean {
    for (const log of this.dirs.logs()) if (log.truncation.isUnfinished && log.quarantined === null) return true
    return false
  }

  create(request: CreateLog, done: Done<PartitionLog>): void {
    this.dirs.create(request, done)
  }

  copy(log: PartitionLog, options: CopyOptions): LogCopy<PartitionLog> {
    return new FileLogCopy(log as SegmentedLog, this, options)
  }

  integrity(log: PartitionLog): LogIntegrity {
    return new SegmentedLogIntegrity(log as SegmentedLog)
  }

  delete(log: PartitionLog): void {
    this.dirs.delete(log)
  }

  moveAside(log: PartitionLog, done: Done<void>): void {
    this.dirs.moveAside(log, done)
  }

  replace(log: PartitionLog, offset: number, done: Done<PartitionLog>): void {
    this.dirs.replace(log, offset, done)
  }

  forgetStep(name: string): Step | null {
    if (this.settled?.mentions(name) === true) return (ended) => this.writeSettled(ended)
    // Without a journal, rewrite the checkpoints, so that the old log's offsets are not applied to the new log. With a
    // journal, stale offsets are harmless, because the journal records where the new log begins.
    if (this.journal === null && this.checkpoints.mentions(name)) return (ended) => this.checkpoint(ended)
    return null
  }

  compact(settings: CompactionSettings): void {
    const nowMs = this.world.clock.wallMs()
    this.io.shares.setDebt('compaction', (nowMs - (this.compaction.waitingSinceMs ?? nowMs)) / COMPACTION_DEBT_MS)
    this.compactor.run(settings)
  }

  checkpoint(done: Done<void>): void {
    if (this.failed !== null) return void this.world.timers.after(0, () => done(this.failed))
    this.checkpoints.write((error) => this.afterCheckpoint(error, done))
  }

  private afterCheckpoint(error: IoError | null, done: Done<void>): void {
    if (this.stopped !== null) return done(error)
    // A resource shortage does not fail the directory: it is temporary, and the previous checkpoint is still on disk.
    if (error?.code === 'ENOSPC') this.space.release()
    else if (error !== null && !this.isResourceExhausted(error)) this.fail(error)
    done(error)
  }

  retryOnExhaustion(step: Step): Step {
    let closingTries = CLOSE_ATTEMPTS
    const shouldRetry = (error: IoError): boolean => {
      if (error.code === 'ENOSPC') this.space.release()
      else if (!this.isResourceExhausted(error) || (!this.opened && this.shortages.durationUs > OPENING_TIMEOUT_US))
        return false
      if (this.closing && (!this.opened || --closingTries <= 0)) return false
      return this.failed === null
    }
    return retryWhile(this.world.timers, shouldRetry, step)
  }

  isResourceExhausted(error: IoError): boolean {
    if (!isResourceShortage(error)) return false
    if (error.code === 'ENOSPC') this.space.onDiskFull(error)
    else if (this.failed === null && !(error instanceof DiskStalled)) this.shortages.record(error)
    return true
  }

  private availabilityChanged(): void {
    if (this.space.full) this.remover.removeNow()
    this.options.availabilityChanged?.()
  }

  readonly caughtUp = (): void => this.options.caughtUp?.()

  lowerCheckpoint(done: (error: IoError | null) => void): void {
    // Skip the checkpoint during startup, when some logs are still unknown. Startup writes one when it completes.
    if (this.opened) this.checkpoint(done)
    else done(null)
  }

  /**
   * Takes the directory offline. The watchdog keeps running, because calls to a failed disk may hang, and their callers
   * stop waiting only when the watchdog reports a stall.
   */
  fail(error: IoError): void {
    if (this.failed !== null) return
    this.failed = error
    this.stopBackgroundWork(error)
    for (const log of this.dirs.logs()) log.events.failed(error)
    // Fail the operations that are waiting for the disk.
    this.caughtUp()
  }

  private onStallChanged(stalled: boolean, file: string): void {
    this.shortages.reportStall(stalled ? { file, timeoutMs: this.options.stallTimeoutMs } : null)
    this.world.timers.after(0, () => this.options.availabilityChanged?.())
  }

  /**
   * Handles a long disk stall by failing startup or shutdown. A directory in use keeps waiting, because the disk may
   * recover.
   */
  private onStallTimeout(error: IoError): void {
    if (this.opened && !this.closing) return
    this.watchdog.abandon(error)
    this.fail(error)
  }

  stopWaiting(): void {
    this.closing = true
  }

  close(done: Done<void>): void {
    if (this.failed !== null) return void this.world.timers.after(0, () => this.finish(this.failed, done))
    this.closing = true
    closeCleanly(this, (error) => this.finish(error === null ? null : (this.failed ?? error), done))
  }

  private finish(error: IoError | null, done: Done<void>): void {
    for (const log of this.dirs.logs()) log.release()
    this.stopBackgroundWork(error ?? new IoError('ECLOSED', this.path, 'the log directory is closed'))
    this.io.end()
    done(error)
  }

  private stopBackgroundWork(error: IoError): void {
    this.stopped ??= error
    this.scheduler.end(error)
    this.journal?.end(error)
    this.settled?.end(error)
    this.writeBuffer?.end()
    this.space.end()
    this.shortages.end()
    this.remover.end()
  }
}
