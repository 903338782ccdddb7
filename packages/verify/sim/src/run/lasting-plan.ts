import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { CALM_DISK, CALM_NETWORK } from './calm.ts'
import type { Plan } from './plan.ts'

/** Faults of a whole node. They hit the active controller, or a broker that is not. */
export const OF_NODE = [
  'dead',
  'frozen',
  'crash-loop',
  'cut-from-nodes',
  'hears-no-node',
  'reaches-no-node',
  'cut-from-one-node',
  'link-flaps',
  'disk-hangs',
  'first-disk-hangs',
  'raft-store-hangs',
  'disk-crawls',
  'disk-full',
  'syncs-fail',
] as const

/** Faults that concern only the logs of a broker. */
const OF_LOGS = ['last-disk-hangs', 'last-disk-fails', 'bad-sector', 'shortened-file'] as const

export type LastingKind = (typeof OF_NODE)[number] | (typeof OF_LOGS)[number]

export interface LastingPlan {
  readonly kind: LastingKind
  /** Whether the faulty node is the active controller. Otherwise it is a broker that is not. */
  readonly isActive: boolean
  /** Whether the node is restarted before the fault, so that the first records are no longer in its memory. */
  readonly isCold: boolean
  /** Whether the journals of all nodes are slower than the load, so that they are never idle. */
  readonly isBusy: boolean
  /** Whether new clients have the faulty node first in their bootstrap list. Otherwise they do not know it. */
  readonly isKnown: boolean
  /** Whether the repair includes a restart. Otherwise the node must notice that the fault is gone. */
  readonly restarts: boolean
  /** Whether a partition from all nodes spares the link to the active controller, which then considers the broker healthy. */
  readonly sparesController: boolean
}

/** Seeds cycle through these. */
const CASES: readonly Pick<LastingPlan, 'kind' | 'isActive'>[] = [
  ...OF_NODE.flatMap((kind) => [true, false].map((isActive) => ({ kind, isActive }))),
  ...OF_LOGS.map((kind) => ({ kind, isActive: false })),
]

/** A node does not use a disk again that has returned errors. */
const NEEDS_RESTART: readonly LastingKind[] = ['syncs-fail', 'last-disk-fails']

const CUTS_FROM_ALL: readonly LastingKind[] = ['cut-from-nodes', 'hears-no-node', 'reaches-no-node']

/** The topic whose records are all checked. Each partition has three replicas and needs two, so one faulty node leaves enough. */
export const ORDERS = { name: 'orders', partitions: 6, replicas: 3, minInSync: 2 } as const

/** Every second isolation of a broker spares its link to the controller. Such a plan needs controllers that are not brokers. */
export function isControllerSpared(seed: number): boolean {
  const { kind, isActive } = CASES[seed % CASES.length] as LastingPlan
  return CUTS_FROM_ALL.includes(kind) && !isActive && Math.floor(seed / CASES.length) % 2 === 1
}

/** Turns a plan into one whose only fault is a lasting one. */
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
    // Only topics with a ratio of their own are compacted.
    'log.cleaner.enable': 'true',
    'log.cleaner.min.cleanable.ratio': '1',
    'log.cleaner.backoff.ms': '2000',
    'metadata.log.max.record.bytes.between.snapshots': '1000',
    'leader.imbalance.check.interval.seconds': '3',
    // A rebalance takes some writes of the coordinator, whose disk may be very slow.
    'group.consumer.session.timeout.ms': '5000',
    'offsets.topic.num.partitions': '3',
    'transaction.state.log.num.partitions': '3',
    'transaction.state.log.replication.factor': '3',
    'transaction.state.log.min.isr': '2',
    ...(/^(first|last)-disk/.test(kind) ? { 'log.dirs': '/data,/more' } : {}),
  }
  return {
    ...plan,
    network: CALM_NETWORK,
    disk: CALM_DISK,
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
