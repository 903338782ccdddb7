// Random applications write databases while the worker that reads them is killed: in the end the topics must give the tables.
// Takes ten minutes. Needs the test servers.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Outcome } from './life.ts'
import { DATABASES } from '../databases/connection.ts'
import { playRound, type Stage, withStage } from './round.ts'
import { program } from '../program.ts'

const USAGE = `npm run e2e -- random-applications [--database ${DATABASES.join('|')}] [--seed 1] [--minutes 10] [--out FOLDER]

Applications that are drawn from seeds write tables of a real database: transactions, savepoints, rollbacks, temporary tables, changed columns and keys. The worker
that reads them is killed with SIGKILL, and the connectors are paused, stopped and configured anew. In the end the records of each topic, applied in order, must give
the rows of its table. --out gets the statements of the applications whose topics differ. Locks decide what happens first, so a seed repeats its habits, not each step.`

const LIVES = 4
const STEPS = 300
const SHOWN = 4

const { values: options } = program(USAGE, {
  database: 'postgres',
  seed: '1',
  minutes: '10',
  out: 'random-applications',
})

interface Tally {
  seeds: number
  bad: number
  kills: number
  statements: number
  records: number
}

function tell({ seed, faults, statements, records, journal }: Outcome): void {
  const result = faults.length === 0 ? 'equal' : `${faults.length} DIFFERENCES`
  process.stdout.write(`${seed}: ${statements} statements, ${records} records, ${result}\n`)
  if (faults.length === 0) return
  for (const fault of [...faults.slice(0, SHOWN), ...faults.slice(SHOWN).slice(-2)])
    process.stdout.write(`  ${fault.slice(0, 600)}\n`)
  mkdirSync(options.out, { recursive: true })
  writeFileSync(join(options.out, `${options.database}-${seed}.log`), [...faults, '', ...journal, ''].join('\n'))
}

async function play(stage: Stage, tally: Tally): Promise<void> {
  const end = Date.now() + Number(options.minutes) * 60_000
  for (let seed = Number(options.seed); Date.now() < end; seed += LIVES) {
    const { kills, outcomes } = await playRound(
      stage,
      Array.from({ length: LIVES }, (_, at) => seed + at),
      STEPS,
    )
    tally.kills += kills
    for (const outcome of outcomes) {
      tell(outcome)
      tally.seeds++
      if (outcome.faults.length > 0) tally.bad++
      tally.statements += outcome.statements
      tally.records += outcome.records
    }
  }
}

/** Returns the exit code. */
async function main(): Promise<number> {
  const database = DATABASES.find((one) => one === options.database)
  if (database === undefined || !(Number(options.minutes) > 0) || !/^\d+$/.test(options.seed)) {
    process.stdout.write(`${USAGE}\n`)
    return 2
  }
  const tally: Tally = { seeds: 0, bad: 0, kills: 0, statements: 0, records: 0 }
  await withStage(database, (stage) => play(stage, tally))
  const { seeds, bad, kills, statements, records } = tally
  process.stdout.write(
    `${database}: ${seeds} seeds, ${statements} statements, ${records} records, ${kills} kills of the worker; ${bad} seeds with differences\n`,
  )
  return bad === 0 ? 0 : 1
}

process.exitCode = await main()
process.exit()
