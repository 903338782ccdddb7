// Decides which windows count.
import { WARM_SHARE } from '../../harness/cluster/proc.ts'
import { type Load, LOADS, SEGMENT_BYTES } from './loads.ts'
import type { MeasuredCluster, Window } from './measured-cluster.ts'

const COMPILER_PRIORITY = 10
const GROWTH = 1.2
const RETENTION_CYCLES = 3
/** The rate of lone sends rises for about this many operations. */
const V8_OPERATIONS = 30_000
const MAX_V8_SECONDS = 60

export class StillColdError extends Error {}

type Cluster = Pick<MeasuredCluster, 'name' | 'window' | 'favorCompilers' | 'sync'>

interface WindowOptions {
  readonly rate?: number
  readonly seconds?: number
  /** Whether a window counts although it is cold. */
  readonly isGood?: (window: Window) => boolean
}

/** The turns of the clusters under one load. */
export class Turns {
  readonly #load: Load
  readonly #seconds: number
  /** The time that is left for warm-ups, or null if cold windows count too. */
  #warmUpSeconds: number | null
  /** The step of the ramp that each cluster sustained in its previous round. */
  readonly #steps = new Map<Cluster, number>()

  constructor(load: Load, seconds: number, warmUpSeconds: number | null) {
    this.#load = load
    this.#seconds = seconds
    this.#warmUpSeconds = warmUpSeconds
  }

  /**
   * Warms up a cluster of Millrace. V8's compilers share their threads with the garbage collector, so their CPU time
   * cannot be read. They optimize a function after a number of calls, so the warm-up counts operations instead.
   */
  async warmUpV8(cluster: Cluster): Promise<void> {
    let [operations, seconds] = [0, 0]
    const limit = this.#warmUpSeconds === null ? 0 : MAX_V8_SECONDS
    while (seconds < 2 * this.#seconds || (operations < V8_OPERATIONS && seconds < limit)) {
      operations += (await cluster.window(this.#load, this.#seconds)).done
      seconds += this.#seconds
    }
  }

  /** Returns the next window that is warm or good enough. The window that ends a warm-up does not count. */
  async warmWindow(
    cluster: Cluster,
    { rate = this.#load.rate, seconds = this.#seconds, isGood }: WindowOptions = {},
  ): Promise<Window> {
    const play = (length = this.#seconds): Promise<Window> => cluster.window({ ...this.#load, rate }, length)
    for (;;) {
      let window = await play(seconds)
      if (this.#warmUpSeconds === null || isWarm(window) || isGood?.(window) === true) return window
      cluster.favorCompilers(COMPILER_PRIORITY)
      while (!isWarm(window) && (this.#warmUpSeconds -= window.seconds) > 0) window = await play()
      cluster.favorCompilers(0)
      if (!isWarm(window)) throw new StillColdError(`${cluster.name} is still compiling: raise --warm-up`)
    }
  }

  /**
   * Returns the highest rate with a p99 within the limit across several retention cycles, or 0 if the load's own rate
   * is too high. Short windows raise the rate until it fails twice, so that neither one stall nor a compiler ends the
   * search. Long windows then lower it until it holds. Later rounds use only long windows, from the previous result.
   */
  async highestRate(cluster: Cluster): Promise<number> {
    const { rate: first, partitions, recordBytes } = this.#load
    const records = (RETENTION_CYCLES * partitions * SEGMENT_BYTES) / recordBytes
    const rateAt = (step: number): number => Number((first * GROWTH ** step).toPrecision(2))
    const holds = async (step: number, seconds = this.#seconds): Promise<boolean> => {
      cluster.sync()
      return isTimely(await this.warmWindow(cluster, { rate: rateAt(step), seconds, isGood: isTimely }))
    }
    const lasts = (step: number): Promise<boolean> => holds(step, records / rateAt(step))
    const previous = this.#steps.get(cluster)
    let step = previous ?? 0
    if (previous === undefined) while ((await holds(step + 1)) || (await holds(step + 1))) step++
    else while (await lasts(step + 1)) step++
    if (step <= (previous ?? step)) while (step >= 0 && !(await lasts(step))) step--
    this.#steps.set(cluster, step)
    return step < 0 ? 0 : rateAt(step)
  }
}

function isWarm({ compilerShare }: Window): boolean {
  return compilerShare <= WARM_SHARE
}

function isTimely({ p99Ms }: Window): boolean {
  return p99Ms <= LOADS.ramp.limitMs
}
