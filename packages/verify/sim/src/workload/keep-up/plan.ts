import type { Draw } from '@millrace/base'

export interface ModeTraits {
  /** The scope within which records are handled in order, and therefore one at a time. */
  readonly order: 'partition' | 'key' | 'none'
  /** Whether a call of the handler gets all waiting records of a partition. */
  readonly isBatched: boolean
  readonly isConcurrent: boolean
  /** The number of round trips that the program waits for after each handler call. */
  readonly roundTrips: number
}

/** The ways in which a program can consume records, including two variants that the manual recommends. */
export const MODES = {
  'for await': { order: 'partition', isBatched: false, isConcurrent: false, roundTrips: 0 },
  run: { order: 'partition', isBatched: false, isConcurrent: true, roundTrips: 0 },
  'run by key': { order: 'key', isBatched: false, isConcurrent: true, roundTrips: 0 },
  'runBatches by record': { order: 'partition', isBatched: false, isConcurrent: true, roundTrips: 0 },
  'batches()': { order: 'partition', isBatched: true, isConcurrent: false, roundTrips: 0 },
  'batches() and commit()': { order: 'partition', isBatched: true, isConcurrent: false, roundTrips: 1 },
  runBatches: { order: 'partition', isBatched: true, isConcurrent: true, roundTrips: 0 },
  // A transaction waits for Produce, TxnOffsetCommit and EndTxn.
  runInTransactions: { order: 'partition', isBatched: true, isConcurrent: false, roundTrips: 3 },
  queue: { order: 'none', isBatched: false, isConcurrent: true, roundTrips: 0 },
} as const satisfies Record<string, ModeTraits>

export type Mode = keyof typeof MODES
export type Situation = 'live traffic' | 'one busy partition' | 'a retried key' | 'a slow partition' | 'a backlog'

const ALL_MODES = Object.keys(MODES) as readonly Mode[]

/**
 * The combinations of consumer mode and traffic pattern that the seeds cycle through. A combination is omitted if even
 * a correct consumer would fall behind. For example, a slow handler blocks all records in a mode without concurrency,
 * and slow handlers can use up all of a queue's concurrency.
 */
export const CASES: readonly (readonly [Mode, Situation])[] = [
  ...ALL_MODES.map((mode) => [mode, 'live traffic'] as const),
  ['queue', 'one busy partition'],
  ['run by key', 'a retried key'],
  ['queue', 'a retried key'],
  ['run', 'a slow partition'],
  ['run by key', 'a slow partition'],
  ['runBatches by record', 'a slow partition'],
  ['runBatches', 'a slow partition'],
  ...ALL_MODES.map((mode) => [mode, 'a backlog'] as const),
]

/** One consumer and its live traffic. */
export interface KeepUpPlan {
  readonly mode: Mode
  readonly situation: Situation
  readonly protocol: 'classic' | 'consumer'
  readonly roundTripMs: number
  readonly recordsPerSecond: number
  readonly partitions: number
  /**
   * The percentage of records that have the hot key, which is in partition 0. The remaining records are spread evenly.
   */
  readonly hotPercent: number
  /** The number of concurrent handler calls for the live traffic. One more is added if there is a slow partition. */
  readonly concurrency: number
  /** A handler call takes `callMs`, plus `recordMs` per record. */
  readonly callMs: number
  readonly recordMs: number
  /** The number of partitions of the topic that has a backlog, or 0 if there is none. */
  readonly backlogPartitions: number
  /** How the pause happens: the program calls `pause` and `resume`, or its handlers block as in a database failover. */
  readonly pausedBy: 'consumer' | 'handlers'
  readonly pauseMs: number
}

export const KEYS = 600
export const PAUSE_AT_MS = 3_000
/** The batch size at which a batch handler's capacity is calculated. */
export const FULL_BATCH_RECORDS = 500
/** The records of a backlog or a slow partition. Their total size is several times `SMALL_BUFFERS`. */
export const BACKLOG = { records: 1_500, valueBytes: 2_000, recordMs: 10 } as const
/** The consumer's default buffer sizes divided by 32, so that even a small backlog fills the buffers. */
export const SMALL_BUFFERS = { prefetchBytes: 1 << 20, maxPartitionBytes: 1 << 15 } as const

/** The latency that a broker adds when it has to replicate and sync a write. */
const BROKER_MS = 5
const MAX_RECORD_MS = 150
/** The maximum fixed cost of a round (one handler call per partition), so that a run spans many rounds. */
const MAX_ROUND_MS = 400

/** Draws a plan whose handlers have at least 30% spare capacity for its traffic. */
export function drawKeepUp(seed: number, draw: Draw): KeepUpPlan {
  const [mode, situation] = CASES[seed % CASES.length] as (typeof CASES)[number]
  for (;;) {
    const plan = { ...drawConditions(mode, situation, draw), ...drawSituation(situation, draw) }
    const budgetMs = (draw.pick([0.2, 0.5, 0.7, 0.7]) * 1_000) / (plan.recordsPerSecond * serialShare(plan))
    const recordMs = Math.min(MAX_RECORD_MS, budgetMs - fixedCostMs(plan) / FULL_BATCH_RECORDS)
    const roundMs = fixedCostMs(plan) * Math.ceil((plan.partitions + plan.backlogPartitions) / plan.concurrency)
    if (recordMs >= 0 && roundMs <= MAX_ROUND_MS) return { ...plan, recordMs: Math.floor(recordMs * 1_000) / 1_000 }
  }
}

function drawConditions(mode: Mode, situation: Situation, draw: Draw): KeepUpPlan {
  const { isBatched, isConcurrent } = MODES[mode]
  return {
    mode,
    situation,
    protocol: draw.pick(['classic', 'consumer']),
    roundTripMs: draw.pick([1, 10, 35, 70, draw.between(1, 70)]),
    recordsPerSecond: draw.chance(75) ? draw.between(40, 200) : draw.between(200, 1_500),
    partitions: draw.pick([1, 2, 3, 6, 12]),
    hotPercent: draw.pick([0, 0, 20, 50, 90]),
    concurrency: isConcurrent ? draw.pick([1, 2, 4, 20]) : 1,
    callMs: isBatched ? draw.pick([5, 20, 20, 50, 100]) : 0,
    recordMs: 0,
    backlogPartitions: 0,
    pausedBy: mode === 'queue' ? 'handlers' : draw.pick(['consumer', 'handlers']),
    pauseMs: draw.between(800, 1_600),
  }
}

function drawSituation(situation: Situation, draw: Draw): Partial<KeepUpPlan> {
  switch (situation) {
    case 'one busy partition':
      return { partitions: draw.pick([3, 6]), hotPercent: 100 }
    // At this rate, more than 10,000 records of the partition overtake the record that is being retried.
    case 'a retried key':
      return { partitions: 1, recordsPerSecond: draw.between(1_600, 2_000) }
    case 'a backlog':
      return { partitions: 1, concurrency: 1, backlogPartitions: draw.pick([1, 3, 6]) }
    default:
      return {}
  }
}

/** Returns the fixed cost of a handler call, which is independent of the number of records. */
export function fixedCostMs({ mode, callMs, roundTripMs }: KeepUpPlan): number {
  return callMs + MODES[mode].roundTrips * (roundTripMs + BROKER_MS)
}

/**
 * Returns the fraction of the total handler time that delays the busiest key or partition. Its own records count in
 * full. Other records count only if they have to compete with it for handler slots. Backlogged partitions compete for
 * the slots too, so the result is multiplied by `1 + backlogPartitions`.
 */
function serialShare({ mode, partitions, hotPercent, concurrency, backlogPartitions }: KeepUpPlan): number {
  const { order } = MODES[mode]
  const lanes = { partition: partitions, key: KEYS, none: Infinity }[order]
  const hot = order === 'none' ? 0 : hotPercent / 100
  const own = hot + (1 - hot) / lanes
  return (own + (concurrency >= lanes ? 0 : (1 - own) / concurrency)) * (1 + backlogPartitions)
}

export function describeKeepUp({ mode, situation, ...conditions }: KeepUpPlan): string {
  return `${mode} with ${situation} ${JSON.stringify(conditions)}`
}
