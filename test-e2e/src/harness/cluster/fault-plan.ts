// The faults of a run, determined by a seed.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { seededRandom } from './chance.ts'
import type { SupervisedProcess } from './supervised-process.ts'

/** Some processes that fail together, and come back together. */
export interface Fault {
  /** The time since the end of the previous fault. */
  readonly afterMs: number
  /** How long the processes stay down. */
  readonly forMs: number
  /**
   * Whether the workers are killed or paused (SIGSTOP). Brokers are always killed. `workers` and `brokers` hold the
   * indexes of the affected processes.
   */
  readonly kind: 'kill' | 'pause'
  readonly workers: readonly number[]
  readonly brokers: readonly number[]
}

export interface PlanOptions {
  readonly seed: number
  /** The time by which all faults must have ended. */
  readonly durationMs: number
  readonly workers: number
  readonly brokers: number
  /** The minimum duration of a worker's pause. */
  readonly sessionMs: number
}

/** The combinations of workers and brokers that fail together. All are used before any is repeated. */
const KINDS = [
  { kind: 'kill', workers: 1, brokers: 0 },
  { kind: 'kill', workers: 0, brokers: 1 },
  { kind: 'kill', workers: 1, brokers: 1 },
  { kind: 'pause', workers: 1, brokers: 0 },
  { kind: 'kill', workers: Infinity, brokers: 0 },
  { kind: 'kill', workers: 1, brokers: 2 },
  { kind: 'pause', workers: 1, brokers: 1 },
] as const

export function planFaults(options: PlanOptions): Fault[] {
  const chance = seededRandom(options.seed)
  const between = (min: number, max: number): number => Math.round(min + chance() * (max - min))
  const some = (count: number, of: number): number[] =>
    shuffle(range(of), chance)
      .slice(0, count)
      .toSorted((a, b) => a - b)
  const faults: Fault[] = []
  let bag: (typeof KINDS)[number][] = []
  for (let untilMs = 0; ;) {
    if (bag.length === 0) bag = shuffle(KINDS, chance)
    const { kind, workers, brokers } = bag.pop() as (typeof KINDS)[number]
    const afterMs = between(1_000, 6_000)
    const forMs = kind === 'pause' ? options.sessionMs + between(1_000, 4_000) : between(200, 4_000)
    untilMs += afterMs + forMs
    if (untilMs > options.durationMs) return faults
    faults.push({
      afterMs,
      forMs,
      kind,
      workers: some(workers, options.workers),
      brokers: some(brokers, options.brokers),
    })
  }
}

/**
 * Injects a fault, and then brings the processes back. To pause a worker, this function sends it a message. The worker
 * replies with `pauses` and then suspends itself.
 */
export async function inject(
  { kind, workers, brokers, forMs }: Fault,
  processes: readonly SupervisedProcess[],
  cluster: Cluster,
): Promise<void> {
  const failing = workers.map((at) => processes[at] as SupervisedProcess)
  const nodes = brokers.map((at) => cluster.nodes[at] as Cluster['nodes'][number])
  if (kind === 'pause') for (const worker of failing) if (worker.running) await worker.exchange({}, 'pauses')
  const killed = kind === 'pause' ? [] : failing.map((worker) => worker.stop())
  await Promise.all([...killed, ...nodes.map((node) => node.kill('SIGKILL'))])
  await sleep(forMs)
  for (const node of nodes) node.launch()
  for (const worker of failing)
    if (kind === 'pause') await worker.kill('SIGCONT')
    else worker.start()
}

export function describeFault({ kind, workers, brokers, forMs }: Fault): string {
  const list = (what: string, numbers: readonly number[]): string[] =>
    numbers.length === 0 ? [] : [`${what} ${numbers.map((at) => at + 1).join(', ')}`]
  const [stopped, killed] = [list('worker', workers), list('broker', brokers)]
  const what =
    kind === 'pause'
      ? [`paused ${stopped.join()}`, ...killed.map((text) => `killed ${text}`)]
      : [`killed ${[...stopped, ...killed].join(' and ')}`]
  return `${what.join(' and ')} for ${(forMs / 1000).toFixed(1)} s`
}

function range(length: number): number[] {
  return Array.from({ length }, (_, at) => at)
}

function shuffle<T>(items: readonly T[], chance: () => number): T[] {
  return items
    .map((item) => ({ item, rank: chance() }))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ item }) => item)
}
