// Kills a Connect worker, databases, brokers and an S3 server while connectors are running. Checks that every committed
// change arrives, and that each row's changes arrive in order. Takes a minute or more for each of 80 rounds. Needs the
// test servers.
import { countText } from '@millrace/base'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { DATABASES, type DatabaseName } from '../../harness/databases/connection.ts'
import { type Kill, KillSeries, type Phase, PHASES } from './kill-series.ts'
import { type Outcome, sumOf } from './pipelines.ts'
import { type Part, PARTS, Fixture } from './scene.ts'
import { cleanAtSignal, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- connector-kills [--rounds 20] [--part ${PARTS.join('|')}] [--databases postgres,mariadb] [--seed N]

Changes of databases (${DATABASES.join(', ')}) go through three brokers into files in S3 and into other tables: by the log of the database, and by query.
In each round one part is killed with SIGKILL, at a random moment of a snapshot, of a stream of changes and of a multipart upload, which all run at the
same time. Then the topics, the files and the tables are compared with what the databases have committed. Half of the rounds write exactly once. --part can be
given several times. Ctrl-C ends it with a table of the rounds until then.`

const { values: options } = program(USAGE, {
  rounds: '20',
  part: [...PARTS],
  databases: 'postgres,mariadb',
  seed: '1',
})

/** The results of killing one kind of process. */
interface Tally {
  readonly part: Part
  readonly kills: Kill[]
  /** The results of the pipelines that were still running after the last kill. */
  readonly rest: Outcome[]
}

function say(text: string): void {
  process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${text}\n`)
}

interface Plan {
  readonly rounds: number
  readonly seed: number
  readonly tallies: readonly Tally[]
  readonly databases: readonly DatabaseName[]
}

/** Builds the plan from the options, or returns null if one is invalid. */
function planned(): Plan | null {
  const names = options.databases.split(',')
  const databases = names.flatMap((name) => DATABASES.find((known) => known === name) ?? [])
  const parts = options.part.flatMap((name) => PARTS.find((known) => known === name) ?? [])
  const numbers = [options.rounds, options.seed]
  if (!numbers.every((text) => /^\d+$/.test(text)) || Number(options.rounds) === 0) return null
  if (databases.length !== names.length || parts.length !== options.part.length) return null
  const tallies = parts.map((part) => ({ part, kills: [], rest: [] }))
  return { rounds: Number(options.rounds), seed: Number(options.seed), tallies, databases }
}

function countOf({ kills }: Tally, phase: Phase): number {
  return kills.filter(({ phases }) => phases.includes(phase)).length
}

async function run({ rounds, seed, tallies, databases }: Plan): Promise<boolean> {
  say(`starting a cluster, ${databases.join(', ')} and an S3 server`)
  const fixture = await Fixture.start(databases)
  cleanAtSignal(() => {
    printTable(tallies)
    return fixture.stop(false)
  })
  let isGood = false
  try {
    for (const isExact of [false, true]) {
      await fixture.configureWorker(isExact)
      say(isExact ? 'sources write exactly once' : 'sources write at least once')
      const enough = isExact ? rounds : Math.ceil(rounds / 2)
      for (const tally of tallies) await killOften(fixture, tally, { enough, isExact, seed })
    }
    isGood = tallies.every(
      (tally) => isDone(tally, rounds) && sumOf([...tally.kills, ...tally.rest]).faults.length === 0,
    )
  } finally {
    printTable(tallies)
    await fixture.stop(!isGood)
  }
  return isGood
}

/** Whether each phase has been interrupted by at least `rounds` kills. */
function isDone(tally: Tally, rounds: number): boolean {
  return PHASES.every((phase) => countOf(tally, phase) >= rounds)
}

interface Killing {
  /** How many kills must interrupt each phase. The run gives up after twice this number of kills in total. */
  readonly enough: number
  readonly isExact: boolean
  readonly seed: number
}

async function killOften(fixture: Fixture, tally: Tally, { enough, isExact, seed }: Killing): Promise<void> {
  const { part, kills, rest } = tally
  if (isDone(tally, enough)) return
  const chance = seededRandom(seed * 1_000_003 + PARTS.indexOf(part) * 1_009 + enough)
  const series = new KillSeries(fixture, { isExact, chance, pauseMs: 50 })
  while (!isDone(tally, enough) && kills.length < 2 * enough) {
    const begunMs = performance.now()
    const kill = await series.kill(part)
    kills.push(kill)
    const seconds = ((performance.now() - begunMs) / 1_000).toFixed(1)
    say(`${part} killed, round ${kills.length}: ${kill.phases.join(', ')}; ${describeOutcome(kill)} (${seconds} s)`)
  }
  const last = await series.end()
  rest.push(last)
  say(`the rest: ${describeOutcome(last)}`)
}

function describeOutcome({ changes, faults }: Outcome): string {
  return faults.length === 0 ? `${changes} changes in order` : `${changes} changes, FAULTS\n  ${faults.join('\n  ')}`
}

function printTable(tallies: readonly Tally[]): void {
  const rows = tallies.map((tally) => {
    const { changes, lost, outOfOrder, repeated } = sumOf([...tally.kills, ...tally.rest])
    const counts = [
      tally.kills.length,
      ...PHASES.map((phase) => countOf(tally, phase)),
      changes,
      lost,
      outOfOrder,
      repeated,
    ]
    return [tally.part, ...counts.map(countText)]
  })
  const lines = [['killed', 'rounds', ...PHASES, 'changes', 'lost', 'out of order', 'repeated'], ...rows]
  for (const line of lines)
    process.stdout.write(`${line.map((text, at) => (at === 0 ? text.padEnd(9) : text.padStart(12))).join(' ')}\n`)
}

/** Returns the exit code. */
async function main(): Promise<number> {
  const plan = planned()
  if (plan !== null) return (await run(plan)) ? 0 : 1
  process.stdout.write(`${USAGE}\n`)
  return 2
}

process.exitCode = await main()
process.exit()
