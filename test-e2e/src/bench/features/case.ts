import type { Settings, Site } from './site.ts'

/** One run of a case or of its peer. */
export interface Trial {
  readonly site: Site
  /** The number of items. */
  readonly n: number
  /**
   * Runs the work that is measured. The rest of a run prepares its input and checks its result. Work that is too short
   * to measure can run several `times`, of which the mean counts.
   */
  readonly timed: <T>(work: () => T | Promise<T>, times?: number) => Promise<T>
}

/** Resolves with the number of items that are found in the result, which must be `n`. */
export type Run = (trial: Trial) => Promise<number>

/** Another program that does the same work, or the least work that the task needs. */
export interface Peer {
  readonly name: string
  readonly run: Run
}

export interface Case {
  readonly name: string
  readonly via: 'library' | 'CLI' | 'HTTP'
  /** N. It should take about 50 ms of CPU time, and not much less than the fixed costs of a run. */
  readonly items: number
  readonly run: Run
  readonly peer: Peer
}

/** Cases that share a node. */
export interface Suite {
  readonly settings?: Settings
  readonly cases: readonly Case[]
}
