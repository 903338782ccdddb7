import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '@millrace/testing'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { ScratchServer } from '../../harness/scratch-server.ts'
import { javaLibraries } from './java-libraries.ts'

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
export class ConnectWorker extends ScratchServer {
  url = ''

  /** Resolves when the worker responds. */
  static async start(kind: WorkerKind, bootstrap: readonly string[]): Promise<ConnectWorker> {
    const worker = new ConnectWorker()
    worker.url = `http://127.0.0.1:${(await freePorts(1))[0]}`
    const file = join(worker.directory, 'worker.properties')
    const { command, settings } = await (kind === 'debezium' ? kafkaConnect(worker.directory) : millraceConnect())
    const lines = Object.entries({ ...settingsOf(bootstrap), listeners: worker.url, ...settings })
    writeFileSync(file, lines.map(([key, value]) => `${key}=${value}\n`).join(''))
    return worker.start({ command: [...command, file], ready: () => worker.ask('GET', '/connectors').then(Boolean) })
  }

  async ask(method: string, path: string, body?: unknown): Promise<unknown> {
    const init =
      body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const answer = await fetch(this.url + path, { method, ...init })
    const text = await answer.text()
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`)
    return text === '' ? null : JSON.parse(text)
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
    'value.converter.replace.null.with.default': 'true',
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
