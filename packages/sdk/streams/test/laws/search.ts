// Checks the laws on random programs: `node search.ts --seconds 600`, or `--from 17 --seeds 1 --law restart`.
// The law of ordinary changes (`--law ordinary`) has these options too:
//   --without keys,kills   leaves out traits (see `changes/plan.ts`)
//   --patience 5           the seconds for which wrong results may stay the same
//   --jobs 3               how many seeds run at a time
//   --trace                prints each story as it happens, with the log of the workers
import { randomInt } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { CHANGE_LAW, checkChanges, clusterForLaw } from './changes/law.ts'
import { TRAITS } from './changes/plan.ts'
import { findViolation, LAWS } from './laws.ts'

const PROGRESS_INTERVAL_MS = 30_000

const { values: options } = parseArgs({
  options: {
    from: { type: 'string' },
    seed: { type: 'string', default: String(randomInt(1, 2 ** 31)) },
    seeds: { type: 'string' },
    seconds: { type: 'string' },
    law: { type: 'string', default: '' },
    without: { type: 'string' },
    patience: { type: 'string', default: '20' },
    jobs: { type: 'string', default: '2' },
    trace: { type: 'boolean', default: false },
  },
})
const from = Number(options.from ?? options.seed)
const seeds = Number(options.seeds ?? Infinity)
const deadline = performance.now() + 1000 * Number(options.seconds ?? (seeds === Infinity ? 60 : Infinity))
const names = [...Object.keys(LAWS), CHANGE_LAW]
const laws = names.filter((law) => new RegExp(options.law).test(law))
if (laws.length === 0) throw new Error(`No law matches ${options.law}. The laws are: ${names.join('; ')}.`)
const without = options.without?.split(',') ?? []
if (without.some((name) => !TRAITS.some((trait) => trait === name)))
  throw new Error(`--without takes ${TRAITS.join()}.`)

const counts = { programs: 0, lives: 0, violations: 0 }
const print = (text: string): void => void process.stdout.write(`${text}\n`)
const summary = (): string =>
  `${counts.programs} programs in memory and ${counts.lives} with changes from seed ${from}: ${counts.violations} violations`

function report(seed: number, law: string, violation: string): void {
  counts.violations++
  print(`seed ${seed}, ${law}: ${violation}`)
}

/** Checks the laws that need no cluster, for the given share of the remaining time. */
async function searchInMemory(share: number): Promise<void> {
  const chosen = laws.filter((law) => law !== CHANGE_LAW)
  const until = performance.now() + share * (deadline - performance.now())
  while (chosen.length > 0 && counts.programs < seeds && performance.now() < until) {
    const seed = from + counts.programs++
    for (const law of chosen) {
      const violation = await findViolation(law, seed).catch((error: Error) => `${error.stack}`)
      if (violation !== null) report(seed, law, violation)
    }
    await setImmediate()
  }
}

/** Runs several seeds at a time, because each spends much of its time waiting for commits and rebalances. */
async function searchChanges(): Promise<void> {
  await using cluster = await clusterForLaw()
  const trace = (line: string): void => print(`${(performance.now() / 1000).toFixed(2)} ${line}`)
  const settings = { without, patienceMs: 1000 * Number(options.patience), ...(options.trace && { trace }) }
  const search = async (): Promise<void> => {
    while (counts.lives < seeds && performance.now() < deadline) {
      const seed = from + counts.lives++
      const { story, violations } = await checkChanges(cluster, seed, settings)
      const repeat = `Repeat it with --law ordinary --from ${seed} --seeds 1 --trace${options.without ? ` --without ${options.without}` : ''}`
      const lines = ['', ...story, ...violations.map((violation) => `WRONG ${violation}`), repeat]
      if (violations.length > 0) report(seed, CHANGE_LAW, lines.join('\n  '))
    }
  }
  await Promise.all(Array.from({ length: options.trace ? 1 : Number(options.jobs) }, search))
}

setInterval(() => process.stderr.write(`Begun so far: ${summary()}\n`), PROGRESS_INTERVAL_MS).unref()
await searchInMemory(laws.includes(CHANGE_LAW) ? 1 / 3 : 1)
if (laws.includes(CHANGE_LAW)) await searchChanges()
print(summary())
process.exitCode = counts.violations === 0 ? 0 : 1
