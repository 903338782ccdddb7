// Measures the NEXMark queries with Millrace's streams and with Kafka Streams on the same cluster. All results are
// checked against a plain reference implementation.
// Takes some minutes. Needs Java and KAFKA_LIBS for the comparison.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, createClient, json } from '@millrace/client'
import { type NexmarkEvent, nexmarkEvents } from '../../../../packages/sdk/streams/test/nexmark/events.ts'
import { QUERIES } from '../../../../packages/sdk/streams/test/nexmark/queries.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { Application, killApplications } from './application.ts'
import { CLOSING, measure, type Measurement } from './measure.ts'
import { type Comparison, compare, formatCompilerShare, tableRows } from './report.ts'
import { kafkaStreams, MILLRACE_STREAMS, type System } from './systems.ts'
import { cleanAtSignal, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- nexmark [--events 200000] [--queries q0,q5] [--rounds 3] [--warm-up 120] [--nodes 1] [--results file.json] [--json]

Each query reads the events with one worker, exactly once. With Java and KAFKA_LIBS=<directory of Apache Kafka's jars> Kafka Streams does the same in turn.
Each system runs all queries in one process. A query is repeated until the JVM's compilers use at most 5% of the CPU time, or for --warm-up seconds.
With --results, the table has the rounds of all runs that used this file.`
const { values, say } = program(USAGE, {
  events: '200000',
  queries: Object.keys(QUERIES).join(),
  rounds: '3',
  'warm-up': '120',
  nodes: '1',
  results: null,
  json: false,
})
const STEP_MS = 1
const BATCH = 10_000
const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS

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

async function write(client: Client, events: readonly NexmarkEvent[]): Promise<void> {
  await using producer = client.producer({ value: json<NexmarkEvent>() })
  for (let from = 0; from < events.length; from += BATCH)
    await producer.sendAll(events.slice(from, from + BATCH).map((value) => ({ topic: 'events', value })))
}

/** The contents of a --results file: rounds that were measured under the same conditions and so are comparable. */
interface Results {
  readonly events: string
  readonly nodes: string
  readonly measured: readonly Measurement[]
}

function earlierRounds(): readonly Measurement[] {
  if (values.results === undefined || !existsSync(values.results)) return []
  const { events, nodes, measured } = JSON.parse(readFileSync(values.results, 'utf8')) as Results
  if (events === values.events && nodes === values.nodes) return measured
  throw new Error(`${values.results} is of --events ${events} --nodes ${nodes}. Use the same, or another file.`)
}

function save(measured: readonly Measurement[]): void {
  const { results, events, nodes } = values
  if (results !== undefined) writeFileSync(results, JSON.stringify({ events, nodes, measured } satisfies Results))
}

/** Parses the numeric flags. */
function numbers(): readonly [events: number, rounds: number, nodes: number, warmUpSeconds: number] {
  const number = (flag: 'events' | 'rounds' | 'nodes' | 'warm-up'): number => {
    if (/^[1-9]\d*$/.test(values[flag])) return Number(values[flag])
    throw new Error(`--${flag} must be an integer, not ${values[flag]}`)
  }
  return [number('events'), number('rounds'), number('nodes'), number('warm-up')]
}

async function run(): Promise<Comparison[]> {
  const [count, rounds, nodes, warmUpSeconds] = numbers()
  const queries = values.queries.split(',')
  const unknown = queries.find((query) => QUERIES[query] === undefined)
  if (unknown !== undefined) throw new Error(`--queries ${unknown}: use some of ${Object.keys(QUERIES).join()}`)
  const measured: Measurement[] = [...earlierRounds()]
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
  const cluster = await ProcessCluster.start(nodes, settings)
  const client = createClient({ bootstrap: cluster.bootstrap })
  cleanAtSignal(() => killApplications().then(() => cluster.stop()))
  try {
    const libs = process.env['KAFKA_LIBS'] ?? ''
    const systems: System[] = [MILLRACE_STREAMS, ...(libs === '' ? [] : [kafkaStreams(libs, cluster.directory)])]
    // Use one partition, so that both systems see the same event order and Kafka Streams treats no event as late.
    await client.admin.createTopic({ name: 'events', partitions: 1 })
    await write(client, events)
    let closingTime = events.at(-1)?.time ?? 0
    const closeWindows = (): Promise<void> => write(client, closingEvents((closingTime += MINUTE_MS)))
    await closeWindows()
    const applications = systems.map(
      (system) => new Application(system, join(cluster.directory, 'state'), cluster.bootstrap[0] ?? ''),
    )
    const deps = {
      warmUpMs: warmUpSeconds * 1000,
      say,
      client,
      events,
      closeWindows,
      answers: new Map<string, string>(),
    }
    for (let round = 1; round <= rounds; round++)
      for (const query of queries)
        for (const application of applications) {
          const one = await measure(deps, application, query)
          const { eventsPerSecond, eventsPerCore, isRight } = one
          const speed = `${Math.round(eventsPerSecond)} events/s, ${Math.round(eventsPerCore)} per core`
          const compilers = one.system === 'Millrace' ? '' : `, compilers ${formatCompilerShare(one)}`
          say(`round ${round} ${query} ${one.system}: ${speed}${compilers}${isRight ? '' : ', WRONG RESULTS'}`)
          measured.push(one)
          save(measured)
        }
  } finally {
    await killApplications()
    await client.close()
    await cluster.stop()
  }
  return compare(measured)
}

const comparisons = await run()
const [head = [], ...rows] = tableRows(comparisons)
say(markdownTable(head, rows))
if (values.json) process.stdout.write(`${JSON.stringify(comparisons)}\n`)
process.exitCode = comparisons.every(({ millrace }) => millrace.isRight) ? 0 : 1
