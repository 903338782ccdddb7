import { ErrorCode, partitionKey } from '@millrace/base'
import { AlterPartitionReassignmentsApi, ElectLeadersApi, ListPartitionReassignmentsApi } from '@millrace/protocol'
import { type ErrorFields, checkResponse, checkPartitionResponse } from '../cluster/check-response.ts'
import { KafkaError } from '../errors.ts'
import {
  byTopic,
  groupPartitions,
  indexResults,
  sortPartitions,
  type TopicPartition,
} from '../records/topic-partition.ts'
import type { AdminCall } from './calls.ts'
import { toChangeOutcome, type Outcome } from './outcomes.ts'

/**
 * A partition and its new replicas, preferred leader first. Set `replicas` to null to cancel a reassignment in
 * progress.
 */
export interface PartitionMove {
  readonly partition: number
  readonly replicas: readonly number[] | null
}

/** A partition reassignment in progress. */
export interface Reassignment extends TopicPartition {
  /** The brokers of the new assignment, followed by those that will be removed. */
  readonly replicas: readonly number[]
  readonly adding: readonly number[]
  readonly removing: readonly number[]
}

export function reassign(
  call: AdminCall,
  moves: readonly (PartitionMove & TopicPartition)[],
): Promise<readonly Outcome<void>[]> {
  const attempt = async (open: typeof moves): Promise<readonly Outcome<void>[]> => {
    const response = await call.sendToController(AlterPartitionReassignmentsApi, {
      timeoutMs: call.requestTimeoutMs,
      allowReplicationFactorChange: true,
      topics: byTopic(open).map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition, replicas }) => ({ partitionIndex: partition, replicas })),
      })),
    })
    checkResponse(response, 'partition moves')
    const results = indexResults(response.responses)
    return open.map((move) =>
      toChangeOutcome(results.get(partitionKey(move)), formatPartition(move), checkPartitionResponse),
    )
  }
  return call.runMutations('partition moves', moves, attempt, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS)
}

/** The reassignments in progress, of one topic or of all, sorted by topic and partition. */
export function reassignments(call: AdminCall, wanted?: string): Promise<readonly Reassignment[]> {
  return call.retry('reassignments', async () => {
    const request = { timeoutMs: call.requestTimeoutMs, topics: null }
    const response = await call.sendToController(ListPartitionReassignmentsApi, request)
    checkResponse(response, 'reassignments')
    const moves = response.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
        topic: name,
        partition: partitionIndex,
        replicas,
        adding: addingReplicas,
        removing: removingReplicas,
      })),
    )
    return sortPartitions(moves.filter(({ topic }) => wanted === undefined || topic === wanted))
  })
}

const ELECTIONS = { preferred: 0, unclean: 1 }

/**
 * The type of a leader election. `preferred` makes each partition's first replica the leader. `unclean` lets an
 * out-of-sync replica take over a leaderless partition, which can lose records.
 */
export type Election = keyof typeof ELECTIONS

/**
 * Elects leaders. Each outcome is true if the partition got a new leader, and false if no election was needed. If a
 * partition has no eligible replica, its outcome is an error, and the election is not retried.
 */
export function electLeaders(
  call: AdminCall,
  election: Election,
  partitions: readonly TopicPartition[],
): Promise<readonly Outcome<boolean>[]> {
  return call.runBatch('elections', partitions, async (open) => {
    const response = await call.sendToController(ElectLeadersApi, {
      electionType: ELECTIONS[election],
      topicPartitions: groupPartitions(open),
      timeoutMs: call.requestTimeoutMs,
    })
    checkResponse(response, 'elections')
    const results = new Map(
      response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
        partitionResult.map((one) => [partitionKey({ topic, partition: one.partitionId }), one] as const),
      ),
    )
    return open.map((one) => electionOutcome(results.get(partitionKey(one)), formatPartition(one)))
  })
}

function electionOutcome(result: ErrorFields | undefined, what: string): Outcome<boolean> {
  if (result?.errorCode === ErrorCode.ELECTION_NOT_NEEDED) return false
  const outcome = toChangeOutcome(result, what, checkPartitionResponse)
  if (!(outcome instanceof KafkaError)) return true
  return NO_REPLICA.has(outcome.code) ? Object.assign(outcome, { retriable: false }) : outcome
}

const NO_REPLICA: ReadonlySet<number> = new Set([
  ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
  ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
])

/** The partitions of all topics that need an election. */
export async function findElectable(call: AdminCall, election: Election): Promise<readonly TopicPartition[]> {
  const topics = await call.cluster.allTopics(call.retryPolicy)
  return topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ leader, replicas }) => (election === 'preferred' ? leader !== replicas[0] : leader < 0))
      .map(({ partition }) => ({ topic: name, partition })),
  )
}

export function formatPartition({ topic, partition }: TopicPartition): string {
  return `topic ${topic} partition ${partition}`
}
