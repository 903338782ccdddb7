// Measures a three-node cluster with many partitions: topic creation time, idle CPU and memory use, and restart time
// after SIGKILL. Takes some minutes. Needs Linux.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { cpuMs, hasProc, residentBytes } from '../../harness/cluster/proc.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- partitions [--partitions 10000] [--topic-partitions 100] [--replication 1] [--replication 3]
    [--settle-seconds 20] [--idle-seconds 30] [--json]

Starts three nodes for each --replication (default 1 and 3). Half of the topics are created in one request, the others in one request each.
After --settle-seconds the nodes are idle for --idle-seconds. Then all of them are killed and started again.`
const { values, say } = program(USAGE, {
  partitions: '10000',
  'topic-partitions': '100',
  replication: ['1', '3'],
  'settle-seconds': '20',
  'idle-seconds': '30',
  json: false,
})

const TIMEOUT_MS = 900_000
const CONCURRENT_RECORDS = 1_000

/** The duration of an operation, and the CPU time of each node. */
interface Cost {
  readonly seconds: number
  readonly cpuSeconds: readonly number[]
}

interface Topic {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
}

interface Run {
  readonly replicationFactor: number
  readonly partitions: number
  readonly topics: number
  /** The cost of creating topics in one request, until every partition has a leader and a full ISR. */
  readonly createdInOneRequest: Cost
  readonly createdInManyRequests: Cost
  readonly firstRecords: Cost
  /** Each node's idle CPU use, as a percentage of one core. */
  readonly idleCpuPercent: readonly number[]
  readonly residentMb: readonly number[]
  /**
   * The cost of a restart. `leadersAfterKill` is measured until every partition has a leader, and `recordsAfterKill`
   * until every partition has accepted a record.
   */
  readonly leadersAfterKill: Cost
  readonly recordsAfterKill: Cost
}

function cpuSeconds({ nodes }: ProcessCluster): number[] {
  return nodes.map(({ pid }) => (hasProc ? cpuMs(pid) / 1000 : Number.NaN))
}

async function costOf(cluster: ProcessCluster, run: () => Promise<void>): Promise<Cost> {
  const before = cpuSeconds(cluster)
  const startMs = performance.now()
  await run()
  const seconds = (performance.now() - startMs) / 1000
  return { seconds, cpuSeconds: cpuSeconds(cluster).map((now, at) => now - (before[at] as number)) }
}

/** Waits until all partitions have a leader and, optionally, a full ISR. */
async function allLed(
  { admin }: Client,
  topics: readonly Topic[],
  wanted: 'a leader' | 'every replica',
): Promise<void> {
  await waitFor(`${wanted} of each partition`, TIMEOUT_MS, async () => {
    const described = await admin.describeTopics(topics.map(({ name }) => name))
    const waiting = described
      .flatMap(({ partitions }) => partitions)
      .filter(
        ({ leader, isr, replicas }) => leader < 0 || (wanted === 'every replica' && isr.length < replicas.length),
      ).length
    if (waiting === 0) return true
    await sleep(500)
    throw new Error(`${waiting} partitions wait`)
  })
}

/** Writes one record with acks=all to every partition. */
async function writeToAll(client: Client, topics: readonly Topic[]): Promise<void> {
  await using producer = client.producer({ deliveryTimeoutMs: TIMEOUT_MS })
  const records = topics.flatMap(({ name: topic, partitions }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value: 'a record' })),
  )
  for (let at = 0; at < records.length; at += CONCURRENT_RECORDS)
    await producer.sendAll(records.slice(at, at + CONCURRENT_RECORDS))
}

/**
 * Creates half of the topics in a single request, and the other half with one request per topic. Then writes to every
 * topic.
 */
async function create(
  cluster: ProcessCluster,
  topics: readonly Topic[],
): Promise<Pick<Run, 'createdInOneRequest' | 'createdInManyRequests' | 'firstRecords'>> {
  await using client = createClient({ bootstrap: cluster.bootstrap, retryTimeoutMs: TIMEOUT_MS })
  const [together, apart] = [topics.slice(0, topics.length >> 1), topics.slice(topics.length >> 1)]
  const createdInOneRequest = await costOf(cluster, async () => {
    await client.admin.createTopics(together)
    await allLed(client, together, 'every replica')
  })
  sayCost('created half of them in one request', createdInOneRequest)
  const createdInManyRequests = await costOf(cluster, async () => {
    for (const topic of apart) await client.admin.createTopic(topic)
    await allLed(client, apart, 'every replica')
  })
  sayCost('created the others in one request each', createdInManyRequests)
  const firstRecords = await costOf(cluster, () => writeToAll(client, topics))
  sayCost('wrote a record to each partition', firstRecords)
  return { createdInOneRequest, createdInManyRequests, firstRecords }
}

async function idle(cluster: ProcessCluster): Promise<Pick<Run, 'idleCpuPercent' | 'residentMb'>> {
  await sleep(Number(values['settle-seconds']) * 1000)
  const { seconds, cpuSeconds: cpu } = await costOf(cluster, () => sleep(Number(values['idle-seconds']) * 1000))
  const idleCpuPercent = cpu.map((used) => (100 * used) / seconds)
  const residentMb = cluster.nodes.map(({ pid }) => (hasProc ? residentBytes(pid) / 1e6 : Number.NaN))
  say(`  idle: ${listOf(idleCpuPercent, 2)} % of a core, ${listOf(residentMb, 0)} MB`)
  return { idleCpuPercent, residentMb }
}

/** Kills all nodes, starts them again, and writes to all partitions. */
async function restart(
  cluster: ProcessCluster,
  topics: readonly Topic[],
): Promise<Pick<Run, 'leadersAfterKill' | 'recordsAfterKill'>> {
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
  const startMs = performance.now()
  for (const node of cluster.nodes) node.start()
  await using client = createClient({ bootstrap: cluster.bootstrap, retryTimeoutMs: TIMEOUT_MS })
  const sinceStart = (): Cost => ({ seconds: (performance.now() - startMs) / 1000, cpuSeconds: cpuSeconds(cluster) })
  await Promise.all(cluster.nodes.map((node) => node.listening(TIMEOUT_MS)))
  await allLed(client, topics, 'a leader')
  const leadersAfterKill = sinceStart()
  sayCost('killed all nodes; every partition has a leader', leadersAfterKill)
  await writeToAll(client, topics)
  const recordsAfterKill = sinceStart()
  sayCost('every partition has taken a record', recordsAfterKill)
  return { leadersAfterKill, recordsAfterKill }
}

async function measure(replicationFactor: number): Promise<Run> {
  const partitions = Number(values['topic-partitions'])
  const count = Math.ceil(Number(values.partitions) / partitions)
  const topics = Array.from({ length: count }, (_, at) => ({ name: `many-${at}`, partitions, replicationFactor }))
  const cluster = await ProcessCluster.start(3)
  let good = false
  try {
    say(`replication factor ${replicationFactor}: ${count * partitions} partitions in ${count} topics`)
    const created = await create(cluster, topics)
    const run = { ...created, ...(await idle(cluster)), ...(await restart(cluster, topics)) }
    good = true
    return { replicationFactor, partitions: count * partitions, topics: count, ...run }
  } finally {
    await cluster.stop(!good)
  }
}

function listOf(numbers: readonly number[], digits: number): string {
  return numbers.map((number) => number.toFixed(digits)).join(', ')
}

function sayCost(what: string, { seconds, cpuSeconds: cpu }: Cost): void {
  say(`  ${what}: ${seconds.toFixed(1)} s; CPU of the nodes ${listOf(cpu, 1)} s`)
}

const runs: Run[] = []
for (const replication of values.replication) runs.push(await measure(Number(replication)))
if (values.json) process.stdout.write(`${JSON.stringify({ runs })}\n`)
process.exit()
