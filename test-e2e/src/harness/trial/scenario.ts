// A fault program is a scenario: a workload, a schedule of faults and a check, which `runTrial` runs.
import { type Environment, type FaultTarget, type Mix, runTrial, type Trial } from '@millrace/chaos'
import { type Row, Stage, type StageOptions } from './stage.ts'

/** Starts a cluster and a workload. */
export type Scenario = (stage: Stage) => Promise<Plan>

export interface Plan {
  /** Default: the stage's cluster. */
  readonly environment?: Environment
  /** The processes that faults address by index. Default: the stage's workers. */
  readonly workers?: readonly FaultTarget[]
  /** The number of successful operations so far. */
  progress(): number
  /** A generator resumes when its last fault has healed. If it throws, the run fails. */
  readonly schedule: Iterable<Mix> | AsyncIterable<Mix>
  /** Awaited before each step of the schedule, so that faults hit a system that works. */
  beforeFault?(): Promise<unknown>
  readonly durationMs?: number | undefined
  /** Only topics with this prefix, and internal topics, are watched for recovery. */
  readonly topicPrefix?: string
  /** Reports violations to the stage once the cluster has recovered, and returns figures. */
  check(): Promise<Row>
}

export interface Outcome extends Pick<Trial, 'verdict' | 'reasons' | 'figures' | 'faults'> {
  readonly seed: number
  readonly violations: readonly string[]
  readonly tables: Stage['tables']
}

/** Matches the outcome of a good run, such that a test shows why a run was not. */
export const PASSED = { violations: [], reasons: [], verdict: 'passed' }
const REPEAT_MS = 15_000

export async function runScenario(scenario: Scenario, options: StageOptions = {}): Promise<Outcome> {
  await using stage = new Stage({ seed: Number(process.env['MILLRACE_SEED'] ?? 1), keepsFiles: true, ...options })
  const { verdict, reasons, figures, faults, violations } = await runPlan(stage, await scenario(stage))
  stage.keepsFiles = verdict !== 'passed' && !stage.signal.aborted
  const messages = violations.map(({ message }) => message)
  return { seed: stage.seed, verdict, reasons, violations: messages, figures, tables: stage.tables, faults }
}

function runPlan(stage: Stage, plan: Plan): Promise<Trial> {
  const { seed, signal, say } = stage
  const environment = plan.environment ?? stage.cluster
  if (environment === null) throw new Error('the scenario has opened no cluster')
  let last = { state: '', atMs: 0 }
  return runTrial({
    topicPrefix: plan.topicPrefix ?? '',
    ...(plan.durationMs !== undefined && { durationMs: plan.durationMs }),
    environment,
    seed,
    signal,
    schedule: guard(stage, plan),
    workload: {
      workers: plan.workers ?? stage.workers,
      get progress() {
        return plan.progress()
      },
      start: async () => {},
      check: () => judge(stage, plan),
      close: async () => {},
    },
    onError: ({ message }) => say(message),
    onProgress({ phase, elapsedMs, operations, faults }) {
      const state = faults.map(({ kind, detail }) => `${kind}: ${detail}`.replace('custom: ', '')).join(', ') || phase
      if ((state === last.state || state === 'faults') && elapsedMs - last.atMs < REPEAT_MS) return
      last = { state, atMs: elapsedMs }
      say(`${operations} operations; ${state === 'faults' ? 'no fault' : state}`)
    },
  })
}

/** Awaits `beforeFault` before each step, and turns an error of the schedule into a violation. */
async function* guard(stage: Stage, plan: Plan): AsyncGenerator<Mix> {
  try {
    for await (const mix of plan.schedule) {
      await plan.beforeFault?.()
      yield mix
    }
  } catch (error) {
    stage.expect(stage.signal.aborted, 'stalled', String(error))
  }
}

/** A check that breaks off leaves the run inconclusive, unless it has already found a violation. */
async function judge(stage: Stage, plan: Plan): Promise<Pick<Trial, 'violations' | 'figures' | 'reasons'>> {
  const reasons: string[] = []
  const figures = await (stage.signal.aborted ? Promise.reject(stage.signal.reason) : plan.check()).catch(
    (error: unknown) => (reasons.push(`The check did not finish: ${String(error)}`), {}),
  )
  const crashed = stage.workers.filter(({ crashes, mayCrash }) => crashes > 0 && !mayCrash)
  stage.report({ 'worker-crashed': crashed.map(({ crashes, logFile }) => `${crashes} times, see ${logFile}`) })
  // The runner looks for crashes only in the environment that it was given.
  const unwatched = plan.environment === undefined || stage.signal.aborted ? [] : (stage.cluster?.nodes ?? [])
  stage.report({ crashed: unwatched.filter(({ running }) => !running).map(({ id }) => `node ${id}`) })
  return { violations: stage.violations, figures, reasons }
}
