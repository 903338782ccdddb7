import type { Health } from '@millrace/client'
import type { ClientTimer } from '@millrace/client/internal'
import { refuse } from './arguments.ts'
import { EVENTS } from './events.ts'
import { fields, mayRestart, shouldRestart } from './failures.ts'
import { Runner, type RunnerDeps } from './runner.ts'
import type { ConsumerRunConfig } from './types.ts'

/** Starts and stops a consumer's `Runner`, and restarts the consumer after a crash. */
export class Lifecycle {
  private readonly deps: RunnerDeps
  private runner: Runner | null = null
  private stopping: Promise<void> | null = null
  /**
   * A counter that `run`, `stop` and `disconnect` increment. A pending restart after a crash is cancelled if the
   * counter changes.
   */
  private epoch = 0
  private restartTimer: ClientTimer | undefined
  /** The last crash, until the consumer runs again or is stopped. */
  private crashed: { readonly message: string | undefined; readonly restart: boolean } | null = null

  constructor(deps: RunnerDeps) {
    this.deps = deps
  }

  get isRunning(): boolean {
    return this.runner !== null
  }

  /** The active runner. Throws if the consumer is not running. */
  get current(): Runner {
    // Programs match on the words "Consumer group was not initialized" and "run must be called first".
    return this.runner ?? refuse('Consumer group was not initialized, so run must be called first')
  }

  health(): Health {
    const { runner, crashed } = this
    const { config, failing } = this.deps
    const stall = runner === null && crashed === null ? null : failing.stall
    if (stall !== null) return { ready: false, live: false, reason: `group ${config.groupId}: ${stall}` }
    if (runner !== null && crashed === null) return runner.health()
    const state = crashed === null ? 'not running' : `crashed: ${crashed.message}`
    return { ready: false, live: crashed?.restart ?? true, reason: `group ${config.groupId}: ${state}` }
  }

  async run(config: ConsumerRunConfig): Promise<void> {
    const { logger } = this.deps.session
    const { groupId } = this.deps.config
    if (this.isRunning) return logger.warn('run() has no effect on a consumer that is already running', { groupId })
    this.cancelRestart()
    logger.info('Starting', { groupId })
    const { epoch } = this
    const runner = new Runner({ ...this.deps, subscriptions: new Map(this.deps.subscriptions) }, config)
    this.runner = runner
    const ended = runner.ended.then(async (error) => {
      if (error !== null) await this.crash(error, config, epoch)
      // The application has closed the native client.
      else if (epoch === this.epoch) await this.close()
    })
    await Promise.race([runner.joined, ended])
  }

  stop(): Promise<void> {
    return this.shutDown(this.leave())
  }

  disconnect(): Promise<void> {
    return this.shutDown(this.close())
  }

  private shutDown(shutdown: Promise<void>): Promise<void> {
    this.cancelRestart()
    return this.runner?.awaitShutdown(shutdown) ?? shutdown
  }

  private async leave(): Promise<void> {
    const { session, config } = this.deps
    if (this.runner === null) return
    this.stopping ??= this.runner.stop().then(() => {
      this.runner = null
      this.stopping = null
      session.emitter.emit(EVENTS.STOP)
      session.logger.info('Stopped', { groupId: config.groupId })
    })
    await this.stopping
  }

  private async close(): Promise<void> {
    await this.leave()
    // Stay connected if a `STOP` listener has called `run` again.
    if (!this.isRunning) await this.deps.session.disconnect()
  }

  private async crash(error: Error, config: ConsumerRunConfig, epoch: number): Promise<void> {
    const { logger, emitter, retry, world } = this.deps.session
    const { groupId } = this.deps.config
    const { name, message, stack, retryCount, retryTime = retry.initialRetryTime } = fields(error)
    const isCancelled = (): boolean => epoch !== this.epoch
    logger.error(`Crash: ${name}: ${message}`, { groupId, retryCount, stack })
    if (!isCancelled()) {
      this.crashed = { message, restart: mayRestart(error) }
      await this.close()
    }
    const restart = (await shouldRestart(error, retry, logger)) && !isCancelled()
    if (!isCancelled()) this.crashed = { message, restart }
    emitter.emit(EVENTS.CRASH, { error, groupId, restart })
    if (!restart || isCancelled()) return
    logger.error(`Restarting the consumer in ${retryTime}ms`, { groupId, retryCount, retryTime })
    this.restartTimer = world.after(retryTime, () => void this.run(config))
  }

  private cancelRestart(): void {
    this.epoch++
    this.crashed = null
    this.restartTimer?.cancel()
  }
}
