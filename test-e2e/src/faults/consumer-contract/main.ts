// Checks the consumer contract with random programs in every consumption mode, on Millrace, Apache Kafka or an
// imitation of a managed service.
// Takes ten minutes. Apache Kafka needs Java and KAFKA_LIBS.
import type { ConnectionOptions } from '@millrace/client'
import { createTestCluster, type TestClusterOptions } from '@millrace/testing'
import { type Mode, MODES } from '../../../../packages/sdk/client/test/integration/contract/application.ts'
import {
  EVENTS,
  PROGRAM_PROPERTIES,
  type ProgramEvent,
  RandomProgram,
} from '../../../../packages/sdk/client/test/integration/contract/random-program.ts'
import { hasKafka } from '../../harness/cluster/clients/kafka-tools.ts'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- consumer-contract [--against millrace] [--minutes 10] [--seed N] [--nodes 3] [--json]

Random programs consume with for await, run, batches(), runBatches, runInTransactions and queues. They meet poison records, offsets out of range, rebalances and lost
connections, and they fail, pause, seek and close. Each is checked against docs/reference/consumer-contract.md. A seed repeats the programs, but not their timing.

--against   millrace, kafka (needs Java and KAFKA_LIBS), or an imitation: event-hubs, msk-iam, kafka-2.8`

interface Cluster {
  readonly connection: ConnectionOptions
  close(): Promise<void>
}

interface Target {
  readonly start: () => Promise<Cluster>
  /** The modes and events to skip, because they need an API that the cluster lacks. */
  readonly unsupported: readonly (Mode | ProgramEvent)[]
}

const TARGETS: Readonly<Record<string, Target>> = {
  millrace: { start: () => startTestCluster({}), unsupported: [] },
  kafka: { start: startKafka, unsupported: [] },
  'event-hubs': {
    start: () => startTestCluster({ imitate: 'event-hubs' }),
    unsupported: ['Queue', 'runInTransactions', 'below the log'],
  },
  'msk-iam': { start: () => startTestCluster({ imitate: 'msk-iam' }), unsupported: [] },
  'kafka-2.8': { start: () => startTestCluster({ imitate: 'kafka-2.8' }), unsupported: ['Queue'] },
}
const PROGRESS_MS = 10_000
const cli = program(USAGE, {
  against: 'millrace',
  minutes: '10',
  seed: String(Date.now() % 1_000_000),
  nodes: '3',
  json: false,
})

function startTestCluster(options: TestClusterOptions): Promise<Cluster> {
  // Lengthen the SASL sessions from the 3 s that the MSK imitation normally uses. The imitation rate-limits new
  // connections, so with short sessions the applications would spend most of their time reconnecting.
  const properties = { ...PROGRAM_PROPERTIES, 'connections.max.reauth.ms': '10000' }
  return createTestCluster({ ...options, nodes: cli.whole('nodes', 1), properties })
}

async function startKafka(): Promise<Cluster> {
  if (!hasKafka) throw new Error('--against kafka needs Java and the jars of Apache Kafka: npm run setup -- kafka')
  const nodes = cli.whole('nodes', 1)
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
  const lines = [
    ...Object.entries(PROGRAM_PROPERTIES).map(([name, value]) => `${name}=${value}`),
    ...internal.map((topic) => `${topic}.replication.factor=${Math.min(3, nodes)}`),
    ...internal.slice(1).map((topic) => `${topic}.min.isr=1`),
    'auto.create.topics.enable=false',
  ]
  const cluster = await startCluster(nodes, lines, apacheKafka())
  return { connection: { bootstrap: cluster.bootstrap }, close: () => cluster.close() }
}

async function main({ start, unsupported }: Target, minutes: number): Promise<boolean> {
  const firstSeed = cli.whole('seed', 0)
  cli.say(`${cli.values.against}, from seed ${firstSeed}; not supported there: ${unsupported.join(', ') || 'nothing'}`)
  const cluster = await start()
  cleanAtSignal(() => cluster.close())
  const endMs = performance.now() + minutes * 60_000
  const events = EVENTS.filter((event) => !unsupported.includes(event))
  const report = { programs: 0, events: {} as Record<string, Record<string, number>>, violations: [] as string[] }
  const runPrograms = async (mode: Mode): Promise<void> => {
    const counts: Record<string, number> = (report.events[mode] = {})
    for (let seed = firstSeed; performance.now() < endMs && report.violations.length === 0; seed++) {
      const random = new RandomProgram({ connection: cluster.connection, mode, seed, events })
      await random.run().catch((error: Error) => report.violations.push(error.message))
      for (const event of random.events) counts[event] = (counts[event] ?? 0) + 1
      report.programs++
    }
  }
  const progress = (): void => cli.say(`${report.programs} programs, ${report.violations.length} violations`)
  const timer = setInterval(progress, PROGRESS_MS)
  await Promise.all(MODES.filter((mode) => !unsupported.includes(mode)).map(runPrograms))
  clearInterval(timer)
  await cluster.close()
  for (const [mode, counts] of Object.entries(report.events))
    cli.say(`${mode}: ${events.map((event) => `${event} ${counts[event] ?? 0}`).join(', ')}`)
  for (const violation of report.violations) cli.say(`WRONG ${violation}`)
  progress()
  if (cli.values.json) process.stdout.write(`${JSON.stringify(report)}\n`)
  return report.violations.length === 0
}

const target = TARGETS[cli.values.against]
const minutes = Number(cli.values.minutes)
if (target !== undefined && minutes > 0) await exitWith(main(target, minutes))
process.stderr.write(`${USAGE}\n`)
process.exitCode = 2
