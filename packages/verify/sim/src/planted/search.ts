import { runOneAfterAnother, SeedWorker } from '../run/seeds/jobs.ts'
import type { ScenarioName } from '../run/scenarios/scenarios.ts'
import type { Mutant } from './mutant.ts'
import { SeedSearch } from './seed-search.ts'

/** The result for one bug. */
export interface Finding {
  readonly bug: string
  /** The violated invariant, in a run that violates nothing without the bug; null if no seed found the bug. */
  readonly invariant: string | null
  /** The seed that found it; -1 if none did. */
  readonly seed: number
  /** The only scenario of the runs; null if any faults happened. */
  readonly scenario: ScenarioName | null
  /** The number of seeds, including the one that found it. */
  readonly seeds: number
  readonly realMs: number
  /** The error that a stale replacement threw. Such a bug does not count as found. */
  readonly broken: string | null
}

export interface SearchOptions {
  readonly bugs: readonly Mutant[]
  /** The seed to try first, by the name of the bug. */
  readonly knownSeeds: Readonly<Record<string, number>>
  readonly first: number
  readonly maxSeeds: number
  readonly jobs: number
  /** Called for each bug when it was found, or not found by any seed. */
  readonly onFinding: (finding: Finding) => void
  /** Called regularly for a bug that needs many seeds. */
  readonly progress: (bug: string, seeds: number) => void
}

/** `progress` is called after each of these numbers of seeds. */
const WORD_SEEDS = 50

/** Searches for all bugs with the same seeds, in order. When no new bug is left, processes help with the remaining ones. */
export async function searchPlanted(options: SearchOptions): Promise<readonly Finding[]> {
  return new Search(options).run()
}

class Search {
  private readonly options: SearchOptions
  private readonly searches: readonly SeedSearch[]
  private readonly findings: Finding[] = []
  /** Whether a seed of a scenario violates nothing without a bug. */
  private readonly clean = new Map<string, Promise<boolean>>()

  constructor(options: SearchOptions) {
    this.options = options
    const range = { first: options.first, max: options.maxSeeds }
    this.searches = options.bugs.map((bug) => new SeedSearch(bug, { ...range, known: options.knownSeeds[bug.name] }))
  }

  async run(): Promise<readonly Finding[]> {
    await Promise.all(Array.from({ length: this.options.jobs }, () => this.work()))
    return this.findings
  }

  private async work(): Promise<void> {
    // The runs without a bug share a process, whose code is loaded and optimized only once.
    using baseline = new SeedWorker()
    for (let search = this.pick(); search !== null; search = this.pick()) {
      await this.runSearch(search)
      if (search.idle && !search.over && !search.concluding) await this.conclude(search, baseline)
    }
  }

  /** A bug for which no process searches yet, otherwise the one with the most seeds. */
  private pick(): SeedSearch | null {
    const open = this.searches.filter(({ hasNext }) => hasNext)
    const fresh = open.find(({ seeds }) => seeds === 0)
    return fresh ?? open.toSorted((a, b) => b.seeds - a.seeds)[0] ?? null
  }

  private async runSearch(search: SeedSearch): Promise<void> {
    const { name, edits, scenario } = search.bug
    const next = (): number | null => {
      const seed = search.take()
      if (seed !== null && search.seeds > 1 && search.seeds % WORD_SEEDS === 1)
        this.options.progress(name, search.seeds - 1)
      return seed
    }
    await runOneAfterAnother({ bug: edits, scenario }, next, search.ran)
  }

  private async conclude(search: SeedSearch, baseline: SeedWorker): Promise<void> {
    const { lowest } = search
    search.concluding = true
    if (lowest !== null && !(await this.isClean(baseline, lowest.seed, search.bug.scenario))) search.drop(lowest.seed)
    else if (lowest !== null) this.end(search, { ...lowest, seeds: search.countTo(lowest.seed) })
    search.concluding = false
    if (search.over || search.hasNext) return
    if (search.lowest !== null) return this.conclude(search, baseline)
    this.end(search, { invariant: null, seed: -1, seeds: search.seeds })
  }

  private end(search: SeedSearch, how: Pick<Finding, 'invariant' | 'seed' | 'seeds'>): void {
    search.over = true
    const { name, scenario = null } = search.bug
    const finding = { bug: name, scenario, ...how, realMs: search.realMs, broken: search.broken }
    this.findings.push(finding)
    this.options.onFinding(finding)
  }

  private isClean(baseline: SeedWorker, seed: number, scenario?: ScenarioName): Promise<boolean> {
    const key = `${seed} ${scenario}`
    const known = this.clean.get(key) ?? baseline.run({ seed, scenario }).then(({ violation }) => violation === null)
    this.clean.set(key, known)
    return known
  }
}
