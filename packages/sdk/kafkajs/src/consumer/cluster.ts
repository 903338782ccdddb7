import { ErrorCode } from '@millrace/base'
import { KafkaError } from '@millrace/client'
import type { Admin, Request } from '../admin/types.ts'
import { toKafkaJSError } from '../error-mapping.ts'
import { KafkaJSNotImplemented } from '../errors.ts'
import { toPartitionMetadata } from '../metadata.ts'
import type { Session } from '../session.ts'
import type { Message, Offsets, PartitionMetadata, TopicOffsets, Untyped, XOR } from '../types.ts'

type BrokerAddress = { nodeId: number; host: string; port: number }

export interface BrokerMetadata {
  brokers: (BrokerAddress & { rack?: string })[]
  topicMetadata: { topic: string; topicErrorCode: number; partitionMetadata: PartitionMetadata[] }[]
}

export interface CoordinatorMetadata {
  coordinator: BrokerAddress
  errorCode: number
}

export type ApiVersions = Record<number, { minVersion: number; maxVersion: number }>

type ByTopic<Fields> = { topic: string; partitions: ({ partition: number } & Fields)[] }[]
type Numbers<Name extends string> = Partial<Record<Name, number>>
type GroupOffsets = Offsets & { groupId: string }
type FetchRequest = Numbers<'minBytes' | 'maxBytes' | 'maxWaitTime' | 'isolationLevel' | 'replicaId'> & {
  topics: ByTopic<{ fetchOffset: string; maxBytes: number }>
  rackId?: string
}
type ProduceRequest = Numbers<'acks' | 'timeout' | 'compression' | 'producerId' | 'producerEpoch'> & {
  topicData: ByTopic<{ messages: Message[]; firstSequence?: number }>
  transactionalId?: string
}

/** The type of an internal KafkaJS class. This package never creates an instance of it. */
export type Broker = Pick<Admin, 'connect' | 'disconnect' | 'listPartitionReassignments'> & {
  isConnected(): boolean
  produce(request: ProduceRequest): Promise<Untyped>
  fetch(request: FetchRequest): Promise<Untyped>
  metadata(topics: string[]): Promise<BrokerMetadata>
  offsetCommit(
    request: GroupOffsets & { memberId: string; groupGenerationId: number; retentionTime?: number },
  ): Promise<Untyped>
  offsetFetch(request: GroupOffsets): Promise<{ responses: TopicOffsets[] }>
  describeGroups(request: { groupIds: string[] }): Promise<Untyped>
  apiVersions(): Promise<ApiVersions>
  alterPartitionReassignments(request: Request<'alterPartitionReassignments'>): Promise<Untyped>
}
export type ConsumerGroup = { groupId: string; memberId: string; generationId: number; coordinator: Broker }

/** What an assigner can find out about the cluster. */
export type Cluster = {
  /**
   * Returns a topic's partitions from the metadata cache, or an empty array if the topic is not cached. During
   * `assign`, the cache has the topics of all group members.
   */
  findTopicPartitionMetadata(topic: string): PartitionMetadata[]
  /** Groups these partitions by the node IDs of their leaders, according to the cached metadata. */
  findLeaderForPartitions(topic: string, partitions: number[]): Record<string, number[]>
  /** Loads the metadata of a topic, and includes it in later refreshes. */
  addTargetTopic(topic: string): Promise<void>
  /** Loads the metadata of several topics, and includes them in later refreshes. */
  addMultipleTargetTopics(topics: string[]): Promise<void>
  /** Requests the metadata of the added topics again. */
  refreshMetadata(): Promise<void>
  /** Like `refreshMetadata`, but only for metadata that is stale. */
  refreshMetadataIfNecessary(): Promise<void>
  /** Requests the brokers and all topics of the cluster. */
  metadata(): Promise<BrokerMetadata>
  /** The offset that stands for the start of a partition (-2) or for its end (-1). */
  defaultOffset(options: { fromBeginning: boolean }): number
  /** Whether the consumer is connected. */
  isConnected(): boolean
  /** Connects and authenticates, if that has not happened yet. */
  connect(): Promise<void>
  /** Throws `KafkaJSNotImplemented`. Disconnect the consumer instead. */
  disconnect(): Promise<void>
  /** Throws `KafkaJSNotImplemented`. Use `metadata` instead. */
  getNodeIds(): number[]
  /** Throws `KafkaJSNotImplemented`. The client manages its connections itself. */
  removeBroker(address: { host: string; port: number }): void
  /** Throws `KafkaJSNotImplemented`. Use `metadata` instead. */
  findBroker(broker: { nodeId: string }): Promise<Broker>
  /** Throws `KafkaJSNotImplemented`. Use `describeCluster` of an admin client instead. */
  findControllerBroker(): Promise<Broker>
  /** Throws `KafkaJSNotImplemented`. An admin client finds coordinators itself. */
  findGroupCoordinator(group: { groupId: string }): Promise<Broker>
  /** Throws `KafkaJSNotImplemented`. An admin client finds coordinators itself. */
  findGroupCoordinatorMetadata(group: { groupId: string }): Promise<CoordinatorMetadata>
  /** Throws `KafkaJSNotImplemented`. Use `fetchTopicOffsets` of an admin client instead. */
  fetchTopicsOffset(
    topics: (ByTopic<unknown>[number] & XOR<{ fromBeginning: boolean }, { fromTimestamp: number }>)[],
  ): Promise<TopicOffsets[]>
}

/**
 * Creates the `Cluster` object that is passed to assigners. If `create` is true, `addTargetTopic` may auto-create a
 * missing topic.
 */
export function createCluster(session: Session, { create }: { readonly create: boolean }): Cluster {
  const targets = new Set<string>()
  const load = async (topics: Iterable<string>, { refresh = false } = {}): Promise<void> => {
    const loadOne = (topic: string): Promise<unknown> =>
      session.client.metadata(topic, { create, refresh }).then(() => targets.add(topic))
    await Promise.all(Array.from(topics, loadOne)).catch((error: unknown) => {
      const isUnknown = error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      throw isUnknown ? toKafkaJSError(error) : session.failure(error)
    })
  }
  const partitions = (topic: string): PartitionMetadata[] =>
    toPartitionMetadata(session.client.cachedMetadata(topic) ?? { partitions: [] })
  return {
    findTopicPartitionMetadata: partitions,
    findLeaderForPartitions(topic, wanted) {
      const known = partitions(topic)
      const existing = wanted.filter((partition) => partition in known)
      return Object.fromEntries(Map.groupBy(existing, (partition) => String(known[partition]?.leader)))
    },
    addTargetTopic: (topic) => load([topic]),
    addMultipleTargetTopics: (topics) => load(topics),
    refreshMetadata: () => load(targets, { refresh: true }),
    refreshMetadataIfNecessary: () => load(targets),
    metadata: () =>
      session.call(async ({ admin }) => {
        const [{ brokers }, topics] = await Promise.all([admin.describeCluster(), admin.listTopics()])
        return {
          brokers: brokers.map(({ id, host, port, rack }) => ({ nodeId: id, host, port, ...(rack && { rack }) })),
          topicMetadata: topics.map((topic) => ({
            topic: topic.name,
            topicErrorCode: 0,
            partitionMetadata: toPartitionMetadata(topic),
          })),
        }
      }),
    defaultOffset: ({ fromBeginning }) => (fromBeginning ? -2 : -1),
    isConnected: () => session.isConnected,
    connect: () => session.call((client) => client.connect()),
    disconnect: unsupported('disconnect'),
    getNodeIds: unsupported('getNodeIds'),
    removeBroker: unsupported('removeBroker'),
    findBroker: unsupported('findBroker'),
    findControllerBroker: unsupported('findControllerBroker'),
    findGroupCoordinator: unsupported('findGroupCoordinator'),
    findGroupCoordinatorMetadata: unsupported('findGroupCoordinatorMetadata'),
    fetchTopicsOffset: unsupported('fetchTopicsOffset'),
  }
}

function unsupported(method: string): () => never {
  return () => {
    throw new KafkaJSNotImplemented(`cluster.${method} is not available to assigners. Use kafka.admin() instead.`)
  }
}
