// Measures the NEXMark queries with Millrace's streams and with Kafka Streams on the same cluster. All results are
// checked against a plain reference implementation.
// Takes some minutes. Needs Java and KAFKA_LIBS for the comparison.
import { join } from 'node:path'
import { type Client, createClient, json } from '@millrace/client'
import { type NexmarkEvent, nexmarkEvents } from '../../../../packages/sdk/streams/test/nexmark/events.ts'
import { QUERIES } from '../../../../packages/sdk/streams/test/nexmark/queries.ts'
import { WARM_SHARE } from '../../harness/cluster/proc.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { Application } from './application.ts'
import { CLOSING, measure, warmUp } from './measure.ts'
import { baseline, DECLARED, kafkaStreams, kafkaStreamsVersion, type System, UNDECLARED } from './systems.ts'
import { benchmark } from '../../harness/report/benchmark.ts'

const USAGE = `npm run bench -- nexmark [--events 200000] [--queries q0,q5] [--rounds 5] [--warm-up 120] [--nodes 1] [--partitions 1] [--baseline CHECKOUT]

Each query reads the events with one worker, exactly once. With Java and KAFKA_LIBS=<directory of Apache Kafka's jars> Kafka Streams does the same in turn.
Millrace runs with a declared partitioner. With several --partitions it also runs without one, and Kafka Streams runs only the queries without event-time windows.
--baseline adds the library of another checkout. Only results for one partition on one node are published.
Each system runs all queries in one process. A query is repeated four times, and then until the JVM's compilers use at most 5% of the CPU time, or for --warm-up seconds.
Then the systems take turns, so that a change in the machine's speed affects all. A round in which the compilers were still busy does not count.`
const options = benchmark(USAGE, {
  events: '200000',
  queries: Object.keys(QUERIES).join(),
  rounds: '5',
  'warm-up': '120',
  nodes: '1',
  partitions: '1',
  baseline: '',
})
const { say, whole } = options
const STEP_MS = 1
const BATCH = 10_000
const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
/** In the other queries, Kafka Streams treats events as late if one of several partitions is read ahead. */
const WITHOUT_EVENT_TIME: ReadonlySet<string> = new Set(['q0', 'q1', 'q2', 'q3', 'q12'])

interface Written {
  readonly value: NexmarkEvent
  readonly key?: string
  readonly partition?: number
}

/**
 * Returns events whose timestamp closes all earlier windows. The events pass through every step of a query, so they
 * close the windows of downstream steps too.
 */
function closingEvents(time: number): NexmarkEvent[] {
  const { person, auction, bidder } = CLOSING
  return [
    { type: 'person', id: person, name: 'last', state: '', time },
    { type: 'auction', id: auction, seller: person, category: 0, expires: time - 1, time },
    { type: 'bid', auction, bidder, price: 0, time },
  ]
}

/** Spreads the events over several partitions. Bids of one price keep their order, which decides the ties of q7. */
function withKey(value: NexmarkEvent): Written {
  return { value, key: String(value.type === 'bid' ? value.price : value.id) }
}

async function write(client: Client, events: readonly Written[]): Promise<void> {
  await using producer = client.producer({ value: json<NexmarkEvent>() })
  for (let from = 0; from < events.length; from += BATCH)
    await producer.sendAll(events.slice(from, from + BATCH).map((event) => ({ topic: 'events', ...event })))
}

async function run(): Promise<boolean> {
  const [count, rounds, nodes] = [whole('events', 1), whole('rounds', 1), whole('nodes', 1)]
  const [partitions, checkout] = [whole('partitions', 1), options.values.baseline]
  const queries = options.some('queries', Object.keys(QUERIES))
  const libs = process.env['KAFKA_LIBS'] ?? ''
  const heading = 'Events per CPU second'
  const add =
    libs !== '' && partitions === 1 && nodes === 1 && checkout === ''
      ? options.record('nexmark', heading, [kafkaStreamsVersion(libs)])
      : options.details('nexmark', heading)
  let isOk = true
  // Start in the past, because the closing events advance event time and brokers reject future timestamps.
  const start = Math.floor(Date.now() / DAY_MS - 1) * DAY_MS
  const events = nexmarkEvents({ count, start, stepMs: STEP_MS })
  const copies = Math.min(3, nodes)
  const settings = [
    `default.replication.factor=${copies}`,
    `min.insync.replicas=${Math.max(1, copies - 1)}`,
    'num.partitions=1',
    'group.initial.rebalance.delay.ms=0',
  ]
  await using cluster = await startCluster(nodes, settings)
  await using client = createClient({ bootstrap: cluster.bootstrap })
  const systems: System[] = [DECLARED, ...(partitions === 1 ? [] : [UNDECLARED])]
  if (checkout !== '') systems.push(baseline(checkout))
  if (libs !== '') systems.push(kafkaStreams(libs, cluster.directory))
  await client.admin.createTopic({ name: 'events', partitions })
  await write(
    client,
    events.map((value) => (partitions === 1 ? { value } : withKey(value))),
  )
  let closingTime = events.at(-1)?.time ?? 0
  const inEachPartition = (value: NexmarkEvent): Written[] =>
    Array.from({ length: partitions }, (_, partition) => ({ value, partition }))
  const closeWindows = (): Promise<void> =>
    write(client, closingEvents((closingTime += MINUTE_MS)).flatMap(inEachPartition))
  await closeWindows()
  const applications = systems.map(
    (system) => new Application(system, join(cluster.directory, 'state'), cluster.bootstrap[0] ?? ''),
  )
  const deps = {
    warmUpMs: whole('warm-up', 1) * 1000,
    say,
    client,
    events,
    closeWindows,
    answers: new Map<string, string>(),
  }
  for (const query of queries) {
    const isComparable = partitions === 1 || WITHOUT_EVENT_TIME.has(query)
    const measured = applications.filter(({ system }) => isComparable || system !== 'Kafka Streams')
    for (const application of measured) await warmUp(deps, application, query)
    for (let round = 1; round <= rounds; round++)
      for (const application of round % 2 === 1 ? measured : measured.toReversed()) {
        const { system } = application
        const { eventsPerCore, compilerShare, isRight } = await measure(deps, application, query)
        say(
          `round ${round} ${query} ${system}: ${Math.round(eventsPerCore)} per core${isRight ? '' : ', WRONG RESULTS'}`,
        )
        if (isRight && compilerShare <= WARM_SHARE) add(query, system, eventsPerCore)
        isOk &&= isRight || !system.startsWith('Millrace')
      }
  }
  return isOk
}

await options.finish(await run())
