import type { Draw } from '@millrace/base'

export const GROUP = 'work:ers'
export const DEAD_LETTERS = 'dlq.workers'
export const SESSION_MS = 3_000

/** A topic with jobs. */
export interface JobTopic {
  readonly name: string
  readonly partitions: number
  readonly isTransactional: boolean
  readonly isCompacted: boolean
}

/** A member of the share group. It starts again whenever its process exits. */
export interface WorkerPlan {
  /** Also its host. */
  readonly name: string
  /** Whether it uses `client.queue`, or sends requests of its own. */
  readonly kind: 'client' | 'wire'
  /** How many records it asks for, or handles at once. */
  readonly records: number
  /** Whether a wire worker uses acquire mode 1, if the version of its requests has it. */
  readonly isRecordLimit: boolean
}

/** How often each step is chosen. */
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

/** Something that happens to a worker, a topic or the group. `on` chooses the worker or the topic, modulo their number. */
export interface QueueStep {
  /** With `power-cut` all nodes lose their power when the next accept is confirmed. */
  readonly do: keyof typeof STEPS | 'power-cut'
  readonly on: number
  /** The time before the step. */
  readonly waitMs: number
}

/** A share group, its topics, and what happens to them. */
export interface QueuesPlan {
  readonly topics: readonly JobTopic[]
  readonly workers: readonly WorkerPlan[]
  readonly steps: readonly QueueStep[]
  readonly lockMs: number
  /** The percentage of deliveries whose work takes about as long as a lock lasts. */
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
