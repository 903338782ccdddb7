import { checkHistory, type Operation } from '@millrace/history-checker'
import { type Program, ProgramWorkload } from '../clients/program-workload.ts'
import type { WorkloadOptions } from '../clients/recorded-workload.ts'
import { ClientWorkload } from '../clients/workload.ts'
import { type ChaosReport, type FaultKind, FAULTS } from '../types.ts'
import { LATENCY_GOAL_MS, measureAvailability, timeToRecoverMs, writesOf } from './availability.ts'
import { type Mix, schedule } from './schedule.ts'
import { recordTrial, type TrialOptions } from './trial.ts'
import { conclude, withFault } from './verdict.ts'

/** The options of `runChaos`. */
export interface ChaosOptions extends Pick<
  TrialOptions,
  'environment' | 'seed' | 'signal' | 'onProgress' | 'expectedDown'
> {
  /** How long faults are injected. */
  readonly minutes: number
  /** The kinds of faults to inject. Default: those of `FAULTS` that the environment supports. */
  readonly kinds?: readonly FaultKind[]
  /** A write that takes longer than this is slow. Default 250. */
  readonly latencyGoalMs?: number | undefined
  /** A longer time to recover is a violation. Default: no limit. */
  readonly maxRecoveryMs?: number | undefined
  /** An explicit fault schedule, to use instead of the seeded schedule. */
  readonly mixes?: TrialOptions['schedule']
  /**
   * Whether to stop injecting faults as soon as the clients have seen a violation. Use this only for short runs,
   * because the whole history is checked repeatedly.
   */
  readonly untilViolation?: boolean
  /** The user's workload, which runs instead of the built-in clients. */
  readonly program?: Program | undefined
  readonly clients?: WorkloadOptions
  /** The version of Millrace, for the report. */
  readonly version: string
}

/**
 * Runs clients against a cluster while injecting faults. Then heals all faults, reads all records, and checks the
 * clients' history. Rejects with `MillraceError` if the cluster does not start, or with the client's error if an ACL is
 * missing.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const {
    environment,
    seed,
    minutes,
    version,
    program,
    expectedDown = [],
    kinds: wanted = FAULTS,
    clients = {},
  } = options
  const { latencyGoalMs: goalMs = LATENCY_GOAL_MS, maxRecoveryMs = Infinity } = options
  const startedMs = Date.now()
  const kinds = wanted.filter((kind) => environment.whyUnsupported(kind) === null)
  const mixes = options.mixes ?? schedule({ seed, nodes: environment.nodes.map(({ id }) => id), kinds })
  const workload = program === undefined ? new ClientWorkload(clients) : new ProgramWorkload(program, clients)
  const { history, denied } = workload.recorder
  const facts = await recordTrial({
    ...options,
    workload,
    schedule: options.untilViolation === true ? untilViolation(mixes, history) : mixes,
    durationMs: minutes * 60_000,
    topicPrefix: workload.names.prefix,
    expectedDown,
    onError: clients.onClientError,
  })
  denied.throwIfAborted()
  const { startedUs, healedUs, readUs, system, records } = facts
  // The first writes also wait for connections and producer IDs, which is not the effect of a fault.
  const writes = writesOf(history, readUs).filter(({ invokedUs }) => invokedUs >= startedUs)
  const availability = measureAvailability(writes, { startedUs, endedUs: healedUs }, goalMs)
  const faults = facts.faults.map((fault) => ({
    ...fault,
    recoveryMs: timeToRecoverMs(writes, fault, { goalMs, faults: facts.faults }),
  }))
  const conclusion = conclude({ ...facts, faults, latency: { availability, maxRecoveryMs } })
  return {
    ...conclusion,
    seed,
    environment: environment.name,
    version,
    system,
    totals: records?.totals,
    transactionTotals: records?.transactionTotals,
    startedMs,
    healedUs,
    readUs,
    faults,
    schedule: { minutes, nodes: environment.nodes.length, kinds },
    availability,
    skipped: wanted.flatMap((kind) => {
      const reason = environment.whyUnsupported(kind)
      return reason === null ? [] : [{ kind, reason }]
    }),
    history,
    violations: conclusion.violations.map((violation) => withFault(violation, faults)),
  }
}

async function* untilViolation(mixes: TrialOptions['schedule'], history: readonly Operation[]): AsyncGenerator<Mix> {
  for await (const mix of mixes) {
    yield mix
    if (checkHistory(history).length > 0) return
  }
}
