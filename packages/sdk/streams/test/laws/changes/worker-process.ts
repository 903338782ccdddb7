// A real worker in a process that a test can kill: all its timers, sockets and disk operations end at once.
import { setImmediate } from 'node:timers/promises'
import type { Client, ConnectionOptions } from '@millrace/client'
import {
  type ClientSocket,
  type ClientTimer,
  type ClientWorld,
  createClientIn,
  PROCESS,
} from '@millrace/client/internal'
import type { App, RunOptions, Worker } from '@millrace/streams'
import { startWorker } from '../../../src/run/start-worker.ts'
import { quickenHeartbeats } from '../../run/heartbeats.ts'
import type { MemoryDisk } from '../../run/memory-disk.ts'

/** The factor by which the rare checks of a worker are sped up, such as the one for added partitions. */
const SPEEDUP = 25
const ignore = (): void => undefined

export class WorkerProcess {
  readonly clientId: string
  readonly disk: MemoryDisk
  /** The worker, or null until it has started. */
  worker: Worker | null = null
  /** The message of the error that stopped the worker, with its advice. */
  error: string | null = null
  private readonly world: ClientWorld
  private readonly client: Client
  private readonly mount: ReturnType<MemoryDisk['mount']>
  private readonly sockets: ClientSocket[] = []
  private readonly timers = new Set<ClientTimer>()
  private isAlive = true

  constructor(connection: ConnectionOptions & { readonly clientId: string }, disk: MemoryDisk) {
    this.clientId = connection.clientId
    this.disk = disk
    this.mount = disk.mount({ wait: () => setImmediate().then(() => (this.isAlive ? undefined : new Promise(ignore))) })
    this.world = {
      ...PROCESS,
      process: {},
      after: (ms, run) => this.track(PROCESS.after(ms, run)),
      every: (ms, run) => this.track(PROCESS.every(ms, run)),
      afterReading: (run) => PROCESS.afterReading(this.whileAlive(run)),
      warn: ignore,
      connect: (...args) => this.connect(...args),
    }
    this.client = createClientIn(this.world, connection)
  }

  /** Starts the worker. A refusal does not reject, but sets `error`. */
  async start(app: App, options: Partial<RunOptions>): Promise<void> {
    const { world, client, mount: disk } = this
    const every: ClientWorld['every'] = (ms, run) => world.every(ms >= 10_000 ? ms / SPEEDUP : ms, run)
    const failed = (error: Error & { readonly fix?: string }): void =>
      void (this.error = [error.message, error.fix].join(' ').trim())
    // The session outlasts any delay of a busy machine. A test ends the session of a killed worker itself.
    const settings = { client, stateDir: 'state', sessionTimeout: '5m', commitInterval: 20, queryTimeout: 0 } as const
    await startWorker(
      { ...world, every, disk },
      { topology: app.topology(), idleMs: app.idleMs },
      { ...settings, ...options },
    ).then((worker) => {
      this.worker = quickenHeartbeats(worker)
      worker.finished.catch(failed)
    }, failed)
  }

  async close(): Promise<void> {
    await this.worker?.close()
    await this.client.close()
    this.kill()
  }

  kill(): void {
    this.isAlive = false
    for (const timer of this.timers) timer.cancel()
    for (const socket of this.sockets) socket.destroy()
    this.mount[Symbol.dispose]()
  }

  private track(timer: ClientTimer): ClientTimer {
    if (this.isAlive) this.timers.add(timer)
    else timer.cancel()
    return timer
  }

  private connect(...[to, tls, handler]: Parameters<ClientWorld['connect']>): ClientSocket {
    if (!this.isAlive) return { write: ignore, destroy: ignore }
    const socket = PROCESS.connect(to, tls, {
      room: () => handler.room(),
      take: this.whileAlive((chunk) => handler.take(chunk)),
      opened: this.whileAlive(() => handler.opened()),
      failed: this.whileAlive((error) => handler.failed(error)),
      closed: this.whileAlive(() => handler.closed()),
    })
    this.sockets.push(socket)
    return socket
  }

  private whileAlive<A extends unknown[]>(run: (...args: A) => void): (...args: A) => void {
    return (...args) => (this.isAlive ? run(...args) : undefined)
  }
}
