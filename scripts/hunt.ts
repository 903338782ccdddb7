// `npm run hunt` searches for bugs with new random seeds until it finds one. Add a test with the seed of each bug it finds.
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { SCENARIO_NAMES } from '../packages/sim/src/run/scenarios.ts'
import { HAS_SERVERS } from '../packages/test-servers/src/index.ts'

const USAGE = `Searches for bugs with new random seeds: in simulated clusters, in single state machines, in logs, and in tests with random cases.

  npm run hunt                  until Ctrl-C or the first bug
  npm run hunt -- --rounds 3    three rounds, of at least eight minutes each

Prints the command that reproduces a bug. With servers for tests (TEST_SERVERS), random applications write databases whose changes are read. With KAFKA_LIBS=<folder of Apache Kafka's jars>, answers to random requests are also compared with those of Kafka.
`

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const { values } = parseArgs({ options: { rounds: { type: 'string' }, help: { type: 'boolean', default: false } } })
if (values.help) {
  process.stdout.write(USAGE)
  process.exit(0)
}
const rounds = values.rounds === undefined ? Infinity : Number(values.rounds)
if (!(rounds > 0)) {
  process.stderr.write(`--rounds must be a number above 0, not "${values.rounds}"\n`)
  process.exit(2)
}

/** Runs a step of a round. Ends the search if it fails. */
function runStep(what: string, args: readonly string[], seed?: number): void {
  process.stdout.write(`\n== ${what}\n`)
  const env = seed === undefined ? process.env : { ...process.env, MILLRACE_SEED: String(seed) }
  const { status, signal } = spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit', env })
  if (signal !== null) process.exit(130)
  if (status === 0) return
  const repeat =
    seed === undefined ? '' : ` Run the failed test with MILLRACE_SEED=${seed} in the environment to reproduce it.`
  process.stdout.write(`\nFound a bug in: ${what}.${repeat}\n`)
  process.exit(1)
}

const simulator = join(root, 'packages', 'sim', 'src', 'cli.ts')
const lives = join(root, 'packages', 'storage', 'test', 'lives.ts')
const streams = join(root, 'packages', 'streams', 'test', 'model', 'search.ts')
const comparison = join(root, 'test-e2e', 'src', 'compare', 'main.ts')
const applications = join(root, 'test-e2e', 'src', 'random-applications', 'main.ts')
const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
const drawn = ['sim.test', 'random', 'fuzz', 'hostile', 'round-trip', 'records', 'compression', 'survival']

for (let round = 1; round <= rounds; round++) {
  process.stdout.write(`\nround ${round}\n`)
  runStep('simulated clusters', [simulator, '--seconds', '120'])
  const scenario = SCENARIO_NAMES[randomInt(SCENARIO_NAMES.length)] as string
  runStep(`simulated clusters, ${scenario}`, [simulator, '--seconds', '60', '--scenario', scenario])
  runStep('programs with the real client', [simulator, '--seconds', '60', '--scenario', 'real-clients'])
  runStep('copies of topics', [simulator, '--seconds', '30', '--scenario', 'migration'])
  runStep('single state machines', [simulator, '--cores', '--seconds', '30'])
  runStep('random lives of a log', [lives, '--seconds', '60'])
  runStep('random programs of streams', [streams, '--seconds', '60'])
  const seed = randomInt(1, 2 ** 31)
  runStep(`tests with random cases, MILLRACE_SEED=${seed}`, [vitest, 'run', ...drawn], seed)
  for (const database of HAS_SERVERS ? ['postgres', 'mariadb', 'mysql'] : [])
    runStep(`random applications on ${database}`, [
      applications,
      '--minutes',
      '1',
      '--database',
      database,
      '--seed',
      String(seed),
    ])
  if (process.env['KAFKA_LIBS'] !== undefined)
    runStep('requests compared with Apache Kafka', [comparison, '--sequences', '100', '--seed', String(seed)])
}
process.stdout.write('\nFound no bug.\n')
