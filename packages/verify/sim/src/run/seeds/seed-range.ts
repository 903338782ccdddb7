import { randomInt } from 'node:crypto'
import { DeterminismCheck } from './determinism.ts'
import type { RunKind, WorkerPool } from './jobs.ts'
import { describePlan } from './single-seed.ts'
import { drawPlan } from '../plan/draw-plan.ts'
import { addReport, missedPaths, newSummary, printSummary, type RunReport, type Summary } from '../report.ts'

/** Which seeds to run, and for how long. */
export interface ManyOptions extends RunKind {
  /** The first seed; null for a random one, which is printed. */
  readonly first: number | null
  readonly count: number
  /** The time limit after which no more seeds are started, or null for no limit. */
  readonly seconds: number | null
  readonly json?: boolean
  /** Runs only the seeds whose plan description contains this text. */
  readonly with?: string | undefined
  /** Whether each rare code path must be taken in some seed. */
  readonly probes?: boolean
  /** The number of seeds that are run twice to check that their digests match. The default is 0. */
  readonly repeat?: number
}

/**
 * The maximum percentage of runs in which no write is acknowledged. Such runs test almost nothing, so they must stay
 * rare.
 */
const IDLE_PERCENT = 20

/** The search gives up after this many consecutive plans without the `--with` text. */
const MAX_SKIPPED = 2_000

/** The number of failures after which no more seeds are run. */
const MANY_FAILURES = 25

/** Runs seeds and prints the results. Returns true if no invariant was violated. */
export async function runMany(options: ManyOptions, pool: WorkerPool): Promise<boolean> {
  const summary = newSummary()
  const started = Date.now()
  const next = seedSequence(options)
  if (options.json !== true) process.stdout.write(`first seed ${next.first}, Node ${process.version}\n`)
  const repeat = (seed: number): string => repeatCommand(seed, options.scenario)
  const determinism = options.repeat === undefined ? null : new DeterminismCheck(options.repeat, options.scenario)
  const seeds = determinism?.withRepeated(next.seed) ?? next.seed
  const draw = (): number | null => (summary.failures.length < MANY_FAILURES ? seeds() : null)
  await pool.run(options, draw, (report) => {
    addReport(summary, report)
    const problem = determinism?.check(report) ?? null
    if (options.json === true) process.stdout.write(`${JSON.stringify({ ...report, trace: undefined })}\n`)
    else printProgress(report, summary, { started, repeat })
    if (problem !== null) process.stderr.write(`${problem}\n`)
  })
  const idle = summary.idle * 100 > summary.runs * IDLE_PERCENT && summary.runs >= 10
  if (options.json === true) process.stdout.write(`${JSON.stringify(plainSummary(summary))}\n`)
  else {
    const seconds = ((Date.now() - started) / 1000).toFixed(1)
    process.stdout.write(`\n${printSummary(summary)}\n${seconds} s in ${pool.size} processes\n`)
    for (const { seed, violation } of summary.failures)
      process.stdout.write(`FAILED ${repeat(seed)}   ${violation?.invariant}\n`)
    if (idle) process.stdout.write('In too many runs nothing was acknowledged, so the simulation tests too little.\n')
  }
  if (determinism !== null && options.json !== true) process.stdout.write(`${determinism.summary()}\n`)
  const missed = options.probes === true ? missedPaths(summary) : []
  if (missed.length > 0)
    process.stderr.write(`No seed took these rare code paths, so they are not tested: ${missed.join('; ')}\n`)
  return summary.failures.length === 0 && !idle && missed.length === 0 && determinism?.good !== false
}

/** Returns the first seed, and a function that gives one seed after the other. */
export function seedSequence(options: ManyOptions): { first: number; seed: () => number | null } {
  const { first, count, seconds } = options
  const from = first ?? randomInt(1, 2 ** 40)
  const until = seconds === null ? Infinity : Date.now() + seconds * 1000
  let given = 0
  let last = from - 1
  return { first: from, seed: () => (given++ < count && Date.now() < until ? (last = seedAfter(last, options)) : null) }
}

/** The next seed whose plan has the wanted text in its description. */
export function seedAfter(last: number, { with: text, scenario }: Pick<ManyOptions, 'with' | 'scenario'>): number {
  for (let seed = last + 1; seed <= last + MAX_SKIPPED; seed++)
    if (text === undefined || describePlan(drawPlan(seed, scenario)).includes(text)) return seed
  throw new Error(`none of ${MAX_SKIPPED} plans has "${text}"; --seed N shows how a plan is described`)
}

/** The command that replays a seed and prints its trace. */
function repeatCommand(seed: number, scenario?: string): string {
  return `npm run sim -- --seed ${seed}${scenario === undefined ? '' : ` --scenario ${scenario}`}`
}

function printProgress(
  report: RunReport,
  summary: Summary,
  { started, repeat }: { readonly started: number; readonly repeat: (seed: number) => string },
): void {
  const { seed, violation } = report
  if (violation !== null)
    process.stdout.write(
      `\nseed ${seed}: ${violation.invariant} at ${(violation.atUs / 1e6).toFixed(6)} s (event ${violation.event})\n  ${violation.detail}\n  ${repeat(seed)}\n`,
    )
  else if (summary.runs % 10 === 0) {
    const seconds = (Date.now() - started) / 1000
    process.stdout.write(
      `${summary.runs} seeds, ${summary.failures.length} failed, ${(summary.runs / seconds).toFixed(2)} seeds/s\n`,
    )
  }
}

function plainSummary(summary: Summary): object {
  return {
    ...summary,
    faults: Object.fromEntries(summary.faults),
    paths: Object.fromEntries(summary.paths),
    failures: summary.failures.map(({ seed, violation }) => ({ seed, violation })),
  }
}
