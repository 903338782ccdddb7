import type { Draw } from '@millrace/base'

export const GROUP = 'work:ers'
export const DEAD_LETTERS = 'dlq.workers'
export const SESSION_MS = 3_000

export interface JobTopic {
  readonly name: string
  readonly partitions: number
  readonly isTransactional: boolean
  readonly isCompacted: boolean
}

/** A member of the share group. It starts again whenever its process exits. */
export interface WorkerPlan {
  /** The worker's name, which is also its host name. */
  readonly name: string
  /** Whether the worker uses `client.queue` or sends raw protocol requests. */
  readonly kind: 'client' | 'wire'
  /** How many records the worker fetches or handles at a time. */
  readonly records: number
  /** Whether a `wire` worker uses acquire mode 1 (record limit), where the request version supports it. */
  readonly isRecordLimit: boolean
}

/** The relative weight of each kind of step. */
const STEPS = {
  close: 3,
  kill: 3,
  vanish: 2,
  stall: 3,
  disconnect: 3,
  'delete-records': 4,
  'add-partition': 2,
  'reset-offsets': 1,
  'delete-offsets': 1,
  'delete-group': 1,
}

/**
 * An event that affects a worker, a topic or the group. `on` is the index of the worker or topic, modulo their count.
 */
export interface QueueStep {
  /**
   * The kind of step. `power-cut` waits until a broker confirms an `accept` acknowledgement, then immediately cuts the
   * power of all nodes.
   */
  readonly do: keyof typeof STEPS | 'power-cut'
  readonly on: number
  /** The delay before the step. */
  readonly waitMs: number
}

/** A share group, its topics, and what happens to them. */
export interface QueuesPlan {
  readonly topics: readonly JobTopic[]
  readonly workers: readonly WorkerPlan[]
  readonly steps: readonly QueueStep[]
  readonly lockMs: number
  /** The percentage of deliveries whose processing takes about as long as the lock duration. */
  readonly slowPercent: number
  /** How long workers wait for a response. */
  readonly requestTimeoutMs: number
  readonly deliveryLimit: number
  readonly maxLocks: number
  readonly isolation: 'read_committed' | 'read_uncommitted'
  readonly from: 'earliest' | 'latest'
  readonly deadLetters: 'none' | 'headers' | 'copies'
}

export function drawQueues(draw: Draw): QueuesPlan {
  const topics = Array.from({ length: draw.pick([1, 1, 2]) }, (_, at) => ({
    name: `jobs-${at + 1}`,
    partitions: draw.between(1, 2),
    isTransactional: draw.chance(35),
    isCompacted: draw.chance(25),
  }))
  const clientPercent = draw.pick([0, 40, 40, 100])
  const workers = Array.from({ length: draw.between(2, 4) }, (_, at): WorkerPlan => {
    const kind = draw.chance(clientPercent) ? 'client' : 'wire'
    return { name: `worker-${at + 1}`, kind, records: draw.pick([1, 4, 20, 500]), isRecordLimit: draw.chance(50) }
  })
  const steps = Array.from({ length: draw.between(6, 12) }, () => ({
    do: draw.weighted(STEPS),
    on: draw.between(0, 11),
    waitMs: draw.between(100, 2_500),
  }))
  return {
    topics,
    workers,
    steps,
    lockMs: draw.pick([1_000, 2_000, 4_000]),
    slowPercent: 4,
    requestTimeoutMs: 2_000,
    deliveryLimit: draw.between(2, 5),
    maxLocks: draw.pick([100, 2_000]),
    isolation: draw.chance(75) ? 'read_committed' : 'read_uncommitted',
    from: draw.chance(80) ? 'earliest' : 'latest',
    deadLetters: draw.pick(['none', 'headers', 'copies']),
  }
}

/** Describes the plan in a few lines. */
export function describeQueues(plan: QueuesPlan): string {
  const topics = plan.topics.map(
    ({ name, partitions, isTransactional, isCompacted }) =>
      `${name} (${partitions} partitions${isTransactional ? ', transactional' : ''}${isCompacted ? ', compacted' : ''})`,
  )
  const workers = plan.workers.map(
    ({ name, kind, records, isRecordLimit }) =>
      `${name} (${kind}, ${kind === 'wire' && isRecordLimit ? 'at most ' : ''}${records} records)`,
  )
  return [
    `share group on ${topics.join(', ')}: ${plan.isolation}, from ${plan.from}, dead letters: ${plan.deadLetters}`,
    `${plan.maxLocks} locks of ${plan.lockMs} ms, ${plan.deliveryLimit} deliveries; ${workers.join(', ')}`,
    `steps: ${plan.steps.map((step) => step.do).join(', ')}`,
  ].join('\n')
}
