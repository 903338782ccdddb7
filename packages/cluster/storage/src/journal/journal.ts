import {
  type Disk,
  type Done,
  IoError,
  isResourceShortage,
  LIMITS,
  trackRetained,
  type Timer,
  type World,
  ZERO_UUID,
  totalLength,
} from '@millrace/base'
import { nextOffset } from '@millrace/records'
import type { DiskSpace } from '../disk/disk-space.ts'
import { inOrder, type Step } from '../disk/flow.ts'
import type { IoScheduler } from '../disk/io-scheduler.ts'
import type { Chunk, TailCache } from '../segment/tail-cache.ts'
import { JournalBacklog, retainedBy } from './backlog.ts'
import { JournalCheckpoints, type JournalCheckpointsOptions } from './checkpoints.ts'
import { JournalFiles } from './files.ts'
import { headerBytes, JOURNAL_ID_BYTES, journalKey } from './format.ts'
import {
  COMPLETING_ENTRIES,
  encodeGroup,
  type Group,
  isSmallAppend,
  NO_PAYLOAD,
  type JournaledLog,
  type LogChange,
  type PendingEntry,
} from './group.ts'
import { JournalQueue } from './queue.ts'
import type { Slots } from './slots.ts'

export interface JournalOptions {
  readonly world: World
  readonly io: IoScheduler
  readonly disk: Disk
  readonly path: string
  readonly fileBytes: number
  readonly tails: TailCache
  readonly space: DiskSpace
  /** Whether an error is a resource shortage, so that a retry may succeed. See `LogDeps`. */
  readonly isResourceExhausted: (error: IoError) => boolean
  /** Called when a write fails, which must take the whole directory offline. */
  readonly failed: (error: IoError) => void
  /** Called after the appends in a journal write have been reported as durable, in the same turn. */
  readonly groupEnded: () => void
  /** Called when the backlog is no longer too large. */
  readonly caughtUp: () => void
  /**
   * Syncs all segments and writes the checkpoints, which makes the journal writes numbered below `covered` obsolete.
   */
  readonly checkpoint: JournalCheckpointsOptions['run']
}

/** Zero bytes for padding groups and extending files. */
const ZEROS = new Uint8Array(1024 * 1024)
/** The backoff before retrying a write that failed for lack of a resource. */
const RETRY_US = 1_000_000
/**
 * How long requests to erase the journal are collected before they are carried out. Erasing should be rare, because it
 * replaces the journal files, and new files are slower to write than reused files.
 */
const ERASE_DELAY_US = 60_000_000
/** How long the journal of an idle directory may keep a copy of a record, which retention may have deleted. */
const MAX_COPY_AGE_US = 86_400_000_000
/** An entry that belongs to no log, so a replay ignores it. */
const NO_OP = { key: journalKey(ZERO_UUID, 0), op: 'trim', from: 0, end: 0, log: null, generation: 0 } as const

/**
 * The write-ahead log that makes appends durable for all logs of a directory.
 *
 * Every change goes both to the page cache of its segment and to the journal. The journal makes one synchronous write
 * at a time, containing all changes that have arrived since the last (a "group"). A journal file is reused once a
 * checkpoint has synced the segments that hold its records.
 *
 * Large appends are synced in their segments instead, and a later group records only their offsets. Either way, a
 * change is durable only once its group is on disk.
 */
export class Journal {
  /** The random id of this journal. Groups with another id belong to an earlier journal. */
  readonly id = new Uint8Array(JOURNAL_ID_BYTES)
  private readonly options: JournalOptions
  private readonly files: JournalFiles
  readonly checkpoints: JournalCheckpoints
  readonly backlog: JournalBacklog
  private readonly header = new Uint8Array(headerBytes(LIMITS.journalGroupEntries + COMPLETING_ENTRIES))
  private readonly queue = new JournalQueue()
  /** The logs whose queued appends may be large enough to sync directly in their segments. */
  private readonly large = new Set<JournaledLog>()
  private nextNumber = 1
  private scheduled = false
  /** The backoff timer after a shortage. */
  private timer: Timer | null = null
  private eraseTimer: Timer | null = null
  private ageTimer: Timer | null = null
  private writing: Group | null = null
  private ended = false
  /** The resource shortage that is blocking the current group's write, if any. */
  private shortage: IoError | null = null
  /** All entries up to this number are on disk. */
  private written = 0
  /** The pending `flush` calls. Each completes when all entries up to number `until` are on disk. */
  private waiting: { readonly until: number; readonly done: Done<void> }[] = []
  /** Number of groups written, and their bytes. */
  groups = 0
  bytes = 0
  /** The bytes of large appends that bypassed the journal. */
  skippedBytes = 0

  constructor(options: JournalOptions) {
    this.options = options
    const { world, disk, path, fileBytes, checkpoint } = options
    this.files = new JournalFiles({ disk, path, fileBytes })
    const firstPending = (): number => this.firstPending
    this.checkpoints = new JournalCheckpoints({ world, fileBytes, run: checkpoint, firstPending })
    this.backlog = new JournalBacklog(world, path, options.caughtUp)
    world.random.fill(this.id)
    trackRetained('the journal', () => retainedBy(this.queue.entries))
  }

  /**
   * Opens the first journal file. `slots` lists the files of an earlier journal, which are reused. Call this before any
   * other method.
   */
  begin(slots: Slots, done: Done<void>): void {
    this.files.adopt(slots, (error) => (error === null ? this.files.roll(done) : done(error)))
  }

  /**
   * Journals batches that were appended at offset `from`. `copy` is their position in the tail cache, if they are
   * cached.
   */
  addAppend(log: JournaledLog, from: number, batches: readonly Uint8Array[], copy: Chunk | null): void {
    const { journalKey: key, generation } = log
    const slab = copy?.slab ?? null
    let at = copy?.at ?? 0
    let begin = from
    let bytes = 0
    let first = 0
    for (let index = 0; index < batches.length; index++) {
      const batch = batches[index] as Uint8Array
      bytes += batch.length
      if (bytes + (batches[index + 1]?.length ?? LIMITS.journalEntryBytes) <= LIMITS.journalEntryBytes) continue
      const end = nextOffset(batch, 0)
      if (slab !== null) this.options.tails.pin(slab)
      // Copy uncached batches, because the caller may reuse their memory.
      const own =
        slab === null ? batches.slice(first, index + 1).map((source) => new Uint8Array(source)) : NO_PAYLOAD.batches
      this.push({ key, log, generation, op: 'append', from: begin, end, bytes, slab, at, batches: own, done: null })
      begin = end
      at += bytes
      bytes = 0
      first = index + 1
    }
  }

  /**
   * Journals a truncation, restart or new log start. `done` is called once the entry is on disk and the log has been
   * notified.
   */
  addChange(log: JournaledLog, change: LogChange, done: Done<void> | null = null): void {
    const { journalKey: key, generation, endOffset: end } = log
    this.push({ key, log, generation, ...change, end, ...NO_PAYLOAD, done, isIncomplete: end < log.logStart })
  }

  /**
   * Journals the creation of a log that begins at `offset`. Once the entry is on disk, a replay ignores all earlier
   * entries of the same partition.
   */
  addCreation(key: Uint8Array, offset: number, done: Done<void>): void {
    if (this.ended) return done(this.endedError())
    this.push({ key, op: 'make', from: offset, end: offset, log: null, generation: 0, done, ...NO_PAYLOAD })
  }

  /** The first group that is not on disk. */
  private get firstPending(): number {
    return this.writing?.number ?? this.nextNumber
  }

  /**
   * Whether this journal group is still needed, because no checkpoint covers it yet. Even if the result is false, crash
   * recovery may replay the group until the next journal write has recorded the checkpoint.
   */
  needs(group: number): boolean {
    return group >= this.checkpoints.firstNeeded
  }

  /** The bytes of the log's batches that wait for a write. */
  bytesOf(log: JournaledLog): number {
    return this.queue.bytesOf(log)
  }

  /** The bytes that the log may add to the backlog. */
  backlogRoom(log: JournaledLog): number {
    return this.backlog.room(this.bytesOf(log), this.queue.partitionCount)
  }

  /** Whether everything is written. */
  get idle(): boolean {
    return this.queue.isEmpty && this.writing === null
  }

  /**
   * Writes all entries that were added before this call. `done` receives an error if the disk fails, or if space, file
   * descriptors or memory run out.
   */
  flush(done: Done<void>): void {
    if (this.ended) return done(this.endedError())
    if (this.shortage !== null || this.idle) return done(this.shortage)
    this.waiting.push({ until: this.queue.added, done })
    this.write()
  }

  /**
   * Ensures that crash recovery will not replay any entry added before this call, then calls `done`. It runs a
   * checkpoint, which takes effect only when a later journal write records it. To force that write, it adds a no-op
   * entry that repeats the log's start offset.
   */
  releaseRecords(log: JournaledLog, done: Done<void>): void {
    const record: Step = (ended) => {
      this.addChange(log, { op: 'trim', from: log.logStart })
      this.flush(ended)
    }
    inOrder([(ended) => this.checkpoint(ended), record], done)
  }

  /** Forces a journal write with an entry that changes nothing. */
  readonly addNoOp = (done: Done<void>): void => this.push({ ...NO_OP, ...NO_PAYLOAD, done })

  /** Whether files of an earlier process are reused and have not been erased. */
  get hasInheritedFiles(): boolean {
    return this.files.hasInherited
  }

  /**
   * Schedules the replacement of all journal files. Otherwise obsolete records stay in them until overwritten, which
   * never happens on an idle node.
   */
  eraseSoon(): void {
    if (!this.ended) this.eraseTimer ??= this.options.world.timers.after(ERASE_DELAY_US, () => this.erase())
  }

  private readonly eraseAged = (): void => {
    this.ageTimer = null
    this.eraseSoon()
  }

  private erase(): void {
    this.eraseTimer = null
    this.eraseNow((error) => error !== null && this.eraseSoon())
  }

  /**
   * Replaces all journal files. A no-op write starts a new file, and a checkpoint then makes the old files obsolete. A
   * second no-op write records that checkpoint, so that the old files can be removed.
   */
  eraseNow(done: Done<void>): void {
    const { space, path } = this.options
    if (space.full) return done(new IoError('ENOSPC', path, 'the disk has no room for a new journal file'))
    this.files.retire()
    // Unlike the callback of an entry, a flush fails in a shortage, so that a shutdown need not wait for its end.
    const noOp: Step = (ended) => {
      this.push({ ...NO_OP, ...NO_PAYLOAD, done: null })
      this.flush(ended)
    }
    inOrder([noOp, (ended) => this.checkpoints.next(ended), noOp], done)
  }

  /** Calls `done` after a checkpoint that covers all entries so far. */
  checkpoint(done: Done<void>): void {
    inOrder([(ended) => this.flush(ended), (ended) => this.checkpoints.next(ended)], done)
  }

  /** Stops writing. Entries that are queued or being written fail with `why`. Calls of `flush` fail in a later turn. */
  end(why = this.endedError()): void {
    this.ended = true
    this.timer?.cancel()
    this.eraseTimer?.cancel()
    this.ageTimer?.cancel()
    this.backlog.end()
    this.checkpoints.end(this.endedError())
    const abandoned = [...(this.writing?.entries ?? []), ...this.queue.entries]
    this.writing = null
    this.queue.clear()
    for (const { done } of abandoned) done?.(why)
    if (this.waiting.length > 0) this.options.world.timers.after(0, () => this.completeFlushes(this.endedError()))
  }

  private endedError(): IoError {
    return new IoError('ECLOSED', this.options.path, 'the journal is closed')
  }

  /** Stops the journal, and closes its files after the write in progress. */
  close(done: Done<void>): void {
    this.end()
    this.files.close(done)
  }

  private push(entry: PendingEntry): void {
    const { done } = entry
    if (this.ended && done !== null) this.options.world.timers.after(0, () => done(this.endedError()))
    if (this.ended) return
    this.queue.add(entry)
    if (entry.log !== null) this.ageTimer ??= this.options.world.timers.after(MAX_COPY_AGE_US, this.eraseAged)
    if (entry.log !== null && this.queue.isLarge(entry.log)) this.large.add(entry.log)
    this.backlog.add(entry.bytes)
    this.checkpoints.changed()
    this.schedule()
  }

  /** Writes at the end of the turn, so that all appends of the turn are in one group. */
  private schedule(): void {
    if (this.scheduled || (this.writing !== null && this.large.size === 0) || this.ended) return
    this.scheduled = true
    this.options.world.timers.endOfTurn(this.write)
  }

  private readonly write = (): void => {
    this.scheduled = false
    this.startSyncs()
    if (this.writing !== null || this.ended) return
    const entries = this.queue.take((bytes) => this.options.io.shares.fit('commit', bytes))
    if (entries.length === 0) return
    const head = { journalId: this.id, number: this.nextNumber++, firstNeeded: this.checkpoints.firstNeeded }
    this.writing = encodeGroup(head, entries, this.header)
    this.writeGroup(this.writing)
  }

  /**
   * Starts segment syncs for the logs with large appends. A log that cannot sync now is tried again before the next
   * group.
   */
  private startSyncs(): void {
    if (this.large.size === 0) return
    // Syncs that start together are recorded in one journal group, unless other appends trigger a write sooner.
    const round = { running: 0 }
    for (const log of this.large) if (!this.queue.isLarge(log) || this.startSync(log, round)) this.large.delete(log)
  }

  private startSync(log: JournaledLog, round: { running: number }): boolean {
    // Remember the last queued entry, because the sync may not cover later ones.
    const until = this.queue.added
    const hasBegun = log.sync.appends.run(this.bytesOf(log), (isSynced) => {
      if (this.ended) return
      this.queue.release(log)
      const skipped = isSynced ? this.dropBatches(log, until) : 0
      this.large.add(log)
      if (--round.running === 0) this.write()
      this.checkpoints.skipped(skipped)
    })
    if (!hasBegun) return false
    round.running++
    this.queue.hold(log)
    return true
  }

  /**
   * Frees the batches of the log's queued entries up to sequence number `until`, because they have been synced in the
   * segment. Returns the number of bytes freed.
   */
  private dropBatches(log: JournaledLog, until: number): number {
    let bytes = 0
    for (const entry of this.queue.dropBatches(log, until)) {
      if (entry.slab !== null) this.options.tails.unpin(entry.slab)
      bytes += entry.bytes
    }
    this.skippedBytes += bytes
    this.backlog.skipped(bytes)
    return bytes
  }

  private writeGroup(group: Group): void {
    const position = this.files.nextPosition(group.bytes, this.options.io.shares)
    if (position === null) return this.rollFile(group)
    const { file, at, growth } = position
    const size = file.size
    const used = totalLength(group.parts)
    // Do not treat a write that extends the file as urgent, because a smaller I/O window would not speed it up.
    this.options.io.shares.expectCommit(growth === 0 && group.entries.some(isSmallAppend))
    file.writeAt(at, [...group.parts, ZEROS.subarray(0, group.bytes - used + growth)], (error) => {
      // Retry only after ENOSPC. After any other error the state on disk is unknown, and a retry could succeed without
      // writing the data.
      if (error?.code === 'ENOSPC') return this.retryLater(group, error)
      if (error !== null) return this.fail(error)
      this.options.space.wrote(Math.max(0, at + group.bytes + growth - size))
      this.finish(group)
    })
  }

  private rollFile(group: Group): void {
    this.files.roll((error) => {
      // Nothing was written yet, so it is safe to retry after any resource shortage.
      if (error !== null) return isResourceShortage(error) ? this.retryLater(group, error) : this.fail(error)
      if (this.files.fullCount > 0) this.checkpoints.fileFilled()
      this.writeGroup(group)
    })
  }

  /** Takes the directory offline. */
  private fail(error: IoError): void {
    if (this.ended) return
    this.options.failed(error)
    this.end(error)
    this.completeFlushes(error)
  }

  /** Retries the whole group later, because of a shortage. */
  private retryLater(group: Group, error: IoError): void {
    if (this.ended) return
    this.shortage = error
    this.options.isResourceExhausted(error)
    this.completeFlushes(error)
    this.timer = this.options.world.timers.after(RETRY_US, () => this.writeGroup(group))
  }

  private finish(group: Group): void {
    this.writing = null
    this.shortage = null
    if (this.ended) return
    this.groups++
    this.written = this.queue.taken
    this.bytes += group.bytes
    this.files.wrote(group.bytes, group.number)
    this.files.release(group.firstNeeded)
    this.checkpoints.wrote(group.bytes)
    this.options.io.shares.setDebt('checkpoint', this.files.fullCount - 1)
    this.reportDurable(group)
    this.backlog.written(group.entries)
    this.completeFlushes(null)
    if (this.waiting.length > 0) this.write()
    else if (!this.queue.isEmpty) this.schedule()
  }

  /**
   * Advances the durable end offset of each log in a written group. Skips a log that was truncated after its entries
   * were queued.
   */
  private reportDurable({ entries }: Group): void {
    const latest = new Map<JournaledLog, PendingEntry>()
    for (const entry of entries) {
      if (entry.slab !== null) this.options.tails.unpin(entry.slab)
      if (entry.log !== null) latest.set(entry.log, entry)
    }
    for (const { log, end, generation } of latest.values())
      if (log?.generation === generation && !log.closed) log.markDurable(end)
    for (const { done } of entries) done?.(null)
    if (latest.size > 0) this.options.groupEnded()
  }

  /** Completes the `flush` calls whose entries are on disk. If `error` is set, fails all pending `flush` calls. */
  private completeFlushes(error: IoError | null): void {
    if (this.waiting.length === 0) return
    const due = error === null ? this.waiting.filter(({ until }) => until <= this.written) : this.waiting
    this.waiting = this.waiting.slice(due.length)
    for (const { done } of due) done(error)
  }
}
