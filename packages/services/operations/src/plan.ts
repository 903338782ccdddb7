import { runSteps, type Steps } from '@millrace/base'
import { balanceBytes } from './balance-bytes.ts'
import { balanceLeaders, balanceReplicas } from './balance-counts.ts'
import {
  type BrokerLoad,
  type BrokerSlot,
  byLoad,
  Layout,
  type PartitionSlot,
  type PlannedBroker,
  type PlannedPartition,
} from './layout.ts'

/** Planning for a large cluster takes many seconds, so it yields to the event loop after this many partitions. */
const STEP = 500

/** The new assignment of a partition, the preferred leader first. */
export interface PlannedMove extends PlannedPartition {
  readonly to: readonly number[]
  /** How much data has to be copied. */
  readonly copiedBytes: number
}

/** A replica that has to leave its broker, but can't. */
export interface StuckReplica {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  readonly broker: number
}

export interface Plan {
  readonly moves: readonly PlannedMove[]
  readonly copiedBytes: number
  readonly before: readonly BrokerLoad[]
  readonly after: readonly BrokerLoad[]
  readonly stuck: readonly StuckReplica[]
}

/**
 * Plans moves that balance replicas, leaders and bytes across the brokers that accept new replicas. The plan also moves
 * all replicas off unregistered brokers. Replication factors are kept, and rack spread never gets worse. Planning again
 * from the result yields no moves.
 */
export function planBalance(brokers: readonly PlannedBroker[], partitions: readonly PlannedPartition[]): Plan {
  return runSteps(balanceSteps(brokers, partitions))
}

/** Like `planBalance`, but yields between small steps. */
export function* balanceSteps(brokers: readonly PlannedBroker[], partitions: readonly PlannedPartition[]): Steps<Plan> {
  const layout = new Layout(brokers, partitions)
  const before = layout.loads()
  const stuck = yield* vacate(layout, layout.partitions, (id) => !layout.isRegistered(id))
  for (let changes = -1; changes !== layout.changes;) {
    changes = layout.changes
    yield* spreadOverRacks(layout)
    yield* balanceReplicas(layout)
    yield* balanceBytes(layout)
  }
  yield* balanceLeaders(layout)
  return toPlan(layout, before, stuck)
}

/**
 * Plans the moves that empty a broker. Replicas on other running brokers stay where they are.
 *
 * If the drained broker is down, its partitions are also moved off any other broker that is down. A move completes only
 * when all target replicas are in sync, so a move that kept a replica on a second stopped broker would never finish.
 */
export function planDrain(
  drained: number,
  brokers: readonly PlannedBroker[],
  partitions: readonly PlannedPartition[],
): Plan {
  return runSteps(drainSteps(drained, brokers, partitions))
}

/** Like `planDrain`, but yields between small steps. */
export function* drainSteps(
  drained: number,
  brokers: readonly PlannedBroker[],
  partitions: readonly PlannedPartition[],
): Steps<Plan> {
  const layout = new Layout(
    brokers.map((broker) => (broker.id === drained ? { ...broker, isOpen: false } : broker)),
    partitions,
  )
  const before = layout.loads()
  const concerned = layout.partitions.filter(({ replicas }) => replicas.includes(drained))
  const isLeaving: IsLeaving = layout.isRunning(drained)
    ? (id) => id === drained || !layout.isRegistered(id)
    : (id) => !layout.isRunning(id)
  const stuck = yield* vacate(layout, concerned, isLeaving)
  return toPlan(layout, before, stuck)
}

type IsLeaving = (broker: number) => boolean

/** Moves replicas off the leaving brokers, largest partitions first. Returns the replicas that cannot move. */
function* vacate(
  layout: Layout,
  partitions: readonly PartitionSlot[],
  isLeaving: IsLeaving,
): Steps<readonly StuckReplica[]> {
  const stuck: StuckReplica[] = []
  const largestFirst = partitions.toSorted((a, b) => b.bytes - a.bytes)
  yield* inSteps(largestFirst, (partition) => {
    const broker = stuckOn(layout, partition, isLeaving)
    const { topic, partition: index, replicas } = partition.planned
    if (broker !== null) stuck.push({ topic, partition: index, replicas, broker })
  })
  return stuck
}

/**
 * Tries to move a partition's replicas off the brokers that are being emptied. Returns null on success. Otherwise
 * changes nothing, and returns the ID of a broker on which a replica is stuck.
 */
function stuckOn(layout: Layout, partition: PartitionSlot, isLeaving: IsLeaving): number | null {
  const before = partition.replicas
  const leaving = before.filter(isLeaving)
  if (leaving.length === 0) return null
  // At least one current replica must be running, as the source of the copy.
  const canMove =
    before.every((id) => isLeaving(id) || layout.isRunning(id)) && before.some((id) => layout.isRunning(id))
  const after = canMove ? layout.planner.replace(before, leaving, byLoad(partition)) : null
  if (after === null) return leaving[0] as number
  layout.assign(partition, after)
  if (before.slice(0, 1).some(isLeaving)) assignLeader(layout, partition)
  return null
}

/**
 * Spreads each partition over more racks, by moving replicas that share a rack to racks with fewer replicas of that
 * partition.
 */
function spreadOverRacks(layout: Layout): Steps {
  return inSteps(layout.partitions, (partition) => {
    for (const id of partition.replicas) {
      const move = layout.planner.spread(partition.replicas, byLoad(partition), [id])
      if (move !== null && layout.canFinish(partition, id)) layout.move(partition, id, move.to)
    }
  })
}

function assignLeader(layout: Layout, partition: PartitionSlot): void {
  const [first] = layout.open
    .filter(({ id }) => partition.replicas.includes(id))
    // Compare the brokers' leader counts without this partition. Counting it would bias the choice against its current
    // leader.
    .toSorted((a, b) => leadersWithout(a, partition) - leadersWithout(b, partition))
  if (first !== undefined) layout.lead(partition, first.id)
}

function leadersWithout({ id, leaders }: BrokerSlot, { replicas }: PartitionSlot): number {
  return leaders.size - (replicas[0] === id ? 1 : 0)
}

function toPlan(layout: Layout, before: readonly BrokerLoad[], stuck: readonly StuckReplica[]): Plan {
  const moves = layout.partitions.flatMap(({ planned, replicas: to, bytes }): readonly PlannedMove[] => {
    const added = to.filter((id) => !planned.replicas.includes(id)).length
    return added === 0 && to[0] === planned.replicas[0] ? [] : [{ ...planned, to, copiedBytes: added * bytes }]
  })
  const copiedBytes = moves.reduce((sum, move) => sum + move.copiedBytes, 0)
  return { moves, copiedBytes, before, after: layout.loads(), stuck }
}

function* inSteps<T>(items: readonly T[], each: (item: T) => void): Steps {
  for (const [at, item] of items.entries()) {
    each(item)
    if (at % STEP === STEP - 1) yield
  }
}
