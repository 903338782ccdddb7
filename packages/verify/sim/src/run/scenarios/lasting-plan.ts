import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import { type Plan, type LastingKind, type LastingPlan, NODE_FAULTS, LOG_FAULTS } from '../plan/plan.ts'

/** The fault cases that consecutive seeds cycle through. */
const CASES: readonly Pick<LastingPlan, 'kind' | 'isActive'>[] = [
  ...NODE_FAULTS.flatMap((kind) => [true, false].map((isActive) => ({ kind, isActive }))),
  ...LOG_FAULTS.map((kind) => ({ kind, isActive: false })),
]

/** The faults whose repair needs a restart, because a running node never reuses a disk that has returned errors. */
const NEEDS_RESTART: readonly LastingKind[] = ['syncs-fail', 'last-disk-fails']

const CUTS_FROM_ALL: readonly LastingKind[] = ['cut-from-nodes', 'hears-no-node', 'reaches-no-node']

/**
 * The topic whose records are all checked. With three replicas and a minimum ISR of two, it tolerates one faulty node.
 */
export const ORDERS = { name: 'orders', partitions: 6, replicas: 3, minInSync: 2 } as const

/**
 * Whether the isolated broker keeps its link to the controller. This is true for every second seed that isolates a
 * broker, and requires dedicated controllers.
 */
export function isControllerSpared(seed: number): boolean {
  const { kind, isActive } = CASES[seed % CASES.length] as LastingPlan
  return CUTS_FROM_ALL.includes(kind) && !isActive && Math.floor(seed / CASES.length) % 2 === 1
}

/** Replaces a plan's faults with a single lasting fault. */
export function withLastingFault(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`lasting/${plan.seed}`))
  const { kind, isActive } = CASES[plan.seed % CASES.length] as LastingPlan
  const lasting = {
    kind,
    isActive,
    isCold: kind === 'bad-sector' || kind === 'shortened-file' || (!isActive && draw.chance(20)),
    isBusy: draw.chance(15),
    isKnown: draw.chance(50),
    restarts: NEEDS_RESTART.includes(kind) || draw.chance(30),
    sparesController: isControllerSpared(plan.seed),
  }
  const properties = {
    ...plan.properties,
    'flush.mode': 'fsync',
    'log.roll.ms': '604800000',
    // Compact only the topics that override the cleanable ratio.
    'log.cleaner.enable': 'true',
    'log.cleaner.min.cleanable.ratio': '1',
    'log.cleaner.backoff.ms': '2000',
    'metadata.log.max.record.bytes.between.snapshots': '1000',
    'leader.imbalance.check.interval.seconds': '3',
    // The session must be long enough for the coordinator to write a rebalance to a very slow disk.
    'group.consumer.session.timeout.ms': '5000',
    'offsets.topic.num.partitions': '3',
    'transaction.state.log.num.partitions': '3',
    ...(/^(first|last)-disk/.test(kind) ? { 'log.dirs': '/data,/more' } : {}),
  }
  return {
    ...plan,
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    horizonUs: 0,
    acts: [],
    lost: [],
    clients: { count: 0, topics: [ORDERS] },
    properties,
    lasting,
  }
}

/** Describes the fault in one line. */
export function describeLasting(plan: LastingPlan): string {
  const { kind, isActive, isCold, isBusy, isKnown, restarts, sparesController } = plan
  return [
    `lasting ${kind} of ${isActive ? 'the active controller' : 'a broker'}`,
    ...(sparesController ? ['except for its link to the controller'] : []),
    ...(isCold ? ['with cold caches'] : []),
    ...(isBusy ? ['under steady load'] : []),
    ...(isKnown ? ['first in the bootstrap list'] : []),
    `repaired ${restarts ? 'with' : 'without'} a restart`,
  ].join(', ')
}
