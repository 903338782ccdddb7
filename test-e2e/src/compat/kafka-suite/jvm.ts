import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type CaseResult, methodOf } from './expectations.ts'

export interface JvmOptions {
  readonly classPath: string
  readonly hostsMillrace: boolean
  /** The directory for the tests' temporary files. */
  readonly scratch: string
  readonly logFile: string
}

const CASE_TIMEOUT_MS = 300_000
/** Some tests connect to made-up addresses, so each JVM gets a network namespace that has only loopback. */
export const ISOLATION = [
  '--net',
  ...(process.getuid?.() === 0 ? [] : ['--map-root-user']),
  'sh',
  '-c',
  'ip link set lo up && exec "$@"',
  'sh',
]

/** A JVM that runs test methods (`Worker.java`). */
export class Jvm {
  readonly #child: ChildProcessWithoutNullStreams
  readonly #lines: AsyncIterator<string>
  readonly #logFile: string

  constructor({ classPath, hostsMillrace, scratch, logFile }: JvmOptions) {
    const java = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx1500m', '-cp', classPath]
    const properties = [
      `-Djava.io.tmpdir=${scratch}`,
      `-Dlog4j2.configurationFile=${join(import.meta.dirname, 'log4j2.properties')}`,
    ]
    const host = hostsMillrace ? [process.execPath, join(import.meta.dirname, 'node-host.ts')] : []
    const env = { NODE_COMPILE_CACHE: join(scratch, 'compiled'), ...process.env }
    this.#child = spawn('unshare', [...ISOLATION, ...java, ...properties, 'suite.Worker', ...host], {
      cwd: scratch,
      env,
    })
    this.#child.stderr.pipe(createWriteStream(logFile, { flags: 'a' }))
    // An exit shows as the end of the output.
    this.#child.stdin.on('error', () => {})
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]()
    this.#logFile = logFile
  }

  get isUsable(): boolean {
    return !this.#child.killed && this.#child.exitCode === null && this.#child.signalCode === null
  }

  /** Runs methods. Each gets at least one result, even if the JVM exits or hangs. */
  async run(selectors: readonly string[]): Promise<readonly CaseResult[]> {
    const results: CaseResult[] = []
    const isComplete = await this.#collect(selectors, results)
    const unfinished = selectors.map(methodOf).filter((name) => !results.some(({ method }) => method === name))
    // The last method that has a result may have had more cases.
    if (!isComplete) unfinished.push(...results.slice(-1).map(({ method }) => method))
    const detail = `${isComplete ? 'the setup of the class failed' : 'the JVM exited or timed out'}; see ${this.#logFile}`
    return [
      ...results,
      ...unfinished.map((method): CaseResult => ({ method, number: 0, outcome: 'failed', detail, notes: [] })),
    ]
  }

  close(): void {
    this.#child.kill('SIGKILL')
  }

  async #collect(selectors: readonly string[], results: CaseResult[]): Promise<boolean> {
    this.#child.stdin.write(`${selectors.join(' ')}\n`)
    for (;;) {
      const timeout = setTimeout(() => this.close(), CASE_TIMEOUT_MS)
      const line = await this.#lines.next().finally(() => clearTimeout(timeout))
      if (line.done === true) break
      // The JVM itself prints warnings here.
      if (!line.value.startsWith('{')) continue
      const message = JSON.parse(line.value) as CaseResult | { readonly isReusable: boolean }
      if ('method' in message) results.push({ ...message, method: methodOf(message.method) })
      else {
        if (!message.isReusable) this.close()
        return true
      }
    }
    this.close()
    return false
  }
}
