import { MillraceError, stopwatchText } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { pauseUntil } from '../clients/client-context.ts'
import type { ClientError } from '../clients/recorder.ts'
import { CommandError } from '../nodes/commands.ts'
import type { Environment, FaultRecord, Judgement, System, Trial, Workload } from '../types.ts'
import { Brokers } from './brokers.ts'
import { FaultRunner } from './fault-runner.ts'
import { Health } from './health.ts'
import type { Mix } from './schedule.ts'
import { conclude, type Facts, RECOVERY_MS } from './verdict.ts'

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
  /** Makes the run record the outages of brokers that are not nodes. The user has announced those in this list. */
  readonly expectedDown?: readonly number[] | undefined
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

export interface Recording extends Facts {
  readonly system: System
  /** When the faults began, when they had ended, and when the workload was checked. */
  readonly startedUs: number
  readonly healedUs: number
  readonly readUs: number
}

const START_MS = 120_000
const VERIFY_MS = 300_000

/**
 * Starts the nodes and the workload, injects the faults of a schedule, heals them, and has the workload judge the
 * result. Closes the workload. Rejects if the cluster or the workload does not start.
 */
export async function runTrial(options: TrialOptions): Promise<Trial> {
  const facts = await recordTrial(options)
  return { ...conclude(facts), faults: facts.faults, figures: facts.figures ?? {} }
}

/** Runs a trial, and leaves the verdict to the caller. */
export async function recordTrial(options: TrialOptions): Promise<Recording> {
  await using run = new TrialRun(options)
  return await run.record()
}

class TrialRun implements AsyncDisposable {
  private readonly options: TrialOptions
  private readonly since = performance.now()
  private readonly health: Health
  private readonly brokers: Brokers
  private readonly runner: FaultRunner
  /** Aborted when the faults have to end. */
  private readonly ending = new AbortController()
  private readonly progressTimer = setInterval(() => this.enter(this.phase), 1_000)
  private readonly interruptions: string[] = []
  private failedCommand: string | null = null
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
      brokers: nodes.length,
      prefix: topicPrefix,
      promotes: environment.name !== 'own',
      onDenied: (error) => this.report('health', error),
    })
    this.runner = new FaultRunner({
      environment,
      workload,
      brokers: this.brokers,
      nowUs: this.nowUs,
      inSync: (until) => this.health.waitUntilHealthy(until),
      onProblem: (message, { kind }, error) => {
        this.report('faults', { message })
        if (error instanceof CommandError) this.failedCommand = message
        // A node may fail to restart during other faults, and `heal` tries again. Nothing repeats a custom fault.
        if (kind === 'custom') this.interruptions.push(`A fault did not run to its end: ${message}`)
      },
      signal: this.ending.signal,
      random: new SeededRandom(`damage ${seed}`),
    })
    for (const source of [signal, workload.failed]) source?.addEventListener('abort', () => this.ending.abort())
    if (signal?.aborted === true) this.ending.abort()
  }

  async record(): Promise<Recording> {
    const { options, runner, interruptions, nowUs } = this
    const { workload, signal, expectedDown } = options
    const system = await this.start()
    this.enter('faults')
    const startedUs = nowUs()
    const watching = expectedDown && runner.watchOutages(expectedDown)
    const between = await this.injectFaults()
    const healedUs = nowUs()
    if (signal?.aborted === true) interruptions.push(`The run was interrupted at ${stopwatchText(healedUs / 1_000)}.`)
    this.enter('healing')
    await this.noteExits()
    const atEnd = await this.heal()
    this.enter('checking')
    const judgement = await workload
      .check({ isWhole: atEnd === null, healedUs })
      .catch(({ message }: Error): Judgement => ({ violations: [], reasons: [`The check did not finish: ${message}`] }))
    await this.noteExits()
    if (workload.failed?.aborted === true) interruptions.push((workload.failed.reason as Error).message)
    await watching
    const faults = runner.records.toSorted((a, b) => a.startedUs - b.startedUs)
    const cluster = { system, faults, exits: runner.exits, unrecovered: { between, atEnd } }
    const run = { interruptions, failedCommand: this.failedCommand, startedUs, healedUs, readUs: nowUs() }
    return { ...judgement, progress: workload.progress, ...cluster, ...run }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.progressTimer)
    this.ending.abort()
    await this.options.workload.close().catch((error: Error) => this.report('cleanup', error))
    await Promise.all([this.health[Symbol.asyncDispose](), this.brokers[Symbol.asyncDispose]()])
  }

  private async start(): Promise<System> {
    const { environment, workload, seed, topicPrefix = '' } = this.options
    const { nodes, bootstrap, connection = {}, doubt } = environment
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
    await pauseUntil(() => workload.progress > 0 || late.aborted || signal.aborted)
    if (doubt !== undefined) this.interruptions.push(doubt)
    if (workload.progress === 0 || doubt !== undefined) this.ending.abort()
    return this.brokers.describe(topicPrefix, (error) => this.report('settings', error))
  }

  /** Resolves with what was wrong with the cluster if the faults ended early for that reason, and else with null. */
  private async injectFaults(): Promise<string | null> {
    const { schedule, durationMs } = this.options
    const { signal } = this.ending
    const timer = durationMs === undefined ? undefined : setTimeout(() => this.ending.abort(), durationMs)
    try {
      for await (const mix of signal.aborted ? [] : schedule) {
        // No fault is active between two phases of the schedule, so the cluster must recover here. If it does not, stop
        // injecting faults, because further faults would hide the cause.
        const late = AbortSignal.any([signal, AbortSignal.timeout(RECOVERY_MS)])
        const missing = mix.needsSync ? await this.waitUntilWhole(late, signal) : null
        if (missing !== null) return signal.aborted ? null : missing
        await this.runner.run(mix)
        if (this.runner.hasEnded) break
      }
      return null
    } finally {
      clearTimeout(timer)
      this.ending.abort()
    }
  }

  /** The signal that interrupts a run may reach the nodes too, so their exit then proves nothing. */
  private noteExits(): Promise<void> {
    return this.runner.noteExits(this.options.signal?.aborted === true ? 'unknown' : 'crashed')
  }

  /** Heals all faults. Resolves with null if the cluster has recovered in time, and else with what is still wrong. */
  private async heal(): Promise<string | null> {
    const { environment } = this.options
    const late = AbortSignal.timeout(RECOVERY_MS)
    await environment.links({})
    const stopped = environment.nodes.filter(({ running }) => !running)
    const starts = await Promise.allSettled(stopped.map((node) => node.start()))
    const failure: unknown = starts.find((result) => result.status === 'rejected')?.reason
    if (failure instanceof CommandError) this.failedCommand = failure.message
    return failure instanceof Error ? failure.message : this.waitUntilWhole(late)
  }

  /**
   * Waits until all replicas are in sync, and have repaired any bit rot. Returns what is still wrong, or null. Repairs
   * have the lowest I/O class and no deadline, so a verification that does not finish leaves their result unknown.
   */
  private async waitUntilWhole(late: AbortSignal, ending?: AbortSignal): Promise<string | null> {
    const rots = this.runner.records.filter(({ kind }) => kind === 'bit-rot').length
    const missing = await this.health.waitUntilHealthy(late)
    if (missing !== null || rots === this.verifiedRots) return missing
    const signal = AbortSignal.any([AbortSignal.timeout(VERIFY_MS), ...(ending ? [ending] : [])])
    try {
      const problem = await this.health.verify(signal)
      if (problem === null) this.verifiedRots = rots
      return problem
    } catch (error) {
      const reason = signal.aborted ? `it took more than ${VERIFY_MS / 1_000} s` : (error as Error).message
      // If the faults have ended meanwhile, the verification is repeated after the healing.
      if (ending?.aborted !== true) this.interruptions.push(`The repair of bit rot was not verified: ${reason}.`)
      return null
    }
  }

  private enter(phase: ChaosProgress['phase']): void {
    const { workload, onProgress } = this.options
    this.phase = phase
    onProgress?.({ phase, elapsedMs: this.nowUs() / 1_000, operations: workload.progress, faults: this.runner.present })
  }

  private report(client: string, { message }: { readonly message: string }): void {
    this.options.onError?.({ client, atUs: this.nowUs(), message })
  }

  private readonly nowUs = (): number => Math.round((performance.now() - this.since) * 1_000)
}
