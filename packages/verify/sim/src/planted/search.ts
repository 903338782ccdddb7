import { runOneAfterAnother, SeedWorker } from '../run/seeds/jobs.ts'
import type { ScenarioName } from '../run/scenarios/scenarios.ts'
import type { Mutant } from './mutant.ts'
import { SeedSearch } from './seed-search.ts'

/** The result for one bug. */
export interface Finding {
  readonly bug: string
  /** The invariant that the bug violated in an otherwise passing run, or null if no seed found the bug. */
  readonly invariant: string | null
  /** The seed that found the bug, or -1 if none did. */
  readonly seed: number
  /** The scenario that the search was limited to, or null for random faults. */
  readonly scenario: ScenarioName | null
  /** The number of seeds tried, including the seed that found the bug. */
  readonly seeds: number
  readonly realMs: number
  /** The error thrown by the bug's patch if its code is out of date, or null. Such a bug does not count as found. */
  readonly broken: string | null
}

export interface SearchOptions {
  readonly bugs: readonly Mutant[]
  /** The seed to try first, by the name of the bug. */
  readonly knownSeeds: Readonly<Record<string, number>>
  readonly first: number
  readonly maxSeeds: number
  readonly jobs: number
  /** Called when the search for a bug ends, whether or not it was found. */
  readonly onFinding: (finding: Finding) => void
  /** Called regularly for a bug that needs many seeds. */
  readonly progress: (bug: string, seeds: number) => void
}

/** The number of seeds between calls of `progress`. */
const PROGRESS_SEEDS = 50

/**
 * Searches for every bug with the same sequence of seeds. Once all searches have started, idle processes join the
 * unfinished searches.
 */
export async function searchPlanted(options: SearchOptions): Promise<readonly Finding[]> {
  return new Search(options).run()
}

class Search {
  private readonly options: SearchOptions
  private readonly searches: readonly SeedSearch[]
  private readonly findings: Finding[] = []
  /** Caches whether each seed and scenario passes without a planted bug. */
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

  /** Picks a bug that no process is searching for yet, or else the bug with the most seeds tried. */
  private pick(): SeedSearch | null {
    const open = this.searches.filter(({ hasNext }) => hasNext)
    const fresh = open.find(({ seeds }) => seeds === 0)
    return fresh ?? open.toSorted((a, b) => b.seeds - a.seeds)[0] ?? null
  }

  private async runSearch(search: SeedSearch): Promise<void> {
    const { name, edits, scenario } = search.bug
    const next = (): number | null => {
      const seed = search.take()
      if (seed !== null && search.seeds > 1 && search.seeds % PROGRESS_SEEDS === 1)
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
