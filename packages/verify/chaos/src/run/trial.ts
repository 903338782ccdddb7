import { setTimeout as sleep } from 'node:timers/promises'
import { MillraceError, stopwatchText } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import type { ClientError } from '../clients/recorder.ts'
import { CommandError } from '../nodes/commands.ts'
import type { Environment, FaultRecord, Judgement, System, Trial, Workload } from '../types.ts'
import { Brokers } from './brokers.ts'
import { FaultRunner } from './fault-runner.ts'
import { Health } from './health.ts'
import type { Mix } from './schedule.ts'
import { conclude } from './verdict.ts'

/** The options of `runTrial`. */
export interface TrialOptions {
  /** The cluster under test. The run starts any stopped nodes, and the caller closes the environment. */
  readonly environment: Environment
  readonly workload: Workload
  /** The faults. It is first iterated when an operation of the workload has succeeded. */
  readonly schedule: Iterable<Mix> | AsyncIterable<Mix>
  readonly seed: number
  /** Ends the faults after this time. Default: when the schedule ends. */
  readonly durationMs?: number
  /** Only topics with this prefix, and internal topics, must recover. Default: all topics. */
  readonly topicPrefix?: string
  /** Interrupts the faults. The workload is still checked, but the run can no longer pass. */
  readonly signal?: AbortSignal | undefined
  /** Called every second. */
  readonly onProgress?: ((progress: ChaosProgress) => void) | undefined
  /** Called with errors after which the run continues. */
  readonly onError?: ((error: ClientError) => void) | undefined
}

/** The progress of a run. */
export interface ChaosProgress {
  readonly phase: 'starting' | 'faults' | 'healing' | 'checking'
  readonly elapsedMs: number
  /** The number of operations that have succeeded. */
  readonly operations: number
  /** The faults that are active now. */
  readonly faults: readonly Pick<FaultRecord, 'kind' | 'detail'>[]
}

const START_MS = 120_000
/** After all faults are healed, the cluster must recover within this time. */
export const RECOVERY_MS = 60_000
export const RECOVERED = `${RECOVERY_MS / 1_000} s after all faults were healed`

/**
 * Starts the nodes and the workload, injects the faults of a schedule, heals them, and has the workload judge the
 * result. Closes the workload. Rejects if the cluster or the workload does not start.
 */
export async function runTrial(options: TrialOptions): Promise<Trial> {
  const run = new TrialRun(options)
  try {
    return await run.run()
  } finally {
    await run.close()
  }
}

class TrialRun {
  private readonly options: TrialOptions
  private readonly since = performance.now()
  private readonly health: Health
  private readonly brokers: Brokers
  private readonly runner: FaultRunner
  /** Aborted when the faults have to end. */
  private readonly ending = new AbortController()
  private readonly progressTimer: NodeJS.Timeout
  private readonly violations: Violation[] = []
  /** Why the run cannot pass, even without a violation. */
  private readonly reasons: string[] = []
  private failedCommand: Trial['failedCommand'] = null
  /** The number of `bit-rot` faults whose repair has been verified. */
  private verifiedRots = 0
  private phase: ChaosProgress['phase'] = 'starting'

  constructor(options: TrialOptions) {
    const { environment, workload, seed, topicPrefix = '', signal } = options
    const { bootstrap, connection = {}, nodes } = environment
    this.options = options
    this.brokers = new Brokers(bootstrap, connection)
    this.health = new Health({
      bootstrap,
      connection,
      brokers: environment.brokers ?? nodes.length,
      prefix: topicPrefix,
      promotes: environment.name !== 'own',
      onDenied: (error) => this.report('health', error),
    })
    this.runner = new FaultRunner({
      environment,
      brokers: this.brokers,
      workers: () => workload.workers ?? [],
      nowUs: this.nowUs,
      progress: () => workload.progress,
      inSync: (until) => this.health.waitUntilHealthy(until),
      onProblem: (message, { kind }, error) => {
        this.report('faults', { message })
        if (error instanceof CommandError) this.failedCommand = message
        // A node may fail to restart during other faults, and `heal` tries again. Nothing repeats a custom fault.
        if (kind === 'custom') this.reasons.push(`A fault did not run to its end: ${message}`)
      },
      signal: this.ending.signal,
      random: new SeededRandom(`damage ${seed}`),
    })
    this.progressTimer = setInterval(() => this.reportProgress(), 1_000)
    for (const source of [signal, workload.failed]) source?.addEventListener('abort', () => this.ending.abort())
    if (signal?.aborted === true) this.ending.abort()
  }

  async run(): Promise<Trial> {
    const { workload, signal, environment } = this.options
    const system = await this.start()
    this.enter('faults')
    const startedUs = this.nowUs()
    const watched = { nowUs: this.nowUs, progress: () => workload.progress }
    const outages = environment.nodes.length === 0 ? this.brokers.outages(this.ending.signal, watched) : []
    await this.injectFaults()
    const healedUs = this.nowUs()
    if (signal?.aborted === true) this.reasons.push(`The run was interrupted at ${stopwatchText(healedUs / 1_000)}.`)
    this.enter('healing')
    await this.noteCrashes()
    const isWhole = await this.heal()
    this.enter('checking')
    const judgement = await workload
      .check({ isWhole, healedUs })
      .catch(({ message }: Error): Judgement => ({ violations: [], reasons: [`The check did not finish: ${message}`] }))
    await this.noteCrashes()
    for (const id of this.runner.crashed) this.violations.push(new Violation('crashed', `node ${id} exited by itself`))
    const faults = [...this.runner.records, ...(await outages)].toSorted((a, b) => a.startedUs - b.startedUs)
    if (workload.failed?.aborted === true) this.reasons.push((workload.failed.reason as Error).message)
    if (workload.progress === 0) this.reasons.push('No operation of the workload succeeded.')
    const violations = [...judgement.violations, ...this.violations]
    const { failedCommand } = this
    return {
      ...conclude({ violations, faults, failedCommand, reasons: [...this.reasons, ...(judgement.reasons ?? [])] }),
      failedCommand,
      figures: judgement.figures ?? {},
      faults,
      system,
      startedUs,
      healedUs,
      readUs: this.nowUs(),
    }
  }

  async close(): Promise<void> {
    clearInterval(this.progressTimer)
    this.ending.abort()
    await this.options.workload.close().catch((error: Error) => this.report('cleanup', error))
    await Promise.all([this.health[Symbol.asyncDispose](), this.brokers[Symbol.asyncDispose]()])
  }

  private async start(): Promise<System> {
    const { environment, workload, seed, topicPrefix = '' } = this.options
    const { nodes, bootstrap, connection = {} } = environment
    const { signal } = this.ending
    const late = AbortSignal.timeout(START_MS)
    await Promise.all(nodes.filter(({ running }) => !running).map((node) => node.start()))
    const missing = await this.health.waitUntilHealthy(late)
    if (missing !== null)
      throw new MillraceError('UNREACHABLE', `The cluster did not start within ${START_MS / 1_000} s: ${missing}.`, {
        fix: 'See the logs of the nodes.',
      })
    await this.brokers.discover()
    await workload.start({ bootstrap, connection, seed, nowUs: this.nowUs, signal })
    while (workload.progress === 0 && !late.aborted && !signal.aborted) await sleep(100)
    if (environment.doubt !== undefined) this.reasons.push(environment.doubt)
    if (workload.progress === 0 || environment.doubt !== undefined) this.ending.abort()
    return this.brokers.describe(topicPrefix, (error) => this.report('settings', error))
  }

  private async injectFaults(): Promise<void> {
    const { schedule, durationMs } = this.options
    const { signal } = this.ending
    const timer = durationMs === undefined ? undefined : setTimeout(() => this.ending.abort(), durationMs)
    let missing: string | null = null
    try {
      for await (const mix of signal.aborted ? [] : schedule) {
        // No fault is active between two phases of the schedule, so the cluster must recover here. If it does not, stop
        // injecting faults, because further faults would hide the cause.
        if (mix.needsSync)
          missing = await this.waitUntilWhole(AbortSignal.any([signal, AbortSignal.timeout(RECOVERY_MS)]))
        if (missing === null) await this.runner.run(mix)
        if (missing !== null || signal.aborted || this.runner.crashed.size > 0) break
      }
    } finally {
      clearTimeout(timer)
    }
    if (missing !== null && !signal.aborted)
      this.violations.push(
        new Violation(
          'not-whole',
          `The run ended early, because ${RECOVERED} the cluster had not recovered: ${missing}`,
        ),
      )
    this.ending.abort()
  }

  /** The signal that interrupts a run may reach the nodes too, so their exit then proves nothing. */
  private async noteCrashes(): Promise<void> {
    if (this.options.signal?.aborted !== true) await this.runner.noteCrashes()
  }

  /** Heals all faults. Resolves with whether the cluster has recovered in time. */
  private async heal(): Promise<boolean> {
    const { environment } = this.options
    const late = AbortSignal.timeout(RECOVERY_MS)
    await environment.links({})
    const stopped = environment.nodes.filter(({ running }) => !running)
    const starts = await Promise.allSettled(stopped.map((node) => node.start()))
    const failure: unknown = starts.find((result) => result.status === 'rejected')?.reason
    if (failure instanceof CommandError) this.failedCommand = failure.message
    const missing = failure instanceof Error ? failure.message : await this.waitUntilWhole(late)
    if (missing !== null)
      this.violations.push(new Violation('not-whole', `${RECOVERED} the cluster has not recovered: ${missing}`))
    return missing === null
  }

  /** Waits until all replicas are in sync, and have repaired any bit rot. Returns what is still wrong, or null. */
  private async waitUntilWhole(signal: AbortSignal): Promise<string | null> {
    const rots = this.runner.records.filter(({ kind }) => kind === 'bit-rot').length
    const missing = await this.health.waitUntilHealthy(signal)
    if (missing !== null || rots === this.verifiedRots) return missing
    const problem = await this.health.verify(signal).catch(({ message }: Error) => message)
    if (problem === null) this.verifiedRots = rots
    return problem
  }

  private enter(phase: ChaosProgress['phase']): void {
    this.phase = phase
    this.reportProgress()
  }

  private reportProgress(): void {
    const { options, runner, phase } = this
    const elapsedMs = performance.now() - this.since
    options.onProgress?.({ phase, elapsedMs, operations: options.workload.progress, faults: runner.present })
  }

  private report(client: string, { message }: { readonly message: string }): void {
    this.options.onError?.({ client, atUs: this.nowUs(), message })
  }

  private readonly nowUs = (): number => Math.round((performance.now() - this.since) * 1_000)
}
