// A `World` for tests, with virtual time, seeded randomness, and a disk that can lose unsynced data. Callbacks are
// never synchronous.
import type { Clock, Compute, Done, IoError, Random, Timer, World } from '@millrace/base'
import { inflateBlocking, MemoryLogger } from '@millrace/runtime'
import { compress } from '@millrace/records'
import { EventQueue, type Queued } from '@millrace/sim-world'
import { CrashDisk } from './crash-disk.ts'

/** xorshift128, seeded. */
export class TestRandom implements Random {
  private readonly state: Uint32Array

  constructor(seed: number) {
    this.state = Uint32Array.of(seed ^ 0x9e3779b9, seed * 7919 + 1, 362436069, 521288629)
    for (let i = 0; i < 20; i++) this.uint32()
  }

  uint32(): number {
    const state = this.state
    let t = state[3] ?? 0
    const s = state[0] ?? 0
    state[3] = state[2] ?? 0
    state[2] = state[1] ?? 0
    state[1] = s
    t ^= t << 11
    t ^= t >>> 8
    state[0] = t ^ s ^ (s >>> 19)
    return state[0] ?? 0
  }

  below(n: number): number {
    return this.uint32() % n
  }

  chance(percent: number): boolean {
    return this.below(100) < percent
  }

  fill(into: Uint8Array): void {
    for (let i = 0; i < into.length; i++) into[i] = this.below(256)
  }

  fork(label: string): TestRandom {
    let hash = this.uint32()
    for (const c of label) hash = (hash * 31 + c.charCodeAt(0)) | 0
    return new TestRandom(hash)
  }
}

interface Event extends Queued {
  readonly run: () => void
  cancelled: boolean
}

/** The world of one process. After `kill` none of its callbacks run. */
export class SimWorld implements World {
  readonly random: TestRandom
  readonly disk: CrashDisk
  readonly log = new MemoryLogger()
  readonly lines = this.log.lines
  nowUs = 0
  private readonly events = new EventQueue<Event>()
  private order = 0
  private killed = false

  constructor(seed: number, disk?: CrashDisk) {
    this.random = new TestRandom(seed)
    this.disk = disk ?? new CrashDisk()
    this.disk.attach(this)
  }

  readonly clock: Clock = {
    monotonicUs: () => this.nowUs,
    wallMs: () => 1_700_000_000_000 + Math.floor(this.nowUs / 1000),
  }

  readonly timers = {
    after: (delayUs: number, run: () => void): Timer => {
      const event = this.at(this.nowUs + delayUs, run)
      return { cancel: () => (event.cancelled = true) }
    },
    endOfTurn: (run: () => void): void => void this.at(this.nowUs, run),
  }

  readonly compute: Compute = {
    // oxlint-disable-next-line max-params -- the signature of the interface.
    inflate: (codec, bytes, limit, done) => void this.timers.after(5, () => inflateBlocking(codec, bytes, limit, done)),
    compress: (codec, bytes, done) => void this.timers.after(5, () => done(null, compress(codec, bytes))),
  }

  get peers(): never {
    throw new Error('no peers here')
  }
  get streams(): never {
    throw new Error('no streams here')
  }
  get raftStore(): never {
    throw new Error('no raft here')
  }
  fatal(code: string, cause: unknown): never {
    throw new Error(`fatal: ${code}`, { cause })
  }

  at(atUs: number, run: () => void): Event {
    const event = { atUs, tie: 0, order: this.order++, run, cancelled: false }
    this.events.push(event)
    return event
  }

  /** Runs one event. Returns false if there is none. */
  step(): boolean {
    const event = this.events.pop()
    if (event === undefined || this.killed) return false
    this.nowUs = Math.max(this.nowUs, event.atUs)
    if (!event.cancelled) event.run()
    return true
  }

  until(condition: () => boolean, what = 'the condition'): void {
    for (let steps = 0; !condition(); steps++)
      if (!this.step() || steps > 1_000_000) throw new Error(`${what} never came true`)
  }

  /** Advances virtual time by `us`, running all events that become due. */
  run(us: number): void {
    const end = this.nowUs + us
    while (!this.killed && (this.events.peek()?.atUs ?? Infinity) <= end) this.step()
    this.nowUs = Math.max(this.nowUs, end)
  }

  /** Runs events until the call completes. Returns its value, or throws its error. */
  awaitCall<T>(call: (done: Done<T>) => void): T {
    const answer: { error?: IoError | null; value?: T } = {}
    call((error, value) => {
      if ('error' in answer) throw new Error('answered twice')
      answer.error = error
      answer.value = value
    })
    this.until(() => 'error' in answer, 'the answer')
    if (answer.error) throw answer.error
    return answer.value as T
  }

  /** Kills the process. None of its callbacks run any more. */
  kill(): void {
    this.killed = true
    this.events.retain(() => false)
  }
}
