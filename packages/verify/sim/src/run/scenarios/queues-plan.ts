import { Draw, SHARE_STATE_TOPIC } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { drawQueues, type QueuesPlan, SESSION_MS } from '../../workload/queues/plan.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import { drawFaultSequence } from '../plan/fault-sequence.ts'
import { type LastingKind, type Plan, type QueuesRunPlan, NODE_FAULTS } from '../plan/plan.ts'

const S = 1_000_000
const HORIZON_US = 22 * S
const BOUND_US = 120 * S
/**
 * Longer timeouts for runs with a very slow disk. On such a disk, a share fetch can wait for two writes of share state,
 * each taking up to 4 s. The production defaults would be long enough too.
 */
const FOR_CRAWLING_DISK = { lockMs: 15_000, requestTimeoutMs: 15_000, boundUs: 600 * S }

/** Gives every fourth seed a lasting fault, cycling through the kinds. */
export function lastingKindForSeed(seed: number): LastingKind | null {
  return seed % 4 === 0 ? (NODE_FAULTS[(seed / 4) % NODE_FAULTS.length] as LastingKind) : null
}

/** Turns a plan into one whose clients are the members of a share group. */
export function withQueues(plan: Plan): Plan {
  const random = new SeededRandom(`queues/${plan.seed}`)
  const lasting = lastingKindForSeed(plan.seed)
  const usual = { ...drawQueues(new Draw(random.fork('group'))), lasting, boundUs: BOUND_US }
  const queues = lasting === 'disk-crawls' ? { ...usual, ...FOR_CRAWLING_DISK } : usual
  const properties = { ...plan.properties, ...buildProperties(queues) }
  const calm = { ...plan, properties, queues, clients: { count: 0, topics: [] }, lost: [] }
  if (queues.lasting !== null)
    return { ...calm, network: FAULTLESS_NETWORK, disk: FAULTLESS_DISK, horizonUs: 0, acts: [] }
  const acts = drawFaultSequence(new Draw(random.fork('acts')), {
    nodes: plan.nodes.map(({ id }) => id),
    clients: queues.workers.map(({ name }) => name),
    fromUs: 4 * S,
    toUs: HORIZON_US - 2 * S,
    // Exclude disk damage, which can silently lose records that the checks need.
    without: ['damage'],
  })
  return { ...calm, horizonUs: HORIZON_US, acts: acts.filter(({ atUs }) => atUs < HORIZON_US) }
}

/**
 * Builds a plan that provokes share group races. Members acknowledge records that other members have since acquired,
 * and nodes lose power just as they confirm an acknowledgement.
 */
export function withQueueRaces(plan: Plan): Plan {
  const usual = drawQueues(new Draw(new SeededRandom(`queue-races/${plan.seed}`)))
  const queues: QueuesRunPlan = {
    ...usual,
    // Use only workers that speak the wire protocol directly. The races need acquisition locks to expire, and
    // `client.queue` would keep renewing them.
    workers: usual.workers.map((worker) => ({ ...worker, kind: 'wire' })),
    steps: usual.steps.map((step, at) => ({ ...step, do: at % 4 === 3 ? 'power-cut' : 'disconnect' })),
    lockMs: 1_000,
    slowPercent: 50,
    lasting: null,
    boundUs: BOUND_US,
  }
  return { ...plan, queues, properties: { ...plan.properties, ...buildProperties(queues) } }
}

/** Returns the compacted topics. These include the share group's state topic if any job topic is compacted. */
export function compactedQueueTopics(plan: QueuesPlan | undefined): readonly string[] {
  const names = plan?.topics.filter(({ isCompacted }) => isCompacted).map(({ name }) => name) ?? []
  return names.length === 0 ? [] : [...names, SHARE_STATE_TOPIC]
}

function buildProperties(queues: QueuesRunPlan): Plan['properties'] {
  return {
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '2',
    ...(queues.lasting === 'first-disk-hangs' ? { 'log.dirs': '/data,/more' } : {}),
    'flush.mode': 'fsync',
    'log.retention.ms': '-1',
    'log.cleaner.enable': String(compactedQueueTopics(queues).length > 0),
    'log.cleaner.min.cleanable.ratio': '1',
    'log.cleaner.backoff.ms': '1500',
    'offsets.topic.num.partitions': '1',
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    'group.share.session.timeout.ms': String(SESSION_MS),
    'group.share.heartbeat.interval.ms': '700',
    'group.share.record.lock.duration.ms': String(queues.lockMs),
    'group.share.delivery.count.limit': String(queues.deliveryLimit),
    'group.share.partition.max.record.locks': String(queues.maxLocks),
  }
}
