import { setTimeout as sleep } from 'node:timers/promises'
import type { ServerProcess } from '@millrace/chaos'
import type { TestCluster } from '@millrace/testing'
import { endSessions } from '../../../../packages/connect/connect/e2e/sessions.ts'
import { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { persist } from './retry.ts'

/** The session timeout must outlast a worker's stalls on a busy machine, or its tasks would keep restarting. */
const SESSION_MS = 15_000
const REQUEST_MS = 60_000

export interface WorkersOptions {
  readonly count: number
  readonly directory: string
  readonly checkout?: string | undefined
}

/** The workers of one group, as processes that are killed and paused. */
export class Workers {
  readonly processes: readonly ServerProcess[]
  /** The worker that is currently killed or paused. */
  disturbed: ServerProcess | null = null
  private readonly workers: readonly KillableWorker[]
  private readonly cluster: TestCluster

  private constructor(cluster: TestCluster, workers: readonly KillableWorker[]) {
    this.cluster = cluster
    this.workers = workers
    this.processes = workers.map(({ process }) => process)
  }

  static async create(cluster: TestCluster, { count, directory, checkout }: WorkersOptions): Promise<Workers> {
    const creations = Array.from({ length: count }, (_, at) =>
      KillableWorker.create(directory, { id: at + 1, checkout }),
    )
    return new Workers(cluster, await Promise.all(creations))
  }

  /** Starts or restarts the workers. */
  async start({ isExact }: { readonly isExact: boolean }): Promise<void> {
    await this.close()
    await endSessions(this.cluster)
    const options = { bootstrap: this.cluster.bootstrap, isExact, sessionMs: SESSION_MS }
    // Ignore errors here: a worker that is just slow to start gets more time below.
    await Promise.all(this.workers.map((worker) => worker.configure(options).catch(() => undefined)))
    for (const process of this.processes) await this.ready(process)
  }

  async kill(process: ServerProcess): Promise<void> {
    this.disturbed = process
    await process.kill('SIGKILL')
    // With a single worker, end its group sessions at once, so that the restart need not wait for a timeout. With two
    // workers, let the sessions expire as they would in production.
    if (this.processes.length === 1) await endSessions(this.cluster)
    process.launch()
    await this.ready(process)
    this.disturbed = null
  }

  /**
   * Pauses a worker until its sessions have expired, and then for another `longerMs`, while the other worker runs the
   * paused worker's tasks.
   */
  async pause(process: ServerProcess, longerMs: number): Promise<void> {
    this.disturbed = process
    await process.kill('SIGSTOP')
    await sleep(SESSION_MS + longerMs)
    await process.kill('SIGCONT')
    await this.ready(process)
    this.disturbed = null
  }

  /**
   * Sends a request to a worker that is not being killed or paused. Retries until both the worker and the cluster are
   * ready.
   */
  ask(method: string, path: string, body?: object): Promise<unknown> {
    const { processes } = this
    const chosen = (): ServerProcess =>
      (processes.find((candidate) => candidate !== this.disturbed) ?? processes[0]) as ServerProcess
    return persist(() => request(chosen(), { method, path, body }))
  }

  /** Describes the workers that have exited unexpectedly. */
  crashes(): readonly string[] {
    const ended = this.processes.filter(({ running }) => !running)
    return ended.map((process) => `worker ${process.id} has exited unexpectedly: ${process.errors().slice(-500)}`)
  }

  async close(): Promise<void> {
    await Promise.all(this.processes.map((process) => process.kill('SIGKILL')))
  }

  private async ready(process: ServerProcess): Promise<void> {
    await persist(
      () => request(process, { method: 'GET', path: '/health' }),
      () => process.running,
    ).catch((error: unknown) => {
      throw new Error(`worker ${process.id} does not become ready: ${process.errors().slice(-500)}`, { cause: error })
    })
  }
}

interface Request {
  readonly method: string
  readonly path: string
  readonly body?: object | undefined
}

async function request({ port }: ServerProcess, { method, path, body }: Request): Promise<unknown> {
  const headers = { 'content-type': 'application/json' }
  const content = body === undefined ? {} : { body: JSON.stringify(body), headers }
  const signal = AbortSignal.timeout(REQUEST_MS)
  const answer = await fetch(`http://127.0.0.1:${port}${path}`, { method, signal, ...content })
  const text = await answer.text()
  if (!answer.ok && answer.status !== 404) throw new Error(`${method} ${path}: ${answer.status} ${text}`)
  return text === '' ? {} : (JSON.parse(text) as object)
}
