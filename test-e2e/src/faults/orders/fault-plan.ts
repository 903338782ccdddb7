// The faults of a run, determined by a seed.
import { chanceOf } from '../../harness/cluster/chance.ts'

/** Some processes that fail together, and come back together. */
export interface Fault {
  /** The time since the end of the previous fault. */
  readonly afterMs: number
  /** How long the processes are away. */
  readonly forMs: number
  /** Workers are killed, or paused (SIGSTOP); brokers are always killed. Both by index. */
  readonly kind: 'kill' | 'pause'
  readonly workers: readonly number[]
  readonly brokers: readonly number[]
}

export interface PlanOptions {
  readonly seed: number
  /** No fault begins or ends later. */
  readonly durationMs: number
  readonly workers: number
  readonly brokers: number
  /** The minimum duration of a worker's pause. */
  readonly sessionMs: number
}

/** How many workers and brokers fail together. Each of these happens before one happens again. */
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
  const chance = chanceOf(options.seed)
  const between = (least: number, most: number): number => Math.round(least + chance() * (most - least))
  const some = (count: number, of: number): number[] =>
    shuffled(range(of), chance)
      .slice(0, count)
      .toSorted((a, b) => a - b)
  const faults: Fault[] = []
  let bag: (typeof KINDS)[number][] = []
  for (let untilMs = 0; ;) {
    if (bag.length === 0) bag = shuffled(KINDS, chance)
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

function range(length: number): number[] {
  return Array.from({ length }, (_, at) => at)
}

function shuffled<T>(items: readonly T[], chance: () => number): T[] {
  return items
    .map((item) => ({ item, place: chance() }))
    .toSorted((a, b) => a.place - b.place)
    .map(({ item }) => item)
}
