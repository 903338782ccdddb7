import { assert, type IoErrorCode, overrideLimits } from '@millrace/base'
import { expect, inject, it } from 'vitest'
import type { PartitionLog } from '../../src/index.ts'
import type { Journal } from '../../src/journal/journal.ts'
import { batchAt, type Opened, openDirectory, readAll, Reports, SMALL, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const PARTITIONS = 4
const SECOND_US = 1_000_000
const CONFIG = { ...SMALL, segmentBytes: 30_000 }
const HANGING_CALLS = [/^sync .*topic-0.*\.log$/, /^sync .*\.log$/, /^write .*journal/, /^syncDir /]
const ENDINGS = ['crash', 'shutdown', 'crash', 'failed sync', 'full disk'] as const

interface Writer {
  readonly log: PartitionLog
  /** The appended batches, indexed by offset because each has one record. */
  readonly written: Uint8Array[]
  /** The sizes of the batches that the log has not admitted yet. */
  readonly staged: number[]
}

/**
 * Simulates several logs that share a journal. As in a broker, a writer that hits backpressure waits for `caughtUp`
 * before it tries again.
 */
class ManyLogs {
  readonly writers: Writer[] = []
  readonly opened: Opened
  readonly #random: TestRandom
  #epoch = 0

  constructor(seed: number) {
    const world = new SimWorld(seed)
    const caughtUp = (): void => world.timers.endOfTurn(() => this.writers.forEach((writer) => this.#write(writer)))
    this.#random = new TestRandom(seed)
    this.opened = openDirectory(world, { journalFileBytes: 64 * 1024, caughtUp })
    for (let partition = 0; partition < PARTITIONS; partition++) this.#create(partition)
    world.run(10 * SECOND_US)
  }

  step(): void {
    const random = this.#random
    const { world, directory } = this.opened
    const { journal } = directory as unknown as { journal: Journal }
    const writer = this.writers[random.below(PARTITIONS)]!
    const { log, written, staged } = writer
    const dice = random.below(100)
    if (dice < 50) {
      if (staged.push(1 + random.below(random.chance(50) ? 100 : 5000)) === 1) this.#write(writer)
    } else if (dice < 57) {
      log.truncate(Math.max(log.logStart, log.endOffset - random.below(4)))
      written.length = log.endOffset
      this.#epoch++
    } else if (dice < 59) log.advanceLogStart(Math.max(log.logStart, log.durableEnd - random.below(10)))
    else if (dice < 60) {
      staged.length = 0
      directory.delete(log)
      world.disk.resume()
      this.#create(log.partition)
    } else if (dice < 63) {
      const calls = HANGING_CALLS[random.below(HANGING_CALLS.length)]!
      world.disk.hangs = (operation, path) => calls.test(`${operation} ${path}`)
    } else if (dice < 70) world.disk.resume()
    else if (dice < 73) journal.checkpoints.due()
    else world.run(random.below(60) ** 2)
  }

  /** Stops the writers, then terminates the log directory as specified by `ending`. Queued I/O is not drained first. */
  end(ending: (typeof ENDINGS)[number]): void {
    const { world, directory } = this.opened
    const fail = (calls: RegExp, code: IoErrorCode): void => {
      world.disk.fault = (operation) => (calls.test(operation) ? code : undefined)
      world.run(this.#random.below(1500) ** 2)
      world.disk.fault = () => undefined
    }
    for (const { staged } of this.writers) staged.length = 0
    world.timers.after(this.#random.below(5000), () => world.disk.resume())
    if (ending === 'shutdown') world.awaitCall<void>((done) => directory.close(done))
    else if (ending === 'failed sync') fail(/^sync$/, 'EIO')
    else if (ending === 'full disk') {
      fail(/^(append|write)$/, 'ENOSPC')
      world.run(3 * SECOND_US)
    }
    if (ending === 'shutdown' || ending === 'full disk')
      for (const { log } of this.writers) assert(log.durableEnd === log.endOffset, 'appends are not durable')
  }

  #create(partition: number): void {
    const { world, directory } = this.opened
    const request = { topic: 'topic', topicId: TOPIC_ID, partition, config: CONFIG, startOffset: 0 }
    const log = world.awaitCall<PartitionLog>((done) => directory.create({ ...request, events: new Reports() }, done))
    this.writers[partition] = { log, written: [], staged: [] }
  }

  #write({ log, written, staged }: Writer): void {
    for (; staged.length > 0; staged.shift()) {
      const batch = batchAt({ at: log.endOffset, bytes: staged[0]!, epoch: this.#epoch })
      if (log.admit(batch.length, batch.length) === 0) return
      log.append([batch], 0)
      written.push(batch)
    }
  }
}

const first = Number(process.env['MILLRACE_SEED'] ?? 1)

it.each(Array.from({ length: 40 * inject('depth') }, (_, at) => first + at))(
  'logs that take turns in the journal all make progress, and keep what is durable, seed %i',
  (seed) => {
    const random = new TestRandom(seed + 1)
    using _ = overrideLimits({
      ioWindowBytes: 4096,
      backgroundSteps: 1 + (seed % 4) ** 4,
      largeAppendBytes: 1 + random.below(4000),
      delayedBytesPerLog: 1 + random.below(4000),
      journalGroupEntries: 1 + random.below(10),
      journalBacklogBytes: 512 + random.below(40_000),
    })
    const logs = new ManyLogs(seed)
    const { world } = logs.opened
    for (let step = 0; step < 200; step++) logs.step()
    world.disk.resume()
    world.run(SECOND_US)
    for (const { log, staged } of logs.writers) expect([staged, log.durableEnd]).toEqual([[], log.endOffset])
    for (let left = random.below(200); left > 0; left--) logs.step()
    logs.end(ENDINGS[seed % ENDINGS.length]!)
    world.kill()
    if (seed % 3 === 0) world.disk.loseUnsynced()
    else if (seed % 3 === 1) world.disk.crash(random)
    else world.disk.killProcess(random)
    world.disk.hangs = () => false
    const after = openDirectory(new SimWorld(seed, world.disk))
    for (const { log, written } of logs.writers) {
      const { partition, logStart, durableEnd } = log
      const found = after.found.logs.find((candidate) => candidate.partition === partition)!
      expect(found.quarantined).toBeNull()
      const kept = readAll(after.world, found, 1 << 20, logStart).slice(0, durableEnd - logStart)
      expect(Buffer.concat(kept).equals(Buffer.concat(written.slice(logStart, durableEnd)))).toBe(true)
    }
  },
)
