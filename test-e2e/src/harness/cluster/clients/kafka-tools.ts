// Runs Apache Kafka's command line tools from the jars in the directory KAFKA_LIBS. If that variable is not set, tests
// that need the tools are skipped.
import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram } from '../../../../conformance/core/install.ts'
import { SHORT_JVM } from '../node-program.ts'

const TOOLS = 'org.apache.kafka.tools'
const CLASSES = {
  cluster: `${TOOLS}.ClusterTool`,
  configs: 'kafka.admin.ConfigCommand',
  'consumer-groups': `${TOOLS}.consumer.group.ConsumerGroupCommand`,
  'console-consumer': `${TOOLS}.consumer.ConsoleConsumer`,
  'console-producer': `${TOOLS}.ConsoleProducer`,
  'delete-records': `${TOOLS}.DeleteRecordsCommand`,
  'dump-log': `${TOOLS}.DumpLogSegments`,
  'get-offsets': `${TOOLS}.GetOffsetShell`,
  'leader-election': `${TOOLS}.LeaderElectionCommand`,
  'log-dirs': `${TOOLS}.LogDirsCommand`,
  'metadata-quorum': `${TOOLS}.MetadataQuorumCommand`,
  'reassign-partitions': `${TOOLS}.reassign.ReassignPartitionsCommand`,
  storage: 'kafka.tools.StorageTool',
  topics: `${TOOLS}.TopicCommand`,
  transactions: `${TOOLS}.TransactionsCommand`,
} as const

export type KafkaTool = keyof typeof CLASSES

export interface ToolRun {
  readonly status: number | null
  readonly out: string
  readonly err: string
}

const libs = process.env['KAFKA_LIBS'] ?? ''

/** Whether Java and Kafka's jars are available. */
export const hasKafka = libs !== '' && existsSync(libs) && spawnSync('java', ['-version']).status === 0

if (!hasKafka)
  process.stdout.write('Skipping tests that need Java and Kafka’s jars. To get them: npm run setup -- kafka\n')

/** These keep the JVM's warnings about class archives, native codecs and `Unsafe` out of a tool's output. */
const QUIET = ['-Xlog:disable', '--enable-native-access=ALL-UNNAMED', '--sun-misc-unsafe-memory-access=allow']
const OPTIONS = ['-Xmx256m', ...QUIET, ...SHORT_JVM, '-cp', `${libs}/*`]
const ARCHIVES = join(import.meta.dirname, '../../../../../.cache/kafka-tools')
const LIMIT_MS = 60_000

/**
 * Runs a tool until it ends, but kills it after a minute. Loading classes takes most of a tool's CPU time, so its first
 * run saves them in an archive. The JVM ignores an archive that does not fit.
 */
export async function kafkaTool(name: KafkaTool, words: readonly string[], input = ''): Promise<ToolRun> {
  mkdirSync(ARCHIVES, { recursive: true })
  const [archive, fresh] = [join(ARCHIVES, `${name}.jsa`), join(ARCHIVES, randomUUID())]
  const sharing = existsSync(archive) ? `-XX:SharedArchiveFile=${archive}` : `-XX:ArchiveClassesAtExit=${fresh}`
  const args = [...OPTIONS, sharing, CLASSES[name], ...words]
  const { status, out, err } = await runProgram('java', args, { timeoutMs: LIMIT_MS, input })
  // Only a complete archive gets its name, because other tests may run the same tool at any time.
  if (status !== null && existsSync(fresh)) renameSync(fresh, archive)
  return { status, out, err }
}
