// Runs the simulator's random programs, which use our client, on Apache Kafka whose brokers are killed, and checks the same invariants.
// Takes five minutes. Needs Java and KAFKA_LIBS.
import { hasKafka } from '../../harness/cluster/clients/kafka-tools.ts'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { ProgramRun, type RunOptions } from './run.ts'
import { cleanAtSignal, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- client-programs [--minutes 5] [--seed N] [--lose-record]

Random programs write, read, copy in transactions and create topics again with our client, and are closed or killed at any moment. Meanwhile the three brokers
of Apache Kafka are killed with SIGKILL and started again. Then it checks that what was acknowledged is in the log, once if the producer is idempotent, and in
order, that every record was handled, that copies have each transfer once, and that every promise has settled in time. A seed repeats the programs and the
order of the kills, but not their timing. --lose-record hides an acknowledged record from the checks, so the run must fail.
Needs Java and KAFKA_LIBS=<directory of Kafka's jars>.`

const { values } = program(USAGE, {
  minutes: '5',
  seed: String(Date.now() % 1_000_000),
  'lose-record': false,
})
const PROGRESS_MS = 10_000
/** What the programs use of the coordinators, without long waits. */
const PROPERTIES = [
  'auto.create.topics.enable=false',
  'offsets.topic.num.partitions=4',
  'transaction.state.log.num.partitions=4',
  'transaction.state.log.min.isr=2',
  'group.initial.rebalance.delay.ms=0',
]

function say(text: string): void {
  process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${text}\n`)
}

/** Null if an option is invalid. */
function optionsOf({ minutes, seed }: typeof values): RunOptions | null {
  const forMs = Number(minutes) * 60_000
  if (!(forMs > 0 && forMs < Number.POSITIVE_INFINITY) || !/^\d+$/.test(seed)) return null
  return { seed: Number(seed), forMs, losesRecord: values['lose-record'] }
}

async function run(options: RunOptions): Promise<boolean> {
  say(`seed ${options.seed}: starting three brokers of Apache Kafka`)
  const cluster = await ProcessCluster.start(3, PROPERTIES, apacheKafka())
  cleanAtSignal(() => cluster.stop())
  let isGood = false
  try {
    const programs = new ProgramRun(cluster, options)
    say(`programs: ${programs.plans.map(({ name }) => name).join(', ')}`)
    const progress = (): void => {
      const running = cluster.nodes.filter((node) => node.running).length
      say(
        `${programs.acknowledged} records acknowledged, ${programs.kills.count} kills, ${running} broker processes run`,
      )
    }
    const timer = setInterval(progress, PROGRESS_MS)
    const violations = await programs.run().finally(() => clearInterval(timer))
    progress()
    for (const [name, count] of programs.counts) say(`  ${name}: ${count}`)
    for (const { message } of violations) say(`WRONG ${message}`)
    isGood = violations.length === 0
    say(
      isGood
        ? 'all invariants hold'
        : `${violations.length} violations; what the programs did is in ${programs.storyFile}`,
    )
  } finally {
    await cluster.stop(!isGood)
  }
  return isGood
}

const options = optionsOf(values)
if (options === null) {
  process.stdout.write(`${USAGE}\n`)
  process.exitCode = 2
} else if (hasKafka) process.exitCode = (await run(options)) ? 0 : 1
else say('skipped: needs Java and the jars of Apache Kafka. To get them: npm run setup -- kafka')
