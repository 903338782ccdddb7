// Lets the random administrator work on one kind of database, for a time or for given seeds.
import { randomInt } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { DATABASE_NAMES, type Outcome, PATIENCE_MS, runSeeds } from './seeds.ts'

const USAGE = `node scripts/run.mjs test-e2e/test/connectors/administrator/main.ts ${DATABASE_NAMES.join('|')} [OPTIONS]

  --minutes N    begins seeds for this long (1)
  --seed N,...   replays these seeds and prints their steps; with --minutes, the first seed (random)
  --patience N   the seconds for which a fault must last before it is reported (${PATIENCE_MS / 1000})
  --out DIR      receives the steps of each failed seed (.cache/administrator)`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string' },
    seed: { type: 'string' },
    patience: { type: 'string', default: String(PATIENCE_MS / 1000) },
    out: { type: 'string', default: join('.cache', 'administrator') },
    help: { type: 'boolean', default: false },
  },
})
const print = (text: string): void => void process.stdout.write(`${text}\n`)
const database = DATABASE_NAMES.find((name) => name === positionals[0])
const given = values.seed?.split(',').map(Number) ?? []
const [minutes, patience] = [Number(values.minutes ?? 1), Number(values.patience)]
if (values.help || database === undefined || ![minutes, patience, ...given].every((number) => number >= 0)) {
  print(USAGE)
  process.exit(values.help ? 0 : 2)
}

const isReplay = given.length > 0 && values.minutes === undefined
const outcomes: Outcome[] = []
let endMs = performance.now() + minutes * 60_000
// The first signal lets the current seeds finish, so that the server is stopped and the summary is printed.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => (endMs = 0))

function* freshSeeds(): Generator<number> {
  for (let seed = given[0] ?? randomInt(1, 2 ** 30); performance.now() < endMs; seed++) yield seed
}

function onOutcome(outcome: Outcome): void {
  const { seed, fault, report } = outcome
  const isFirstFault = fault !== null && outcomes.every((earlier) => earlier.fault === null)
  outcomes.push(outcome)
  if (isReplay || isFirstFault) print(`\n${report}\n`)
  print(`${Math.round(performance.now() / 1000)} s: seed ${seed}: ${fault?.summary ?? 'passed'}`)
  if (fault === null) return
  mkdirSync(values.out, { recursive: true })
  writeFileSync(join(values.out, `${database}-${seed}.txt`), `${report}\n`)
}

const seeds = isReplay ? given.values() : freshSeeds()
const counts = await runSeeds({ database, seeds, patienceMs: patience * 1000, onOutcome })
print('')
const { stops = [], others = [] } = Object.groupBy(
  [...counts].toSorted(([one], [other]) => other.localeCompare(one)),
  ([what]) => (what.startsWith('stop: ') ? 'stops' : 'others'),
)
const format = ([what, count]: readonly [string, number]): string => `${String(count).padStart(7)}  ${what}`
print(others.map(format).join('\n'))
print(`\nStops that the manual lists, by cause:\n${stops.map(format).join('\n') || '   none'}`)
const failed = outcomes.filter(({ fault }) => fault !== null)
print(`\n${database}: ${outcomes.length - failed.length} of ${outcomes.length} seeds passed.`)
for (const [kind, group] of Map.groupBy(failed, ({ fault }) => fault?.kind))
  print(`${kind}: ${group.map(({ seed }) => seed).join(',')}`)
if (failed.length > 0) print(`The steps of each failed seed are in ${values.out}.`)
process.exitCode = failed.length > 0 ? 1 : 0
