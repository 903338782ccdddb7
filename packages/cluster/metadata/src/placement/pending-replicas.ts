// The default replication is three replicas, two of them in sync, but a cluster starts with one broker and may keep it.
// A topic that gets fewer replicas than it should therefore records the replication factor that it waits for, and the
// controller adds the replicas once there are enough brokers. A factor that a user has chosen stays.
import { isDeliveryTopic, isInternalTopic, ownerOf, SCHEMAS_TOPIC, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import type { MachineContext } from '../context.ts'
import { isCordoned } from '../brokers/log-dirs.ts'
import type { ClusterImage, TopicImage } from '../image/image.ts'
import { configRecord } from '../image/snapshot.ts'
import { machineOf } from '../partitions/isr-floor.ts'
import { isActive, PartitionDecider } from '../partitions/partition-decider.ts'
import type { MetadataRecord } from '../records/records.ts'
import type { NewTopic, ResponseOf } from '../requests.ts'
import type { SplitDecision } from '../split-decision.ts'
import { isLoading } from '../tiering/restore-state.ts'
import { Placement } from './placement.ts'
import { isReassigning, targetReplicas } from './reassignment.ts'
import { reassignmentRecord } from './safe-reassignment.ts'

/** The key under which a topic's settings hold the factor that it waits for. Clients neither see nor set it. */
export const PENDING_FACTOR = 'pending.replication.factor'

const FULL_FACTOR = 3
const MIN_ISR = 'min.insync.replicas'
const CLUSTER_WIDE = { kind: 'broker', name: '' } as const

/** The replication factor of a new topic while `default.replication.factor` is not set. */
export function automaticFactor(image: ClusterImage): number {
  return Math.min(FULL_FACTOR, capacityOf(image).machines)
}

/** Returns the replication factor of a new topic, and the factor that it should have once there are enough brokers. */
export function replicationOf(
  { state, config }: MachineContext,
  { name, replicationFactor }: NewTopic,
): { readonly factor: number; readonly wanted: number } {
  const chosen = replicationFactor === -1 ? config.defaultReplicationFactor : replicationFactor
  if (chosen === null || isInternalTopic(name)) {
    const wanted = chosen ?? FULL_FACTOR
    return { factor: possibleFactor(capacityOf(state), name, wanted), wanted }
  }
  // Clients create these topics with the replication factor of another topic, so they must grow as that topic does.
  const related = name === SCHEMAS_TOPIC ? TRANSACTION_STATE_TOPIC : ownerOf(name)
  if (related !== null) {
    const first = state.topicByName(related)?.partitions[0]
    const growing = first !== undefined && isReassigning(first) ? targetReplicas(first).length : 0
    return { factor: chosen, wanted: Math.max(chosen, growing, pendingFactor(state, related) ?? 0) }
  }
  const grows = isDeliveryTopic(name) && config.defaultReplicationFactor === null && chosen === automaticFactor(state)
  return { factor: chosen, wanted: grows ? FULL_FACTOR : chosen }
}

/** Returns the record that leaves a topic with its current replication factor, or none if it waits for no replicas. */
export function endPending(image: ClusterImage, topic: string): readonly MetadataRecord[] {
  return pendingFactor(image, topic) === null
    ? []
    : [configRecord({ kind: 'topic', name: topic }, PENDING_FACTOR, null)]
}

/**
 * Reassigns the topics that can now get all their replicas, and returns their names. With the third machine, it also
 * sets the cluster-wide `min.insync.replicas`, unless the cluster has one.
 *
 * A topic grows only to its full replication factor. A second broker may be meant to replace the first one, and two
 * replicas would prevent its drain and make the transaction log depend on both.
 */
export function* addPendingReplicas(context: MachineContext): SplitDecision<ResponseOf<'addPendingReplicas'>> {
  const { state, config, splitter } = context
  const capacity = capacityOf(state)
  const setsMinIsr = capacity.machines >= FULL_FACTOR && !state.configs(CLUSTER_WIDE).has(MIN_ISR)
  let records: MetadataRecord[] = setsMinIsr ? [configRecord(CLUSTER_WIDE, MIN_ISR, '2')] : []
  const response: string[] = []
  if (capacity.brokers === 1 || !capacity.canLead) return { records, response }
  const placement = new Placement(context)
  const decider = new PartitionDecider(state, config.properties)
  for (const { topic, wanted: factor } of pendingTopics(state)) {
    if (possibleFactor(capacity, topic.name, factor) < factor) continue
    const short = topic.partitions.filter((partition) => targetReplicas(partition).length < factor)
    const targets = placement.assign({ count: short.length, factor, existing: [] })
    let reassigned = 0
    records = yield* splitter.each(
      short.entries(),
      ([at, partition]) => {
        const record = reassignmentRecord(decider, partition, { to: targets[at] as number[], elects: false })
        if (record !== null) reassigned++
        return record
      },
      records,
    )
    if (reassigned > 0) response.push(topic.name)
    if (reassigned === short.length) records.push(...endPending(state, topic.name))
  }
  return { records, response }
}

/** The topics that wait for replicas, except those that a restore is still loading. */
function pendingTopics(image: ClusterImage): readonly { readonly topic: TopicImage; readonly wanted: number }[] {
  const found = []
  for (const [name, settings] of image.configured('topic')) {
    const topic = settings.has(PENDING_FACTOR) && !isLoading(image, name) ? image.topicByName(name) : null
    if (topic !== null) found.push({ topic, wanted: Number(settings.get(PENDING_FACTOR)) })
  }
  return found
}

function pendingFactor(image: ClusterImage, topic: string): number | null {
  const text = image.configs({ kind: 'topic', name: topic }).get(PENDING_FACTOR)
  return text === undefined ? null : Number(text)
}

/** Counts the brokers that take new replicas. Stopped brokers count, because they catch up when they return. */
interface Capacity {
  readonly brokers: number
  readonly machines: number
  readonly canLead: boolean
}

function capacityOf(image: ClusterImage): Capacity {
  const open = [...image.brokers.values()].filter(({ id }) => !isCordoned(image, id))
  return {
    brokers: Math.max(1, open.length),
    machines: Math.max(1, new Set(open.map(machineOf)).size),
    canLead: open.some(isActive),
  }
}

/**
 * A second replica on the same machine would double a topic's disk use without protecting it. Internal topics are
 * small, and their replication factors are settings that count brokers.
 */
function possibleFactor({ brokers, machines }: Capacity, topic: string, wanted: number): number {
  return Math.min(wanted, isInternalTopic(topic) ? brokers : machines)
}
