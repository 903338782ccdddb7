import type { DiskCall, DiskWatchdog, Done, File } from '@millrace/base'
import { describe, expect, inject, it, vi } from 'vitest'
import { diskViews } from '../../src/disk/disk-views.ts'
import { IoScheduler } from '../../src/disk/io-scheduler.ts'
import { SimWorld } from '../sim-world.ts'

const MIB = 1 << 20
const SECOND = 1_000_000
const PAGE = 16_384
const BYTES_PER_US = 125
const BUFFER = new Uint8Array(MIB)

/** A scheduler on a model of Linux: a page cache with readahead, above a disk that serves requests in order. */
class Machine {
  readonly world: SimWorld
  readonly device = { bytes: 0, requests: 0 }
  readaheadBytes = 2.5 * MIB
  /** How long a busy CPU delays the completion of each read. */
  cpuDelayUs = 0
  copiedBytes = 0
  readonly #io: IoScheduler
  readonly #commitsUs: number[] = []
  #freeUs = 0

  constructor(seed = 1) {
    this.world = new SimWorld(seed)
    const watchdog = { run: <T>(call: DiskCall<T>, done: Done<T>) => call.run(done, () => {}), checkResponsive() {} }
    this.#io = new IoScheduler(this.world, watchdog as unknown as DiskWatchdog)
    this.#commit()
    this.world.run(SECOND / 5)
  }

  get p99Us(): number {
    return this.#commitsUs.toSorted((a, b) => b - a)[Math.floor(this.#commitsUs.length / 100)]!
  }

  open(isCached: (at: number) => boolean = () => false): File {
    const readyUs = new Map<number, number>()
    let aheadBytes = this.readaheadBytes
    const load = (from: number, to: number): number => {
      const pages: number[] = []
      for (let at = from - (from % PAGE); at < to; at += PAGE) if (!isCached(at)) pages.push(at / PAGE)
      const missing = pages.filter((page) => !readyUs.has(page))
      const dueUs = missing.length === 0 ? 0 : this.#transfer(missing.length * PAGE)
      for (const page of missing) readyUs.set(page, dueUs)
      this.device.bytes += missing.length * PAGE
      this.device.requests += Math.sign(missing.length)
      return Math.max(this.world.nowUs, ...pages.map((page) => readyUs.get(page)!))
    }
    const file: Partial<File> = {
      size: 2 ** 40,
      disableReadahead: () => (aheadBytes = 0) === 0,
      deviceReadBytes: () => this.device.bytes,
      close: (done) => done(null),
      read: (at, { length }, done) => {
        this.copiedBytes += length
        this.world.at(load(at, at + length) + 50 + length / 4000 + this.cpuDelayUs, () => done(null, length))
        if (aheadBytes > 0) load(at, (Math.floor((at + length) / aheadBytes) + 2) * aheadBytes)
      },
    }
    this.world.disk.openBlocking = () => file as File
    return diskViews(this.world.disk, this.#io, { flushMode: 'fsync', failed() {} }).general.openBlocking('/', 'read')
  }

  /** Starts a consumer that reads all files at once, and pauses between such fetches. */
  consume(files: readonly File[], { bytes = MIB, pauseUs = 0 } = {}): { bytes: number } {
    const progress = { bytes: 0 }
    const fetch = (at: number): void => {
      let left = files.length
      for (const file of files)
        file.read(at, BUFFER.subarray(0, bytes), () => {
          progress.bytes += bytes
          if (--left === 0) this.world.timers.after(pauseUs, () => fetch(at + bytes))
        })
    }
    fetch(0)
    return progress
  }

  /** Returns how fast a count of bytes rises, as a multiple of the disk's rate. */
  rateOf(progress: { readonly bytes: number }, durationUs = SECOND): number {
    const before = progress.bytes
    this.world.run(durationUs)
    return (progress.bytes - before) / durationUs / BYTES_PER_US
  }

  #transfer(bytes: number): number {
    this.#freeUs = Math.max(this.#freeUs, this.world.nowUs) + Math.max(bytes, 42_000) / BYTES_PER_US
    return this.#freeUs + 1000
  }

  #commit(): void {
    const { world } = this
    const { nowUs } = world
    const run = (ended: Done<void>): void => void world.at(this.#transfer(4096), () => ended(null))
    const done = (): void => {
      this.#commitsUs.push(world.nowUs - nowUs)
      world.timers.after(world.random.below(15_000), () => this.#commit())
    }
    this.#io.run({ ioClass: 'commit', path: '/journal', bytes: () => 4096, run, done })
  }
}

describe('cold reads', () => {
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  it.each(Array.from({ length: 18 * inject('depth') }, (_, at) => first + at))(
    'keep commits fast and the disk busy with any partitions, readers, readahead and cached ranges, seed %i',
    (seed) => {
      const machine = new Machine(seed)
      const { random } = machine.world
      machine.readaheadBytes = random.chance(50) ? MIB / 8 : 2.5 * MIB
      const cachedBytes = random.below(3) * MIB
      const files = Array.from({ length: [1, 6, 48][seed % 3]! }, () =>
        machine.open((at) => at % (8 * MIB) < cachedBytes),
      )
      for (let readers = 1 + random.below(3); readers > 0; readers--)
        machine.consume(files, { bytes: MIB / 2 + random.below(MIB / 2), pauseUs: files.length * random.below(1000) })
      expect(machine.rateOf(machine.device, 4 * SECOND)).toBeGreaterThan(0.7)
      expect(machine.p99Us).toBeLessThan(20_000)
    },
  )

  it.each([1, 6, 48])('of %i partitions continue while the consumer processes a response', (length) => {
    const machine = new Machine()
    const files = Array.from({ length }, () => machine.open())
    const consumer = machine.consume(files, { pauseUs: length * 5000 })
    machine.world.run(2 * SECOND)
    expect(machine.rateOf(consumer, 4 * SECOND)).toBeGreaterThan(0.8)
    expect(machine.p99Us).toBeLessThan(12_000)
  })

  it('are merged if they are small and sequential', () => {
    const machine = new Machine()
    expect(machine.rateOf(machine.consume([machine.open()], { bytes: PAGE }))).toBeGreaterThan(0.4)
    expect(machine.device.bytes / machine.device.requests).toBeGreaterThan(8 * PAGE)
  })

  it('read nothing ahead if they are scattered', () => {
    const machine = new Machine()
    const file = machine.open()
    for (let at = 0; at < 20; at++) machine.world.awaitCall((done) => file.read(at * MIB, new Uint8Array(61), done))
    expect(machine.device.bytes).toBe(20 * PAGE)
  })

  it('keep their file open until the readahead has ended', () => {
    const machine = new Machine()
    const [file, closed] = [machine.open(), vi.fn()]
    for (const at of [0, MIB]) machine.world.awaitCall((done) => file.read(at, BUFFER, done))
    file.close(() => void closed(machine.device.bytes))
    machine.world.run(SECOND)
    expect(closed.mock.calls).toEqual([[3 * MIB]])
  })
})

describe('a cached backlog', () => {
  it('is copied only once while the CPU is busy', () => {
    const machine = new Machine()
    machine.cpuDelayUs = 3000
    const consumer = machine.consume([machine.open(() => true)])
    machine.world.run(SECOND)
    expect(machine.copiedBytes - consumer.bytes).toBeLessThanOrEqual(MIB)
  })

  it('is read at the speed of memory beside a replay, also after the CPU was busy', () => {
    const machine = new Machine()
    machine.consume(Array.from({ length: 6 }, () => machine.open()))
    const consumer = machine.consume([machine.open(() => true)])
    for (const cpuDelayUs of [10_000, 0]) {
      machine.cpuDelayUs = cpuDelayUs
      machine.world.run(SECOND / 2)
    }
    expect(machine.rateOf(consumer, SECOND / 10)).toBeGreaterThan(20)
  })
})
