// Decides which windows count.
import { WARM_SHARE } from '../../harness/cluster/proc.ts'
import type { Load } from './loads.ts'
import type { MeasuredCluster, Window } from './measured-cluster.ts'

const COMPILER_PRIORITY = 10
const LIMIT_MS = 100
const GROWTH = 1.2
const MIN_RATE = 100

export class StillColdError extends Error {}

type Cluster = Pick<MeasuredCluster, 'name' | 'window' | 'favorCompilers'>

/** The turns of the clusters under one load. */
export class Turns {
  readonly #load: Load
  readonly #seconds: number
  /** The time that is left for warm-ups, or null if cold windows count too. */
  #warmUpSeconds: number | null

  constructor(load: Load, seconds: number, warmUpSeconds: number | null) {
    this.#load = load
    this.#seconds = seconds
    this.#warmUpSeconds = warmUpSeconds
  }

  /** Returns the next window that is warm or good enough. The window that ends a warm-up does not count. */
  async warmWindow(
    cluster: Cluster,
    rate: number = this.#load.rate,
    isGood?: (window: Window) => boolean,
  ): Promise<Window> {
    const play = (): Promise<Window> => cluster.window({ ...this.#load, rate }, this.#seconds)
    for (;;) {
      let window = await play()
      if (this.#warmUpSeconds === null || isWarm(window) || isGood?.(window) === true) return window
      cluster.favorCompilers(COMPILER_PRIORITY)
      while (!isWarm(window) && (this.#warmUpSeconds -= window.seconds) > 0) window = await play()
      cluster.favorCompilers(0)
      if (!isWarm(window)) throw new StillColdError(`${cluster.name} is still compiling: raise --warm-up`)
    }
  }

  /**
   * Returns the highest rate with a p99 within the limit. A rate fails only in two warm windows, so that neither one
   * stall nor a compiler ends the search. If the first rate fails, the search goes downward.
   */
  async highestRate(cluster: Cluster): Promise<number> {
    const rateAt = (step: number): number => Number((this.#load.rate * GROWTH ** step).toPrecision(2))
    const attempt = async (step: number): Promise<boolean> =>
      isTimely(await this.warmWindow(cluster, rateAt(step), isTimely))
    const holds = async (step: number): Promise<boolean> => (await attempt(step)) || attempt(step)
    let step = 0
    while (await holds(step)) step++
    if (step > 0) return rateAt(step - 1)
    while (rateAt(--step) >= MIN_RATE) if (await holds(step)) return rateAt(step)
    return 0
  }
}

function isWarm({ compilerShare }: Window): boolean {
  return compilerShare <= WARM_SHARE
}

function isTimely({ p99Ms }: Window): boolean {
  return p99Ms <= LIMIT_MS
}
