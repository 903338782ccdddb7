import { assert, IoError, type IoErrorCode, isResourceShortage } from '@millrace/base'
import type { Done, Entry, HardState, Logger, RaftStore, RaftStoreState, RaftWrite, Timers } from '@millrace/base'
import { callbackify } from '../callbackify.ts'
import { closedError } from '../io-error.ts'
import { LogDamaged, STATE_KEY, writeFailure } from './level-log.ts'
import type { LevelLog, LevelStep, ReadEnd } from './level-log.ts'
import type { LogExtent } from './log-extent.ts'
import type { QuorumStateFile } from './quorum-state.ts'
import { encodeEntry, entryKey } from './stored-entry.ts'
import { encodeState } from './stored-state.ts'
import type { StoredState } from './stored-state.ts'

/** The parts of an opened store. */
export interface OpenedStore {
  readonly path: string
  readonly log: LevelLog
  readonly file: QuorumStateFile
  readonly state: StoredState
  readonly extent: LogExtent
  readonly timers: Timers
  readonly logger: Logger
}

/** The delay between retries while disk space, file descriptors or memory are exhausted. */
const RETRY_US = 1_000_000

/** The messages to log when a resource shortage starts and when it ends. */
type ShortageEvents = readonly [began: string, ended: string]
const NO_SPACE: ShortageEvents = [
  'the disk of the metadata log is full; writes are blocked until space is freed',
  'the disk of the metadata log has space again; writes resume',
]
const NO_HANDLES: ShortageEvents = [
  'the metadata log is blocked, because the system is out of file descriptors: raise LimitNOFILE or "ulimit -n", and fs.file-max if the whole machine has none left',
  'the metadata log has file descriptors again; writes resume',
]
const NO_MEMORY: ShortageEvents = [
  'the metadata log is blocked, because the system is out of memory: free memory, or give the node more',
  'the metadata log has memory again; writes resume',
]
const IN_USE: ShortageEvents = [
  'the metadata log is blocked, because another process uses its files: exclude them from virus scans and backups',
  'the files of the metadata log are available again; writes resume',
]
const SHORTAGES: Partial<Record<IoErrorCode, ShortageEvents>> = { ENOSPC: NO_SPACE, EMFILE: NO_HANDLES, EBUSY: IN_USE }

/**
 * Stores Raft's log and hard state in LevelDB. A separate file, `quorum-state`, reveals whether LevelDB has lost
 * writes.
 *
 * Writes are made in rounds, each with the next sequence number. A round stores all pending writes and the new state in
 * LevelDB as one synced batch. It then writes the same state to `quorum-state`, syncs that file, and acknowledges the
 * writes. After a crash, LevelDB's sequence number must therefore equal the file's or exceed it by one. If LevelDB is
 * behind the file, acknowledged writes were lost, for example by a disk that ignored a sync. This check costs a second,
 * cheap sync per round. Without the check, a committed entry could be overwritten:
 *
 * 1. Leader A and this node B store entry 10, so it is committed. C does not have it.
 * 2. B loses power, and LevelDB silently drops the damaged end of its log. B starts with entries up to 9.
 * 3. A is down. B votes for C, whose log is as long as B's, and C writes another entry 10.
 *
 * A round that fails for lack of disk space, file descriptors or memory is retried until it succeeds. The database is
 * reopened before each retry. The failed attempt may have left an incomplete record in LevelDB's write-ahead log, and
 * everything written after that record would be lost.
 */
export class LevelStore implements RaftStore {
  private readonly path: string
  private shortage: ShortageEvents | null = null
  private log: LevelLog
  private readonly file: QuorumStateFile
  private readonly timers: Timers
  private readonly logger: Logger
  private readonly extent: LogExtent
  private durable: StoredState
  private hardState: HardState | null
  private damage: string | null
  private steps: LevelStep[] = []
  private changed = false
  private waiting: (() => void)[] = []
  private running = false
  private scheduled = false
  /** Whether the database may still hold trimmed entries that need deleting. */
  private trimmed = true
  /**
   * Whether the database must be reopened before the next write, because the last write failed or has not completed.
   */
  private mustReopen = false
  private readonly reading = new Set<Promise<unknown>>()
  /** The end index of each read in flight. A truncation lowers these indexes. */
  private readonly ends = new Set<ReadEnd>()
  private failed: IoError | null = null
  private closing: Done<void> | null = null

  constructor(opened: OpenedStore) {
    this.path = opened.path
    this.log = opened.log
    this.file = opened.file
    this.timers = opened.timers
    this.logger = opened.logger
    this.extent = opened.extent
    this.durable = opened.state
    this.hardState = opened.state.hardState
    this.damage = opened.state.damage
  }

  get waitsForSpace(): boolean {
    return this.shortage !== null
  }

  load(done: Done<RaftStoreState>): void {
    this.whenWritten((error) => {
      const { firstIndex, lastIndex, lastTerm } = this.extent
      const damage = this.damage === null ? null : { reason: this.damage }
      done(error, { hardState: this.hardState, firstIndex, lastIndex, lastTerm, damage })
    })
  }

  write(change: RaftWrite, done: Done<void>): void {
    if (this.closing === null && this.failed === null) this.collect(change)
    this.whenWritten(done)
  }

  read(from: number, to: number, maxBytes: number, done: Done<readonly Entry[]>): void {
    const end: ReadEnd = { last: Math.min(to, this.extent.lastIndex) }
    const isAbsent = (): boolean => from < this.extent.firstIndex || from > end.last
    this.ends.add(end)
    const finish: Done<readonly Entry[]> = (error, entries) => {
      this.ends.delete(end)
      done(error, entries)
    }
    const attempt = (error: IoError | null): void => {
      if (error !== null) return finish(error, [])
      if (isAbsent()) return finish(absent(this.path, from), [])
      const reading = this.log.read(from, end, maxBytes)
      this.reading.add(reading)
      callbackify(reading, this.path, (failure, entries) => {
        this.reading.delete(reading)
        // A read can hit a resource shortage too, because LevelDB may have to open a file.
        if (failure !== null && this.shouldRetry(writeFailure(this.path, failure)))
          this.timers.after(RETRY_US, () => this.whenWritten(attempt))
        // If the read failed because its entries were trimmed or truncated meanwhile, report them as absent.
        else finish(failure !== null && isAbsent() ? absent(this.path, from) : failure, entries ?? [])
      })
    }
    this.whenWritten(attempt)
  }

  close(done: Done<void>): void {
    if (this.closing !== null) return process.nextTick(done, closedError(this.path))
    this.closing = done
    this.schedule()
  }

  /**
   * Adds a change to the next batch. The steps of a batch are applied in order, so a later change may undo an earlier
   * one.
   */
  private collect(change: RaftWrite): void {
    this.changed = true
    if (change.hardState !== undefined) this.hardState = newer(this.hardState, change.hardState)
    if (change.healed === true) this.damage = null
    const first = this.extent.firstIndex
    const removed = this.extent.cut(change)
    this.trimmed ||= this.extent.firstIndex > first
    if (removed.from <= removed.to) for (const end of this.ends) end.last = Math.min(end.last, removed.from - 1)
    for (let index = removed.from; index <= removed.to; index++) this.steps.push({ type: 'del', key: entryKey(index) })
    for (const entry of change.append ?? []) {
      this.extent.add(entry.index, entry.term)
      this.steps.push({ type: 'put', key: entryKey(entry.index), value: encodeEntry(entry) })
    }
  }

  /** Calls `run` in a later turn, once all earlier writes are on disk. If they fail, `run` receives the error. */
  private whenWritten(run: (error: IoError | null) => void): void {
    if (this.closing !== null) return process.nextTick(run, closedError(this.path))
    if (!this.changed && !this.running) return process.nextTick(run, this.failed)
    this.waiting.push(() => run(this.failed))
    this.schedule()
  }

  private schedule(): void {
    if (this.running || this.scheduled) return
    this.scheduled = true
    this.timers.endOfTurn(() => {
      this.scheduled = false
      void this.runRounds()
    })
  }

  /**
   * Writes the pending changes in rounds. It never rejects: an error is stored in `failed` and passed to all waiting
   * calls.
   */
  private async runRounds(): Promise<void> {
    this.running = true
    do {
      const waiting = this.waiting
      this.waiting = []
      await this.round()
      for (const run of waiting) process.nextTick(run)
      await this.clearTrimmed()
    } while (this.waiting.length > 0 || this.trimmed)
    this.running = false
    if (this.closing !== null) callbackify(this.closeBoth(), this.path, this.closing)
  }

  private async round(): Promise<void> {
    if (!this.changed || this.failed !== null) return
    const state = this.nextState()
    const steps = this.steps
    steps.push({ type: 'put', key: STATE_KEY, value: encodeState(state) })
    this.steps = []
    this.changed = false
    while (!(await this.tryRound(steps, state))) await new Promise<void>((run) => void this.timers.after(RETRY_US, run))
  }

  /** Attempts to write one round. Returns false if it must be retried, and true on success or permanent failure. */
  private async tryRound(steps: LevelStep[], state: StoredState): Promise<boolean> {
    try {
      if (this.mustReopen) await this.reopen()
      this.mustReopen = true
      await this.log.batch(steps)
      this.mustReopen = false
      await this.file.write(state)
      this.durable = state
      if (this.shortage !== null) this.logger.info({ path: this.path }, this.shortage[1])
      this.shortage = null
      return true
    } catch (error) {
      const failure = writeFailure(this.path, error)
      if (this.shouldRetry(failure)) return false
      // The failed write has left the store in an unknown state on disk, so reject all further writes. The next startup
      // verifies the store.
      this.failed = failure
      return true
    }
  }

  /**
   * Whether a failed call should be retried. Only failures from a resource shortage, such as a full disk, are retried.
   */
  private shouldRetry({ code, message }: IoError): boolean {
    if (!isResourceShortage({ code }) || this.closing !== null) return false
    const events = SHORTAGES[code] ?? NO_MEMORY
    if (events !== this.shortage) this.logger.error({ path: this.path, reason: message }, events[0])
    this.shortage = events
    return true
  }

  /** Reopens the database. Rejects if it has lost acknowledged writes. */
  private async reopen(): Promise<void> {
    await Promise.allSettled(this.reading)
    this.log = await this.log.reopen()
    const { sequence } = await this.log.state()
    if (sequence < this.durable.sequence)
      throw new LogDamaged(`the log has lost its last ${this.durable.sequence - sequence} writes`)
  }

  private nextState(): StoredState {
    const { firstIndex, lastIndex, lastTerm } = this.extent
    const { generation, sequence } = this.durable
    const { hardState, damage } = this
    return { generation, sequence: sequence + 1, hardState, firstIndex, lastIndex, lastTerm, damage }
  }

  /**
   * Deletes some trimmed entries. It runs only between write rounds, so that it cannot delete entries that are being
   * written.
   */
  private async clearTrimmed(): Promise<void> {
    if (!this.trimmed) return
    try {
      const { firstIndex } = this.durable
      await this.log.clearTrimmed(firstIndex)
      this.trimmed =
        this.closing === null && (firstIndex < this.extent.firstIndex || (await this.log.hasTrimmed(firstIndex)))
    } catch {
      // The failure is harmless: the entries are no longer part of the log, and the next startup deletes them.
      this.trimmed = false
      this.mustReopen = true
    }
  }

  private async closeBoth(): Promise<void> {
    await this.log.close()
    await this.file.close()
  }
}

function newer(old: HardState | null, change: HardState): HardState {
  assert(change.term >= (old?.term ?? 0), `the term decreased from ${old?.term} to ${change.term}`)
  return change
}

function absent(path: string, index: number): IoError {
  return new IoError('ENOENT', path, `the log does not have entry ${index}`)
}
