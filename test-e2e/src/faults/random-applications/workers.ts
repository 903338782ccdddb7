import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { endSessions } from '../../../../packages/connect/connect/e2e/sessions.ts'
import { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { persist } from './retry.ts'

/** The session timeout must outlast a worker's stalls on a busy machine, or its tasks would keep restarting. */
const SESSION_MS = 15_000

/** The cluster of the workers, and a client of it. */
type Site = { readonly client: Client; readonly bootstrap: readonly string[] }

/** The workers of one group, as processes that are killed and paused. */
export class Workers {
  readonly all: readonly KillableWorker[]
  /** The worker that is currently killed or paused. */
  disturbed: KillableWorker | null = null
  private readonly cluster: Site

  constructor(cluster: Site, all: readonly KillableWorker[]) {
    this.cluster = cluster
    this.all = all
  }

  /** Starts or restarts the workers. */
  async start({ isExact }: { readonly isExact: boolean }): Promise<void> {
    await this[Symbol.asyncDispose]()
    await endSessions(this.cluster)
    const options = { bootstrap: this.cluster.bootstrap, isExact, sessionMs: SESSION_MS }
    await Promise.all(this.all.map((worker) => worker.configure(options).then(() => ready(worker))))
  }

  async kill(worker: KillableWorker): Promise<void> {
    this.disturbed = worker
    await worker.process.kill()
    // With a single worker, end its group sessions at once, so that the restart need not wait for a timeout. With two
    // workers, let the sessions expire as they would in production.
    if (this.all.length === 1) await endSessions(this.cluster)
    worker.process.launch()
    await ready(worker)
    this.disturbed = null
  }

  /**
   * Pauses a worker until its sessions have expired, and then for another `longerMs`, while the other worker runs the
   * paused worker's tasks.
   */
  async pause(worker: KillableWorker, longerMs: number): Promise<void> {
    this.disturbed = worker
    await worker.process.pause()
    await sleep(SESSION_MS + longerMs)
    await worker.process.resume()
    await ready(worker)
    this.disturbed = null
  }

  /** Sends a request to a worker that is not being killed or paused. Retries until it and the cluster are ready. */
  ask(method: string, path: string, body?: object): Promise<unknown> {
    const chosen = (): KillableWorker =>
      (this.all.find((worker) => worker !== this.disturbed) ?? this.all[0]) as KillableWorker
    return persist(() => chosen().request(method, path, body))
  }

  /** Describes the workers that have exited unexpectedly. */
  crashes(): readonly string[] {
    const ended = this.all.map(({ process }) => process).filter(({ running }) => !running)
    return ended.map((process) => `worker ${process.id} has exited unexpectedly: ${process.errors().slice(-500)}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map(({ process }) => process.kill()))
  }
}

function ready(worker: KillableWorker): Promise<unknown> {
  return persist(
    () => worker.request('GET', '/health'),
    () => worker.process.running,
  )
}
