import { type ChildProcessByStdio, spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import type { Load } from './loads.ts'

/** The time that the clients get to connect before a window, and to finish after it. */
const GRACE_MS = 180_000
/** Logging is off, because standard output carries the answers. */
const JVM = ['-Dlog4j2.level=OFF', '-Xlog:disable', '-Xms1g', '-Xmx1g', '-XX:+UseParallelGC']

/** One window of a load. A window of 0 seconds only connects the clients. */
interface Command {
  /** The settings with which every client connects, `bootstrap.servers` among them. */
  readonly connection: Readonly<Record<string, string>>
  readonly topic: string
  readonly load: Load
  readonly rate: number
  readonly seconds: number
}

export interface Answer {
  /** The number of completed records, transactions or commits. */
  readonly done: number
  readonly seconds: number
  /** The timed operations: when each was due, from the start of the window, and how long it took. */
  readonly samples: readonly (readonly [dueMs: number, latencyMs: number])[]
}

/** The directory with the jars of a version of Apache Kafka. The first call downloads them. */
export function kafkaLibs(version: string): string {
  const script = join(import.meta.dirname, '../../../../scripts/setup/kafka-broker')
  const { status, stdout, stderr } = spawnSync(script, [version], { encoding: 'utf8' })
  if (status !== 0) throw new Error(`cannot get Apache Kafka ${version}: ${stdout}${stderr}`)
  return stdout.trim()
}

/** The JVM that runs `Clients.java`, one command at a time. The first command starts it. */
export class JavaClients implements Disposable {
  readonly #libs: string
  #child: ChildProcessByStdio<Writable, Readable, null> | undefined
  #answers: AsyncIterator<string> | undefined

  constructor(libs: string) {
    this.#libs = libs
  }

  async run(command: Command): Promise<Answer> {
    const args = [...JVM, '-cp', `${this.#libs}/*`, join(import.meta.dirname, 'Clients.java')]
    const child = (this.#child ??= spawn('java', args, { stdio: ['pipe', 'pipe', 'inherit'] }))
    this.#answers ??= createInterface(child.stdout)[Symbol.asyncIterator]()
    const deadline = setTimeout(() => child.kill('SIGKILL'), command.seconds * 1_000 + GRACE_MS)
    child.stdin.write(`${JSON.stringify(command)}\n`)
    const answer = await this.#answers.next()
    clearTimeout(deadline)
    if (answer.done === true) throw new Error(`the Java clients failed or timed out in "${command.load.title}"`)
    return JSON.parse(answer.value) as Answer
  }

  [Symbol.dispose](): void {
    this.#child?.kill('SIGKILL')
  }
}
