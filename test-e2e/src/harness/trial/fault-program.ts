import { cleanAtSignal, type Defaults, type Program, program } from '../program.ts'
import { progress } from '../report/benchmark.ts'
import { type Outcome, runScenario, type Scenario } from './scenario.ts'

const EXIT_CODES = { passed: 0, failed: 1, inconclusive: 3 }
const OPTIONS = `

  --seed N   repeats the random choices of a run, but not their timing
  --json     prints the outcome of each run as a line of JSON

Exits with 0 if every run passed, 1 if one failed, and 3 if one was inconclusive or could not be set up. Such runs keep their files.`

export interface FaultProgram<D extends Defaults> extends Program<D> {
  readonly seed: number
  readonly isJson: boolean
  /** Runs scenarios one after the other, prints their outcomes, and exits with the worst verdict. */
  finish(...scenarios: readonly Scenario[]): Promise<never>
}

const verdicts = new Set<Outcome['verdict']>()
const interruption = new AbortController()
let running: Promise<unknown> = Promise.resolve()

/** Parses the command line as `program` does, with --seed and --json added. */
export function faultProgram<const D extends Defaults>(
  usage: string,
  defaults: D,
  positional?: string,
): FaultProgram<D> {
  // An error outside the checks, such as a bad option or a missing tool, says nothing about the system under test.
  process.on('uncaughtException', (error) => {
    process.stderr.write(`${error.stack ?? String(error)}\nINCONCLUSIVE\n`)
    process.exit(EXIT_CODES[verdicts.has('failed') ? 'failed' : 'inconclusive'])
  })
  const all = { seed: String(Date.now() % 100_000), ...defaults, json: false } as const
  const parsed = program<Defaults>(usage + OPTIONS, all, positional)
  const seed = parsed.whole('seed', 0)
  const isJson = parsed.values['json'] === true
  const finish = async (...scenarios: readonly Scenario[]): Promise<never> => {
    for (const scenario of scenarios) {
      const outcome = await runInterruptibly(scenario, seed)
      verdicts.add(outcome.verdict)
      const text = isJson ? JSON.stringify(outcome) : formatOutcome(outcome)
      await new Promise((written) => process.stdout.write(`${text}\n`, written))
      if (!interruption.signal.aborted) continue
      verdicts.add('inconclusive')
      break
    }
    const worst = (['failed', 'inconclusive', 'passed'] as const).find((verdict) => verdicts.has(verdict))
    process.exit(EXIT_CODES[worst ?? 'inconclusive'])
  }
  return { ...(parsed as Program<D>), seed, isJson, finish }
}

/** Runs a scenario with progress messages. Ctrl-C ends its faults, and cleans up. */
export function runInterruptibly(scenario: Scenario, seed: number): Promise<Outcome> {
  const outcome = runScenario(scenario, { seed, say: progress, signal: interruption.signal })
  // The delay lets the caller print the outcome.
  running = Promise.allSettled([running, outcome]).then(() => new Promise((resolve) => setTimeout(resolve, 100)))
  return outcome
}

export function formatOutcome({ verdict, seed, figures, faults, violations, reasons }: Outcome): string {
  const width = Math.max(0, ...Object.keys(figures).map(({ length }) => length))
  const observed = faults.filter((fault) => typeof fault.observed === 'string').length
  return [
    ...Object.entries(figures).map(([name, value]) => `${name.padEnd(width)}  ${value}`),
    ...violations,
    ...reasons,
    `${verdict.toUpperCase()} with seed ${seed}; ${observed} of ${faults.length} faults were observed\n`,
  ].join('\n')
}

// kafkajs sets a negative timeout whenever it is not being throttled, and Node would warn of it.
process.removeAllListeners('warning')
process.on(
  'warning',
  ({ name, message }) => void (name === 'TimeoutNegativeWarning' || process.stderr.write(`${name}: ${message}\n`)),
)
cleanAtSignal(() => (interruption.abort(), running))
