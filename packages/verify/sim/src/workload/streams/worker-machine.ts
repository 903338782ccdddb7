import { basename } from 'node:path'
import { type Draw, isRetriable, type Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import {
  type MemoryDisk,
  type SimulatedProgram,
  startWorker,
  type Worker,
  type World,
} from '../../../../../sdk/streams/test/model/index.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { StreamsPlan } from './plan.ts'
import type { Site } from './site.ts'
import type { SnapshotBucket } from './snapshot-bucket.ts'

export const STATE_DIR = 'state'

export interface MachineDeps {
  readonly plan: StreamsPlan
  readonly program: Pick<SimulatedProgram, 'app' | 'dropState'>
  readonly site: Site
  readonly draw: Draw
  readonly snapshots: SnapshotBucket
  /** Called when a worker stops with an error. */
  readonly failed: (error: unknown) => void
}

interface Running {
  readonly process: ClientProcess
  readonly client: Client
  readonly mount: Disposable
  /** The worker, or null until it has started. */
  worker: Worker | null
}

/** Runs one real worker after another on the same disk. */
export class WorkerMachine {
  /**
   * Matches the error that is currently tolerated. If the worker stops with that error, the worker stays down and the
   * run does not fail.
   */
  expectedError: RegExp | null = null
  readonly host: string
  readonly disk: MemoryDisk
  private readonly deps: MachineDeps
  private running: Running | null = null
  private onWrite: ((database: string) => void) | null = null

  constructor(host: string, disk: MemoryDisk, deps: MachineDeps) {
    this.host = host
    this.disk = disk
    this.deps = deps
  }

  get worker(): Worker | null {
    return this.running?.worker ?? null
  }

  get process(): ClientProcess | null {
    return this.running?.process ?? null
  }

  /** Starts a worker unless one is running. Like a supervisor, retries a start that fails with a retriable error. */
  start(): void {
    if (this.running !== null) return
    const { site, draw, failed } = this.deps
    const process = site.spawn(this.host)
    const mount = this.disk.mount({
      wait: () => process.sleep(draw.chance(3) ? draw.around(30) : 1),
      written: (directory) => this.onWrite?.(basename(directory)),
    })
    const client = process.client({ requestTimeoutMs: 5_000 })
    const running: Running = (this.running = { process, client, mount, worker: null })
    const run = async (): Promise<void> => {
      while (running.worker === null)
        try {
          running.worker = await this.startWorker(running, createWorld(site, process, mount))
        } catch (error) {
          if (!isRetriable(error)) throw error
          site.trace(process.name, `cannot start: ${String(error)}`)
          await process.sleep(1_000)
        }
      site.trace(process.name, 'has started')
      await running.worker.finished
      this.kill()
    }
    const { app } = this.deps.program
    process.run(run).catch((error: unknown) => {
      if (this.expectedError?.test(String(error)) === true) return this.kill()
      // During an upgrade, a worker on the old version stops if it is assigned a task that the new version has changed.
      // That is expected, so restart the worker on the new version.
      if (app === this.deps.program.app || !String(error).includes('A newer version')) return failed(error)
      this.kill()
      this.start()
    })
  }

  kill(): void {
    this.running?.process.kill()
    this.running?.mount[Symbol.dispose]()
    this.running = null
  }

  /**
   * Closes the worker or its client. The process exits once the worker has stopped. If the worker is still starting,
   * the process is killed instead.
   */
  close(what: 'worker' | 'client'): void {
    const { running } = this
    if (running === null || running.worker === null) return this.kill()
    running.process.run(async () => running[what]?.close()).catch(this.deps.failed)
  }

  /**
   * Resolves after `count` database writes. The predicate `counts` selects the databases to watch. If this method is
   * called again in the meantime, the earlier promise never resolves.
   */
  afterWrites(count: number, counts: (database: string) => boolean): Promise<void> {
    let left = count
    return new Promise((resolve) => {
      this.onWrite = (database) => {
        if (counts(database) && --left === 0) resolve()
      }
    })
  }

  private startWorker({ process, client }: Running, world: World): Promise<Worker> {
    const { plan, program, site, snapshots } = this.deps
    const application = { topology: program.app.topology(), idleMs: plan.idleMs }
    return startWorker(world, application, {
      client,
      stateDir: STATE_DIR,
      guarantee: plan.guarantee,
      dropState: program.dropState,
      standbys: plan.standbys,
      sessionTimeout: plan.sessionTimeoutMs,
      commitInterval: 200,
      queryTimeout: 0,
      clock: { now: () => process.wallMs() + site.idleMs },
      log: this.createLogger(process.name),
      ...(plan.hasSnapshots && { snapshots: { to: snapshots.connect(process), every: '3s' } }),
    })
  }

  createLogger(name: string): Logger {
    const write: Logger['info'] = ({ task, reason }, event) => {
      this.deps.site.trace(name, [task, event, reason].filter((part) => typeof part === 'string').join(': '))
    }
    const log: Logger = { debug: () => undefined, info: write, warn: write, error: write, child: () => log }
    return log
  }
}

export function createWorld(site: Site, process: ClientProcess, disk: World['disk']): World {
  return {
    now: () => process.now(),
    wallMs: () => process.wallMs() + site.skippedMs,
    random: () => process.random(),
    uuid: () => process.uuid(),
    after: (ms, run) => process.after(ms, run),
    every: (ms, run) => process.every(ms, run),
    afterReading: (run) => process.afterReading(run),
    disk,
  }
}
