import { type MoveBlocker, runSteps, type Steps } from '@millrace/base'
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
  /** What blocks the move, or null if there are too few brokers. */
  readonly blocker: MoveBlocker | null
  /** Whether one more broker would let the move replace the blocking replica too. */
  readonly lacksBroker?: boolean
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
  const stuck = yield* vacate(layout, layout.partitions, (_, id) => !layout.isRegistered(id))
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
 * If the drained replica's broker or disk is down, the partition's other unavailable replicas are replaced too.
 * Otherwise each of two failed brokers would block the other's drain. The unavailable new replicas of a blocked
 * reassignment are always replaced.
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
  const concerned = layout.partitions.filter(
    ({ planned, start }) => planned.replicas.includes(drained) || start.includes(drained),
  )
  const isUnavailable: IsLeaving = ({ planned }, id) =>
    !layout.isRunning(id) || planned.blockers?.some(({ broker }) => broker === id) === true
  const isLeaving: IsLeaving = (partition, id) =>
    id === drained ||
    !layout.isRegistered(id) ||
    (isUnavailable(partition, id) && (isUnavailable(partition, drained) || !partition.planned.replicas.includes(id)))
  const stuck = yield* vacate(layout, concerned, isLeaving, drained)
  return toPlan(layout, before, stuck)
}

type IsLeaving = (partition: PartitionSlot, broker: number) => boolean

/** Moves replicas off the leaving brokers, largest partitions first. Returns the replicas that cannot move. */
function* vacate(
  layout: Layout,
  partitions: readonly PartitionSlot[],
  isLeaving: IsLeaving,
  drained?: number,
): Steps<readonly StuckReplica[]> {
  const stuck: StuckReplica[] = []
  const largestFirst = partitions.toSorted((a, b) => b.bytes - a.bytes)
  yield* inSteps(largestFirst, (partition) => {
    const leaving = partition.replicas.filter((id) => isLeaving(partition, id))
    const broker = drained ?? leaving[0]
    if (broker === undefined || replace(layout, partition, leaving)) return
    const { topic, partition: index } = partition.planned
    const { replicas } = partition
    const blocker = whyStuck(layout, partition, leaving)
    // If the drained replica has a broker to go to, the partition can move once its other replicas are repaired.
    const hasTarget =
      drained !== undefined && (!replicas.includes(drained) || layout.open.some(({ id }) => !replicas.includes(id)))
    const other = blocker === null && hasTarget ? blockerWithout(layout, partition, [drained]) : null
    const cause = other === null ? { blocker } : { blocker: other, lacksBroker: true }
    stuck.push({ topic, partition: index, replicas, broker, ...cause })
  })
  return stuck
}

/** Moves the `leaving` replicas of a partition to other brokers. Returns false and changes nothing if it cannot. */
function replace(layout: Layout, partition: PartitionSlot, leaving: readonly number[]): boolean {
  const before = partition.replicas
  if (blockerWithout(layout, partition, leaving) !== null) return false
  const after = layout.plannerFor(partition).replace(before, leaving, byLoad(partition))
  if (after === null) return false
  layout.assign(partition, after)
  if (leaving.includes(before[0] as number)) assignLeader(layout, partition)
  return true
}

function blockerWithout(layout: Layout, partition: PartitionSlot, leaving: readonly number[]): MoveBlocker | null {
  const { replicas } = partition
  if (!replicas.some((id) => layout.isRunning(id))) return { broker: -1, problem: 'no-leader' }
  return layout.blockerOf(
    partition,
    replicas.filter((id) => !leaving.includes(id)),
  )
}

function whyStuck(layout: Layout, partition: PartitionSlot, leaving: readonly number[]): MoveBlocker | null {
  const others = layout.open.filter(({ id }) => !partition.replicas.includes(id))
  const tooFull = others.length < leaving.length ? undefined : others.find((broker) => !broker.hasSpaceFor(partition))
  const noSpace = tooFull === undefined ? null : ({ broker: tooFull.id, problem: 'no-space' } as const)
  return blockerWithout(layout, partition, leaving) ?? noSpace
}

/**
 * Spreads each partition over more racks, by moving replicas that share a rack to racks with fewer replicas of that
 * partition.
 */
function spreadOverRacks(layout: Layout): Steps {
  return inSteps(layout.partitions, (partition) => {
    for (const id of partition.replicas) {
      const move = layout.plannerFor(partition).spread(partition.replicas, byLoad(partition), [id])
      if (move !== null && layout.mayMove(partition, id, move.to)) layout.move(partition, id, move.to)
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
  const moves = layout.partitions.flatMap(({ planned, start, replicas: to, bytes }): readonly PlannedMove[] => {
    const added = to.filter((id) => !planned.replicas.includes(id)).length
    const isSame = to[0] === start[0] && to.every((id) => start.includes(id))
    return isSame ? [] : [{ ...planned, to, copiedBytes: added * bytes }]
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
