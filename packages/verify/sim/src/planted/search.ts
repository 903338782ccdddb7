import { readFileSync } from 'node:fs'
import { runOneAfterAnother } from '../run/jobs.ts'
import type { ScenarioName } from '../run/scenarios.ts'
import type { PlantedBug } from './bug.ts'
import { PLANTED_BUGS } from './bugs.ts'
import { patched } from './patched.ts'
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
}

export interface SearchOptions {
  readonly bugs: readonly PlantedBug[]
  readonly first: number
  readonly mostSeeds: number
  readonly jobs: number
  /** Called for each bug when it was found, or not found by any seed. */
  readonly tell: (finding: Finding) => void
  /** Called regularly for a bug that needs many seeds. */
  readonly progress: (bug: string, seeds: number) => void
}

/** `progress` is called after each of these numbers of seeds. */
const WORD_SEEDS = 50

/** Returns the bugs with `only` in their names. Throws if a patch does not apply to the current source. */
export function applicableBugs(only: string, among = PLANTED_BUGS): readonly PlantedBug[] {
  const bugs = among.filter(({ name }) => name.includes(only))
  const problems = bugs.flatMap((bug) => problemsOf(bug))
  if (problems.length > 0) throw new Error(problems.join('\n'))
  return bugs
}

/** Returns the patched files of a bug, by path below `packages/`. */
export function patchedFiles({ patches }: PlantedBug): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  for (const { file } of patches) {
    const source = readFileSync(new URL(`../../../../${file}`, import.meta.url), 'utf8')
    files.set(
      file,
      patched(
        source,
        patches.filter((patch) => patch.file === file),
      ),
    )
  }
  return files
}

function problemsOf(bug: PlantedBug): string[] {
  try {
    patchedFiles(bug)
    return []
  } catch (error) {
    return [`${bug.name}: ${(error as Error).message}`]
  }
}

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
    const range = { first: options.first, most: options.mostSeeds }
    this.searches = options.bugs.map((bug) => new SeedSearch(bug, range))
  }

  async run(): Promise<readonly Finding[]> {
    await Promise.all(Array.from({ length: this.options.jobs }, () => this.work()))
    return this.findings
  }

  private async work(): Promise<void> {
    for (let search = this.pick(); search !== null; search = this.pick()) {
      await this.lookFor(search)
      if (search.idle && !search.over && !search.settling) await this.settle(search)
    }
  }

  /** A bug for which no process searches yet, otherwise the one with the most seeds. */
  private pick(): SeedSearch | null {
    const open = this.searches.filter(({ hasNext }) => hasNext)
    const fresh = open.find(({ seeds }) => seeds === 0)
    return fresh ?? open.toSorted((a, b) => b.seeds - a.seeds)[0] ?? null
  }

  private async lookFor(search: SeedSearch): Promise<void> {
    const { name, scenario } = search.bug
    const next = (): number | null => {
      const seed = search.take()
      if (seed !== null && search.seeds > 1 && search.seeds % WORD_SEEDS === 1)
        this.options.progress(name, search.seeds - 1)
      return seed
    }
    await runOneAfterAnother({ bug: name, scenario }, next, search.ran)
  }

  private async settle(search: SeedSearch): Promise<void> {
    const { lowest } = search
    search.settling = true
    if (lowest !== null && !(await this.isClean(lowest.seed, search.bug.scenario))) search.drop(lowest.seed)
    else if (lowest !== null) this.end(search, { ...lowest, seeds: search.countTo(lowest.seed) })
    search.settling = false
    if (search.over || search.hasNext) return
    if (search.lowest !== null) return this.settle(search)
    this.end(search, { invariant: null, seed: -1, seeds: search.seeds })
  }

  private end(search: SeedSearch, how: Pick<Finding, 'invariant' | 'seed' | 'seeds'>): void {
    search.over = true
    const { name, scenario = null } = search.bug
    const finding = { bug: name, scenario, ...how, realMs: search.realMs }
    this.findings.push(finding)
    this.options.tell(finding)
  }

  private isClean(seed: number, scenario?: ScenarioName): Promise<boolean> {
    const key = `${seed} ${scenario}`
    const known = this.clean.get(key) ?? passes(seed, scenario)
    this.clean.set(key, known)
    return known
  }
}

async function passes(seed: number, scenario?: ScenarioName): Promise<boolean> {
  const seeds = [seed]
  let violated = true
  await runOneAfterAnother(
    { scenario },
    () => seeds.pop() ?? null,
    (report) => void (violated = report.violation !== null),
  )
  return !violated
}
