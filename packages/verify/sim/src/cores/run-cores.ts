import { errorMessage } from '@millrace/base'
import { seedSequence } from '../run/seeds/seed-range.ts'
import { RaftSimulation } from './raft/raft-simulation.ts'
import { runGroup } from './replication/run.ts'

/** Which seeds to run, and for how long. */
export interface CoresOptions {
  /** The first seed; null for a random one, which is printed. */
  readonly first: number | null
  readonly count: number
  /** The time limit after which no more seeds are started, or null for no limit. */
  readonly seconds: number | null
  readonly json: boolean
}

/** Runs a seed with one kind of state machine. Returns the number of events, and throws if an invariant is violated. */
export type Core = (seed: number, trace?: (line: string) => void) => number

interface CoreFailure {
  readonly core: string
  readonly seed: number
  readonly violation: string
}

/** The results of one kind of state machine. */
interface CoreSummary {
  readonly core: string
  seeds: number
  events: number
  /** The CPU time used. Wall time would depend on the machine's other load. */
  cpuSeconds: number
  readonly failures: CoreFailure[]
}

export const CORES: Readonly<Record<string, Core>> = {
  raft: (seed, trace) => new RaftSimulation({ seed, ...(trace && { trace }) }).run().events,
  replication: (seed, trace) => runGroup({ ...optionsForSeed(seed), seed, ...(trace && { trace }) }).events,
}

/** The number of failures after which a state machine is no longer run. */
const MANY_FAILURES = 10

/** Derives the flush mode, and whether unclean elections are allowed, from the seed. */
function optionsForSeed(seed: number): { flushMode: 'fsync' | 'pagecache'; unclean: boolean } {
  return { flushMode: seed % 2 === 0 ? 'fsync' : 'pagecache', unclean: seed % 5 === 0 }
}

/**
 * `npm run sim -- --cores`: runs each seed with each state machine, and prints the results. Returns true if no
 * invariant was violated.
 */
export function runCores(options: CoresOptions, say: (line: string) => void = print, cores = CORES): boolean {
  const next = seedSequence(options)
  if (!options.json) say(`Raft and replication state machines, first seed ${next.first}, Node ${process.version}`)
  const summaries = Object.keys(cores).map((core): CoreSummary => {
    return { core, seeds: 0, events: 0, cpuSeconds: 0, failures: [] }
  })
  for (let seed = next.seed(); seed !== null; seed = next.seed())
    for (const summary of summaries) {
      const failure = summary.failures.length < MANY_FAILURES ? run(cores[summary.core] as Core, seed, summary) : null
      if (failure === null) continue
      summary.failures.push(failure)
      say(
        options.json
          ? JSON.stringify(failure)
          : `\n${summary.core}, seed ${seed}: ${failure.violation}\n  npm run sim -- --cores --seed ${seed}`,
      )
    }
  if (options.json)
    say(JSON.stringify(summaries.map((summary) => ({ ...summary, eventsPerSecond: computeRate(summary) }))))
  else summaries.forEach((summary) => say(formatSummary(summary)))
  return summaries.every(({ failures }) => failures.length === 0)
}

function run(core: Core, seed: number, summary: CoreSummary): CoreFailure | null {
  const before = process.cpuUsage()
  try {
    summary.events += core(seed)
    return null
  } catch (error) {
    return { core: summary.core, seed, violation: errorMessage(error) }
  } finally {
    const { user, system } = process.cpuUsage(before)
    summary.cpuSeconds += (user + system) / 1e6
    summary.seeds++
  }
}

/** Runs one seed with each state machine, and prints the last lines of the trace of any run that fails. */
export function traceCores(seed: number, lines: number, say: (line: string) => void = print, cores = CORES): boolean {
  let good = true
  for (const [name, core] of Object.entries(cores)) {
    let trace: string[] = []
    try {
      const events = core(seed, (line) => {
        if (trace.push(line) > 2 * lines) trace = trace.slice(lines)
      })
      say(`${name}, seed ${seed}: ${events} events, no violation`)
    } catch (error) {
      good = false
      trace.slice(Math.max(0, trace.length - lines)).forEach(say)
      say(`${name}, seed ${seed}: ${errorMessage(error)}`)
    }
  }
  return good
}

function computeRate({ events, cpuSeconds }: CoreSummary): number {
  return cpuSeconds === 0 ? 0 : Math.round(events / cpuSeconds)
}

function formatSummary(summary: CoreSummary): string {
  const { core, seeds, events, failures } = summary
  const [many, all, rate] = [seeds, events, computeRate(summary)].map((value) => value.toLocaleString('en'))
  return `${core}: ${many} seeds, ${all} events, ${rate} events per second of one processor, ${failures.length} violations`
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}
