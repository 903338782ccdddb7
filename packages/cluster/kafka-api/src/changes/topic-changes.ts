import { ErrorCode } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import { type PartitionImage, PENDING_FACTOR, type TopicImage } from '@millrace/metadata'
import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
  AlterReplicaLogDirsRequest,
  AlterReplicaLogDirsResponse,
  CreatePartitionsRequest,
  CreatePartitionsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  ElectLeadersRequest,
  ElectLeadersResponse,
  RestoreOperation,
  EraseRecordsRequest,
} from '@millrace/protocol'
import { type Change, type Describe, diffSettings, type PartitionChange } from './types.ts'

type Topics = ReadonlyMap<string, TopicImage | null>

/** Takes a snapshot of the named topics. No copy is needed, because topic objects are immutable. */
function currentTopics({ image }: BrokerContext, names: Iterable<string>): Topics {
  return new Map(Array.from(names, (name) => [name, image.topicByName(name)]))
}

function sizeSettings({ partitions }: TopicImage): ReadonlyMap<string, string> {
  return new Map([
    ['partitions', String(partitions.length)],
    ['replication.factor', String(partitions[0]?.replicas.length ?? 0)],
  ])
}

export const createTopicsChanges: Describe<Pick<CreateTopicsRequest, 'topics'>, CreateTopicsResponse> = (
  request,
  { image },
) => {
  const before = new Set(request.topics.map(({ name }) => image.topicByName(name)?.id))
  return ({ topics }) =>
    topics.flatMap(({ name, errorCode }): Change[] => {
      const topic = errorCode === ErrorCode.NONE ? image.topicByName(name) : null
      if (topic === null || before.has(topic.id)) return []
      return [creation(topic, image.configs({ kind: 'topic', name }))]
    })
}

/**
 * Describes the topic change made by a RestoreCluster request. The request has either restored a topic from a backup,
 * or taken a backup and then deleted a topic.
 */
export function restoredTopicChanges(
  { image }: BrokerContext,
  request: RestoreOperation,
  pointAt: number,
): readonly Change[] {
  if (request.action === 'delete')
    return [{ type: 'topic', name: request.topic, id: request.topicId, action: 'delete' }]
  if (request.action !== 'topic' && request.action !== 'undelete') return []
  const topic = image.topicByName(request.action === 'topic' ? request.newName : request.topic)
  if (topic === null) return []
  const origin = Object.entries({ 'restored.topic': request.topic, 'restored.point': new Date(pointAt).toISOString() })
  return [creation(topic, [...image.configs({ kind: 'topic', name: topic.name }), ...origin])]
}

function creation(topic: TopicImage, configs: Iterable<[string, string]>): Change {
  const visible = [...configs].filter(([name]) => name !== PENDING_FACTOR)
  const settings = diffSettings(undefined, new Map([...sizeSettings(topic), ...visible]))
  return { type: 'topic', name: topic.name, id: topic.id, action: 'create', settings }
}

export const deleteTopicsChanges: Describe<DeleteTopicsRequest, DeleteTopicsResponse> = (request, { image }) => {
  const byId = request.topics.map(({ name, topicId }) =>
    name === null ? (image.topics.get(topicId) ?? null) : image.topicByName(name),
  )
  const before = [...byId, ...request.topicNames.map((name) => image.topicByName(name))]
  return ({ responses }) =>
    responses.flatMap(({ name, topicId, errorCode }): Change[] => {
      const topic =
        before.find((candidate) => candidate !== null && (candidate.name === name || candidate.id === topicId)) ?? null
      if (errorCode !== ErrorCode.NONE || topic === null || image.topics.has(topic.id)) return []
      return [{ type: 'topic', name: topic.name, id: topic.id, action: 'delete' }]
    })
}

export const createPartitionsChanges: Describe<CreatePartitionsRequest, CreatePartitionsResponse> = (
  { topics },
  broker,
) => {
  const before = currentTopics(
    broker,
    topics.map(({ name }) => name),
  )
  return ({ results }) =>
    results.flatMap(({ name, errorCode }): Change[] => {
      const [from, to] = [before.get(name) ?? null, broker.image.topicByName(name)]
      if (errorCode !== ErrorCode.NONE || from === null || to?.id !== from.id) return []
      const settings = diffSettings(sizeSettings(from), sizeSettings(to))
      return settings.length === 0 ? [] : [{ type: 'topic', name, id: to.id, action: 'alter', settings }]
    })
}

/** The replicas that a partition will have when its reassignment completes. */
function targetReplicas({ replicas, removingReplicas }: PartitionImage): readonly number[] {
  return replicas.filter((id) => !removingReplicas.includes(id))
}

interface Moved {
  readonly action: Change['action']
  /** Extracts the partition property that the request changes. */
  readonly of: (partition: PartitionImage) => number | readonly number[]
}

/** Returns the partitions whose observed property has changed. */
function movedPartitions(
  { image }: BrokerContext,
  before: Topics,
  { action, of }: Moved,
): (name: string, numbers: readonly number[]) => Change[] {
  return (name, numbers) => {
    const topic = image.topicByName(name)
    const old = before.get(name) ?? null
    if (topic === null || topic === old || topic.id !== old?.id) return []
    const partitions = numbers.flatMap((partition): PartitionChange[] => {
      const [was, is] = [old.partitions[partition], topic.partitions[partition]]
      if (was === undefined || is === undefined) return []
      const [from, to] = [of(was), of(is)]
      return String(from) === String(to) ? [] : [{ partition, from, to }]
    })
    return partitions.length === 0 ? [] : [{ type: 'topic', name, id: topic.id, action, partitions }]
  }
}

export const reassignmentChanges: Describe<AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse> = (
  { topics },
  broker,
) => {
  const before = currentTopics(
    broker,
    topics.map(({ name }) => name),
  )
  const moved = movedPartitions(broker, before, { action: 'reassign', of: targetReplicas })
  return ({ responses }) =>
    responses.flatMap(({ name, partitions }) =>
      moved(
        name,
        filterSuccessful(partitions).map(({ partitionIndex }) => partitionIndex),
      ),
    )
}

export const electionChanges: Describe<ElectLeadersRequest, ElectLeadersResponse> = ({ topicPartitions }, broker) => {
  const all = topicPartitions?.map(({ topic }) => topic) ?? Array.from(broker.image.topics.values(), ({ name }) => name)
  const before = currentTopics(broker, all)
  const moved = movedPartitions(broker, before, { action: 'elect', of: ({ leader }) => leader })
  return ({ replicaElectionResults: results }) => {
    // If an election for all partitions timed out, the response lists no partitions. Find the changes by comparing
    // every partition's leader before and after.
    if (topicPartitions === null && results.length === 0)
      return Array.from(before, ([name, topic]) => moved(name, [...(topic?.partitions.keys() ?? [])])).flat()
    return results.flatMap(({ topic, partitionResult }) =>
      moved(
        topic,
        filterSuccessful(partitionResult).map(({ partitionId }) => partitionId),
      ),
    )
  }
}

/**
 * Record deletions in repartition topics are not reported. Streams applications issue them every few seconds, which
 * would drown out changes made by operators.
 */
const REPARTITION_TOPIC = /-repartition$/

export const deleteRecordsChanges: Describe<DeleteRecordsRequest, DeleteRecordsResponse> = ({ topics }, broker) => {
  const readLogStart = (topic: string, partition: number): number => {
    const replica = broker.replicas.find(topic, partition)
    return typeof replica === 'number' ? -1 : replica.earliestOffset(-1).offset
  }
  const before = new Map(
    topics.map(({ name, partitions }) => [
      name,
      new Map(partitions.map(({ partitionIndex }) => [partitionIndex, readLogStart(name, partitionIndex)])),
    ]),
  )
  return (response) =>
    response.topics.flatMap(({ name, partitions }): Change[] => {
      if (REPARTITION_TOPIC.test(name)) return []
      const deleted = partitions.flatMap(({ partitionIndex: partition, lowWatermark, errorCode }) => {
        const from = before.get(name)?.get(partition) ?? -1
        // Report the deletion even after a timeout, because the leader has already deleted the records and was only
        // waiting for followers.
        const to = errorCode === ErrorCode.REQUEST_TIMED_OUT ? readLogStart(name, partition) : lowWatermark
        return from === to || to === -1 ? [] : [{ partition, from, to }]
      })
      return deleted.length === 0 ? [] : [topicChange(broker, name, { action: 'delete-records', partitions: deleted })]
    })
}

export const directoryChanges: Describe<AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse> =
  ({ dirs }, broker) =>
  ({ results }) =>
    results.flatMap(({ topicName: name, partitions }): Change[] => {
      const moved = filterSuccessful(partitions).map(({ partitionIndex: partition }) => {
        const target = dirs.find(({ topics }) =>
          topics.some((topic) => topic.name === name && topic.partitions.includes(partition)),
        )
        return { partition, to: target?.path ?? null }
      })
      return moved.length === 0 ? [] : [topicChange(broker, name, { action: 'move', partitions: moved })]
    })

/** Names the erasure by its ID, because nothing may keep its keys. */
export const erasureChanges: Describe<Pick<EraseRecordsRequest, 'id'>, unknown> = ({ id }, { image }) => {
  const wasKnown = image.table('erasure').has(id)
  return () => {
    const erasure = image.table('erasure').get(id)
    if (wasKnown || erasure === undefined) return []
    const settings = [{ name: 'erasure', from: null, to: id }]
    return [{ type: 'topic', name: erasure.topic, id: erasure.topicId, action: 'erase', settings }]
  }
}

function topicChange(
  { image }: BrokerContext,
  name: string,
  change: Pick<Change, 'action'> & { readonly partitions: readonly PartitionChange[] },
): Change {
  const id = image.topicByName(name)?.id
  return { type: 'topic', name, ...(id !== undefined && { id }), ...change }
}

export function filterSuccessful<T extends { readonly errorCode: number }>(all: readonly T[]): T[] {
  return all.filter(({ errorCode }) => errorCode === ErrorCode.NONE)
}
