import { seedAfter } from '../run/many.ts'
import type { RunReport } from '../run/report.ts'
import type { PlantedBug } from './bug.ts'

/** The violation that a seed found. */
export interface Catch {
  readonly seed: number
  readonly invariant: string
}

/** Which seeds. */
export interface SeedRange {
  readonly first: number
  readonly most: number
}

/**
 * Gives the seeds for one bug to the processes, in order. After the first violation no more seeds are started, but those that run are completed. So the
 * result does not depend on the number of processes.
 */
export class SeedSearch {
  readonly bug: PlantedBug
  realMs = 0
  /** The search has ended. */
  over = false
  /** A process checks whether the lowest seed also fails without the bug. */
  settling = false
  private readonly range: SeedRange
  private readonly given: number[] = []
  private readonly open = new Set<number>()
  private readonly caught = new Map<number, string>()

  constructor(bug: PlantedBug, range: SeedRange) {
    this.bug = bug
    this.range = range
  }

  get seeds(): number {
    return this.given.length
  }

  get hasNext(): boolean {
    return this.seeds < this.range.most && this.caught.size === 0 && !this.over && !this.settling
  }

  /** Whether no seed runs. */
  get idle(): boolean {
    return this.open.size === 0
  }

  /** Returns the next seed, or null. */
  readonly take = (): number | null => {
    if (!this.hasNext) return null
    const seed = seedAfter(this.given.at(-1) ?? this.range.first - 1, this.bug)
    this.given.push(seed)
    this.open.add(seed)
    return seed
  }

  /** Takes the report of a seed. A run that hung or died does not count as a find. */
  readonly ran = ({ seed, violation, realMs }: RunReport): void => {
    this.open.delete(seed)
    this.realMs += realMs
    if (violation !== null && violation.invariant !== 'run-ended') this.caught.set(seed, violation.invariant)
  }

  /** The lowest seed that found a violation. */
  get lowest(): Catch | null {
    const seed = Math.min(...this.caught.keys())
    const invariant = this.caught.get(seed)
    return invariant === undefined ? null : { seed, invariant }
  }

  /** The seed fails without the bug, too, so it does not count. */
  drop(seed: number): void {
    this.caught.delete(seed)
  }

  /** The number of seeds up to this one. */
  countTo(seed: number): number {
    return this.given.indexOf(seed) + 1
  }
}
