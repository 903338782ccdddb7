import { exponentialBackoff, type Logger } from '@millrace/base'
import { AuthorizationError, findAuthorizationError, isAccessError } from '@millrace/client'
import type { Properties } from '../connector.ts'
import { DENIED_BACKOFF_MAX_MS } from '../denials.ts'
import { pause } from '../pause.ts'
import { validConfig } from '../settings/config-values.ts'
import type { RunState, Status } from '../state/status-store.ts'
import { isWriteDenied } from '../topics.ts'
import { keepSinkOffsets } from './paused-sink.ts'
import { SinkRun } from './sink-run.ts'
import { SourceRun } from './source-run.ts'
import {
  type RunResources,
  type TaskCounts,
  type TaskResources,
  type TaskRunDeps,
  workerContext,
} from './task-context.ts'

const RESTART_MS = { first: 1_000, max: 300_000 }
/** A task that has run this long is treated as healthy: its backoff is reset. */
const HEALTHY_AFTER_MS = 60_000
/** After a failure a task must run this long before it is reported as running. */
const STABLE_AFTER_MS = 3_000
/**
 * The minimum interval between reports of a task's status text. The text changes often, and each report writes a record
 * to the status topic.
 */
const DETAIL_MS = 5_000

type Reporter = Pick<Status, 'worker_id' | 'generation'>

export interface TaskRunnerDeps {
  readonly connector: string
  readonly task: number
  readonly log: Logger
  readonly resources: TaskResources
  readonly mayWrite: TaskRunDeps['mayWrite']
  /** Returns the worker ID and group generation to include in status reports. */
  readonly reporter: () => Reporter
  /** Reports the status. Must not throw. */
  readonly report: (status: Status) => Promise<void>
  readonly usedTopic: (topic: string) => void
  readonly requestTaskConfigs: () => void
}

/** Keeps a task running, by restarting it with exponential backoff after each failure. */
export class TaskRunner {
  readonly counts: TaskCounts = { records: 0, failed: 0, skipped: 0 }
  /** The gauges of the current run. */
  gauges: ReadonlyMap<string, number> = new Map()
  /** How many times the task has failed since the worker started. */
  failures = 0
  private readonly deps: TaskRunnerDeps
  private readonly lossController = new AbortController()
  private stored: Properties | null = null
  private isPaused = false
  /** Stops the current run. */
  private current: AbortController | null = null
  /** Resolves when the last run has fully stopped. */
  private ended: Promise<void> = Promise.resolve()
  /** Set while a task fails, to keep the offsets of a sink that does not get to join its group. */
  private renewal: AbortController | null = null
  private detail: string | undefined
  private trace: string | undefined
  private state_: RunState = 'UNASSIGNED'
  private detailTimer: NodeJS.Timeout | null = null

  constructor(deps: TaskRunnerDeps) {
    this.deps = deps
  }

  get state(): RunState {
    return this.state_
  }

  /** Runs the task with this configuration, or keeps it paused. Does nothing if it is already in that state. */
  run(stored: Properties, isPaused: boolean): void {
    const isSame = JSON.stringify(stored) === JSON.stringify(this.stored) && isPaused === this.isPaused
    if (isSame && this.current !== null) return
    const before = this.end()
    this.stored = stored
    this.isPaused = isPaused
    if (isPaused) void before.then(() => this.report('PAUSED'))
    this.begin(stored, before)
  }

  /** Stops the current run and starts another one immediately. Does nothing if the task is paused or stopping. */
  restart(): void {
    const { stored } = this
    if (stored === null || this.current === null || this.isPaused) return
    const before = this.end().then(() => this.report('RESTARTING'))
    this.begin(stored, before)
  }

  /** Resolves when the task has stopped. */
  async stop(): Promise<void> {
    // Create the status reporter now, so that it uses the group's current generation. The group may be in a newer
    // generation by the time the task has stopped.
    const reporter = this.deps.reporter()
    if (this.detailTimer !== null) clearTimeout(this.detailTimer)
    this.detailTimer = null
    await this.end()
    if (this.stored !== null) await this.report('UNASSIGNED', reporter)
    this.stored = null
  }

  /** Withdraws a lost task's writes in flight, so that they cannot arrive after those of its next owner. */
  withdrawWrites(): void {
    this.lossController.abort()
  }

  private end(): Promise<void> {
    const { current } = this
    this.current = null
    current?.abort()
    this.endRenewal()
    return this.ended
  }

  private endRenewal(): void {
    this.renewal?.abort()
    this.renewal = null
  }

  private begin(stored: Properties, before: Promise<void>): void {
    const stopController = new AbortController()
    const { signal } = stopController
    if (!this.isPaused) this.ended = before.then(() => this.keepRunning(stored, signal))
    else if (this.deps.task === 0) this.ended = before.then(() => keepSinkOffsets(this.deps, stored, signal))
    this.current = stopController
  }

  /** Runs the task, and restarts it after each failure until the signal is aborted. Never rejects. */
  private async keepRunning(stored: Properties, signal: AbortSignal): Promise<void> {
    let last: { readonly error: unknown; readonly atMs: number } | null = null
    for (let failures = 0; !signal.aborted;) {
      const startedMs = Date.now()
      // Pass the last error to the next run. If it is an authorization error and the permission is still missing, that
      // run fails without starting the task. Stop passing the error once it is older than the maximum backoff, because
      // the task may no longer need the permission.
      const lastError: unknown = last !== null && startedMs - last.atMs < RESTART_MS.max ? last.error : null
      const error = await this.runOnce(stored, { signal, isStable: failures === 0, lastError })
      if (signal.aborted) return
      if (error !== lastError) last = { error, atMs: Date.now() }
      failures = Date.now() - startedMs > HEALTHY_AFTER_MS ? 1 : failures + 1
      this.failures++
      const max = isAccessError(error) ? DENIED_BACKOFF_MAX_MS : RESTART_MS.max
      const backoffMs = exponentialBackoff({ ...RESTART_MS, max }, failures - 1)
      this.deps.log.error({ error, restartInMs: backoffMs }, 'task failed')
      this.trace = formatTrace(error)
      this.detail = `starts again at ${new Date(Date.now() + backoffMs).toISOString()}`
      if (this.deps.task === 0 && this.renewal === null)
        void keepSinkOffsets(this.deps, stored, (this.renewal = new AbortController()).signal)
      await this.report('FAILED')
      await pause(backoffMs, { signal })
    }
  }

  /** Resolves with the error that ended the run. */
  private async runOnce(
    stored: Properties,
    { signal, isStable, lastError }: { signal: AbortSignal; isStable: boolean; lastError: unknown },
  ): Promise<unknown> {
    this.detail = undefined
    const gauges = new Map<string, number>()
    this.gauges = gauges
    const stopController = new AbortController()
    const end = (): void => stopController.abort()
    signal.addEventListener('abort', end, { once: true })
    let stableTimer: NodeJS.Timeout | null = null
    const running = (): void => {
      if (signal.aborted) return
      this.trace = undefined
      this.endRenewal()
      void this.report('RUNNING')
    }
    const { connector, task, log, resources, usedTopic, requestTaskConfigs, mayWrite } = this.deps
    const report = {
      // Ignore status updates from a task that has been stopped or abandoned.
      status: (text: string) => void (stopController.signal.aborted || this.describe(text)),
      gauge: (name: string, value: number) => void gauges.set(name, value),
      requestTaskConfigs,
    }
    const started = (): void => {
      if (isStable) running()
      else stableTimer = setTimeout(running, STABLE_AFTER_MS)
    }
    try {
      const { counts } = this
      const lost = this.lossController.signal
      const run = { connector, task, stored, log, stopController, mayWrite, lost, counts, started, usedTopic, report }
      await runTask(run, resources, lastError)
      return new Error('The task stopped unexpectedly.')
    } catch (error) {
      return error
    } finally {
      this.gauges = new Map()
      if (stableTimer !== null) clearTimeout(stableTimer)
      signal.removeEventListener('abort', end)
    }
  }

  private describe(text: string): void {
    if (text === this.detail) return
    this.detail = text
    this.detailTimer ??= setTimeout(() => {
      this.detailTimer = null
      if (this.state_ === 'RUNNING') void this.report('RUNNING')
    }, DETAIL_MS).unref()
  }

  private async report(state: RunState, reporter = this.deps.reporter()): Promise<void> {
    this.state_ = state
    const { trace, detail } = this
    const isKnown = detail !== undefined && (state === 'RUNNING' || state === 'FAILED')
    await this.deps.report({
      state,
      ...reporter,
      ...(trace !== undefined && state === 'FAILED' && { trace }),
      ...(isKnown && { detail }),
    })
  }
}

/**
 * Runs a task until its signal is aborted, and rejects if the task fails. If `lastError` from the previous run is an
 * authorization error that still applies, rejects with that error without starting the task.
 */
async function runTask(run: TaskRunDeps, resources: TaskResources, lastError: unknown): Promise<void> {
  const properties = await resources.effectiveConfig(run.stored)
  const name = properties['connector.class'] ?? ''
  const connector = await resources.plugins.find(name)
  if (connector === null)
    throw new Error(`This worker has no connector ${name}. Install its package, or name it in plugin.path.`)
  const config = validConfig(connector.config, properties)
  const context = workerContext(run, { config, properties, budget: resources.budget })
  await using connection = await resources.connections.open(connector, properties)
  const own = { ...resources, clients: connection.clients, registries: connection.registries }
  if (await isStillDenied(lastError, own, run.stopController.signal)) throw lastError
  const leave = resources.budget.join()
  try {
    if (connector.kind === 'source') await new SourceRun(run, own, context).run(connector, lastError)
    else await new SinkRun(run, own, context).run(connector)
  } finally {
    leave()
  }
}

/**
 * Whether the last run was denied write access to a topic, and that access is still denied. Without this check, each
 * restart would write duplicates of its uncommitted records to other topics, and then fail on the same topic.
 */
async function isStillDenied(error: unknown, resources: RunResources, signal: AbortSignal): Promise<boolean> {
  const denial = findAuthorizationError(error)
  if (!(denial instanceof AuthorizationError)) return false
  for (const { resourceType, resourceName, operation } of denial.missing) {
    if (resourceType !== 'topic' || operation !== 'write') continue
    const isOffsets = resourceName === resources.offsets.topic.topic
    const { admin } = isOffsets ? resources.client : resources.clients.producer
    if (await isWriteDenied(admin, resourceName, signal)) return true
  }
  return false
}

/** Formats an error and its causes as the trace that consoles show. */
export function formatTrace(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const own = error.stack ?? `${error.name}: ${error.message}`
  return error.cause === undefined ? own : `${own}\nCaused by: ${formatTrace(error.cause)}`
}
