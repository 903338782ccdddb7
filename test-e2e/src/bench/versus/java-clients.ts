import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { createDirectory } from '../../../../packages/cli/test/bundle.ts'
import { SHORT_JVM } from '../../harness/cluster/node-program.ts'

const SOURCES = ['Clients.java', 'DelayProxy.java', 'Driver.java', 'ProbedKafka.java', 'Workers.java'].map((name) =>
  join(import.meta.dirname, name),
)
/** How long after a command's timeout an unresponsive JVM is killed. */
const GRACE_MS = 20_000
const KEPT_ERROR_CHARACTERS = 500

/** The clients' results for one measurement window. */
export interface WindowResult {
  /** The number of completed records, transactions, commits or jobs. */
  readonly done: number
  readonly seconds: number
  /** The total number of requests, from the clients' `request-total` metric. */
  readonly requests: number
  /** The bytes of the values, before compression. */
  readonly producedBytes: number
  /** The median latency, or 0 if the load measures no latencies. */
  readonly medianMs: number
  readonly p99Ms: number
}

export type Fields = Readonly<Record<string, string | number>>

/** The directory with the jars of a version of Apache Kafka. The first call downloads them. */
export function kafkaLibs(version: string): string {
  const script = join(import.meta.dirname, '../../../../scripts/setup/kafka-broker')
  const { status, stdout, stderr } = spawnSync(script, [version], { encoding: 'utf8' })
  if (status !== 0) throw new Error(`cannot get Apache Kafka ${version}: ${stdout}${stderr}`)
  return stdout.trim()
}

/**
 * Compiles the Java files of this directory if they have changed, and returns a class path with them and Kafka's jars.
 */
export async function classPath(libs: string): Promise<string> {
  const hash = createHash('sha256').update(libs)
  for (const source of SOURCES) hash.update(readFileSync(source))
  const directory = join(import.meta.dirname, '../../../../.cache', `versus-${hash.digest('hex').slice(0, 16)}`)
  if (!existsSync(directory))
    await createDirectory(directory, (fresh) => {
      const options = [...SHORT_JVM.map((option) => `-J${option}`), '-nowarn', '-proc:none', '-cp', `${libs}/*`]
      const { status, stderr, error } = spawnSync('javac', [...options, '-d', fresh, ...SOURCES], { encoding: 'utf8' })
      if (status !== 0) throw new Error(`javac failed; it must be of Java 17 or newer: ${error?.message ?? stderr}`)
    })
  return `${directory}:${libs}/*`
}

interface Jvm {
  readonly child: ChildProcessWithoutNullStreams
  /** The callbacks of the pending commands, by ID. They receive null if the JVM exits. */
  readonly pending: Map<string, (answer: string | null) => void>
}

/** The JVM that runs `Driver.java`. If the JVM exits, the next command restarts it. */
export class JavaClients {
  private readonly classes: string
  private jvm: Jvm | null = null
  private errors = ''
  private commands = 0

  constructor(classes: string) {
    this.classes = classes
  }

  /** Sends a command to the JVM. Throws if it fails or takes longer than `timeoutMs`. */
  async run<T = void>(command: string, fields: Fields, timeoutMs: number): Promise<T> {
    const { child, pending } = (this.jvm ??= this.start())
    const id = `${++this.commands}`
    const pairs = Object.entries({ ...fields, id, command, timeoutMs }).map(([key, value]) => `${key}=${value}`)
    child.stdin.write(`${pairs.join('\t')}\n`)
    const answered = new Promise<string | null>((resolve) => pending.set(id, resolve))
    const answer = await Promise.race([answered, sleep(timeoutMs + GRACE_MS, null, { ref: false })])
    pending.delete(id)
    if (answer === null) {
      if (this.jvm?.child === child) this.stop()
      throw new Error(`the Java clients did not respond to ${command}: ${this.errors}`)
    }
    if (!answer.startsWith('ok ')) throw new Error(answer.replace(/^error /, ''))
    return JSON.parse(answer.slice('ok '.length)) as T
  }

  stop(): void {
    this.jvm?.child.kill('SIGKILL')
    this.jvm = null
  }

  private start(): Jvm {
    // Keep logs off standard output, which carries the responses.
    const quiet = ['-Dlog4j2.level=OFF', '-Xlog:disable', '-XX:+DisplayVMOutputToStderr']
    const memory = ['-Xms1g', '-Xmx1g', '-XX:+UseParallelGC', '-XX:+ExitOnOutOfMemoryError']
    const child = spawn('java', [...quiet, ...memory, '-cp', this.classes, 'Driver'])
    const remember = (text: unknown): void => {
      this.errors = `${this.errors}${String(text)}`.slice(-KEPT_ERROR_CHARACTERS)
    }
    child.on('error', remember).stdin.on('error', remember)
    child.stderr.on('data', remember)
    const pending: Jvm['pending'] = new Map()
    createInterface(child.stdout)
      .on('line', (line) => pending.get(line.slice(0, line.indexOf(' ')))?.(line.slice(line.indexOf(' ') + 1)))
      .on('close', () => {
        if (this.jvm?.child === child) this.stop()
        for (const resolve of pending.values()) resolve(null)
      })
    return { child, pending }
  }
}
