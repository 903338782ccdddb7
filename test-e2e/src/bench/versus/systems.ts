// The systems that are compared, and the program that runs Apache Kafka for a comparison.
import type { NodeProgram } from '@millrace/chaos'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { kafkaLibs } from './java-clients.ts'
import type { SystemName } from './pairs.ts'

export interface System {
  readonly name: SystemName
  readonly program: NodeProgram
  /** Settings of the nodes that differ from those of the other systems. */
  readonly lines?: readonly string[]
  /** Whether clients and nodes connect with TLS. */
  readonly usesTls?: boolean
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

export function kafkaProgram(version: string): NodeProgram {
  const libs = kafkaLibs(version)
  // Without `setpriv`, a node would outlive a benchmark that is killed.
  const java = ['setpriv', '--pdeathsig', 'KILL', 'java', ...KAFKA_JVM, '-cp', `${libs}/*`] as const
  return {
    ...apacheKafka({ libs }),
    command: (file) => [...java, `-Dlog4j2.configurationFile=${file}.log4j2.yaml`, 'kafka.Kafka', file],
  }
}
