import assert from 'node:assert/strict'
import {
  type DirEntry,
  type Done,
  IoError,
  type IoErrorCode,
  isResourceShortage,
  overrideLimits,
  type Removal,
  type Uuid,
} from '@millrace/base'
import type { LogDirectoryOptions, PartitionLog } from '../src/index.ts'
import type { Journal } from '../src/journal/journal.ts'
import { BatchList, listOf } from './batch-list.ts'
import { CrashDisk } from './crash-disk.ts'
import { batchAt, type Opened, openDirectory, readAll, Reports, SMALL, TOPIC_ID } from './log-fixture.ts'
import { LogModel } from './log-model.ts'
import { SimWorld, TestRandom } from './sim-world.ts'

const PARTITIONS = 6
const FREE_BYTES = 2 ** 40
const SECOND_US = 1_000_000
/** Removals take each byte for this many, so that a small segment is freed in several paced steps. */
const REMOVAL_SCALE = 4096

/** A simulated resource shortage: the error code, and the operations that fail with it. */
type Shortage = readonly [IoErrorCode, RegExp]

const DELAYS_TRUNCATIONS: Shortage = ['ENOSPC', /^(rename|truncate)$/]
const SHORTAGES: readonly Shortage[] = [
  ['EMFILE', /^(open|list|syncDir)$/],
  ['ENOSPC', /^(append|write|mkdir)$/],
  DELAYS_TRUNCATIONS,
]
const HANGING_CALLS = [/^sync .*topic-[0-2]/, /^sync .*topic-[3-5]/, /^write .*journal/, /^syncDir /, /^remove /]

/** A disk that frees deleted files in steps, as on Linux, and needs a file descriptor to list a directory. */
class GradualDisk extends CrashDisk {
  readonly removeGradually = (path: string, maxBytes: number, done: Done<Removal>): void =>
    this.later<void>(
      () => {
        const bytes = this.has(path) && path.includes('.log') ? this.file(path).size * REMOVAL_SCALE : 0
        this.remove(path, (error) => done(error, this.#freed(bytes, bytes > maxBytes ? 0 : bytes)))
      },
      () => undefined,
    )

  #freed(bytes: number, maxBytes: number): Removal {
    if (bytes <= maxBytes) return { freedBytes: bytes, next: null }
    return { freedBytes: maxBytes, next: (max, done) => this.later(done, () => this.#freed(bytes - maxBytes, max)) }
  }

  /** Removes a directory's files one by one, so that none of them can reappear in a later directory of its name. */
  override remove(path: string, done: Done<void>): void {
    const inside = this.paths().find((other) => other.startsWith(`${path}/`))
    if (inside === undefined) super.remove(path, done)
    else super.remove(inside, (error) => (error === null ? this.remove(path, done) : done(error)))
  }

  override list(path: string, done: Done<readonly DirEntry[]>): void {
    const code = this.fault('list', path)
    if (code === undefined) super.list(path, done)
    else
      this.later<void>(
        () => done(new IoError(code, path, 'injected into list'), []),
        () => undefined,
      )
  }
}

interface Assignment {
  readonly topicId: Uuid
  readonly startOffset: number
  /** Whether no deleted log of the partition had this topic ID. A crash may bring such a log back damaged. */
  isNew: boolean
}

interface Replica {
  readonly log: PartitionLog
  readonly reports: Reports
  readonly model: LogModel
}

/** A partition as a broker sees it. It has no replica while its log is being created. */
interface Slot {
  readonly partition: number
  assignment: Assignment | null
  replica: Replica | null
  isCreating: boolean
}

/** Sets limits under which a few logs are created in groups and checkpointed in slices, and some appends are large. */
export function fewAtOnceFor(seed: number): Disposable {
  return overrideLimits({
    parallelCreations: 1 + (seed % 2),
    backgroundSteps: 1 + (seed % 5) ** 3,
    ...(seed % 4 === 0 && { largeAppendBytes: 500 }),
  })
}

/**
 * Runs random operations on the logs of one directory. Like a broker, it waits for nothing: logs are deleted and
 * re-created, and the directory is closed or crashes, while creations, checkpoints and paced removals are in progress.
 */
export class DirectoryScenario {
  /** How often the directory has been opened. */
  lives = 0
  readonly #seed: number
  readonly #trace: string[]
  readonly #random: TestRandom
  readonly #disk = new GradualDisk()
  readonly #slots = Array.from({ length: PARTITIONS }, (_, partition): Slot => {
    return { partition, assignment: null, replica: null, isCreating: false }
  })
  #opened: Opened
  #epoch = 0
  #topics = 0
  /** Whether the directory is closing or broken, so that creations may fail for good. */
  #isEnding = false

  /** The weight, the name and the function of each operation. */
  readonly #operations: readonly (readonly [number, string, () => void])[] = [
    [30, 'append', () => this.#some().forEach((replica) => this.#append(replica))],
    [15, 'pause', () => this.#opened.world.run(this.#random.below(100) ** 2)],
    [5, 'wait', () => this.#opened.world.run(this.#random.below(2 * SECOND_US))],
    [6, 'commit', () => this.#some().forEach((replica) => this.#commit(replica))],
    [5, 'truncate', () => this.#some().forEach((replica) => this.#truncate(replica))],
    [5, 'advance log starts', () => this.#some().forEach((replica) => this.#advanceLogStart(replica))],
    [4, 'reassign', () => this.#reassign()],
    [3, 'checkpoint', () => this.#opened.directory.checkpoint(() => undefined)],
    [3, 'checkpoint of the journal', () => this.#journal?.checkpoints.due()],
    [2, 'shortage', () => this.#lack()],
    [1, 'the disk fills up', () => this.#fillDisk()],
    [1, 'reassign before a shortage', () => this.#reassignBeforeShortage()],
    [2, 'calls hang', () => this.#hang()],
    [3, 'crash after a troubled checkpoint', () => this.#crashAfterCheckpoint()],
    [1, 'settle', () => this.#settle()],
    [1, 'crash', () => this.#crash()],
    [1, 'clean stop', () => this.#stop()],
    [1, 'error of the disk', () => this.#breakDisk()],
  ]

  constructor(seed: number, trace: string[] = []) {
    this.#seed = seed
    this.#trace = trace
    this.#random = new TestRandom(seed)
    this.#opened = this.#open()
    this.#reassign()
  }

  /** Throws if a durable record is missing, work is never finished, or another invariant is violated. */
  run(steps: number): void {
    const operations = this.#operations.flatMap(([weight, ...rest]) => Array.from({ length: weight }, () => rest))
    for (let left = steps; left > 0; left--) {
      const [name, run] = operations[this.#random.below(operations.length)]!
      this.#trace.push(name)
      run()
      for (const { log, reports } of this.#replicas) {
        assert.equal(reports.error, null, 'a shortage took the directory offline')
        log.inspection.checkInvariants()
      }
      this.#notePromises()
    }
    this.#settle()
    this.#crash()
  }

  get #journal(): Journal | null {
    return Reflect.get(this.#opened.directory, 'journal') as Journal | null
  }

  get #replicas(): Replica[] {
    return this.#slots.flatMap(({ replica }) => replica ?? [])
  }

  #some(): Replica[] {
    return this.#replicas.filter(() => this.#random.chance(50))
  }

  #notePromises(): void {
    for (const { log, reports, model } of this.#replicas)
      if (reports.generation === log.generation) model.durable(reports.durableEnd)
  }

  #append({ log, model }: Replica): void {
    const batch = batchAt({ at: log.endOffset, bytes: 1 + this.#random.below(900), epoch: this.#epoch })
    if (isAccepted(() => log.append([batch], this.#opened.world.clock.wallMs()))) model.append(batch)
  }

  #commit({ log }: Replica): void {
    log.checkpointHighWatermark(this.#between(log.highWatermark, log.durableEnd))
  }

  #truncate(replica: Replica): void {
    const { log, model } = replica
    const offset = this.#between(Math.max(log.logStart, log.highWatermark), log.endOffset)
    this.#notePromises()
    if (isAccepted(() => log.truncate(offset))) model.truncate(offset)
    this.#epoch++
    if (this.#random.chance(60)) this.#append(replica)
  }

  #advanceLogStart({ log, model }: Replica): void {
    log.advanceLogStart(this.#between(log.logStart, log.highWatermark))
    model.logStart = log.logStart
  }

  #between(min: number, max: number): number {
    return min + this.#random.below(Math.max(0, max - min) + 1)
  }

  /** Deletes some logs, and gives their names to a re-created topic, to a replica that has moved back, or to nobody. */
  #reassign(): void {
    const percent = this.#random.chance(50) ? 100 : 30
    for (const slot of this.#slots) {
      if (slot.assignment !== null && !this.#random.chance(percent)) continue
      if (slot.replica !== null) this.#opened.directory.delete(slot.replica.log)
      const kept = this.#random.chance(50) ? slot.assignment?.topicId : undefined
      const topicId = kept ?? `t${String(++this.#topics).padStart(5, '0')}${TOPIC_ID.slice(6)}`
      const assignment = { topicId, startOffset: this.#random.below(2) * 50, isNew: kept === undefined }
      slot.replica = null
      slot.assignment = this.#random.chance(90) ? assignment : null
      if (!slot.isCreating) this.#create(slot)
    }
  }

  #reassignBeforeShortage(): void {
    this.#reassign()
    this.#lack()
    this.#opened.world.run(4 * SECOND_US)
    this.#settle()
  }

  /** Creates the assigned log. As in a broker, only one creation runs for each name. */
  #create(slot: Slot): void {
    const { world, directory } = this.#opened
    const { partition, assignment } = slot
    slot.isCreating = assignment !== null && !this.#isEnding
    if (assignment === null || this.#isEnding) return
    const { topicId, startOffset } = assignment
    const events = new Reports()
    directory.create({ topic: 'topic', topicId, partition, config: SMALL, startOffset, events }, (error, log) => {
      if (this.#isEnding) slot.isCreating = false
      else if (error !== null) {
        assert.ok(isResourceShortage(error), error)
        world.timers.after(SECOND_US, () => this.#create(slot))
      } else if (slot.assignment === assignment) {
        slot.isCreating = false
        slot.replica = { log, reports: events, model: new LogModel(startOffset) }
      } else {
        directory.delete(log)
        this.#create(slot)
      }
    })
  }

  /** Starts a resource shortage of a few seconds at most. */
  #lack([code, operations] = SHORTAGES[this.#random.below(SHORTAGES.length)]!): void {
    // Opening a new file truncates it, but a real `open` cannot fail after it has created the file.
    const isOpening = (operation: string, path: string): boolean =>
      operation === 'truncate' && this.#disk.has(path) && this.#disk.file(path).size === 0
    const fault = (operation: string, path: string): IoErrorCode | undefined =>
      operations.test(operation) && !isOpening(operation, path) ? code : undefined
    this.#trace.push(`  ${code} ${operations.source}`)
    this.#disk.fault = fault
    this.#opened.world.timers.after(this.#random.below(2000) ** 2, () => {
      if (this.#disk.fault === fault) this.#disk.fault = () => undefined
    })
  }

  #fillDisk(): void {
    this.#disk.free = 0
    this.#opened.world.run(this.#random.below(6 * SECOND_US))
    this.#opened.world.timers.after(this.#random.below(2 * SECOND_US), () => this.#heal())
  }

  /** Makes some calls hang for a few seconds at most. */
  #hang(): void {
    const calls = HANGING_CALLS[this.#random.below(HANGING_CALLS.length)]!
    this.#trace.push(`  ${calls.source}`)
    this.#disk.hangs = (operation, path) => calls.test(`${operation} ${path}`)
    this.#opened.world.timers.after(this.#random.below(4 * SECOND_US), () => this.#disk.resume())
  }

  #heal(): void {
    this.#disk.free = FREE_BYTES
    this.#disk.fault = () => undefined
    this.#disk.resume()
  }

  /**
   * Crashes as soon as the journal has dropped its entries, because the next sync would hide what the checkpoint has
   * missed. The checkpoint may begin with truncations that cannot reach their files yet.
   */
  #crashAfterCheckpoint(): void {
    const journal = this.#journal
    const { world } = this.#opened
    if (journal === null) return
    for (const replica of this.#replicas) this.#append(replica)
    this.#lack(this.#random.chance(70) ? DELAYS_TRUNCATIONS : undefined)
    for (const replica of this.#some()) this.#truncate(replica)
    this.#hang()
    world.awaitCall<void>((done) => journal.checkpoint(() => journal.addNoOp(done)))
    this.#crash()
  }

  /** Checks that all work ends by itself once the disk is healthy. */
  #settle(): void {
    this.#heal()
    this.#opened.world.run(90 * SECOND_US)
    for (const { partition, assignment, replica } of this.#slots)
      assert.equal(replica?.log.topicId, assignment?.topicId, `the log of partition ${partition} is not created`)
    for (const { log } of this.#replicas) assert.equal(log.durableEnd, log.endOffset, 'appends are not durable')
    const left = this.#disk.paths().filter((path) => /^\/data\/topic.*(\.deleted|-delete)$/.test(path))
    assert.deepEqual(left, [], 'deleted files still take space')
  }

  #stop(): void {
    const { world, directory } = this.#opened
    this.#heal()
    if (this.#random.chance(50)) this.#reassign()
    world.run(this.#random.below(100) ** 2)
    this.#isEnding = true
    world.awaitCall<void>((done) => directory.close(done))
    for (const { log, model } of this.#replicas) model.durable(log.endOffset)
    world.run(this.#random.below(100) ** 2)
    this.#crash()
  }

  /** Makes a call fail with EIO, often among creations. Each of them must still get an answer. */
  #breakDisk(): void {
    const failing = ['open', 'append', 'write', 'rename', 'mkdir', 'sync', 'syncDir'][this.#random.below(7)]!
    let passing = this.#random.below(8)
    this.#trace.push(`  EIO ${failing}, after ${passing}`)
    this.#heal()
    this.#reassign()
    this.#isEnding = true
    this.#disk.fault = (operation) => (operation === failing && passing-- <= 0 ? 'EIO' : undefined)
    this.#opened.world.run(10 * SECOND_US)
    assert.ok(!this.#slots.some(({ isCreating }) => isCreating), 'a creation gets no answer')
    this.#crash()
  }

  #crash(): void {
    this.#notePromises()
    this.#opened.world.kill()
    this.#heal()
    if (this.#random.chance(30)) this.#disk.loseUnsynced()
    else if (this.#random.chance(70)) this.#disk.crash(this.#random)
    else this.#disk.killProcess(this.#random)
    this.#opened = this.#open()
    this.#isEnding = false
    this.#epoch++
    const { logs } = this.#opened.found
    const found = this.#slots.map((slot) => logs.find(({ partition }) => partition === slot.partition))
    for (const slot of this.#slots) this.#recover(slot, found[slot.partition])
    for (const slot of this.#slots) if (slot.replica === null) this.#create(slot)
  }

  #recover(slot: Slot, log: PartitionLog | undefined): void {
    const { world, directory } = this.#opened
    const { partition, assignment, replica } = slot
    this.#trace.push(`  recover partition ${partition}`)
    log?.configure(SMALL)
    if (replica === null) {
      if (assignment?.isNew === true && log?.topicId === assignment.topicId)
        assert.deepEqual([log.quarantined, log.sizeBytes], [null, 0], 'an interrupted creation leaves a damaged log')
      if (log === undefined) return
      if (assignment !== null) assignment.isNew = false
      return directory.delete(log)
    }
    assert.ok(log !== undefined && log.topicId === replica.log.topicId, 'a log is gone')
    assert.equal(log.quarantined, null)
    assert.ok(log.highWatermark <= replica.log.highWatermark, 'a log has the high watermark of another')
    replica.model.recover({ batches: readAll(world, log), logStart: log.logStart, endOffset: log.endOffset })
    const observed = (log.observer as BatchList).entries.filter(({ end }) => end > log.logStart)
    assert.deepEqual(observed, listOf(replica.model.present))
    slot.replica = { log, reports: new Reports(), model: replica.model }
    log.attach(slot.replica.reports)
  }

  #open(): Opened {
    const options: Partial<LogDirectoryOptions> = {
      ...(this.#seed % 3 === 0 && { flushMode: 'pagecache', backgroundFlushMs: 100 }),
      observe: () => new BatchList(() => this.#random.chance(60)),
      journalFileBytes: [16, 4096][this.#random.below(2)]! * 1024,
      maxOpenFiles: [2, 1024, 1024][this.#random.below(3)]!,
    }
    return openDirectory(new SimWorld(this.#seed * 1000 + this.lives++, this.#disk), options)
  }
}

/** Attempts a change, which a resource shortage may reject. */
function isAccepted(change: () => void): boolean {
  try {
    change()
    return true
  } catch (error) {
    if (error instanceof IoError && isResourceShortage(error)) return false
    throw error
  }
}
