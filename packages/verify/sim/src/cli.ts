// `npm run sim`: runs many seeds, shows what happens in one of them, or finds the smallest plan that fails.
import { parseArgs } from 'node:util'
import { runCores, traceCores } from './cores/run-cores.ts'
import { checkGolden, writeGolden } from './run/seeds/golden.ts'
import { WorkerPool } from './run/seeds/jobs.ts'
import { runMany } from './run/seeds/seed-range.ts'
import { shrinkSeed, tracePlanFile, traceSeed } from './run/seeds/single-seed.ts'
import { SCENARIO_NAMES, type ScenarioName } from './run/scenarios/scenarios.ts'

const USAGE = `Runs simulated clusters of Millrace with random faults. A seed determines everything that happens in a run.

  npm run sim -- --seeds 1000             1,000 new random seeds, in two processes
  npm run sim -- --seeds 100 --first 1    the seeds 1 to 100
  npm run sim -- --seconds 120            new random seeds for two minutes
  npm run sim -- --seed 42                one seed, with a log of what happened
  npm run sim -- --seed 42 --shrink       finds the smallest plan that violates the same invariant, and writes it to a JSON file
  npm run sim -- --plan FILE              runs a plan that --shrink wrote, with a log of what happened
  npm run sim -- --cores                  only the Raft and replication state machines, for 20 seconds; --seeds, --seconds, --first and --seed as above
  npm run sim -- --golden                 checks that some seeds still give the digests in packages/verify/sim/golden.json

  --scenario NAME       nodes fail only in this way, repeatedly:
                        ${formatList(SCENARIO_NAMES)}
  --with TEXT           skips seeds whose plan lacks this text, such as "disk-hangs of the active controller" with lasting-fault
  --probes              fails if no seed takes one of the rare code paths; meant for --scenario mixed
  --jobs N              number of processes (default: 2)
  --json                prints one line of JSON for each seed, and one for the summary
  --repeat N            runs the first N seeds twice, and compares the digests
  --lines N             with --seed and --plan: length of the log (default: 60)
  --write               with --golden: writes the current digests to the file
`

const { values } = parseArgs({
  options: {
    seeds: { type: 'string' },
    first: { type: 'string' },
    seconds: { type: 'string' },
    seed: { type: 'string' },
    plan: { type: 'string' },
    scenario: { type: 'string' },
    with: { type: 'string' },
    jobs: { type: 'string', default: '2' },
    lines: { type: 'string', default: '60' },
    json: { type: 'boolean', default: false },
    probes: { type: 'boolean', default: false },
    shrink: { type: 'boolean', default: false },
    golden: { type: 'boolean', default: false },
    cores: { type: 'boolean', default: false },
    write: { type: 'boolean', default: false },
    repeat: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

// Exit with a failure if a reader such as `head` closes the pipe, because the run is incomplete.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error
  process.exit(1)
})

process.exitCode = (await main()) ? 0 : 1

async function main(): Promise<boolean> {
  const lines = number('lines', values.lines)
  const jobs = number('jobs', values.jobs)
  if (values.help) return say(USAGE)
  const scenario = parseScenario(values.scenario)
  if (values.golden) return values.write ? writeGolden() : checkGolden()
  if (values.plan !== undefined) return tracePlanFile(values.plan, lines)
  if (values.seed !== undefined) {
    const seed = number('seed', values.seed)
    if (values.cores) return traceCores(seed, lines)
    return values.shrink ? shrinkSeed(seed, scenario) : traceSeed(seed, lines, scenario)
  }
  const first = values.first === undefined ? null : number('first', values.first)
  const seconds = values.seconds === undefined ? null : number('seconds', values.seconds)
  if (values.cores) {
    const count = values.seeds === undefined ? Infinity : number('seeds', values.seeds)
    return runCores({ first, count, seconds: seconds ?? (count === Infinity ? 20 : null), json: values.json })
  }
  const count = values.seeds === undefined ? (seconds === null ? 100 : Infinity) : number('seeds', values.seeds)
  const repeat = values.repeat === undefined ? null : number('repeat', values.repeat)
  const { json, probes } = values
  const options = { first, count, seconds, scenario, json, probes, with: values.with }
  using pool = new WorkerPool(jobs)
  return await runMany(repeat === null ? options : { ...options, repeat }, pool)
}

function parseScenario(text: string | undefined): ScenarioName | undefined {
  const found = SCENARIO_NAMES.find((name) => name === text)
  if (text !== undefined && found === undefined) {
    process.stderr.write(`--scenario must be one of ${SCENARIO_NAMES.join(', ')}, not "${text}"\n`)
    process.exit(2)
  }
  return found
}

/** Formats names for the help text, six per line. */
function formatList(names: readonly string[]): string {
  return names.map((name, at) => (at > 0 && at % 6 === 0 ? `\n${' '.repeat(24)}` : '') + name).join(', ')
}

function number(name: string, text: string): number {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < 0) {
    process.stderr.write(`--${name} must be an integer, not "${text}"\n`)
    process.exit(2)
  }
  return value
}

function say(text: string): boolean {
  process.stdout.write(text)
  return true
}
