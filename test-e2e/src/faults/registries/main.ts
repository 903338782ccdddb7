// Runs writers against three schema registries, while the registries and the brokers are killed or paused. Checks that
// no schema ID is assigned twice and no schema is lost. Takes five minutes. The --kafka option needs KAFKA_LIBS.
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { drawnFault, faultText, type Outcome, REGISTRIES, RegistryRun, SETTINGS } from './registry-run.ts'

const USAGE = `npm run e2e -- registries [--minutes 5] [--seed N] [--kafka] [--json]

Six writers register, delete and look up schemas of all languages by HTTP, at any of the three registries. Each knows what must be in its subjects. At the end
all registries must have the same contents, also one that starts only then. --kafka lets them use a cluster of Apache Kafka.`
const { values, say, whole } = program(USAGE, {
  minutes: '5',
  seed: String(Date.now() % 100_000),
  kafka: false,
  json: false,
})

const BROKERS = 3
const PAUSE_MS = 2_000
/** The maximum number of faults to print. */
const SHOWN = 20

function lines({ faults, longestMs, ...counts }: Outcome): string[] {
  return [
    ...Object.entries(counts).map(([name, count]) => `${name.padEnd(16)}${count}`),
    `longest answer  ${(longestMs / 1000).toFixed(1)} s`,
    `faults          ${faults.length}`,
    ...faults.slice(0, SHOWN).map((fault) => `  ${fault}`),
  ]
}

async function disturb(run: RegistryRun, chance: () => number, endMs: number): Promise<void> {
  while (performance.now() < endMs) {
    await Promise.all([run.progress(), sleep(PAUSE_MS)])
    const fault = drawnFault(chance)
    say(`${new Date().toISOString().slice(11, 19)} ${run.acknowledged} schemas; ${faultText(fault)}`)
    await run.fail(fault)
  }
}

async function main(): Promise<boolean> {
  const [minutes, seed] = [whole('minutes', 1), whole('seed', 0)]
  say(`${BROKERS} brokers, ${REGISTRIES} registries, ${minutes} minutes, seed ${seed}`)
  const cluster = await startCluster(BROKERS, SETTINGS, values.kafka ? apacheKafka() : MILLRACE)
  let [good, run] = [false, null as RegistryRun | null]
  cleanAtSignal(async () => {
    await run?.stop()
    await cluster.close()
  })
  try {
    run = await RegistryRun.begin(cluster, seed)
    await disturb(run, seededRandom(seed), performance.now() + minutes * 60_000)
    const outcome = await run.finish()
    good = outcome.faults.length === 0 && outcome.crashes === 0
    say(lines(outcome).join('\n'))
    if (values.json) process.stdout.write(`${JSON.stringify({ good, seed, minutes, ...outcome })}\n`)
  } finally {
    await run?.stop()
    await cluster.close({ keep: !good })
  }
  return good
}

await exitWith(main())
