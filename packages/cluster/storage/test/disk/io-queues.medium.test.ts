import { describe, expect, inject, it } from 'vitest'
import { IO_CLASSES, type IoClass, IoQueues, type IoRequest, MAX_THREADS } from '../../src/disk/io-queues.ts'
import { SimWorld } from '../sim-world.ts'

const MIB = 1 << 20
const SECOND = 1_000_000
const BULK: readonly IoClass[] = ['append', 'read', 'writeback', 'checkpoint', 'copy', 'compaction']

interface Request extends IoRequest {
  done(): void
}

/** A model disk behind the I/O queues. It serves requests in order, and receives a commit about every 10 ms. */
class ModelDisk {
  readonly queues = new IoQueues<Request>()
  readonly world: SimWorld
  speed = { bytesPerUs: 125, latencyUs: 1000 }
  #bytes = new Map<IoClass, number>()
  #commitsUs: number[] = []
  #freeUs = 0

  constructor(seed: number) {
    this.world = new SimWorld(seed)
    this.#commit()
    this.#adapt()
  }

  /** Starts a job that transfers chunks of this size without a pause. */
  work(ioClass: IoClass, chunkBytes: number): void {
    const bytes = this.queues.piece(ioClass, chunkBytes)
    this.#submit(ioClass, bytes, () => {
      this.#bytes.set(ioClass, (this.#bytes.get(ioClass) ?? 0) + bytes)
      this.work(ioClass, chunkBytes)
    })
  }

  /** Lets the window settle, then returns the p99 commit latency and each class's fraction of the bandwidth. */
  measure(): { p99Us: number; part: (ioClass: IoClass) => number } {
    this.world.run(SECOND)
    this.#bytes = new Map()
    this.#commitsUs = []
    this.world.run(2 * SECOND)
    const bytes = new Map(this.#bytes)
    const slowest = this.#commitsUs.sort((a, b) => b - a)
    return {
      p99Us: slowest[Math.floor(slowest.length / 100)] ?? Infinity,
      part: (ioClass) => (bytes.get(ioClass) ?? 0) / (2 * SECOND * this.speed.bytesPerUs),
    }
  }

  #commit(): void {
    const { nowUs, timers, random } = this.world
    this.#submit('commit', 4096, () => {
      this.#commitsUs.push(this.world.nowUs - nowUs)
      timers.after(random.below(10_000), () => this.#commit())
    })
  }

  #adapt(): void {
    this.world.timers.after(this.queues.adapt(this.world.nowUs), () => this.#adapt())
  }

  #submit(ioClass: IoClass, bytes: number, done: () => void): void {
    this.queues.add({ ioClass, bytes: () => bytes, done })
    this.#dispatch()
  }

  #dispatch(): void {
    const { world, queues, speed } = this
    for (const request of beginAll(queues, world.nowUs)) {
      this.#freeUs = Math.max(this.#freeUs, world.nowUs) + Math.max(request.bytes(), 42_000) / speed.bytesPerUs
      world.at(this.#freeUs + speed.latencyUs, () => {
        queues.end(request, world.nowUs)
        request.done()
        this.#dispatch()
      })
    }
  }
}

function beginAll<T extends IoRequest>(queues: IoQueues<T>, nowUs: number): T[] {
  const begun: T[] = []
  for (let request = queues.next(nowUs); request !== null; request = queues.next(nowUs)) begun.push(request)
  return begun
}

describe('the I/O queues', () => {
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  it.each(Array.from({ length: 20 * inject('depth') }, (_, at) => first + at))(
    'keep commits fast, the disk busy and all classes going while the bandwidth changes, seed %i',
    (seed) => {
      const disk = new ModelDisk(seed)
      const { random } = disk.world
      const latencyUs = [100, 1000, 5000][random.below(3)]!
      disk.speed.latencyUs = latencyUs
      disk.world.run(50_000)
      const classes = BULK.filter((_, at) => at === seed % BULK.length || random.chance(40))
      for (const ioClass of classes)
        for (let jobs = 2 + random.below(20); jobs > 0; jobs--) disk.work(ioClass, (4 + random.below(13)) * MIB)
      for (let phase = 0; phase < 3; phase++) {
        disk.speed = { bytesPerUs: [125, 500, 1000][random.below(3)]!, latencyUs }
        const { p99Us, part } = disk.measure()
        expect(p99Us).toBeLessThan(20_000 + 2 * latencyUs)
        expect(Math.min(...classes.map(part))).toBeGreaterThan(0.02)
        expect(classes.map(part).reduce((a, b) => a + b)).toBeGreaterThan(0.8)
      }
    },
  )

  it('forget the latency of a slow period, although the disk is never idle afterwards', () => {
    const disk = new ModelDisk(1)
    disk.speed.latencyUs = 30_000
    disk.world.run(5 * SECOND)
    for (let jobs = 0; jobs < 6; jobs++) disk.work('read', 4 * MIB)
    disk.world.run(10 * SECOND)
    disk.speed.latencyUs = 1000
    disk.world.run(15 * SECOND)
    expect(disk.measure().p99Us).toBeLessThan(12_000)
  })

  it('do not let a replay begin with a window that grew under other work', () => {
    const disk = new ModelDisk(1)
    disk.speed = { bytesPerUs: 3000, latencyUs: 100 }
    disk.work('append', 4 * MIB)
    disk.measure()
    expect(disk.queues.window.bytes).toBeGreaterThan(4 * MIB)
    expect([disk.queues.fit('read', 8 * MIB), disk.queues.fit('copy', 8 * MIB)]).toEqual([MIB / 2, MIB / 2])
  })

  it('give a class more of the disk as its debt grows', () => {
    const disk = new ModelDisk(1)
    for (const ioClass of ['read', 'read', 'compaction', 'compaction'] as const) disk.work(ioClass, 4 * MIB)
    expect(disk.measure().part('compaction')).toBeLessThan(0.3)
    disk.queues.setDebt('compaction', 7)
    expect(disk.measure().part('compaction')).toBeGreaterThan(0.5)
  })

  it('keep a larger window while no small append waits for the commits', () => {
    const windowBytes = (isUrgent: boolean): number => {
      const disk = new ModelDisk(1)
      disk.queues.expectCommit(isUrgent)
      for (let jobs = 0; jobs < 4; jobs++) disk.work('append', 4 * MIB)
      disk.measure()
      return disk.queues.window.bytes
    }
    expect(windowBytes(false)).toBeGreaterThan(2 * windowBytes(true))
    expect(windowBytes(false)).toBeLessThan(8 * MIB)
  })

  it('stop splitting calls on a fast disk', () => {
    const disk = new ModelDisk(1)
    disk.speed = { bytesPerUs: 3000, latencyUs: 100 }
    disk.work('read', 8 * MIB)
    disk.measure()
    expect(disk.queues.piece('read', 8 * MIB)).toBe(8 * MIB)
  })

  it('let each class begin a call while all others hang, and limit the threads', () => {
    const queues = new IoQueues()
    const counts = IO_CLASSES.map((ioClass) => {
      for (let at = 0; at < 50; at++) queues.add({ ioClass, bytes: () => 1 })
      return beginAll(queues, 0).length
    })
    expect([Math.min(...counts), counts.reduce((a, b) => a + b)]).toEqual([1, MAX_THREADS])
  })
})
