// The programs that are compared: Apache Kafka, this checkout, and another version of Millrace.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { apacheKafka, MILLRACE, type NodeProgram } from '../../harness/cluster/node-program.ts'
import { releasedMain } from '../../harness/cluster/released-program.ts'
import { kafkaLibs } from './java-clients.ts'

export interface System {
  readonly name: 'Millrace' | 'Kafka' | 'before'
  readonly program: NodeProgram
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

/** Bundles Millrace like the published package. `source` is an installed checkout or a commit. */
export async function millraceProgram(source: string = join(import.meta.dirname, '../../../..')): Promise<NodeProgram> {
  const main = await (existsSync(source) ? bundledMain(resolve(source)) : releasedMain(source))
  return { ...MILLRACE, command: (file) => [process.execPath, main, 'server', '--config', file] }
}
