import { type ChildProcess, fork } from 'node:child_process'
import { flushCompileCache } from 'node:module'
import { fileURLToPath } from 'node:url'
import { BUG_VARIABLE, type Edit, PLANT_ARGUMENTS } from '../../planted/edits.ts'
import { FEWER_FULL_COLLECTIONS, LARGE_YOUNG_GENERATION } from './heap-flags.ts'
import type { RunReport } from '../report.ts'
import type { ScenarioName } from '../scenarios/scenarios.ts'

/** A message to a worker process. */
export interface Job extends RunKind {
  readonly seed: number
}

/** How seeds are run. */
export interface RunKind {
  readonly scenario?: ScenarioName | undefined
}

/** The script of a worker process, and its time limits per seed. */
export interface WorkerKind extends RunKind {
  readonly script: URL
  /** A run counts as hung if the worker is silent for this long. */
  readonly hangMs: number
  /** A run counts as hung if it uses more CPU time than this. Default: no limit. */
  readonly maxCpuMs?: number
  /** The edits of a planted bug. */
  readonly bug?: readonly Edit[] | undefined
}

/**
 * The default worker. Its timeout is generous, because a low-priority process on a busy machine can be starved for
 * minutes.
 */
const WORKER: WorkerKind = { script: new URL('worker.ts', import.meta.url), hangMs: 900_000 }
/** The CPU limit for a run with a planted bug, because some bugs make a run loop forever. */
const PLANTED_CPU_MS = 60_000

/** Worker processes that can serve several runs, and so compile the simulator only once. */
export class WorkerPool {
  private readonly workers: readonly SeedWorker[]

  constructor(size: number, script = WORKER.script) {
    this.workers = Array.from({ length: size }, () => new SeedWorker({ ...WORKER, script }))
  }

  get size(): number {
    return this.workers.length
  }

  /** Runs seeds in all workers, and calls `done` with each report. Stops when `next` returns null. */
  async run(kind: RunKind, next: () => number | null, done: (report: RunReport) => void): Promise<void> {
    await Promise.all(this.workers.map((worker) => runSeeds(worker, kind, next, done)))
  }

  [Symbol.dispose](): void {
    for (const worker of this.workers) worker[Symbol.dispose]()
  }
}

/** Runs seeds in one worker process, one after the other. */
export async function runOneAfterAnother(
  kind: Pick<WorkerKind, 'scenario' | 'bug'>,
  next: () => number | null,
  done: (report: RunReport) => void,
): Promise<void> {
  return runInWorker({ ...WORKER, ...kind, ...(kind.bug !== undefined && { maxCpuMs: PLANTED_CPU_MS }) }, next, done)
}

/** Like `runOneAfterAnother`, but with a custom worker script. */
export async function runInWorker(
  kind: WorkerKind,
  next: () => number | null,
  done: (report: RunReport) => void,
): Promise<void> {
  using worker = new SeedWorker(kind)
  await runSeeds(worker, kind, next, done)
}

async function runSeeds(
  worker: SeedWorker,
  { scenario }: RunKind,
  next: () => number | null,
  done: (report: RunReport) => void,
): Promise<void> {
  for (let seed = next(); seed !== null; seed = next()) done(await worker.run({ seed, scenario }))
}

/** A process that runs one seed at a time. It starts on demand, and is replaced if it dies or hangs. */
export class SeedWorker {
  private readonly kind: WorkerKind
  private child: ChildProcess | null = null

  constructor(kind = WORKER) {
    this.kind = kind
  }

  async run(job: Job): Promise<RunReport> {
    if (this.child?.connected !== true) this.child = startWorker(this.kind)
    const answer = await request(this.child, job, this.kind)
    if (answer.alive) return answer.report
    this.child.kill('SIGKILL')
    this.child = null
    return deadReport(job.seed, answer.why)
  }

  [Symbol.dispose](): void {
    if (this.child?.connected === true) this.child.disconnect()
  }
}

function startWorker({ script, bug }: WorkerKind): ChildProcess {
  // The worker needs the modules that this process has compiled. Node would save them only on exit.
  flushCompileCache()
  return fork(fileURLToPath(script), {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    serialization: 'advanced',
    execArgv: [
      ...process.execArgv,
      ...LARGE_YOUNG_GENERATION,
      ...FEWER_FULL_COLLECTIONS,
      ...(bug === undefined ? [] : PLANT_ARGUMENTS),
    ],
    ...(bug === undefined ? {} : { env: { ...process.env, [BUG_VARIABLE]: JSON.stringify(bug) } }),
  })
}

type Answer = { readonly alive: true; readonly report: RunReport } | { readonly alive: false; readonly why: string }

/**
 * Runs a seed in the worker. The worker reports its CPU time every few seconds, so that a slow worker is not mistaken
 * for a hung worker.
 */
function request(child: ChildProcess, job: Job, { hangMs, maxCpuMs = Infinity }: WorkerKind): Promise<Answer> {
  return new Promise((resolve) => {
    const answer = (value: Answer): void => {
      clearTimeout(timer)
      child.removeAllListeners()
      resolve(value)
    }
    const hangs = (): void => answer({ alive: false, why: `the run did not finish within ${hangMs / 1000} s` })
    const timer = setTimeout(hangs, hangMs)
    let firstCpuMs: number | null = null
    child.on('message', (message) => {
      if (typeof message !== 'number') return answer({ alive: true, report: message as RunReport })
      firstCpuMs ??= message
      if (message - firstCpuMs > maxCpuMs) hangs()
      else timer.refresh()
    })
    child.once('exit', (code, signal) => answer({ alive: false, why: `the worker process died (${signal ?? code})` }))
    child.once('error', (error) => answer({ alive: false, why: error.message }))
    child.send(job)
  })
}

/** The report of a run that hung or whose process died. It is treated as a failure. */
export function deadReport(seed: number, why: string): RunReport {
  return {
    seed,
    digest: '',
    violation: { invariant: 'run-ended', detail: why, atUs: 0, event: 0 },
    events: 0,
    virtualUs: 0,
    realMs: 0,
    faults: {},
    paths: {},
    counts: { acked: 0, failed: 0, unknown: 0, valuesRead: 0, incarnations: 0 },
    trace: [],
  }
}
