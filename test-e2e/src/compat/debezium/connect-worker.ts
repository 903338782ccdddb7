import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '@millrace/testing'
import { KillableProcess } from '@millrace/chaos/process'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { javaLibraries } from './java-libraries.ts'

const START_TIMEOUT_MS = 600_000
export const OFFSET_FLUSH_INTERVAL_MS = 1_000
const JSON_CONVERTER = 'org.apache.kafka.connect.json.JsonConverter'

const LOGGING = `rootLogger.level = info
rootLogger.appenderRef.out.ref = out
appender.out.type = Console
appender.out.name = out
appender.out.layout.type = PatternLayout
appender.out.layout.pattern = %d %p %m (%c)%n
`

/** Kafka Connect with Debezium's connectors, or Millrace's worker with Millrace's connectors. */
export type WorkerKind = 'debezium' | 'millrace'

/** A Connect worker process. */
export class ConnectWorker extends KillableProcess implements AsyncDisposable {
  readonly url: string
  private readonly directory: string

  private constructor(url: string, directory: string, command: readonly [string, ...string[]]) {
    super()
    this.url = url
    this.directory = directory
    this.spawnWithFiles(command, join(directory, 'log'))
  }

  /** Resolves when the worker responds. */
  static async start(kind: WorkerKind, bootstrap: readonly string[]): Promise<ConnectWorker> {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-connect-'))
    const [port = 0] = await freePorts(1)
    const url = `http://127.0.0.1:${port}`
    const file = join(directory, 'worker.properties')
    const { command, settings } = await (kind === 'debezium' ? kafkaConnect(directory) : millraceConnect())
    const all = { ...settingsOf(bootstrap), listeners: url, ...settings }
    writeFileSync(
      file,
      Object.entries(all)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(''),
    )
    const worker = new ConnectWorker(url, directory, [...command, file])
    await worker.until('the worker responds', () =>
      worker.ask('GET', '/connectors').then(
        () => true,
        () => false,
      ),
    )
    return worker
  }

  async ask(method: string, path: string, body?: unknown): Promise<unknown> {
    const init =
      body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const answer = await fetch(this.url + path, { method, ...init })
    const text = await answer.text()
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`)
    return text === '' ? null : JSON.parse(text)
  }

  /** Waits for a condition. Gives up if the worker or its tasks stop. */
  async until(what: string, isTrue: () => Promise<boolean>): Promise<void> {
    const deadline = Date.now() + START_TIMEOUT_MS
    while (!(await isTrue())) {
      if (!this.running || Date.now() > deadline) throw new Error(`no sign that ${what}: ${this.log().slice(-3_000)}`)
      await sleep(300)
    }
  }

  log(): string {
    return readFileSync(join(this.directory, 'log'), 'utf8')
  }

  /** Stops the worker gracefully, so that it commits its offsets. */
  async stop(): Promise<void> {
    await this.kill('SIGTERM')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    rmSync(this.directory, { recursive: true, force: true })
  }
}

function settingsOf(bootstrap: readonly string[]): Readonly<Record<string, string>> {
  return {
    'bootstrap.servers': bootstrap.join(),
    'group.id': 'connect',
    'config.storage.topic': 'connect-configs',
    'offset.storage.topic': 'connect-offsets',
    'status.storage.topic': 'connect-status',
    'config.storage.replication.factor': '1',
    'offset.storage.replication.factor': '1',
    'status.storage.replication.factor': '1',
    'offset.storage.partitions': '1',
    'status.storage.partitions': '1',
    // A long timeout, because the machine may be busy.
    'session.timeout.ms': '60000',
    'offset.flush.interval.ms': String(OFFSET_FLUSH_INTERVAL_MS),
    'key.converter': JSON_CONVERTER,
    'value.converter': JSON_CONVERTER,
    'header.converter': JSON_CONVERTER,
  }
}

interface Program {
  /** The command that starts the worker. The path of its settings file is appended. */
  readonly command: readonly [string, ...string[]]
  readonly settings: Readonly<Record<string, string>>
}

async function kafkaConnect(directory: string): Promise<Program> {
  const { worker, plugins } = await javaLibraries()
  const logging = join(directory, 'log4j2.properties')
  writeFileSync(logging, LOGGING)
  // The compiler threads stay alive, so that the benchmark can read their CPU time.
  const options = [
    '-Xmx512m',
    '-XX:-UseDynamicNumberOfCompilerThreads',
    `-Dlog4j2.configurationFile=${logging}`,
    '-cp',
    `${worker}/*`,
  ]
  return {
    command: ['java', ...options, 'org.apache.kafka.connect.cli.ConnectDistributed'],
    settings: { 'plugin.path': plugins, 'plugin.discovery': 'service_load' },
  }
}

function millraceConnect(): Program {
  return { command: [process.execPath, MAIN, 'connect', '--config'], settings: {} }
}
