// Runs Apache Kafka's command line tools from the jars in the directory KAFKA_LIBS. If that variable is not set, tests
// that need the tools are skipped.
import { type ChildProcessWithoutNullStreams, execFileSync, spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { createDirectory } from '../../../../../packages/cli/test/bundle.ts'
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

const OPTIONS = ['-Xmx256m', ...SHORT_JVM]
const JARS = `${libs}/*`
const LIMIT_MS = 60_000
/**
 * The JVM that runs the tools is stopped after being idle for this long. Some tools leak admin clients, which would
 * otherwise keep reconnecting to clusters that have been stopped.
 */
const IDLE_MS = 15_000

let compiled: Promise<string | null> | undefined
let server: ToolServer | null = null

/** Runs a tool until it ends, but kills it after a minute. */
export async function kafkaTool(name: KafkaTool, args: readonly string[], input = ''): Promise<ToolRun> {
  const classes = await (compiled ??= compileServer())
  if (classes === null || server?.isBusy === true) return runAlone(name, args, input)
  if (server === null || server.hasEnded) server = new ToolServer(classes)
  return server.run(name, args, input)
}

/** Returns the directory with the classes of `tool-server.java`, or null if Java's compiler is not installed. */
async function compileServer(): Promise<string | null> {
  const source = join(import.meta.dirname, 'tool-server.java')
  const hash = createHash('sha256').update(readFileSync(source)).digest('hex').slice(0, 16)
  const directory = join(import.meta.dirname, '../../../../../.cache', `tool-server-${hash}`)
  if (existsSync(directory)) return directory
  if (spawnSync('javac', ['-version']).status !== 0) return null
  await createDirectory(directory, (fresh) => {
    execFileSync('javac', [...SHORT_JVM.map((option) => `-J${option}`), '-proc:none', '-cp', JARS, '-d', fresh, source])
  })
  return directory
}

async function runAlone(name: KafkaTool, words: readonly string[], input: string): Promise<ToolRun> {
  const args = [...OPTIONS, '-cp', JARS, CLASSES[name], ...words]
  const { status, out, err } = await runProgram('java', args, { timeoutMs: LIMIT_MS, input })
  return { status, out, err }
}

/**
 * A JVM running `tool-server.java`, which executes one tool after another. The JVM exits when its stdin closes, so it
 * cannot outlive this process.
 */
class ToolServer {
  private readonly child: ChildProcessWithoutNullStreams
  private answer: ((run: ToolRun) => void) | null = null
  private out = ''
  private err = ''
  private idle: NodeJS.Timeout | undefined
  hasEnded = false

  constructor(classes: string) {
    this.child = spawn('java', [...OPTIONS, '-cp', `${classes}${delimiter}${JARS}`, 'ToolServer'])
    const { stdin, stdout, stderr } = this.child
    stdout.setEncoding('latin1').on('data', (chunk: string) => this.heard(chunk))
    stderr.on('data', (chunk: Buffer) => (this.err += chunk.toString()))
    stdin.on('error', () => {})
    this.child.on('close', (status) => this.ended(status))
    // Do not let an idle server keep this process alive. While a tool is running, its timeout timer keeps the process
    // alive.
    for (const each of [this.child, stdin, stdout, stderr] as readonly { unref?: () => void }[]) each.unref?.()
  }

  get isBusy(): boolean {
    return this.answer !== null
  }

  async run(name: KafkaTool, args: readonly string[], input: string): Promise<ToolRun> {
    clearTimeout(this.idle)
    const limit = setTimeout(() => this.child.kill('SIGKILL'), LIMIT_MS)
    const words = [input, ...args].map((text) => Buffer.from(text).toString('base64'))
    const answered = new Promise<ToolRun>((resolve) => (this.answer = resolve))
    this.child.stdin.write(`${[CLASSES[name], ...words].join(' ')}\n`)
    const run = await answered
    clearTimeout(limit)
    this.idle = setTimeout(() => this.stop(), IDLE_MS).unref()
    return run
  }

  private stop(): void {
    this.hasEnded = true
    this.child.kill('SIGKILL')
  }

  private heard(chunk: string): void {
    this.out += chunk
    if (!chunk.endsWith('\n')) return
    const [status, out = '', err = ''] = this.out.trimEnd().split(' ')
    this.out = ''
    const text = (word: string): string => Buffer.from(word, 'base64').toString()
    this.finish({ status: Number(status), out: text(out), err: text(err) })
  }

  private ended(status: number | null): void {
    this.hasEnded = true
    this.finish({ status, out: this.out, err: this.err })
  }

  private finish(run: ToolRun): void {
    const { answer } = this
    this.answer = null
    answer?.(run)
  }
}
