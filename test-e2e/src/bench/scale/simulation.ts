// A virtual-time simulation that accounts for CPU use. The real CPU time of each callback is measured, and the
// simulated process stays busy for that long.
import { getHeapStatistics } from 'node:v8'
import type { Clock, Timer, Timers } from '@millrace/base'
import { EventQueue, type Queued } from '@millrace/sim-world'

/**
 * For this long after reading the CPU clock, CPU time is estimated from wall time. Reading the CPU clock every time
 * would cost more than most callbacks do.
 */
const INTERPOLATED_US = 100
/**
 * End-of-turn callbacks can schedule more such callbacks. As in a real node, one event loop turn runs at most this many
 * rounds of them.
 */
const ROUNDS_PER_TURN = 16
/**
 * If the heap shrinks by more than this, a full garbage collection must have run. The young generation is too small for
 * a minor collection to free that much.
 */
const FULL_COLLECTION_BYTES = 4 * 1024 * 1024
const HEAP_CHECK_MS = 1
/**
 * GC pauses shorter than this are simply charged to the running callback, because they are too short to cause a
 * failover. Longer pauses are divided among the simulated nodes.
 */
const LONG_COLLECTION_US = 500_000
const START_MS = Date.UTC(2026, 0, 1)

let readAtUs = Number.NEGATIVE_INFINITY
let readUs = 0

/** The CPU time of this thread. */
export function cpuUs(): number {
  const sinceUs = performance.now() * 1000 - readAtUs
  if (sinceUs < INTERPOLATED_US) return readUs + sinceUs
  // Force an update: Linux refreshes a thread's CPU time only on scheduler ticks or when the process's time is read.
  process.cpuUsage()
  const { user, system } = process.threadCpuUsage()
  readAtUs = performance.now() * 1000
  return (readUs = user + system)
}

let heapAtMs = Number.NEGATIVE_INFINITY
let heapBytes = 0

/**
 * Whether a full garbage collection has finished since the last call. Full collections take longer here than in a real
 * node, because all nodes share one heap.
 *
 * A `GCProfiler` per callback would give more detail, but stopped profilers slow down every collection until they are
 * freed.
 */
function hasCollected(): boolean {
  if (performance.now() - heapAtMs < HEAP_CHECK_MS) return false
  const beforeBytes = heapBytes
  heapBytes = getHeapStatistics().used_heap_size
  heapAtMs = performance.now()
  return heapBytes < beforeBytes - FULL_COLLECTION_BYTES
}

export interface Timing {
  /** The CPU time of a callback. */
  readonly us: number
  /** The callback's CPU time, or 0 if it included a full garbage collection. */
  readonly workUs: number
}

export function measure(run: () => void): Timing {
  hasCollected()
  const beforeUs = cpuUs()
  run()
  const us = Math.max(0, cpuUs() - beforeUs)
  return { us, workUs: hasCollected() ? 0 : us }
}

/**
 * Returns the duration of the slowest callback. `us` considers all callbacks, and `workUs` ignores callbacks during
 * which a full garbage collection ran.
 */
export function longestOf(callbacks: readonly Timing[]): Timing {
  return {
    us: Math.max(0, ...callbacks.map(({ us }) => us)),
    workUs: Math.max(0, ...callbacks.map(({ workUs }) => workUs)),
  }
}

interface Event extends Queued {
  readonly owner: Process | null
  run: (() => void) | null
}

export class Simulation {
  /** Whether callbacks consume virtual time. If false, a run is deterministic. */
  isCharging = false
  /** Called after a long garbage collection of the shared heap, which is not charged to the running callback. */
  collected: (us: number) => void = () => {}
  #collectionUs = 0
  #queue = new EventQueue<Event>()
  #order = 0
  #eventUs = 0
  /** The CPU clock at the start of the running callback. `charge` and `free` shift it to add or exclude time. */
  #beganUs: number | null = null
  #chargedUs = 0

  /** The current virtual time, which also advances during a callback. */
  get nowUs(): number {
    const moreUs = this.#beganUs === null ? 0 : cpuUs() - this.#beganUs - this.#chargedUs
    if (moreUs > LONG_COLLECTION_US && hasCollected()) {
      this.#collectionUs += moreUs
      this.charge(-moreUs)
    } else this.#chargedUs += Math.max(0, moreUs)
    return this.#eventUs + this.#chargedUs
  }

  at(atUs: number, run: () => void, owner: Process | null = null): Timer {
    const event: Event = { atUs, tie: 0, order: this.#order++, owner, run }
    this.#queue.push(event)
    return { cancel: () => void (event.run = null) }
  }

  step(): void {
    const event = this.#queue.pop()
    if (event === undefined) throw new Error('the simulation has no more events')
    this.#eventUs = Math.max(this.#eventUs, event.atUs)
    event.run?.()
    if (this.#collectionUs > 0) this.collected(this.#collectionUs)
    this.#collectionUs = 0
  }

  /** Runs a callback of a process, and returns how long it took. */
  timed(run: () => void): Timing {
    hasCollected()
    this.#beganUs = this.isCharging ? cpuUs() : null
    run()
    const us = this.nowUs - this.#eventUs
    this.#beganUs = null
    this.#chargedUs = 0
    return { us, workUs: hasCollected() ? 0 : us }
  }

  /** Makes the running callback take longer. */
  charge(us: number): void {
    if (this.#beganUs !== null) this.#beganUs -= us
  }

  /** Runs work of the harness, for which the running callback is not charged. */
  free<T>(work: () => T): T {
    const beforeUs = cpuUs()
    const result = work()
    this.charge(beforeUs - cpuUs())
    return result
  }

  forget(owner: Process): void {
    this.#queue.retain((event) => event.owner !== owner && event.run !== null)
  }
}

/** What a machine has used since the measurement began. */
export class Usage {
  cpuUs = 0
  longestUs = 0
  /** The duration of the longest callback without a full garbage collection. */
  longestWorkUs = 0
  /** Identifies the slowest callback by the first characters of its source code. */
  longest = ''
  sentBytes = 0

  reset(): void {
    Object.assign(this, new Usage())
  }
}

/**
 * A simulated single-threaded process with an event loop like Node's. Each turn runs timer and I/O callbacks first, and
 * then the end-of-turn callbacks.
 */
export class Process implements Timers, Clock {
  isAlive = true
  readonly #simulation: Simulation
  readonly #usage: Usage
  #input: (() => void)[] = []
  #turnEnd: (() => void)[] = []
  #batch: (() => void)[] = []
  #next = 0
  #rounds = 0
  #isScheduled = false
  #busyUntilUs = 0

  constructor(simulation: Simulation, usage: Usage) {
    this.#simulation = simulation
    this.#usage = usage
  }

  monotonicUs(): number {
    return Math.floor(this.#simulation.nowUs)
  }

  wallMs(): number {
    return START_MS + Math.floor(this.#simulation.nowUs / 1000)
  }

  after(delayUs: number, run: () => void): Timer {
    let isCancelled = false
    const unlessCancelled = Object.assign(() => void (isCancelled || run()), { source: run })
    const due = delayUs > 0 ? this.at(this.#simulation.nowUs + delayUs, unlessCancelled) : null
    if (due === null) this.post(unlessCancelled)
    return {
      cancel: () => {
        isCancelled = true
        due?.cancel()
      },
    }
  }

  endOfTurn(run: () => void): void {
    this.#turnEnd.push(run)
    this.#wake()
  }

  /** Schedules an input event at this time. */
  at(atUs: number, run: () => void): Timer {
    return this.#simulation.at(atUs, () => this.post(run), this)
  }

  /** Queues an input event for the next event loop turn. */
  post(run: () => void): void {
    if (!this.isAlive) return
    this.#input.push(run)
    this.#wake()
  }

  /** Pauses the process, as a garbage collection would. */
  pause(us: number): void {
    this.#busyUntilUs = Math.max(this.#busyUntilUs, this.#simulation.nowUs) + us
  }

  kill(): void {
    this.isAlive = false
    this.#input = []
    this.#turnEnd = []
    this.#batch = []
    this.#simulation.forget(this)
  }

  #wake(): void {
    if (this.#isScheduled || !this.isAlive) return
    this.#isScheduled = true
    this.#simulation.at(this.#busyUntilUs, this.#runNext, this)
  }

  readonly #runNext = (): void => {
    const startUs = this.#simulation.nowUs
    if (startUs >= this.#busyUntilUs) {
      if (this.#next === this.#batch.length) this.#takeBatch()
      const run = this.#batch[this.#next++] as () => void
      const took = this.#simulation.timed(run)
      this.#busyUntilUs = startUs + took.us
      this.#count(run, took)
    }
    this.#isScheduled = false
    if (this.#next < this.#batch.length || this.#input.length + this.#turnEnd.length > 0) this.#wake()
    else this.#batch.length = this.#next = 0
  }

  #takeBatch(): void {
    const endsTurn = this.#turnEnd.length > 0 && (this.#rounds < ROUNDS_PER_TURN || this.#input.length === 0)
    this.#rounds = endsTurn ? this.#rounds + 1 : 0
    this.#batch = (endsTurn ? this.#turnEnd : this.#input).splice(0)
    this.#next = 0
  }

  #count(run: (() => void) & { readonly source?: () => void }, { us, workUs }: Timing): void {
    const usage = this.#usage
    usage.cpuUs += us
    usage.longestUs = Math.max(usage.longestUs, us)
    if (workUs <= usage.longestWorkUs) return
    usage.longestWorkUs = workUs
    usage.longest = String(run.source ?? run)
      .replaceAll(/\s+/g, ' ')
      .slice(0, 100)
  }
}
