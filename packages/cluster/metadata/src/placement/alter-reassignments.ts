import { ErrorCode } from '@millrace/base'
import type { PartitionImage } from '../image/image.ts'
import type { MachineContext } from '../context.ts'
import { isFirstMention, Rejected, succeeded } from '../outcome.ts'
import type { SplitDecision } from '../split-decision.ts'
import {
  type Assignment,
  isReassigning,
  originalReplicas,
  stableAssignment,
  targetReplicas,
  beginReassignment,
} from './reassignment.ts'
import type { ResponseOf, RequestOf, Reassignment, ReassignmentResult } from '../requests.ts'
import { PartitionDecider } from '../partitions/partition-decider.ts'
import { endPending } from './pending-replicas.ts'
import { newReplicasProblem } from './placement.ts'
import { reassign } from './safe-reassignment.ts'
import type { ImageState } from '../image/state.ts'

/**
 * Reassigns partitions to other brokers at an operator's request (KIP-455). New replicas start empty and copy the
 * records from the leader. The reassignment completes later, when the last target replica joins the ISR.
 *
 * A replica is removed only if a remaining replica has all acknowledged records, even if unclean elections are enabled.
 * Kafka, by contrast, allows a cancellation that removes the only complete copy.
 */
export function* alterReassignments(
  { state, config, splitter }: MachineContext,
  { partitions, mayChangeFactor }: RequestOf<'alterReassignments'>,
): SplitDecision<ResponseOf<'alterReassignments'>> {
  const decider = new PartitionDecider(state, config.properties)
  const response: ReassignmentResult[] = []
  const decided = new Set<string>()
  // A topic whose replication factor an operator changes no longer grows to the default.
  const resized = new Set<string>()
  const records = yield* splitter.each(partitions, (wanted) => {
    const { topic, partition } = wanted
    try {
      const found = requirePartition(state, wanted)
      if (!isFirstMention(decided, found))
        throw new Rejected(ErrorCode.INVALID_REQUEST, 'the request names this partition twice')
      const record = reassign(decider, found, assignmentFor(state, found, wanted, mayChangeFactor))
      if (wanted.replicas?.length !== targetReplicas(found).length) resized.add(topic)
      response.push({ ...succeeded, topic, partition })
      return record
    } catch (error) {
      response.push({ ...Rejected.outcome(error), topic, partition })
      return null
    }
  })
  return { records: [...records, ...[...resized].flatMap((topic) => endPending(state, topic))], response }
}

function requirePartition(state: ImageState, { topic, partition }: Reassignment): PartitionImage {
  const found = state.topicByName(topic)?.partitions[partition]
  if (found !== undefined) return found
  throw new Rejected(
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    `partition ${partition} of topic "${topic.slice(0, 249)}" does not exist`,
  )
}

// oxlint-disable-next-line max-params -- a partition and its requested assignment.
function assignmentFor(
  state: ImageState,
  partition: PartitionImage,
  { replicas }: Reassignment,
  mayChangeFactor: boolean,
): Assignment {
  if (replicas === null) {
    if (isReassigning(partition)) return stableAssignment(originalReplicas(partition))
    throw new Rejected(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, 'no reassignment of this partition is in progress')
  }
  checkTarget(state, partition, replicas)
  const factor = targetReplicas(partition).length
  if (!mayChangeFactor && replicas.length !== factor)
    throw new Rejected(
      ErrorCode.INVALID_REPLICATION_FACTOR,
      `the replication factor would change from ${factor} to ${replicas.length}, which the request does not allow`,
    )
  return beginReassignment(partition, replicas)
}

/**
 * Validates the target replicas. As in Kafka, a target broker may be fenced. The reassignment then waits until the
 * broker returns or the reassignment is cancelled.
 */
function checkTarget(state: ImageState, { replicas }: PartitionImage, target: readonly number[]): void {
  const reject = (message: string): never => {
    throw new Rejected(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
  }
  if (target.length === 0) reject('the new assignment names no broker')
  if (new Set(target).size !== target.length) reject('the new assignment names a broker twice')
  // A cordoned broker may keep the replica that it has.
  const problem = newReplicasProblem(
    state,
    target.filter((id) => !replicas.includes(id) || !state.brokers.has(id)),
  )
  if (problem !== null) reject(problem)
}

/** The reassignments in progress, by topic. */
export function* listReassignments(
  { state, splitter }: MachineContext,
  { topics }: RequestOf<'listReassignments'>,
): SplitDecision<ResponseOf<'listReassignments'>> {
  const response: PartitionImage[] = []
  const records = yield* splitter.each(
    topics === null ? state.partitionsByCondition('reassigning') : named(),
    (candidate) => {
      if (isReassigning(candidate)) response.push(candidate)
      return null
    },
  )
  return { records, response }

  function* named(): Iterable<PartitionImage> {
    for (const { name, partitions } of topics ?? [])
      for (const partition of new Set(partitions)) {
        const found = state.topicByName(name)?.partitions[partition]
        if (found !== undefined) yield found
      }
  }
}
