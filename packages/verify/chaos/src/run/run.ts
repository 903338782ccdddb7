import { setTimeout as sleep } from 'node:timers/promises'
import { MillraceError } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { type ClientWorkload, createWorkload, type WorkloadOptions } from '../clients/workload.ts'
import { type ChaosReport, type Environment, type FaultKind, type FaultRecord, FAULTS } from '../types.ts'
import { LATENCY_GOAL_MS, measureAvailability, timeToRecoverMs, writesOf } from './availability.ts'
import { FaultRunner } from './fault-runner.ts'
import { Health } from './health.ts'
import { type Mix, schedule } from './schedule.ts'
import { checkClients, checkProgress, checkRecovery, type Verdict, violation } from './verdict.ts'

/** The options of `runChaos`. */
export interface ChaosOptions {
  /** The cluster under test. The run starts any stopped nodes, and the caller closes the environment. */
  readonly environment: Environment
  /** How long faults are injected. */
  readonly minutes: number
  /** The seed of the fault schedule. */
  readonly seed: number
  /** The kinds of faults to inject. Default: those of `FAULTS` that the environment supports. */
  readonly kinds?: readonly FaultKind[]
  /** A write that takes longer than this is slow. Default 250. */
  readonly latencyGoalMs?: number | undefined
  /** A longer time to recover is a violation. Default: no limit. */
  readonly maxRecoveryMs?: number | undefined
  /** An explicit fault schedule, to use instead of the seeded schedule. */
  readonly mixes?: Iterable<Mix> | AsyncIterable<Mix>
  /**
   * Whether to stop injecting faults as soon as the clients have seen a violation. Use this only for short runs,
   * because the whole history is checked repeatedly.
   */
  readonly untilViolation?: boolean
  readonly clients?: Pick<WorkloadOptions, 'prefix' | 'deletesAll' | 'onClientError'>
  /** The version of Millrace, for the report. */
  readonly version: string
  /** Ends the faults early. Then everything is read and checked as after a complete run. */
  readonly signal?: AbortSignal
  /** Called every second. */
  readonly onProgress?: (progress: ChaosProgress) => void
}

/** The progress of a run. */
export interface ChaosProgress {
  readonly phase: 'starting' | 'faults' | 'healing' | 'reading' | 'checking'
  readonly elapsedMs: number
  /** The number of operations that have succeeded. */
  readonly operations: number
  /** The faults that are active now. */
  readonly faults: readonly Pick<FaultRecord, 'kind' | 'detail'>[]
}

const START_MS = 120_000
/** After all faults are healed, the cluster must recover, and everything must be read, within this time. */
const RECOVERY_MS = 60_000
const RECOVERED = `${RECOVERY_MS / 1_000} s after all faults were healed`
/**
 * The minimum time allowed for the final read. It is granted even if the cluster did not recover in time, so that the
 * report can show which records are lost.
 */
const MIN_READ_MS = 20_000
/** Faults begin when the clients have completed this many operations. */
const FIRST_OPERATIONS = 100

/**
 * Runs clients against a cluster while injecting faults. Then heals all faults, reads all records, and checks the
 * clients' history. Rejects with `MillraceError` if the cluster does not start, or with the client's error if an ACL is
 * missing.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const run = new ChaosRun(options)
  try {
    return await run.run()
  } finally {
    await run.close()
  }
}

/** Returns a signal that is aborted when `signal` is, or when the recovery timeout expires. */
function withRecoveryTimeout(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(RECOVERY_MS)])
}

class ChaosRun {
  private readonly options: ChaosOptions
  private readonly since = performance.now()
  private readonly startedMs = Date.now()
  private readonly workload: ClientWorkload
  private readonly health: Health
  private readonly runner: FaultRunner
  /** Aborted when the faults have to end. */
  private readonly ending = new AbortController()
  private readonly progressTimer: NodeJS.Timeout
  /** The number of `bit-rot` faults whose repair has been verified. */
  private verifiedRots = 0
  private phase: ChaosProgress['phase'] = 'starting'

  constructor(options: ChaosOptions) {
    const { environment, seed, clients = {}, signal } = options
    const { bootstrap, connection = {}, nodes } = environment
    this.options = options
    const { prefix = 'chaos-' } = clients
    this.workload = createWorkload({ bootstrap, connection, seed, nowUs: this.nowUs, prefix, ...clients })
    this.health = new Health({
      bootstrap,
      connection,
      brokers: nodes.length,
      prefix,
      promotes: environment.name !== 'own',
      onDenied: ({ message }) => clients.onClientError?.({ client: 'health', atUs: this.nowUs(), message }),
    })
    this.runner = new FaultRunner({
      environment,
      nowUs: this.nowUs,
      progress: () => this.workload.progress,
      inSync: (until) => this.health.waitUntilHealthy(until),
      onProblem: this.onProblem,
      signal: this.ending.signal,
      random: new SeededRandom(`damage ${seed}`),
    })
    this.progressTimer = setInterval(() => this.reportProgress(), 1_000)
    for (const source of [signal, this.workload.denied])
      source?.addEventListener('abort', () => this.ending.abort(), { once: true })
    if (signal?.aborted === true) this.ending.abort()
  }

  async run(): Promise<ChaosReport> {
    await this.start()
    this.enter('faults')
    const startedUs = this.nowUs()
    const cutShort = await this.injectFaults()
    this.enter('healing')
    const healedUs = this.nowUs()
    const unhealed = await this.heal()
    this.enter('reading')
    const unread = await this.readAll(healedUs)
    this.workload.denied.throwIfAborted()
    const readUs = this.nowUs()
    this.enter('checking')
    const { environment, seed, version, latencyGoalMs = LATENCY_GOAL_MS, maxRecoveryMs = Infinity } = this.options
    // The first writes also wait for connections and producer IDs, which is not the effect of a fault.
    const writes = writesOf(this.workload.history, readUs).filter(({ invokedUs }) => invokedUs >= startedUs)
    const availability = measureAvailability(writes, { startedUs, endedUs: healedUs }, latencyGoalMs)
    const faults = this.runner.records
      .toSorted((a, b) => a.startedUs - b.startedUs)
      .map((fault) => ({
        ...fault,
        recoveryMs: timeToRecoverMs(writes, fault, { goalMs: latencyGoalMs, faults: this.runner.records }),
      }))
    return {
      seed,
      environment: environment.name,
      version,
      startedMs: this.startedMs,
      healedUs,
      readUs,
      faults,
      schedule: { minutes: this.options.minutes, nodes: environment.nodes.length, kinds: this.possible },
      availability,
      skipped: this.skipped,
      history: this.workload.history,
      violations: [
        ...cutShort,
        ...unhealed,
        ...unread,
        ...checkProgress(faults),
        ...checkRecovery(faults, availability, maxRecoveryMs),
        ...checkClients(this.workload, unread.length === 0),
      ],
    }
  }

  async close(): Promise<void> {
    clearInterval(this.progressTimer)
    await this.workload
      .close()
      .catch(({ message }: Error) =>
        this.options.clients?.onClientError?.({ client: 'cleanup', atUs: this.nowUs(), message }),
      )
    await this.health[Symbol.asyncDispose]()
  }

  private async start(): Promise<void> {
    const { nodes } = this.options.environment
    const late = AbortSignal.timeout(START_MS)
    await Promise.all(nodes.filter(({ running }) => !running).map((node) => node.start()))
    const missing = await this.health.waitUntilHealthy(late)
    if (missing !== null)
      throw new MillraceError('UNREACHABLE', `The cluster did not start within ${START_MS / 1_000} s: ${missing}.`, {
        fix: 'See the logs of the nodes.',
      })
    await this.workload.start()
    while (this.workload.progress < FIRST_OPERATIONS && !late.aborted && !this.ending.signal.aborted) await sleep(100)
  }

  /** Runs the schedule. The result has a violation if the cluster did not recover between two phases. */
  private async injectFaults(): Promise<Verdict> {
    const { environment, minutes, seed, mixes, untilViolation = false } = this.options
    const { signal } = this.ending
    const timer = setTimeout(() => this.ending.abort(), minutes * 60_000)
    const nodes = environment.nodes.map(({ id }) => id)
    let missing: string | null = null
    for await (const mix of mixes ?? schedule({ seed, nodes, kinds: this.possible })) {
      if (signal.aborted) break
      // No fault is active between two phases of the schedule, so the cluster must recover here. If it does not, stop
      // injecting faults, because further faults would hide the cause.
      if (mix.needsSync) missing = await this.waitUntilWhole(withRecoveryTimeout(signal))
      if (missing !== null) break
      await this.runner.run(mix)
      if (untilViolation && checkClients(this.workload, false).length > 0) break
    }
    clearTimeout(timer)
    if (missing === null || signal.aborted) return []
    return [
      violation('not-whole', `The run ended early, because ${RECOVERED} the cluster had not recovered: ${missing}`),
    ]
  }

  /** Heals all faults, and waits until the cluster has recovered. */
  private async heal(): Promise<Verdict> {
    const { environment } = this.options
    const late = AbortSignal.timeout(RECOVERY_MS)
    await environment.links({})
    const stopped = environment.nodes.filter(({ running }) => !running)
    const starts = await Promise.allSettled(stopped.map((node) => node.start()))
    const failures = starts.flatMap((result) => (result.status === 'rejected' ? [String(result.reason)] : []))
    const missing = failures[0] ?? (await this.waitUntilWhole(late))
    return missing === null ? [] : [violation('not-whole', `${RECOVERED} the cluster has not recovered: ${missing}`)]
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

  /** Lets the clients finish, and reads everything as new clients. */
  private async readAll(healedUs: number): Promise<Verdict> {
    await this.workload.quiesce()
    const leftMs = RECOVERY_MS - Math.round((this.nowUs() - healedUs) / 1_000)
    try {
      await this.workload.readAll(Math.max(leftMs, MIN_READ_MS))
      return []
    } catch (error) {
      return [violation('unreadable', `${RECOVERED} ${(error as Error).message}`)]
    }
  }

  private get possible(): readonly FaultKind[] {
    return this.wanted.filter((kind) => this.options.environment.whyUnsupported(kind) === null)
  }

  private get wanted(): readonly FaultKind[] {
    return this.options.kinds ?? FAULTS
  }

  private get skipped(): ChaosReport['skipped'] {
    return this.wanted.flatMap((kind) => {
      const reason = this.options.environment.whyUnsupported(kind)
      return reason === null ? [] : [{ kind, reason }]
    })
  }

  private enter(phase: ChaosProgress['phase']): void {
    this.phase = phase
    this.reportProgress()
  }

  private reportProgress(): void {
    const { workload, runner, phase } = this
    const elapsedMs = performance.now() - this.since
    this.options.onProgress?.({ phase, elapsedMs, operations: workload.progress, faults: runner.present })
  }

  private readonly nowUs = (): number => Math.round((performance.now() - this.since) * 1_000)

  private readonly onProblem = (message: string): void =>
    this.options.clients?.onClientError?.({ client: 'faults', atUs: this.nowUs(), message })
}
