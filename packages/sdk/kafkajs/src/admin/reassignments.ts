import type { Admin as NativeAdmin, Reassignment } from '@millrace/client'
import { KafkaJSAggregateError, KafkaJSAlterPartitionReassignmentsError } from '../errors.ts'
import type { TopicPartitions } from '../types.ts'
import { callOptions, rejectedItems } from './calls.ts'
import type { ListPartitionReassignmentsResponse, PartitionReassignment, Request } from './types.ts'
import { checkTopicEntries, ensure, isIndex } from './validation.ts'

export async function alterPartitionReassignments(
  admin: NativeAdmin,
  request: Request<'alterPartitionReassignments'>,
): Promise<void> {
  checkTopicEntries('topics', request.topics)
  for (const topic of request.topics) checkAssignment(topic)
  const moves = request.topics.flatMap(({ topic, partitionAssignment }) =>
    partitionAssignment.map(({ partition, replicas }) => ({ topic, partition, replicas })),
  )
  const rejected = await rejectedItems(moves, admin.reassignAll(moves, callOptions(request)))
  const denied = rejected.find(({ error }) => error.type === 'CLUSTER_AUTHORIZATION_FAILED')
  if (denied !== undefined) throw new KafkaJSAlterPartitionReassignmentsError(denied.error)
  const errors = rejected.map(
    ({ item, error }) => new KafkaJSAlterPartitionReassignmentsError(error, item.topic, item.partition),
  )
  if (errors.length > 0) throw new KafkaJSAggregateError('Some partitions could not be reassigned', errors)
}

function checkAssignment({ topic, partitionAssignment }: PartitionReassignment): void {
  ensure(Array.isArray(partitionAssignment), invalid('partitions array', partitionAssignment, topic))
  for (const { partition, replicas } of partitionAssignment) {
    ensure(isIndex(partition), invalid('partitions index', partition, topic))
    const message = `${invalid('replica assignment', replicas, topic)} on partition: ${partition}`
    ensure(Array.isArray(replicas), message)
    ensure(replicas.every(isIndex), `${message}. Use broker IDs, which start at 0.`)
  }
}

function invalid(what: string, value: unknown, topic: string): string {
  return `Invalid ${what}: ${String(value)} for topic: ${topic}`
}

/**
 * Lists the reassignments in progress. The result has the fields that KafkaJS declares (`topic`, `partitionIndex`) as
 * well as the fields that it actually returns (`name`, `partition`).
 */
export async function listPartitionReassignments(
  admin: NativeAdmin,
  request: Request<'listPartitionReassignments'> = {},
): Promise<ListPartitionReassignmentsResponse> {
  const isSelected = request.topics ? partitionFilter(request.topics) : () => true
  const ongoing = (await admin.reassignments(undefined, callOptions(request))).filter(isSelected)
  const topics = [...Map.groupBy(ongoing, ({ topic }) => topic)].map(([topic, moves]) => ({
    topic,
    name: topic,
    partitions: moves.map(({ partition, replicas, adding, removing }) => ({
      partition,
      partitionIndex: partition,
      replicas: [...replicas],
      addingReplicas: [...adding],
      removingReplicas: [...removing],
    })),
  }))
  return { topics }
}

function partitionFilter(topics: readonly TopicPartitions[]): (move: Reassignment) => boolean {
  checkTopicEntries('topics', topics)
  for (const { topic, partitions } of topics) {
    const message = invalid('partition array', partitions, topic)
    ensure(Array.isArray(partitions), message)
    ensure(partitions.every(isIndex), `${message}. Use partition numbers, which start at 0.`)
  }
  const selected = new Map(topics.map(({ topic, partitions }) => [topic, new Set(partitions)]))
  return ({ topic, partition }) => selected.get(topic)?.has(partition) === true
}
