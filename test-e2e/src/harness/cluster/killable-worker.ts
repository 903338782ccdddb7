// A Connect worker in a separate process, which tests can kill.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type NodeProgram, ServerProcess } from '@millrace/chaos'
import { freePorts } from '@millrace/testing'
import { waitFor } from './cluster-view.ts'
import { END_WITH_PARENT, MAIN } from './node-program.ts'

const ID = 10
const MAX_REPLICAS = 3
/** How long requests are retried while the worker is down or paused. */
const RESPONSE_MS = 120_000
const REQUEST_MS = 60_000

export interface WorkerOptions {
  readonly bootstrap: readonly string[]
  /** Whether sources write in transactions. */
  readonly isExact: boolean
  /** The session timeout. It should let a killed worker be replaced quickly, but tolerate a busy machine. */
  readonly sessionMs: number
}

export interface WorkerIdentity {
  /** The ID used in the worker's file names. */
  readonly id?: number
  /** The checkout from which to run the worker and connectors. Defaults to the current one. */
  readonly checkout?: string | undefined
}

function nodeProgram(checkout: string | undefined): NodeProgram {
  const main = checkout === undefined ? MAIN : join(checkout, 'packages/cli/src/main.js')
  return {
    command: (configFile) => [process.execPath, '--import', END_WITH_PARENT, main, 'connect', '--config', configFile],
  }
}

export class KillableWorker {
  readonly process: ServerProcess

  private constructor(process: ServerProcess) {
    this.process = process
  }

  /** Creates a worker with its files in `directory`. Call `configure` to start it. */
  static async create(directory: string, { id = ID, checkout }: WorkerIdentity = {}): Promise<KillableWorker> {
    const [port = 0] = await freePorts(1)
    const options = { port, directory: join(directory, `worker-${id}`), program: nodeProgram(checkout) }
    return new KillableWorker(new ServerProcess(id, options))
  }

  /** Starts or restarts the worker with these options. */
  async configure({ bootstrap, isExact, sessionMs }: WorkerOptions): Promise<void> {
    await this.process.kill('SIGTERM')
    const storage = ['config', 'offset', 'status'].flatMap((kind) => [
      `${kind}.storage.topic=connect-${kind}`,
      `${kind}.storage.replication.factor=${Math.min(MAX_REPLICAS, bootstrap.length)}`,
    ])
    const lines = [
      `bootstrap.servers=${bootstrap.join()}`,
      'group.id=connect',
      `listeners=http://127.0.0.1:${this.process.port}`,
      ...storage,
      'offset.storage.partitions=3',
      'status.storage.partitions=1',
      `session.timeout.ms=${sessionMs}`,
      'offset.flush.interval.ms=200',
      `exactly.once.source.support=${isExact ? 'enabled' : 'disabled'}`,
      'key.converter=JsonConverter',
      'key.converter.schemas.enable=false',
      'value.converter=JsonConverter',
      'value.converter.schemas.enable=false',
    ]
    writeFileSync(this.process.configFile, `${lines.join('\n')}\n`)
    await this.process.start()
  }

  /** Sends a REST request to the worker, retrying while the worker or the cluster is not ready. */
  ask(method: string, path: string, body?: object): Promise<unknown> {
    return waitFor(`${method} ${path}`, RESPONSE_MS, () => this.request(method, path, body))
  }

  /** Sends a REST request once. Rejects if the response is an error other than 404. */
  async request(method: string, path: string, body?: object): Promise<unknown> {
    const content =
      body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const signal = AbortSignal.timeout(REQUEST_MS)
    const answer = await fetch(`http://127.0.0.1:${this.process.port}${path}`, { method, signal, ...content })
    const text = await answer.text()
    if (!answer.ok && answer.status !== 404) throw new Error(`${method} ${path}: ${answer.status} ${text}`)
    return text === '' ? {} : (JSON.parse(text) as object)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.process.kill()
  }
}
