import { seedAfter } from '../run/seeds/seed-range.ts'
import type { RunReport } from '../run/report.ts'
import { type Mutant, staleError } from './mutant.ts'

/** The violation that a seed found. */
export interface Detection {
  readonly seed: number
  readonly invariant: string
}

/** The seeds to search. */
export interface SeedRange {
  readonly first: number
  readonly max: number
  /**
   * The seed that found the bug in the previous search. If it is in the seed range, it is tried before any other seed
   * is started.
   */
  readonly known?: number | undefined
}

/**
 * Hands out the seeds for one bug in order. After the first violation, running seeds finish but no more are started, so
 * the result does not depend on the number of processes.
 */
export class SeedSearch {
  readonly bug: Mutant
  realMs = 0
  over = false
  /** True while a process is checking whether the lowest failing seed also fails without the bug. */
  concluding = false
  /** The error thrown by the bug's patch if its code is out of date, or null. */
  broken: string | null = null
  private readonly known: number | null
  private readonly range: SeedRange
  private readonly given: number[] = []
  private readonly open = new Set<number>()
  private readonly caught = new Map<number, string>()

  constructor(bug: Mutant, range: SeedRange) {
    this.bug = bug
    this.range = range
    const { known = -1 } = range
    this.known = this.countTo(known) > 0 ? known : null
  }

  get seeds(): number {
    return this.given.length
  }

  get hasNext(): boolean {
    if (this.broken !== null || (this.known !== null && this.open.has(this.known))) return false
    return this.seeds < this.range.max && this.caught.size === 0 && !this.over && !this.concluding
  }

  /** Whether no seed is currently running. */
  get idle(): boolean {
    return this.open.size === 0
  }

  /** Returns the next seed, or null. */
  readonly take = (): number | null => {
    if (!this.hasNext) return null
    const seed = this.nextSeed()
    this.given.push(seed)
    this.open.add(seed)
    return seed
  }

  /** Records a seed's result. A run that hung or crashed does not count as finding the bug. */
  readonly ran = ({ seed, violation, trace, realMs }: RunReport): void => {
    this.open.delete(seed)
    this.realMs += realMs
    if (violation === null) return
    this.broken ??= staleError(this.bug, [violation.detail, ...trace.map(({ text }) => text)].join('\n'))
    if (this.broken !== null) this.caught.clear()
    else if (violation.invariant !== 'run-ended') this.caught.set(seed, violation.invariant)
  }

  /** The lowest seed that found a violation. */
  get lowest(): Detection | null {
    const seed = Math.min(...this.caught.keys())
    const invariant = this.caught.get(seed)
    return invariant === undefined ? null : { seed, invariant }
  }

  /** Discards a seed that also fails without the bug. */
  drop(seed: number): void {
    this.caught.delete(seed)
  }

  /** Returns the 1-based position of a seed in the range, or 0 if it is not in the range. */
  countTo(seed: number): number {
    for (let count = 1, next = this.range.first - 1; count <= this.range.max && next < seed; count++) {
      next = seedAfter(next, this.bug)
      if (next === seed) return count
    }
    return 0
  }

  private nextSeed(): number {
    if (this.known !== null && this.seeds === 0) return this.known
    const seed = seedAfter(this.given.findLast((earlier) => earlier !== this.known) ?? this.range.first - 1, this.bug)
    return seed === this.known ? seedAfter(seed, this.bug) : seed
  }
}
