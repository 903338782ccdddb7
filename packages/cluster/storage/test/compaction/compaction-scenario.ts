import assert from 'node:assert/strict'
import { type Done, LONG_MAX, overrideLimits } from '@millrace/base'
import { encodeMarker, splitBatches } from '@millrace/records'
import type { LogConfig, LogDirectoryOptions, PartitionLog, TimestampHit } from '../../src/index.ts'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import type { CrashDisk } from '../crash-disk.ts'
import { complaintsAbout } from '../index-check.ts'
import { createLog, directoryOf, type Opened, openDirectory, readAll, Reports } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'
import { COMPACTED, keyedBatch, UNLIMITED } from './compaction-fixture.ts'
import { History, writtenOf } from './compaction-model.ts'
import { checkBatch, type Read, readLikeClients } from './foreign-reader.ts'
import { type ProducerObserver, TransactionList } from './transaction-list.ts'

const CODECS = ['none', 'none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const PRODUCERS = 4

/**
 * The smallest, typical and largest value of each setting. Most runs use the typical values, so that plenty of
 * compaction happens.
 */
const EXTREMES: { readonly [Name in keyof LogConfig]?: readonly [LogConfig[Name], LogConfig[Name], LogConfig[Name]] } =
  {
    segmentMs: [1, LONG_MAX, LONG_MAX],
    indexIntervalBytes: [0, 256, 2 ** 31 - 1],
    segmentIndexBytes: [12, 10 * 1024 * 1024, 2 ** 31 - 1],
    retentionMs: [0, -1, LONG_MAX],
    retentionBytes: [0, 8000, LONG_MAX],
    fileDeleteDelayMs: [0, 1000, LONG_MAX],
    deleteRetentionMs: [0, 50, LONG_MAX],
    minCompactionLagMs: [0, 0, 1],
    maxCompactionLagMs: [1, LONG_MAX, LONG_MAX],
    minCleanableDirtyRatio: [0, 0, 0.9],
    cleanupPolicy: [['compact'], ['compact'], ['compact', 'delete']],
  }

function settingsOf(random: TestRandom): LogConfig {
  const drawn = Object.entries(EXTREMES).map(([name, values]) => [
    name,
    values[random.chance(60) ? 1 : random.below(3)],
  ])
  return { ...COMPACTED, segmentBytes: 1024, ...(Object.fromEntries(drawn) as Partial<LogConfig>) }
}

/** A world in which some batches cannot be decompressed, as happens to batches above 64 MiB. */
class NarrowWorld extends SimWorld {
  isNarrow = true

  constructor(seed: number, disk?: CrashDisk) {
    super(seed, disk)
    const { inflate } = this.compute
    // oxlint-disable-next-line max-params -- the signature of the interface.
    this.compute.inflate = (codec, bytes, limit, done) => {
      const isTooLarge = this.isNarrow && bytes.length % 32 === 0
      inflate(codec, bytes, isTooLarge ? 1 : limit, done)
    }
  }
}

/** Log events that also tell compaction which batch of each producer it must keep. */
class ObservedReports extends Reports {
  private readonly observer: ProducerObserver

  constructor(log: PartitionLog) {
    super()
    this.observer = log.observer as ProducerObserver
  }

  lastBatchOf(producerId: number): number | null {
    return this.observer.lastBatchOf(producerId)
  }
}

/**
 * Runs random appends, transactions, deletions, truncations, searches and crashes on a log while slow compactions are
 * in progress. A model records everything that was appended. A strict reader must find the model's latest value for
 * each key, and no deleted key.
 */
export class CompactionLife {
  readonly random: TestRandom
  /** Number of records that compaction has removed. */
  gone = 0
  log: PartitionLog
  private readonly seed: number
  private readonly config: LogConfig
  private readonly options: Partial<LogDirectoryOptions>
  private opened: Opened & { readonly world: NarrowWorld }
  private reports: ObservedReports
  private history = new History()
  /**
   * The log's history as it was before each recent truncation. A crash can restore such a history if the truncation has
   * not reached the disk.
   */
  private former: History[] = []
  private readonly rareKeys: string[] = []
  private durableOffset = 0
  private epoch = 0
  private incarnation = 0
  /** The number of timestamp searches still in progress. */
  private searches = 0

  constructor(
    seed: number,
    observe: () => ProducerObserver = () => new TransactionList(),
    options: Partial<LogDirectoryOptions> = {},
  ) {
    this.seed = seed
    this.random = new TestRandom(seed)
    this.config = settingsOf(this.random)
    this.options = {
      tailCacheBytes: [0, 8000][seed & 1] as number,
      delayedBytes: [0, 2000, 1 << 18][seed % 3] as number,
      journalFileBytes: 16 * 1024,
      observe,
      ...options,
    }
    this.opened = this.open()
    this.log = createLog(this.opened, this.config).log
    this.reports = this.attached()
  }

  get disk(): CrashDisk {
    return this.opened.world.disk
  }

  private readonly steps: readonly (readonly [weight: number, run: () => void])[] = [
    [30, () => this.append()],
    [8, () => this.end()],
    [20, () => this.opened.world.run(this.random.below(8000))],
    [12, () => this.opened.world.run(2_000_000)],
    [4, () => this.opened.world.run(61_000_000)],
    [12, () => this.commitAndCheckpoint()],
    [14, () => this.compact()],
    [3, () => this.truncate()],
    [3, () => this.log.advanceLogStart(Math.floor(this.log.highWatermark * (this.random.below(100) / 100)))],
    [4, () => void this.log.applyRetention(this.log.highWatermark, this.opened.world.clock.wallMs())],
    [5, () => this.search()],
    [2, () => this.check()],
    [1, () => this.stop()],
    [4, () => this.crash()],
  ]

  /** Runs `count` random steps, followed by a full check. */
  run(count: number): void {
    // For most seeds, force all decompression onto the worker thread path, because `NarrowWorld` can inject failures
    // only there.
    using _ = overrideLimits(this.seed % 4 === 0 ? {} : { backgroundInflateBytes: 0 })
    const total = this.steps.reduce((sum, [weight]) => sum + weight, 0)
    for (let i = 0; i < count; i++) {
      let drawn = this.random.below(total)
      const [, run] = this.steps.find(([weight]) => (drawn -= weight) < 0) as (typeof this.steps)[number]
      run()
      this.log.inspection.checkInvariants()
      if (this.reports.generation === this.log.generation)
        this.durableOffset = Math.max(this.durableOffset, this.reports.durableEnd)
      this.durableOffset = Math.min(this.durableOffset, this.log.endOffset)
    }
    this.check()
    this.stop()
    this.crash()
    this.check()
    this.compactAfterIdleCrash()
    this.check()
    this.checkFiles()
  }

  /**
   * Covers a case that random steps rarely hit: a log is idle, crashes, and has its end compacted before anything reads
   * it.
   */
  private compactAfterIdleCrash(): void {
    this.append()
    this.commitAndCheckpoint()
    this.opened.world.run(61_000_000)
    this.durableOffset = this.log.durableEnd
    this.crash()
    for (let round = 0; round < 3; round++) {
      this.append()
      this.end()
      this.commitAndCheckpoint()
    }
    this.opened.directory.compact(UNLIMITED)
    this.opened.world.run(20_000_000)
  }

  private add(batch: Uint8Array): void {
    this.log.append([batch], this.opened.world.clock.wallMs())
    this.history = this.history.with(writtenOf(batch))
  }

  private append(): void {
    const { random } = this
    const keys = 1 + random.below(12)
    for (let left = 1 + random.below(20); left > 0; left--) {
      const at = this.log.endOffset
      const records = Array.from({ length: 1 + random.below(4) }, (_, i) => {
        const value = random.chance(25) ? null : `${at + i}${'-'.repeat(random.below(80))}`
        const key = random.chance(20) ? this.rareKey(value) : `k${random.below(keys)}`
        return { key, value, timestamp: this.timestamp() }
      })
      const producer = random.below(PRODUCERS * 2)
      const own = { producer: { id: producer, epoch: 0, sequence: 0 }, transactional: producer % 2 === 0 }
      const codec = CODECS[random.below(CODECS.length)] ?? 'none'
      this.add(keyedBatch({ at, records, epoch: this.epoch, codec, ...(producer < PRODUCERS ? own : {}) }))
    }
  }

  /** Returns a key that is written once and deleted once, so that no later record can hide a compaction bug. */
  private rareKey(value: string | null): string {
    if (value === null) return this.rareKeys.splice(this.random.below(this.rareKeys.length + 1), 1)[0] ?? 'none'
    this.rareKeys.push(value)
    return value
  }

  private timestamp(): number {
    if (this.random.chance(98)) return this.opened.world.clock.wallMs() - 500 + this.random.below(1000)
    return [-1, 0, Number.MAX_SAFE_INTEGER - 1][this.random.below(3)] as number
  }

  /** Ends most open transactions, because compaction cannot get past an open one. */
  private end(): void {
    for (let producerId = 0; producerId < PRODUCERS; producerId += 2) {
      if (this.random.chance(20)) continue
      const marker = { producerId, producerEpoch: 0, coordinatorEpoch: 0, leaderEpoch: this.epoch }
      const type = this.random.chance(60) ? 'commit' : 'abort'
      this.add(encodeMarker({ ...marker, type, offset: this.log.endOffset, timestamp: this.timestamp() }))
    }
  }

  private commitAndCheckpoint(): void {
    this.opened.world.run(30_000)
    this.log.checkpointHighWatermark(Math.max(this.log.highWatermark, this.log.durableEnd))
    this.opened.directory.checkpoint(() => undefined)
    this.opened.world.run(30_000)
  }

  private compact(): void {
    const bytesPerSecond = this.random.chance(50) ? UNLIMITED.bytesPerSecond : 500 + this.random.below(20_000)
    this.opened.directory.compact({ ...UNLIMITED, bytesPerSecond })
  }

  /**
   * Truncates the log as a follower does, above the high watermark. A deeper truncation could need values that
   * compaction has removed.
   */
  private truncate(): void {
    const { log } = this
    const before = this.history
    log.truncate(log.highWatermark + this.random.below(log.endOffset - log.highWatermark + 1))
    this.history = before.below(log.endOffset)
    this.former.push(before)
    this.epoch++
  }

  private search(): void {
    const { log } = this
    const answered = (): void => void this.searches--
    this.searches++
    if (this.random.chance(30)) log.maxTimestamp(answered)
    else log.offsetForTimestamp(this.timestamp(), answered)
  }

  private stop(): void {
    this.opened.world.awaitCall<void>((done) => this.opened.directory.close(done))
    const { disk } = this.opened.world
    assert.deepEqual(complaintsAbout(disk, '/data/topic-0'), [])
    // Check the files directly, because a read would repair malformed batches and hide the bug.
    for (const path of disk.paths().filter((name) => name.endsWith('.log')))
      splitBatches(disk.file(path).content).forEach(checkBatch)
    const end = this.log.endOffset
    this.former = []
    this.reopen()
    this.durableOffset = end
    assert.ok(this.opened.found.clean)
    assert.equal(this.log.endOffset, end)
  }

  private crash(): void {
    const { disk } = this.opened.world
    const how = this.random.below(3)
    const lose = (): void => {
      if (how === 0) disk.loseUnsynced()
      else if (how === 1) disk.crash(this.random)
      else disk.killProcess(this.random)
    }
    this.opened.world.kill()
    lose()
    for (let starts = this.random.below(3); starts > 0; starts--) {
      const world = new NarrowWorld(this.seed * 1000 + ++this.incarnation, disk)
      directoryOf(world, this.options).open(() => undefined)
      world.run(this.random.below(20_000))
      world.kill()
      lose()
    }
    this.reopen()
    assert.ok(this.log.endOffset >= this.durableOffset, `${this.log.endOffset} >= ${this.durableOffset}`)
    this.takeHistory()
    this.durableOffset = this.log.durableEnd
  }

  /**
   * Updates the model after a crash. The model keeps the durable records, which must have survived. Later records are
   * read from the log, because the crash may have undone truncations. They cannot have been compacted yet.
   *
   * If the log has no later records, it is left unread, to test compaction before a log's first read.
   */
  private takeHistory(): void {
    const { log, durableOffset } = this
    const histories = [this.history, ...this.former]
    this.former = []
    const kept = this.history.batches.filter(({ base }) => base < durableOffset)
    this.history = new History(kept)
    if (log.endOffset <= durableOffset) return
    const known = new Set(histories.flatMap(({ batches }) => batches.map((batch) => JSON.stringify(batch))))
    const last = kept.at(-1)?.end ?? durableOffset
    for (const batch of readAll(this.opened.world, log, 1500, Math.max(last, log.logStart)).map(writtenOf)) {
      assert.ok(known.has(JSON.stringify(batch)), `the batch at ${batch.base} was written`)
      this.history = this.history.with(batch)
    }
  }

  private open(disk?: CrashDisk): Opened & { readonly world: NarrowWorld } {
    const world = new NarrowWorld(this.seed * 1000 + ++this.incarnation, disk)
    return { ...openDirectory(world, this.options), world }
  }

  private reopen(): void {
    const { disk } = this.opened.world
    this.opened = this.open(disk)
    this.searches = 0
    this.log = this.opened.found.logs[0] as PartitionLog
    assert.deepEqual([this.opened.found.logs.length, this.log.quarantined, this.opened.found.damaged], [1, null, []])
    this.log.configure(this.config)
    this.reports = this.attached()
    this.epoch++
    const swaps = disk.paths().filter((path) => /cleaned$|swapping$/.test(path))
    assert.deepEqual(swaps, [])
  }

  private attached(): ObservedReports {
    const reports = new ObservedReports(this.log)
    this.log.attach(reports)
    return reports
  }

  private read(): Read {
    return readLikeClients(this.opened.world, this.log, 500 + this.random.below(3000))
  }

  /**
   * Checks reads and searches against the model. A concurrent compaction can cause a false mismatch by removing a
   * record and its tombstone mid-read, so the check is retried before it fails.
   */
  private check(): void {
    let problem: string | null = ''
    for (let attempt = 0; attempt < 3 && problem !== null; attempt++) {
      if (attempt > 0) this.opened.world.run(200_000_000)
      const { committed, all } = this.read()
      problem = this.problemOf(committed) ?? this.problemOfPurge(all) ?? this.problemOfSearch(all)
      if (attempt === 0) this.gone += this.history.records.length - committed.length
    }
    assert.equal(problem, null)
    assert.equal(this.log.quarantined, null)
    for (const [producer, last] of this.history.lastBatches())
      if (last >= this.log.logStart) assert.equal(this.reports.lastBatchOf(producer), last, `last batch of ${producer}`)
  }

  /**
   * Checks that each deleted key still has its last tombstone, unless that tombstone is below the log's `purgedEnd`.
   */
  private problemOfPurge(all: Read['all']): string | null {
    const { logStart, purgedEnd, highWatermark } = this.log
    const plain = this.history.batches.flatMap(({ kind, records }) => (kind === 'plain' ? records : []))
    const last = new Map(this.history.records.map(({ key, offset }) => [key, offset]))
    const from = Math.max(logStart, purgedEnd)
    const due = plain.filter(({ key, value, offset }) => value === null && last.get(key) === offset && offset >= from)
    const gone = due.find(({ offset }) => offset < highWatermark && !all.some((record) => record.offset === offset))
    return gone === undefined
      ? null
      : `the tombstone at ${gone.offset} is gone, but the log is purged below ${purgedEnd}`
  }

  private problemOfSearch(all: Read['all']): string | null {
    const { log } = this
    const newest = Math.max(-1, ...all.map(({ timestamp }) => timestamp))
    const found = this.awaitCall((done) => log.maxTimestamp(done))?.timestamp ?? -1
    if (found !== newest) return `the newest record has timestamp ${newest}, and the search found ${found}`
    const sought = Math.max(0, all[this.random.below(Math.max(1, all.length))]?.timestamp ?? 0)
    const first = all.find(({ timestamp }) => timestamp >= sought)?.offset
    const hit = this.awaitCall((done) => log.offsetForTimestamp(sought, done))?.offset
    return hit === first ? null : `the first record at ${sought} is ${first}, and the search found ${hit}`
  }

  /** Runs a search with decompression failures turned off, so that the result is exact. */
  private awaitCall(search: (done: Done<TimestampHit | null>) => void): TimestampHit | null {
    const { world } = this.opened
    world.isNarrow = false
    const hit = world.awaitCall<TimestampHit | null>(search)
    world.isNarrow = true
    return hit
  }

  /** Describes how the consumed records contradict the history, or returns null if they match. */
  private problemOf(committed: Read['committed']): string | null {
    const { history } = this
    const { logStart, observer } = this.log
    const known = new Map(history.records.map((record) => [record.offset, JSON.stringify(record)]))
    const strange = committed.find((record) => known.get(record.offset) !== JSON.stringify(record))
    if (strange !== undefined) return `${JSON.stringify(strange)} instead of ${known.get(strange.offset)}`
    const values = new Map<string, string>()
    for (const { key, value } of committed)
      if (value === null) values.delete(String(key))
      else values.set(String(key), value)
    const wanted = history.latest(logStart, (observer as ProducerObserver).firstOpenOffset)
    for (const key of new Set([...values.keys(), ...wanted.keys()]))
      if (values.get(key) !== wanted.get(key)) return `${key} is ${values.get(key)} instead of ${wanted.get(key)}`
    return null
  }

  /** Checks that deleting the log leaves no file open. */
  private checkFiles(): void {
    const { world, directory } = this.opened
    world.run(10_000_000)
    assert.equal(this.searches, 0)
    directory.delete(this.log)
    world.run(10_000_000)
    assert.equal((this.log as SegmentedLog).deps.files.count, 0)
  }
}
