// Checks the consumer contract with random programs in every consumption mode, on Millrace, Apache Kafka or an
// imitation of a managed service.
// Takes ten minutes. Apache Kafka needs Java and KAFKA_LIBS.
import { ownCluster } from '@millrace/chaos'
import type { ConnectionOptions } from '@millrace/client'
import { createTestCluster, type TestClusterOptions } from '@millrace/testing'
import { type Mode, MODES } from '../../../../packages/sdk/client/test/integration/contract/application.ts'
import {
  EVENTS,
  PROGRAM_PROPERTIES,
  type ProgramEvent,
  RandomProgram,
} from '../../../../packages/sdk/client/test/integration/contract/random-program.ts'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { prepareCluster, replicatedOn } from '../../harness/cluster/local-cluster.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { custom } from '../../harness/trial/schedules.ts'
import type { Row, Stage } from '../../harness/trial/stage.ts'

const USAGE = `npm run e2e -- consumer-contract [--against millrace] [--minutes 10] [--nodes 3]

Random programs consume with for await, run, batches(), runBatches, runInTransactions and queues. They meet poison records, offsets out of range, rebalances and lost
connections, and they fail, pause, seek and close. Each is checked against docs/reference/consumer-contract.md.

--against   millrace, kafka (needs Java and KAFKA_LIBS), or an imitation: event-hubs, msk-iam, kafka-2.8`

/** The modes and events to skip, because they need an API that the cluster lacks. */
const UNSUPPORTED: Readonly<Record<string, readonly (Mode | ProgramEvent)[]>> = {
  'event-hubs': ['Queue', 'runInTransactions', 'below the log'],
  'kafka-2.8': ['Queue'],
}

const cli = faultProgram(USAGE, { against: 'millrace', minutes: '10', nodes: '3' })
const against = cli.one('against', ['millrace', 'kafka', 'event-hubs', 'msk-iam', 'kafka-2.8'])
const [nodes, durationMs] = [cli.whole('nodes', 1), cli.positive('minutes') * 60_000]
const isSupported = (name: Mode | ProgramEvent): boolean => UNSUPPORTED[against]?.includes(name) !== true

async function startCluster(stage: Stage): Promise<ConnectionOptions> {
  if (against !== 'kafka') {
    // Lengthen the SASL sessions from the 3 s that the MSK imitation normally uses. The imitation rate-limits new
    // connections, so with short sessions the applications would spend most of their time reconnecting.
    const properties = { ...PROGRAM_PROPERTIES, 'connections.max.reauth.ms': '10000' }
    const imitation: TestClusterOptions = against === 'millrace' ? {} : { imitate: against }
    return stage.cleanup.use(await createTestCluster({ ...imitation, nodes, properties })).connection
  }
  const lines = [
    ...Object.entries(PROGRAM_PROPERTIES).map(([name, value]) => `${name}=${value}`),
    ...replicatedOn(nodes),
    'auto.create.topics.enable=false',
  ]
  return { bootstrap: (await stage.open(prepareCluster(nodes, lines, apacheKafka()))).cluster.bootstrap }
}

await cli.finish(async (stage) => {
  const connection = await startCluster(stage)
  const events = EVENTS.filter(isSupported)
  const endMs = performance.now() + durationMs
  let programs = 0
  const runPrograms = async (mode: Mode): Promise<Row> => {
    const counts = Object.fromEntries(events.map((event) => [event, 0]))
    for (let { seed } = stage; performance.now() < endMs && stage.violations.length === 0; seed++, programs++) {
      const random = new RandomProgram({ connection, mode, seed, events })
      await stage.attempt('contract-broken', random.run())
      for (const event of random.events) counts[event] = (counts[event] ?? 0) + 1
    }
    return { mode, ...counts }
  }
  const running = Promise.all(MODES.filter(isSupported).map(runPrograms))
  const hasEvents = (row: Row): boolean => events.some((event) => Number(row[event]) > 0)
  return {
    environment: await ownCluster({ bootstrap: [connection.bootstrap ?? []].flat(), connection }),
    // The programs create and delete their own topics, and inject their own faults.
    topicPrefix: '__',
    progress: () => programs,
    schedule: [custom('the events of the programs', async () => (await running).some(hasEvents))],
    check: async () => (stage.table('events', await running), { against, programs }),
  }
})
