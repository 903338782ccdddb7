// Measures a three-node cluster with many partitions: topic creation time, idle CPU and memory use, and restart time
// after SIGKILL. Takes some minutes. Needs Linux.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { allLed } from '../../harness/cluster/cluster-view.ts'
import { cpuMs, residentBytes } from '../../harness/cluster/proc.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { benchmark } from '../../harness/report/benchmark.ts'

const USAGE = `npm run bench -- partitions [--partitions 10000] [--topic-partitions 100] [--replication 3]
    [--settle-seconds 20] [--idle-seconds 30]

Starts three nodes. Half of the topics are created in one request, the others in one request each.
After --settle-seconds the nodes are idle for --idle-seconds. Then all of them are killed and started again.`
const options = benchmark(USAGE, {
  partitions: '10000',
  'topic-partitions': '100',
  replication: '3',
  'settle-seconds': '20',
  'idle-seconds': '30',
})
const { say, whole } = options

const TIMEOUT_MS = 900_000
const CONCURRENT_RECORDS = 1_000

interface Topic {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
}

const namesOf = (topics: readonly Topic[]): string[] => topics.map(({ name }) => name)
const add = options.record('partitions', 'Operation')

/** Returns a function that records the time since this call, and the usage of the busiest node. */
function meter({ nodes }: Cluster): (row: string) => void {
  const [startMs, before] = [performance.now(), nodes.map(({ pid }) => cpuMs(pid))]
  return (row) => {
    say(`Done: ${row}`)
    add(row, 'Time', (performance.now() - startMs) / 1000, 's')
    add(row, 'CPU time', Math.max(...nodes.map(({ pid }, at) => cpuMs(pid) - (before[at] as number))) / 1000, 's')
    add(row, 'Memory', Math.max(...nodes.map(({ pid }) => residentBytes(pid))) / 1e6, 'MB')
  }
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

async function create(cluster: Cluster, topics: readonly Topic[]): Promise<void> {
  await using client = createClient({ bootstrap: cluster.bootstrap, retryTimeoutMs: TIMEOUT_MS })
  const [together, apart] = [topics.slice(0, topics.length >> 1), topics.slice(topics.length >> 1)]
  let record = meter(cluster)
  await client.admin.createTopics(together)
  await allLed(client, namesOf(together), 'every replica')
  record(`Create ${together.length} topics in one request, until all replicas are in sync`)
  record = meter(cluster)
  for (const topic of apart) await client.admin.createTopic(topic)
  await allLed(client, namesOf(apart), 'every replica')
  record(`Create the other ${apart.length}, one request each`)
  record = meter(cluster)
  await writeToAll(client, topics)
  record('Write the first record to each partition')
}

async function restart(cluster: Cluster, topics: readonly Topic[]): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
  for (const node of cluster.nodes) node.launch()
  const record = meter(cluster)
  await using client = createClient({ bootstrap: cluster.bootstrap, retryTimeoutMs: TIMEOUT_MS })
  await Promise.all(cluster.nodes.map((node) => node.listening(TIMEOUT_MS)))
  await allLed(client, namesOf(topics), 'a leader')
  record('From SIGKILL of all nodes until every partition has a leader')
  await writeToAll(client, topics)
  record('Until every partition has accepted another record')
}

const shape = { partitions: whole('topic-partitions', 1), replicationFactor: whole('replication', 1) }
const length = Math.ceil(whole('partitions', 1) / shape.partitions)
const topics = Array.from({ length }, (_, at) => ({ name: `many-${at}`, ...shape }))
await using cluster = await startCluster(3)
await create(cluster, topics)
await sleep(whole('settle-seconds', 0) * 1000)
const record = meter(cluster)
await sleep(whole('idle-seconds', 1) * 1000)
record('Idle')
await restart(cluster, topics)
await options.finish()
