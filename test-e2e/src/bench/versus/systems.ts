// What is measured: Apache Kafka, Millrace, and an earlier version of Millrace.
import { join } from 'node:path'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { apacheKafka, MAIN, MILLRACE, type NodeProgram } from '../../harness/cluster/node-program.ts'
import { releasedMain } from '../../harness/cluster/released-program.ts'
import { compilerTrace, probeSocket } from './usage.ts'

/** The system names, as they appear in saved results. */
export const SYSTEMS = ['Kafka', 'before', 'Millrace'] as const
export type SystemName = (typeof SYSTEMS)[number]

/** Where a record has to be before it is acknowledged: in memory, or on the disk. */
export type Flush = 'page cache' | 'durable'

/** The deployments, in run order. Their settings are in deployment.ts. */
export const DEPLOYMENTS = ['production', 'plain'] as const
export type Deployment = (typeof DEPLOYMENTS)[number]

export interface Setup {
  readonly nodes: number
  readonly flush: Flush
}

/** The flush-mode pairings in which Millrace is compared with Kafka, named as in `--flush`. */
export const COLUMNS = [
  { name: 'default', title: 'defaults: only Millrace syncs', Millrace: 'durable', Kafka: 'page cache' },
  { name: 'page cache', title: 'neither syncs', Millrace: 'page cache', Kafka: 'page cache' },
  { name: 'durable', title: 'both sync', Millrace: 'durable', Kafka: 'durable' },
] as const
export type Column = (typeof COLUMNS)[number]

export interface Sources {
  readonly kafkaVersion: string
  /** The directory of Kafka's jars. */
  readonly libs: string
  /** The Java class path, built by java-clients.ts. */
  readonly classes: string
  /** The commit of the earlier Millrace version to compare with. */
  readonly before: string | undefined
  /**
   * Whether Millrace runs from source, so that profiles show file names. Otherwise it is bundled like the published
   * package.
   */
  readonly isUnbundled: boolean
}

/**
 * The JVM options of `kafka-server-start.sh`, plus one that keeps compiler threads alive so that their CPU time can be
 * read.
 */
const KAFKA_JVM = [
  '-Xms1g',
  '-Xmx1g',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-XX:MaxInlineLevel=15',
  '-XX:-UseDynamicNumberOfCompilerThreads',
]

/** Returns the program that starts a system's nodes with a measurement probe. */
export async function probedProgram(system: SystemName, sources: Sources): Promise<NodeProgram> {
  if (system === 'Kafka') {
    const logging = (configFile: string): string => `-Dlog4j2.configurationFile=${configFile}.log4j2.yaml`
    return {
      ...apacheKafka({ libs: sources.libs }),
      command: (file) => ['java', ...KAFKA_JVM, logging(file), '-cp', sources.classes, 'ProbedKafka', file],
    }
  }
  const args = [await mainOf(system, sources), 'server', '--config']
  return { ...MILLRACE, command: (file) => [process.execPath, ...probeOptions(file), ...args, file] }
}

async function mainOf(system: SystemName, { before, isUnbundled }: Sources): Promise<string> {
  if (system === 'before' && before !== undefined) return releasedMain(before)
  return isUnbundled ? MAIN : bundledMain(join(import.meta.dirname, '../../../..'))
}

function probeOptions(configFile: string): readonly string[] {
  const query = new URLSearchParams({ socket: probeSocket(configFile), trace: compilerTrace(configFile) })
  const probe = new URL(`probe.mjs?${query.toString()}`, import.meta.url).href
  return ['--import', probe]
}

/** The additional lines of server.properties. */
export function linesOf(system: SystemName, { nodes, flush }: Setup): readonly string[] {
  const copies = Math.min(3, nodes)
  const common = [
    `offsets.topic.replication.factor=${copies}`,
    `default.replication.factor=${copies}`,
    `min.insync.replicas=${Math.min(2, copies)}`,
    'group.initial.rebalance.delay.ms=0',
  ]
  if (system === 'Kafka') return flush === 'durable' ? [...common, 'log.flush.interval.messages=1'] : common
  return [...common, `flush.mode=${flush === 'durable' ? 'fsync' : 'pagecache'}`]
}
