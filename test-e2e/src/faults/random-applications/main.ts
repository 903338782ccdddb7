// Runs random applications that write to databases and migrate their schemas, while Connect workers and the database
// server fail. Afterwards, the topics and the tables of a JDBC sink must match the source database. Takes ten minutes.
// Needs the test servers.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { DATABASES } from '../../harness/databases/connection.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import type { Counts } from './journal.ts'
import { type Outcome, type Plan, Round, type RoundDeps, withStage } from './round.ts'

const USAGE = `npm run e2e -- random-applications [--database ${DATABASES.join('|')}] [--seed 1] [--minutes 10]

Applications that are drawn from seeds write and migrate tables of a real database. A source reads them, and a JDBC sink writes a second database. Meanwhile two
workers are killed and paused, the database crashes, and the connectors are paused, stopped and reconfigured. After each act the records of each topic, applied
in order, and the tables of the sink must give the rows of the source. Locks and timing decide what happens first, so a seed repeats its habits, not each step.
OpenSearch also indexes one table, a JDBC source polls another, and one row is too large until its topic's limit is raised.

  --minutes N        no act begins after this time
  --checkout DIR     runs the workers and connectors of another checkout
  --patience N       seconds for which a difference must stay the same before it is reported (180); they pass more slowly on a busy machine
  --out DIR          receives statements, logs, topics and tables of each application with a difference (.cache/random-applications)`

const APPLICATIONS = 3
const ACTS = 3

const options = program(USAGE, {
  database: 'postgres',
  seed: '1',
  minutes: '10',
  checkout: null,
  patience: '180',
  out: join('.cache', 'random-applications'),
})
const { values } = options
const startMs = Date.now()

function say(text: string): void {
  const seconds = Math.floor((Date.now() - startMs) / 1_000)
  options.say(`${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')} ${text}`)
}

/** Prints one sample difference for each table and destination, with the number of similar ones. */
function printOutcome({ seed, records, faults, evidence }: Outcome): void {
  if (evidence === null) return say(`  seed ${seed}: equal after ${records} records`)
  say(`  seed ${seed}: ${faults.length} DIFFERENCES after ${records} records, see ${evidence}`)
  for (const [first = '', ...others] of Map.groupBy(faults, (fault) => fault.split(' ', 2).join()).values())
    options.say(`         ${first.slice(0, 300)}${others.length > 0 ? ` (and ${others.length} more)` : ''}`)
}

function printCounts(counts: Counts): void {
  options.say('')
  for (const kind of [...counts.keys()].toSorted()) options.say(`${String(counts.get(kind)).padStart(9)}  ${kind}`)
}

/** Runs the rounds, and returns the outcomes that have differences. */
async function play(deps: RoundDeps, firstSeed: number): Promise<readonly Outcome[]> {
  cleanAtSignal(() => deps.workers.close())
  const endMs = Date.now() + Number(values.minutes) * 60_000
  const bad: Outcome[] = []
  for (let seed = firstSeed; Date.now() < endMs; seed += APPLICATIONS) {
    const seeds = Array.from({ length: APPLICATIONS }, (_, at) => seed + at)
    const round = await Round.begin(deps, seeds)
    say(`round with --seed ${seed}: sources write ${round.isExact ? 'exactly' : 'at least'} once`)
    for (let act = 1; act === 1 || (act <= ACTS && !round.isOver && Date.now() < endMs); act++) {
      const outcomes = await round.act()
      say(`act ${act}, with ${round.disturbances.join(' and ')}`)
      outcomes.forEach(printOutcome)
      bad.push(...outcomes.filter(({ evidence }) => evidence !== null))
    }
    await round.close()
  }
  printCounts(deps.counts)
  return bad
}

/** Builds the plan from the options. Throws if one is invalid. */
function readPlan(): Plan {
  const database = DATABASES.find((known) => known === values.database)
  if (database === undefined) throw new Error(`--database ${values.database}: use one of ${DATABASES.join(', ')}`)
  if (!(Number(values.minutes) > 0)) throw new Error(`--minutes ${values.minutes}: use a number above 0`)
  const checkout = values.checkout === undefined ? undefined : resolve(values.checkout)
  if (checkout !== undefined && !existsSync(join(checkout, 'packages/cli/node_modules')))
    throw new Error(`--checkout ${checkout}: use a checkout of Millrace whose dependencies are installed`)
  return {
    database,
    checkout,
    hasSearch: true,
    workers: 2,
    disturbances: ['kills of a worker', 'kills of a worker', 'pauses of a worker', 'crashes of the database'],
    steps: 120,
    scale: 1,
    stableMs: 1_000 * options.whole('patience', 1),
    out: values.out,
  }
}

async function main(): Promise<boolean> {
  const [plan, seed] = [readPlan(), options.whole('seed', 0)]
  const bad = await withStage(plan, (deps) => play(deps, seed))
  options.say(
    `\n${plan.database}: ${bad.length === 0 ? 'no differences' : `applications with differences: ${bad.length}`}`,
  )
  for (const { evidence } of bad) options.say(`  ${evidence}`)
  return bad.length === 0
}

await exitWith(main())
