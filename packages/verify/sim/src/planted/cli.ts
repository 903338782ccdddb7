// `npm run sim:planted`: tests the simulator. It must find every planted bug.
import { readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import type { PlantedBug } from './bug.ts'
import { BUG_GROUPS, PLANTED_BUGS } from './bugs.ts'
import { createMutants, type Mutant } from './mutant.ts'
import { type Finding, searchPlanted } from './search.ts'

/**
 * The median number of seeds needed to find a bug must not exceed this. A higher median means that the random plans
 * trigger bugs too rarely.
 */
const MEDIAN_SEEDS = 50
/** The seed that last found each bug. */
const SEEDS_FILE = new URL('seeds.json', import.meta.url)

const USAGE = `Plants one bug after the other into the product, by patching its source when it is loaded, and prints which seed and invariant found it.

  npm run sim:planted                     all bugs; each runs with its seed in seeds.json, then with 1 to 1000
  npm run sim:planted -- --only leader    only bugs with this text in their names
  npm run sim:planted -- --list           checks that the bugs apply, and prints their names

  --group G   only the bugs of one group: ${[...BUG_GROUPS.keys()].join(', ')}
  --first N   the first seed (default: 1)
  --seeds N   the maximum number of seeds for each bug (default: 1000)
  --jobs N    number of processes (default: 2)
  --shard N/M only the Nth of M equal parts of the bugs
  --write     records the seeds that found the bugs in seeds.json
  --bail      stops at the first bug that is not found
  --json      prints one line of JSON for each bug, and one for the summary
`

const { values } = parseArgs({
  options: {
    first: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1000' },
    jobs: { type: 'string', default: '2' },
    only: { type: 'string', default: '' },
    group: { type: 'string' },
    shard: { type: 'string', default: '1/1' },
    write: { type: 'boolean', default: false },
    bail: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

process.exitCode = (await main()) ? 0 : 1

async function main(): Promise<boolean> {
  if (values.help) {
    process.stdout.write(USAGE)
    return true
  }
  const bugs = createMutants(selectShard(findGroup(values.group).filter(({ name }) => name.includes(values.only))))
  if (values.list) {
    process.stdout.write(bugs.map(({ name }) => `${name}\n`).join(''))
    return true
  }
  return search(bugs)
}

function findGroup(name: string | undefined): readonly PlantedBug[] {
  const bugs = name === undefined ? PLANTED_BUGS : BUG_GROUPS.get(name)
  if (bugs === undefined) throw new Error(`--group must be one of ${[...BUG_GROUPS.keys()].join(', ')}, not "${name}"`)
  return bugs
}

function selectShard(bugs: readonly PlantedBug[]): readonly PlantedBug[] {
  const [shard = 0, shards = 0] = values.shard.split('/').map(Number)
  if (!(shard >= 1 && shard <= shards)) throw new Error(`--shard must be like 1/2, not "${values.shard}"`)
  return bugs.filter((_, at) => at % shards === shard - 1)
}

async function search(bugs: readonly Mutant[]): Promise<boolean> {
  const width = Math.max(...bugs.map(({ name }) => name.length))
  const started = Date.now()
  const findings = await searchPlanted({
    bugs,
    knownSeeds: readSeeds(),
    first: Number(values.first),
    maxSeeds: Number(values.seeds),
    jobs: Number(values.jobs),
    onFinding: (finding) => {
      say(finding, row(finding, width))
      if (values.write && finding.invariant !== null) recordSeed(finding)
      if (values.bail && finding.invariant === null) process.exit(1)
    },
    progress: (bug, seeds) => values.json || process.stdout.write(`${bug.padEnd(width)}  ... ${seeds} seeds\n`),
  })
  const summary = summarize(findings, Date.now() - started)
  say(summary, `\n${summary.found} of ${summary.planted} found, ${seedsText(summary)}; ${minutesText(summary)}`)
  return summary.found === summary.planted && summary.median <= MEDIAN_SEEDS
}

function readSeeds(): Record<string, number> {
  return JSON.parse(readFileSync(SEEDS_FILE, 'utf8')) as Record<string, number>
}

function recordSeed({ bug, seed }: Finding): void {
  const names = PLANTED_BUGS.map(({ name }) => name)
  writeFileSync(SEEDS_FILE, `${JSON.stringify({ ...readSeeds(), [bug]: seed }, names, 2)}\n`)
}

/** Prints the object with --json, otherwise the line. */
function say(object: object, line: string): void {
  process.stdout.write(values.json ? `${JSON.stringify(object)}\n` : `${line}\n`)
}

function row({ bug, invariant, scenario, seeds, seed, realMs, broken }: Finding, width: number): string {
  if (broken !== null) return `${bug.padEnd(width)}  BROKEN, update its replacement: ${broken}`
  const seconds = `${(realMs / 1000).toFixed(1)} s`.padStart(8)
  if (invariant === null) return `${bug.padEnd(width)}  NOT FOUND in ${seeds} seeds ${seconds}`
  const where = scenario === null ? `seed ${seed}` : `seed ${seed} of ${scenario}`
  return `${bug.padEnd(width)}  ${invariant.padEnd(24)} ${String(seeds).padStart(4)} seeds  ${where} ${seconds}`
}

interface Summary {
  readonly planted: number
  readonly found: number
  /** The median number of seeds that were needed to find a bug. */
  readonly median: number
  readonly most: number
  readonly tookMs: number
}

function summarize(findings: readonly Finding[], tookMs: number): Summary {
  const found = findings.filter(({ invariant }) => invariant !== null)
  const seeds = found.map((finding) => finding.seeds).sort((a, b) => a - b)
  const median = seeds[Math.floor((seeds.length - 1) / 2)] ?? 0
  return { planted: findings.length, found: found.length, median, most: seeds.at(-1) ?? 0, tookMs }
}

function seedsText({ median, most }: Summary): string {
  return `median ${median} seeds, most ${most}`
}

function minutesText({ tookMs }: Summary): string {
  return `${(tookMs / 60_000).toFixed(1)} minutes`
}
