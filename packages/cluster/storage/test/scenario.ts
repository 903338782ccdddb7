import assert from 'node:assert/strict'
import { IoError, type IoErrorCode, LONG_MAX } from '@millrace/base'
import { baseOffset, leaderEpoch, maxTimestamp, nextOffset, readRecords } from '@millrace/records'
import type { FlushMode, LogConfig, LogDirectoryOptions, LogSlice, PartitionLog, TimestampHit } from '../src/index.ts'
import { BatchList, listOf } from './batch-list.ts'
import { complaintsAbout } from './index-check.ts'
import { type Content, LogModel } from './log-model.ts'
import {
  batchAt,
  createLog,
  directoryOf,
  type Opened,
  openDirectory,
  readAll,
  readLog,
  Reports,
  SMALL,
} from './log-fixture.ts'
import { SimWorld, TestRandom } from './sim-world.ts'

const LARGEST_INT = 2 ** 31 - 1

/** The smallest, the largest and a usual value of each setting. */
const SETTINGS = {
  segmentBytes: [1, LARGEST_INT, SMALL.segmentBytes],
  segmentMs: [1, LONG_MAX, 60_000],
  segmentJitterMs: [0, LONG_MAX, 30_000],
  indexIntervalBytes: [0, LARGEST_INT, SMALL.indexIntervalBytes],
  segmentIndexBytes: [4, LARGEST_INT, SMALL.segmentIndexBytes],
  fileDeleteDelayMs: [0, LONG_MAX, 1000],
  retentionMs: [0, -1, LONG_MAX],
  retentionBytes: [0, -1, 6000],
} as const

/** The simulated resource shortages: the error code, and the operations and files that fail with it. */
const SHORTAGES: readonly (readonly [IoErrorCode, RegExp, RegExp])[] = [
  ['ENOSPC', /append|write/, /./],
  ['ENOSPC', /write/, /journal/],
  ['ENOSPC', /append/, /log$/],
  ['ENOSPC', /rename/, /new$/],
  ['ENOSPC', /rename/, /log$|index$/],
  ['ENOMEM', /rename/, /snapshot$/],
  ['EMFILE', /open|syncDir/, /./],
  ['ENOMEM', /open|append|^read/, /./],
]

const isShortage = (error: unknown): boolean => error instanceof IoError && /ENOSPC|EMFILE|ENOMEM/.test(error.code)

/** The parts of a directory that let a test begin a checkpoint of the journal. */
interface Journaled {
  readonly journal: { readonly checkpoints: { due(): void } } | null
}

/**
 * Runs random operations on one log: appends, truncations, restarts, retention, checkpoints, setting changes, resource
 * shortages, clean shutdowns, and crashes (including crashes during startup).
 */
export class Scenario {
  readonly random: TestRandom
  /** The operations so far, for the failure report. */
  readonly trace: string[]
  model = new LogModel(0)
  opened: Opened
  log: PartitionLog
  reports: Reports
  crashes = 0
  private config: LogConfig = SMALL
  protected epoch = 0
  /** In leader epochs up to this one, the scenario acts as a follower, so its appends never use `writeThrough`. */
  protected copiedEpoch = -1
  protected lacking = false
  /** Whether a resource shortage has occurred since the last startup. */
  private lacked = false
  private mode: FlushMode
  private readonly seed: number
  private readonly List: typeof BatchList
  private incarnation = 0

  constructor(seed: number, trace: string[] = [], List = BatchList) {
    this.List = List
    this.seed = seed
    this.trace = trace
    this.random = new TestRandom(seed)
    this.config = this.drawConfig()
    this.mode = this.drawMode()
    this.opened = openDirectory(new SimWorld(seed), this.options())
    const made = createLog(this.opened, this.config)
    this.log = made.log
    this.reports = made.reports
  }

  protected drawMode(): FlushMode {
    return this.seed % 3 === 0 ? 'pagecache' : 'fsync'
  }

  /** The directory options. Journal files are small, so that each is reused many times. */
  private options(): Partial<LogDirectoryOptions> {
    return {
      flushMode: this.mode,
      tailCacheBytes: [0, 16_000, 1 << 20][this.random.below(3)]!,
      delayedBytes: [0, 2000, 1 << 18][this.random.below(3)]!,
      observe: () => new this.List(() => this.random.chance(60)),
      journalFileBytes: [8, 16, 64, 4096][this.random.below(4)]! * 1024,
      maxOpenFiles: [2, 1024][this.random.below(2)]!,
    }
  }

  /** Draws random settings, most of them at their typical value. */
  protected drawConfig(): LogConfig {
    const drawn = Object.entries(SETTINGS).map(([name, [smallest, largest, usual]]) => {
      const dice = this.random.below(10)
      return [name, dice === 0 ? smallest : dice === 1 ? largest : usual]
    })
    return { ...SMALL, ...(Object.fromEntries(drawn) as Partial<LogConfig>) }
  }

  /**
   * Runs random operations and then a crash. Throws if a durable record is missing or another invariant is violated.
   */
  run(steps: number): void {
    for (let i = 0; i < steps; i++) this.step()
    this.crash()
    this.stop()
  }

  step(): void {
    const [name, run] = this.choose()
    this.trace.push(name)
    run.call(this)
    assert.equal(this.reports.error, null, 'a shortage took the directory offline')
    this.log.inspection.checkInvariants()
    this.notePromises()
    this.checkObserver()
  }

  protected choose(): readonly [string, (this: Scenario) => void] {
    let dice = this.random.below(WEIGHTS)
    for (const [weight, name, run] of OPERATIONS) if ((dice -= weight) < 0) return [name, run]
    throw new Error('the weights are wrong')
  }

  private record(what: string): void {
    this.trace.push(`  ${what}`)
  }

  /** Attempts a change. It may be rejected during a resource shortage, but must then leave the log unchanged. */
  private tried(run: () => void): boolean {
    const before = [this.log.endOffset, this.log.sizeBytes, this.log.lastEpoch]
    try {
      run()
      return true
    } catch (error) {
      if (!isShortage(error)) throw error
      this.record(`refused: ${(error as IoError).code}`)
      assert.deepEqual([this.log.endOffset, this.log.sizeBytes, this.log.lastEpoch], before)
      return false
    }
  }

  /** Checks that the observer has the same batches as the log. */
  private checkObserver(): void {
    const { entries } = this.log.observer as BatchList
    // Skip the check while a resource shortage delays the observer's rebuild after a truncation.
    if (this.lacked && Reflect.get(Reflect.get(this.log, 'snapshots') as object, 'outdated') === true) return
    assert.deepEqual(
      entries.filter(({ end }) => end > this.log.logStart),
      listOf(this.model.present),
    )
  }

  private notePromises(): void {
    if (this.reports.generation === this.log.generation) this.model.durable(this.reports.durableEnd)
    const { durableOffset } = this.model
    assert.ok(durableOffset <= this.log.endOffset, `${durableOffset} <= ${this.log.endOffset}`)
  }

  append(): void {
    const nowMs = this.opened.world.clock.wallMs()
    const batches: Uint8Array[] = []
    let at = this.log.endOffset
    const before = this.partBelowStart()
    at -= before
    for (let i = this.random.below(4); i >= 0; i--) {
      const records = 1 + this.random.below(5) + (batches.length === 0 ? before : 0)
      const timestamp = nowMs + this.random.below(1000) - 500
      batches.push(batchAt({ at, records, bytes: 20 + this.random.below(900), epoch: this.epoch, timestamp }))
      at += records
    }
    const { segments } = this.log.inspection
    const [count, active] = [segments.length, segments.at(-1)!]
    const { baseOffset: base, size } = active
    const writeThrough = this.random.chance(30) && this.epoch > this.copiedEpoch
    const lent = batches.map((batch) => new Uint8Array(batch))
    if (!this.tried(() => this.log.append(lent, nowMs, writeThrough))) return
    this.log.evictOldPages()
    for (const batch of lent) batch.fill(0xdd)
    if (this.log.inspection.segments.length > count) this.checkRoll({ base, size }, batches)
    // Appending a batch that begins below the log start replaces the log's segments. Earlier `LogEvents.durable` calls
    // then no longer apply.
    if (before > 0) {
      this.model.restart(this.log.logStart)
      this.reports.generation = -1
    }
    for (const batch of batches) this.model.append(batch)
    if (writeThrough) this.model.written = this.log.endOffset
    assert.equal(this.log.endOffset, this.model.endOffset)
  }

  /**
   * Randomly picks how far below the log start the next batch begins. A follower receives such a batch when the
   * leader's log start falls in the middle of a batch. Always returns 0 in page-cache mode, where a power loss right
   * after such an append would make the log look corrupt.
   */
  private partBelowStart(): number {
    const { mode, log, random } = this
    if (mode === 'pagecache' || log.sizeBytes > 0 || log.logStart !== log.endOffset || random.chance(50)) return 0
    // Such an append resets the log, so start a new leader epoch, as `restart()` does. After a reset, only batches of a
    // later epoch may use `writeThrough`.
    this.epoch++
    return Math.min(log.logStart, random.below(4))
  }

  /** Asserts that a segment was rolled only because it was full or too old. */
  private checkRoll(active: { base: number; size: number }, appended: readonly Uint8Array[]): void {
    const { segmentBytes, segmentIndexBytes } = this.config
    const bytes = appended.reduce((sum, batch) => sum + batch.length, active.size)
    const inside = this.model.batches.filter((batch) => baseOffset(batch, 0) >= active.base)
    const first = inside[0]
    // Skip the age check if the log start is inside the segment, because the model no longer knows its first batch.
    if (bytes > segmentBytes || first === undefined || this.model.logStart > active.base) return
    const ageMs = Math.max(...appended.map((batch) => maxTimestamp(batch, 0))) - maxTimestamp(first, 0)
    assert.ok(
      ageMs > 0 || (segmentIndexBytes < 1000 && inside.length > 4),
      `a segment ended after ${bytes} bytes and ${ageMs} ms`,
    )
  }

  /** Makes one step of an append fail, which must leave the log unchanged. */
  failToAppend(): void {
    if (this.lacking) return
    const { disk, clock } = this.opened.world
    let calls = this.random.below(4)
    const before = [this.log.endOffset, this.log.sizeBytes, this.log.lastEpoch]
    disk.fault = (operation, path) =>
      /open|append/.test(operation) && path.endsWith('.log') && calls-- === 0 ? 'EIO' : undefined
    const shape = { bytes: 900, epoch: this.epoch, timestamp: clock.wallMs() }
    const batches = Array.from({ length: 12 }, (_, i) => batchAt({ at: this.log.endOffset + i, ...shape }))
    let failed = false
    try {
      this.log.append(batches, clock.wallMs())
    } catch {
      failed = true
    }
    disk.fault = () => undefined
    if (failed) assert.deepEqual([this.log.endOffset, this.log.sizeBytes, this.log.lastEpoch], before)
    else for (const batch of batches) this.model.append(batch)
    // If the error hit the buffered write of an earlier append, the directory is now offline and needs a restart.
    if (this.reports.error === null) return
    this.lacked = true
    this.crash()
  }

  pause(): void {
    this.opened.world.run(this.random.below(3000))
  }

  /** Waits a random time, so that operations can be retried after a resource shortage. */
  wait(): void {
    this.opened.world.run(this.random.below(4_000_000))
  }

  /** Waits long enough for a checkpoint. */
  idle(): void {
    this.opened.world.run(61_000_000)
  }

  /** Advances the high watermark, which never decreases or exceeds the durable end. */
  advanceWatermark(): void {
    const uncommitted = this.log.durableEnd - this.model.highWatermark
    if (uncommitted <= 0) return
    this.model.highWatermark += this.random.below(uncommitted + 1)
    this.log.checkpointHighWatermark(this.model.highWatermark)
  }

  /**
   * Returns the lowest offset to truncate to. In fsync mode, it is sometimes below the high watermark, as after an
   * unclean election. Page-cache mode avoids that, because a crash right afterwards would look like damage.
   */
  private lowestTruncation(): number {
    const { model, mode, log } = this
    if (mode === 'fsync') return this.random.chance(80) ? Math.max(model.highWatermark, log.logStart) : log.logStart
    const ends = model.batches.map((batch) => nextOffset(batch, 0))
    return ends.find((end) => end >= Math.max(model.highWatermark, log.logStart)) ?? log.endOffset
  }

  /** Truncates the log, often several times in a row. */
  truncate(): void {
    do {
      const { logStart, endOffset } = this.log
      const lowest = Math.min(this.lowestTruncation(), endOffset)
      const offset = lowest + this.random.below(endOffset - lowest + 1)
      const { generation } = this.log
      this.record(`at ${offset} of ${this.log.endOffset}`)
      if (!this.tried(() => this.log.truncate(offset))) return
      assert.equal(this.log.generation, generation + 1)
      // A truncation below the log start empties the log.
      if (offset < logStart) this.model.restart(offset)
      else this.model.truncate(offset)
      if (this.model.endOffset < this.model.logStart) this.model.restart(logStart)
      assert.equal(this.log.endOffset, this.model.endOffset)
      this.epoch++
      if (this.random.chance(60)) this.append()
      if (this.random.chance(30)) this.pause()
      if (this.random.chance(20)) this.lack()
      if (this.random.chance(40)) this.checkpointJournal()
    } while (this.random.chance(50))
  }

  newEpoch(): void {
    this.epoch++
    this.log.beginEpoch(this.epoch)
  }

  checkpoint(): void {
    this.opened.directory.checkpoint(() => undefined)
  }

  /** Starts a checkpoint, as the journal does when one of its files is full. */
  checkpointJournal(): void {
    ;(this.opened.directory as unknown as Journaled).journal?.checkpoints.due()
  }

  configure(): void {
    this.config = this.drawConfig()
    this.log.configure(this.config)
  }

  /** Applies retention. Records above the high watermark must survive with any settings and disk state. */
  retain(): void {
    this.configure()
    const highWatermark = this.committed()
    const before = this.log.logStart
    this.tried(() => void this.log.applyRetention(highWatermark, this.opened.world.clock.wallMs()))
    const { logStart } = this.log
    this.record(`from ${before} to ${logStart}, high watermark ${highWatermark}`)
    assert.ok(
      logStart <= Math.max(before, highWatermark),
      `retention deleted up to ${logStart}, above ${highWatermark}`,
    )
    this.model.logStart = logStart
  }

  /**
   * Randomly picks the offset up to which records may be deleted: the high watermark or the log end. The log end is
   * realistic for a follower, whose leader may commit records that the follower has not synced yet.
   */
  private committed(): number {
    return this.random.chance(50) ? this.model.highWatermark : this.log.endOffset
  }

  advanceLogStart(): void {
    const uncommitted = this.committed() - this.log.logStart
    if (uncommitted <= 0) return
    this.log.advanceLogStart(this.log.logStart + this.random.below(uncommitted + 1))
    this.model.logStart = this.log.logStart
  }

  readSome(): void {
    const { log, model, opened } = this
    const from = log.logStart + this.random.below(Math.max(1, log.endOffset - log.logStart))
    if (from >= log.endOffset || this.lacking) return
    const part = readLog(opened.world, log, from, 1).parts[0] as Uint8Array
    const wanted = model.batches.find((batch) => nextOffset(batch, 0) > from) as Uint8Array
    assert.equal(Buffer.compare(part, wanted), 0)
  }

  /** Starts a read that completes during later operations. It may fail, but must not return wrong records. */
  readLate(): void {
    const { log } = this
    const from = log.logStart + this.random.below(Math.max(1, log.endOffset - log.logStart))
    const wanted = this.model.batches.find((batch) => nextOffset(batch, 0) > from)
    const { generation } = log
    const answered = (error: IoError | null, { parts: [first] }: LogSlice): void => {
      if (error !== null || log.generation !== generation || wanted === undefined) return
      assert.equal(Buffer.compare(first as Uint8Array, wanted), 0, `another batch at ${from}`)
    }
    const now = log.read(from, 1, Number.MAX_SAFE_INTEGER, answered)
    if (now !== null) answered(null, now)
  }

  /**
   * Empties the log and restarts it at another offset, like a follower that shares no records with its leader. In
   * page-cache mode, a power loss right afterwards can leave a mix of old and new files. Recovery reports such a log as
   * damaged, which is harmless because the follower has to copy everything anyway.
   */
  restart(): void {
    const isCached = this.mode === 'pagecache'
    if (isCached && this.lacking) return
    const first = this.log.inspection.segments[0]!.baseOffset
    // Sometimes delete segments first, so that new segments reuse the names of files that are being deleted.
    if (this.random.chance(50)) this.advanceLogStart()
    const above = this.log.endOffset + this.random.below(100)
    const offset = isCached ? above + 1 : [first, this.random.below(3) * 20, above][this.random.below(3)]!
    this.epoch++
    this.record(`at ${offset}`)
    if (!this.tried(() => this.log.truncateFullyAt(offset))) return
    this.model.restart(offset)
    if (isCached) this.opened.world.until(() => this.reports.generation === this.log.generation)
    if (this.random.chance(50)) return
    // Append and wait for a checkpoint, so that the new records exist only in the segments.
    this.append()
    this.idle()
  }

  /** Deletes the log, and creates another one with the same name. */
  replace(): void {
    if (this.lacking || this.opened.directory.full) return
    this.epoch++
    const { world, directory } = this.opened
    const dir = '/data/topic-0'
    directory.delete(this.log)
    // On Windows, the name is unavailable until the old log's files are closed. A broker would retry, but the test just
    // waits.
    if (world.disk.openFilesBlockRenames) world.until(() => !world.disk.has(dir), 'the rename of the folder')
    const made = createLog(this.opened, this.config, this.random.below(3) * 50)
    this.log = made.log
    this.reports = made.reports
    this.model = new LogModel(this.log.logStart)
  }

  /** Starts a random resource shortage, in which some disk operations fail. */
  lack(): void {
    const [code, operations, files] = SHORTAGES[this.random.below(SHORTAGES.length)]!
    this.record(`${code} ${operations.source} ${files.source}`)
    this.lacking = true
    this.lacked = true
    this.opened.world.disk.fault = (operation, path) =>
      operations.test(operation) && files.test(path) ? code : undefined
  }

  heal(): void {
    this.lacking = false
    this.opened.world.disk.fault = () => undefined
    this.opened.world.disk.resume()
  }

  /** Shuts down cleanly and starts again. */
  stop(): void {
    this.heal()
    const { disk } = this.opened.world
    this.opened.world.awaitCall<void>((done) => this.opened.directory.close(done))
    // Ignore dropped segments, whose indexes are not recreated after a resource shortage.
    const complaints = complaintsAbout(disk, '/data/topic-0')
    assert.deepEqual(
      complaints.filter((complaint) => !this.isDropped(`${complaint.slice(0, 20)}.log`)),
      [],
    )
    // Check that the shutdown has synced the index files. After a clean shutdown, startup trusts the indexes of every
    // log whose size is unchanged, even if the power failed in between.
    const files = disk.paths().filter((path) => /topic-0\/\d+\.(index|timeindex)$/.test(path) && !this.isDropped(path))
    const isOnDisk = (path: string): boolean => {
      const { content, durable } = disk.file(path)
      // The last segment's newest entries may be unsynced, because the next startup adds them again.
      const needed = this.nextBase(path) === Infinity ? content.subarray(0, durable.length) : content
      return durable.equals(needed)
    }
    const unsynced = files.filter((path) => !isOnDisk(path))
    assert.deepEqual(unsynced, [], 'a clean stop leaves the indexes on disk')
    this.model.durable(this.log.endOffset)
    this.reopen(true)
  }

  /** Whether the file belongs to a segment below the log start, which the next startup removes. */
  private isDropped(path: string): boolean {
    return this.nextBase(path) <= this.log.logStart
  }

  /** Returns the base offset of the segment after this file's segment, or Infinity if there is none. */
  private nextBase(path: string): number {
    const baseOf = (name: string): number => Number(/(\d+)\.\w+$/.exec(name)?.[1])
    const bases = this.opened.world.disk
      .paths()
      .filter((name) => /topic-0\/\d+\.log$/.test(name))
      .map(baseOf)
    return Math.min(...bases.filter((base) => base > baseOf(path)))
  }

  /** Crashes and restarts. `closed` means that a clean shutdown has begun, and may have finished. */
  crash(closed = false): void {
    this.crashes++
    this.notePromises()
    const { disk } = this.opened.world
    const { truncating } = this.log
    this.opened.world.kill()
    // Kafka's tools must be able to read the files at any time. The exception is after a resource shortage, when an
    // index may keep truncated entries until the next shutdown.
    if (!this.lacked) assert.deepEqual(complaintsAbout(disk, '/data/topic-0'), [])
    this.heal()
    const powerCut = this.crashDisk()
    // Without a power loss, everything in the page cache survives.
    if (!this.crashRecovering() && !powerCut && !this.lacked)
      if (this.mode === 'pagecache') this.model.durable(this.log.endOffset)
      else if (!truncating) this.model.durableOffset = Math.max(this.model.durableOffset, this.model.written)
    this.reopen(closed && disk.has('/data/.kafka_cleanshutdown'))
  }

  /**
   * Injects a disk error that takes the directory offline during its work. The log must be intact at the next startup.
   */
  breakDisk(): void {
    if (this.lacking) return
    const work = [this.append, this.truncate, this.advanceLogStart, this.retain, this.checkpoint]
    for (let left = this.random.below(3); left >= 0; left--) work[this.random.below(work.length)]!.call(this)
    this.notePromises()
    const { disk } = this.opened.world
    const operation = ['open', 'append', 'write', 'rename', 'truncate', 'sync', 'syncDir'][this.random.below(7)]!
    let passing = this.random.below(4)
    this.record(`EIO ${operation}, after ${passing}`)
    this.lacked = true
    disk.fault = (called) => (called === operation && passing-- <= 0 ? 'EIO' : undefined)
    this.opened.world.run(this.random.below(100) ** 3)
    const closes = this.random.chance(30)
    if (closes) {
      let answered = false
      this.opened.directory.close(() => (answered = true))
      this.opened.world.run(20_000_000)
      assert.ok(answered, 'a directory with a broken disk can be closed')
    }
    this.crash(closes)
  }

  /** Simulates a power loss or a process crash at random, and returns true for a power loss. */
  private crashDisk(): boolean {
    const { disk } = this.opened.world
    const powerCut = this.random.chance(80)
    if (powerCut) disk.crash(this.random)
    else disk.killProcess(this.random)
    return powerCut
  }

  /**
   * Sometimes crashes the machine or the process during startup, possibly several times. Returns whether any crash was
   * a power loss.
   */
  private crashRecovering(): boolean {
    let powerCut = false
    while (this.random.chance(40)) {
      const world = this.nextWorld()
      directoryOf(world, this.options()).open(() => undefined)
      world.run(this.random.below(25_000))
      world.kill()
      powerCut = this.crashDisk() || powerCut
    }
    return powerCut
  }

  private nextWorld(disk = this.opened.world.disk): SimWorld {
    return new SimWorld(this.seed * 1000 + ++this.incarnation, disk)
  }

  /**
   * Reopens the log and checks its content. Half of the time, the check uses a copy of the disk. This leaves the real
   * log unread, to test operations that come before its first read.
   */
  private reopen(clean: boolean): void {
    const copy = this.random.chance(50) ? this.opened.world.disk.copy() : null
    const content = copy === null ? null : contentOf(this.openNext(this.nextWorld(copy), clean))
    this.opened = this.openNext(this.nextWorld(), clean)
    this.log = this.opened.found.logs[0] as PartitionLog
    this.reports = new Reports()
    this.lacked = false
    this.log.configure(this.config)
    this.log.attach(this.reports)
    this.model.recover(content ?? contentOf(this.opened))
    assert.equal(this.log.endOffset, this.model.durableOffset)
    assert.equal(this.log.durableEnd, this.log.endOffset)
    assert.ok(this.log.highWatermark <= this.log.endOffset, `${this.log.highWatermark} <= ${this.log.endOffset}`)
    this.model.highWatermark = Math.max(this.model.highWatermark, this.log.highWatermark)
    this.log.checkpointHighWatermark(this.model.highWatermark)
    this.epoch++
    if (content === null) this.checkSearches()
  }

  /** Simulates a resource shortage for a few seconds during the next startup. Returns a function that ends it. */
  private startShortageSoon({ disk, timers }: SimWorld): () => void {
    const [code, operations] = this.random.chance(50)
      ? (['EMFILE', /open|syncDir/] as const)
      : (['ENOSPC', /append|write/] as const)
    const begin = timers.after(this.random.below(20_000), () => {
      disk.fault = (operation) => (operations.test(operation) ? code : undefined)
    })
    const heal = (): void => {
      begin.cancel()
      disk.fault = () => undefined
    }
    timers.after(20_000 + this.random.below(3_000_000), heal)
    return heal
  }

  private openNext(world: SimWorld, clean: boolean): Opened {
    const heal = this.random.chance(20) ? this.startShortageSoon(world) : null
    const opened = openDirectory(world, this.options())
    heal?.()
    const { found } = opened
    assert.deepEqual([found.clean, found.damaged, found.logs.length], [clean, [], 1])
    assert.equal(found.logs[0]?.quarantined, null)
    return opened
  }

  /** Checks the leader epochs and the index-based searches against the log's batches. */
  private checkSearches(): void {
    const { log, opened, model } = this
    this.checkEpochs()
    for (let i = 0; i < 4; i++) this.readSome()
    const records = model.present
      .flatMap((batch) => readRecords(batch, 0))
      .filter(({ offset }) => offset >= log.logStart)
    const some = records[this.random.below(Math.max(1, records.length))]
    if (some === undefined) return
    for (const time of [some.timestamp, some.timestamp + 1]) {
      const hit = opened.world.awaitCall<TimestampHit | null>((done) => log.offsetForTimestamp(time, done))
      assert.equal(hit?.offset, records.find(({ timestamp }) => timestamp >= time)?.offset)
    }
  }

  private checkEpochs(): void {
    let last = -1
    for (const batch of this.model.present) {
      const epoch = leaderEpoch(batch, 0)
      if (last >= 0 && epoch !== last)
        assert.deepEqual(this.log.epochEnd(last), { epoch: last, endOffset: baseOffset(batch, 0) })
      last = epoch
    }
    if (last >= 0) assert.equal(this.log.epochEnd(last)?.epoch, last)
    if (last >= 0) assert.ok(this.log.lastEpoch >= last, `${this.log.lastEpoch} >= ${last}`)
  }
}

function contentOf({ world, found }: Opened): Content {
  const log = found.logs[0] as PartitionLog
  return { batches: readAll(world, log), logStart: log.logStart, endOffset: log.endOffset }
}

/** The weight, the name and the function of each operation. */
const OPERATIONS: readonly (readonly [number, string, (this: Scenario) => void])[] = [
  [50, 'append', Scenario.prototype.append],
  [15, 'pause', Scenario.prototype.pause],
  [3, 'wait', Scenario.prototype.wait],
  [1, 'idle', Scenario.prototype.idle],
  [6, 'advance the high watermark', Scenario.prototype.advanceWatermark],
  [4, 'truncate', Scenario.prototype.truncate],
  [2, 'new epoch', Scenario.prototype.newEpoch],
  [3, 'checkpoint', Scenario.prototype.checkpoint],
  [2, 'checkpoint of the journal', Scenario.prototype.checkpointJournal],
  [3, 'retention', Scenario.prototype.retain],
  [2, 'advance the log start', Scenario.prototype.advanceLogStart],
  [2, 'restart the log', Scenario.prototype.restart],
  [1, 'delete the log and create another one', Scenario.prototype.replace],
  [1, 'read', Scenario.prototype.readSome],
  [2, 'begin a read', Scenario.prototype.readLate],
  [1, 'fail to append', Scenario.prototype.failToAppend],
  [2, 'shortage', Scenario.prototype.lack],
  [4, 'end of the shortage', Scenario.prototype.heal],
  [1, 'clean stop', Scenario.prototype.stop],
  [3, 'crash', Scenario.prototype.crash],
  [1, 'error of the disk', Scenario.prototype.breakDisk],
]
const WEIGHTS = OPERATIONS.reduce((sum, [weight]) => sum + weight, 0)
