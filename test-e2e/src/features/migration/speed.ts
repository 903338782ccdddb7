import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { cpuMs } from '../../harness/cluster/proc.ts'
import { percentile } from '../../harness/report/statistics.ts'
import { ScratchServer } from '../../harness/scratch-server.ts'
import { startClusters } from './clusters.ts'

const TOPIC = 'orders'
const JARS = `${process.env['KAFKA_LIBS'] ?? ''}/*`
const BYTES = 1_000
const POLL_INTERVAL_MS = 50
const LONGEST_MS = 900_000
const SEND_MS = 1
const QUIET_MS = 10_000
/** The per-broker throttle for the second, throttled run. */
const LIMIT_MB = 5

/** The write latency of a background producer while another topic is being copied. */
interface Waits {
  readonly medianMs: number
  readonly worstMs: number
}

/** The results of one copy. All except `startSeconds` are measured from the first copied record to the last. */
interface Copied extends Waits {
  readonly startSeconds: number
  readonly seconds: number
  readonly records: number
  /** The CPU time of the nodes and MirrorMaker, minus the baseline cost of the background producer. */
  readonly cpuSeconds: number
}

/**
 * Measures three ways to copy a topic from Apache Kafka into Millrace: built-in mirroring with and without a throttle,
 * and MirrorMaker 2. A producer writes to another topic meanwhile.
 */
export async function compareSpeed(
  { records, nodes }: { readonly records: number; readonly nodes: number },
  say: (text: string) => void,
): Promise<boolean> {
  await using clusters = await startClusters({ sourceNodes: 1, targetNodes: nodes, program: apacheKafka() })
  const { source, target } = clusters
  await using theirs = createClient({ bootstrap: source.bootstrap })
  await using own = createClient({ bootstrap: target.bootstrap })
  await theirs.admin.createTopic({ name: TOPIC, partitions: 6, replicationFactor: 1 })
  await own.admin.createTopic({ name: 'busy', partitions: 6 })
  const fill = `--topic ${TOPIC} --num-records ${records} --record-size ${BYTES} --throughput -1 --command-property acks=all`
  const tool = ['org.apache.kafka.tools.ProducerPerformance', '--bootstrap-server', source.bootstrap.join()]
  await promisify(execFile)('java', ['-Xmx512m', '-cp', JARS, ...tool, ...fill.split(' ')])
  // Discard the first measurement, which warms up the nodes.
  await waitsDuring(own, () => sleep(QUIET_MS))
  const beforeMs = cpuOf(target)
  const quiet = await waitsDuring(own, () => sleep(QUIET_MS))
  const common = { target, records, own, quietShare: (cpuOf(target) - beforeMs) / QUIET_MS }
  say(`without a copy: ${waitsText(quiet)}`)
  // Create the mirror topic directly, because `migrate start` would copy the source's replication factor of 1.
  const configs = { 'mirror.source': `${(await theirs.admin.describeTopic(TOPIC)).topicId}:${TOPIC}` }
  const copy = async (name: string): Promise<string> => {
    const topic = { name, partitions: 6, replicationFactor: replicasIn(target), configs }
    return copiedText(await measured({ ...common, topic: name, others: () => 0 }, () => own.admin.createTopic(topic)))
  }
  say(`Millrace: ${await copy('fast')}`)
  const changes = { 'migration.max.bytes.per.second': String(LIMIT_MB * 1e6) }
  await own.admin.configs.alter([{ type: 'broker', changes }])
  say(`Millrace with ${LIMIT_MB} MB/s for each broker: ${await copy('limited')}`)
  await own.admin.deleteTopics(['fast', 'limited'])
  await using mirrorMaker = await startMirrorMaker(source, target)
  const parts = { ...common, topic: `source.${TOPIC}`, others: () => cpuMs(mirrorMaker.pid) }
  say(`MirrorMaker 2: ${copiedText(await measured(parts, async () => undefined))}`)
  return true
}

function replicasIn({ nodes }: Cluster): number {
  return Math.min(3, nodes.length)
}

function cpuOf({ nodes }: Cluster): number {
  return nodes.reduce((sum, { pid }) => sum + cpuMs(pid), 0)
}

function copiedText(copied: Copied): string {
  const { startSeconds, seconds, records, cpuSeconds } = copied
  const speed = ((records * BYTES) / 1e6 / seconds).toFixed(1)
  const cost = ((cpuSeconds * 1e9) / (records * BYTES)).toFixed(1)
  const times = `first record after ${startSeconds.toFixed(1)} s, then ${speed} MB/s for ${seconds.toFixed(1)} s`
  return `${times}, ${cost} processor seconds for each GB; ${waitsText(copied)}`
}

function waitsText({ medianMs, worstMs }: Waits): string {
  return `another producer waits ${medianMs.toFixed(1)} ms in the median, ${worstMs.toFixed(1)} ms at 99 %`
}

interface MeasureDeps {
  readonly target: Cluster
  readonly records: number
  readonly topic: string
  readonly own: Client
  /** The nodes' CPU use while nothing is being copied, as a fraction of one core. */
  readonly quietShare: number
  /** The CPU time of other processes, in milliseconds. */
  readonly others: () => number
}

async function measured(
  { target, records, topic, own, quietShare, others }: MeasureDeps,
  begin: () => Promise<unknown>,
): Promise<Copied> {
  const cpu = (): number => cpuOf(target) + others()
  const copied = (min: number): Promise<number> =>
    waitFor(
      `the copy of ${topic}`,
      LONGEST_MS,
      () => copiedOf(own, topic).then((count) => (count >= min ? count : null)),
      POLL_INTERVAL_MS,
    )
  const beganMs = performance.now()
  await begin()
  const early = await copied(1)
  if (early >= records) throw new Error('the copy is too short to be measured: give more --records')
  const [firstMs, beforeMs] = [performance.now(), cpu()]
  const figures = { startSeconds: (firstMs - beganMs) / 1_000, records: records - early, seconds: 0, cpuSeconds: 0 }
  const waits = await waitsDuring(own, async () => {
    await copied(records)
    figures.seconds = (performance.now() - firstMs) / 1_000
    figures.cpuSeconds = (cpu() - beforeMs) / 1_000 - quietShare * figures.seconds
  })
  return { ...figures, ...waits }
}

async function copiedOf({ admin }: Client, topic: string): Promise<number> {
  const partitions = Array.from({ length: 6 }, (_, partition) => ({ topic, partition }))
  const ends = await admin.partitionOffsets(partitions, 'latest').catch(() => [])
  return ends.reduce<number>((sum, end) => sum + (end ?? 0), 0)
}

/** Sends about 1,000 records a second as long as `work` takes. */
async function waitsDuring(client: Client, work: () => Promise<unknown>): Promise<Waits> {
  await using producer = client.producer({ lingerMs: 0 })
  const sent: Promise<number>[] = []
  const timer = setInterval(() => {
    const sentMs = performance.now()
    sent.push(producer.send({ topic: 'busy', value: 'x'.repeat(100) }).then(() => performance.now() - sentMs))
  }, SEND_MS)
  await work().finally(() => clearInterval(timer))
  const waits = await Promise.all(sent)
  return { medianMs: percentile(waits, 50), worstMs: percentile(waits, 99) }
}

function startMirrorMaker(source: Cluster, target: Cluster): Promise<ScratchServer> {
  const file = join(source.directory, 'mirror-maker.properties')
  const lines = [
    'clusters=source,target',
    `source.bootstrap.servers=${source.bootstrap.join()}`,
    `target.bootstrap.servers=${target.bootstrap.join()}`,
    'source->target.enabled=true',
    `source->target.topics=${TOPIC}`,
    'source->target.sync.topic.acls.enabled=false',
    'tasks.max=6',
    `replication.factor=${replicasIn(target)}`,
    ...['offset-syncs', 'heartbeats', 'checkpoints'].map((name) => `${name}.topic.replication.factor=1`),
    ...['offset', 'status', 'config'].map((name) => `${name}.storage.replication.factor=1`),
    'target.producer.acks=all',
  ]
  writeFileSync(file, lines.join('\n'))
  const command = ['java', '-Xmx1g', '-cp', JARS, 'org.apache.kafka.connect.mirror.MirrorMaker', file]
  return new ScratchServer().start({ command, ready: async () => true })
}
