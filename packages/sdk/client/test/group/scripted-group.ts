import { ErrorCode } from '@millrace/base'
import {
  ConsumerGroupHeartbeatApi,
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  OffsetCommitApi,
  OffsetFetchApi,
  type OffsetFetchRequest,
  type OffsetFetchResponse,
} from '@millrace/protocol'
import type { FakeCluster } from '../fake-cluster.ts'

interface TopicKey {
  readonly name: string
  readonly topicId: string
}

/**
 * A KIP-848 group coordinator on a fake cluster's first broker. Each member gets all partitions of its topics, unless
 * `assigned` restricts them.
 */
export class ScriptedGroup {
  /** The committed offsets, keyed by `topic/partition`. */
  readonly committed = new Map<string, number>()
  /** The metadata committed with each offset. */
  readonly metadata = new Map<string, string | null>()
  readonly leaderEpochs = new Map<string, number>()
  /** The partitions of every topic that members get; null for all. */
  assigned: readonly number[] | null = null
  /** The partitions that a member has last reported as its own. */
  claimed: readonly number[] = []
  /** Heartbeats are refused with this error until the member joins again. */
  refusal: ErrorCode = ErrorCode.NONE
  /** If set, heartbeats get no response. */
  isSilent = false
  /** If set, the next heartbeat is processed, but its response is lost. */
  losesAnswer = false
  private readonly cluster: FakeCluster
  /** The epoch of the last assignment sent to each member. */
  private readonly reported = new Map<string, number>()
  private readonly awaited = new Map<() => void, number>()
  private beats = 0
  private epoch = 1
  private topics: readonly string[] = []

  static on(cluster: FakeCluster): ScriptedGroup {
    return new ScriptedGroup(cluster)
  }

  private constructor(cluster: FakeCluster) {
    this.cluster = cluster
    const always = Number.POSITIVE_INFINITY
    cluster.coordinateGroups()
    cluster.script(
      ConsumerGroupHeartbeatApi,
      ({ request }) => {
        if (this.isSilent) return 'silence'
        const answer = this.heartbeat(request)
        const { losesAnswer } = this
        this.losesAnswer = false
        return losesAnswer ? 'close' : answer
      },
      always,
    )
    cluster.script(
      OffsetFetchApi,
      ({ request }) =>
        answerOffsets(request, (topic, partition) => {
          const name = this.nameOf(topic)
          if (name === null) return { committedOffset: -1, errorCode: ErrorCode.UNKNOWN_TOPIC_ID }
          const key = `${name}/${partition}`
          const metadata = this.metadata.get(key) ?? ''
          const committedLeaderEpoch = this.leaderEpochs.get(key) ?? -1
          return {
            committedOffset: this.committed.get(key) ?? -1,
            committedLeaderEpoch,
            metadata,
            errorCode: ErrorCode.NONE,
          }
        }),
      always,
    )
    cluster.script(
      OffsetCommitApi,
      ({ request }) => ({
        throttleTimeMs: 0,
        topics: request.topics.map(({ partitions, ...topic }) => ({
          ...topic,
          partitions: partitions.map(({ partitionIndex, committedOffset, committedMetadata, committedLeaderEpoch }) => {
            const name = this.nameOf(topic)
            if (name === null) return { partitionIndex, errorCode: ErrorCode.UNKNOWN_TOPIC_ID }
            this.committed.set(`${name}/${partitionIndex}`, committedOffset)
            this.metadata.set(`${name}/${partitionIndex}`, committedMetadata)
            this.leaderEpochs.set(`${name}/${partitionIndex}`, committedLeaderEpoch)
            return { partitionIndex, errorCode: ErrorCode.NONE }
          }),
        })),
      }),
      always,
    )
  }

  /** Changes the assignment, which members receive with their next heartbeat. */
  assign(partitions: readonly number[]): void {
    this.assigned = partitions
    this.epoch++
  }

  /** Waits for `count` more heartbeats, to give a member time to misbehave. */
  async heartbeats(count: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.awaited.set(resolve, this.beats + count)
    await promise
  }

  /** Returns the name of a topic that a request identifies by name or ID, or null if the ID is unknown. */
  private nameOf({ name, topicId }: TopicKey): string | null {
    if (name !== '') return name
    return [...this.cluster.topics].find(([, topic]) => topic.topicId === topicId)?.[0] ?? null
  }

  private heartbeat(request: ConsumerGroupHeartbeatRequest): ConsumerGroupHeartbeatResponse {
    const { memberId, memberEpoch, subscribedTopicNames, topicPartitions, rebalanceTimeoutMs } = request
    this.beats++
    this.claimed = topicPartitions?.flatMap(({ partitions }) => partitions) ?? this.claimed
    for (const [resolve, beats] of this.awaited) if (beats === this.beats) resolve()
    if (memberEpoch === 0) this.refusal = ErrorCode.NONE
    const { refusal } = this
    this.topics = subscribedTopicNames ?? this.topics
    // Like Kafka, send an assignment only once, unless the member sends a full heartbeat.
    const isFull = subscribedTopicNames !== null && topicPartitions !== null && rebalanceTimeoutMs !== -1
    const isNew =
      (isFull || this.reported.get(memberId) !== this.epoch) && memberEpoch >= 0 && refusal === ErrorCode.NONE
    if (isNew) this.reported.set(memberId, this.epoch)
    return {
      throttleTimeMs: 0,
      errorCode: refusal,
      errorMessage: null,
      memberId,
      memberEpoch: memberEpoch < 0 ? memberEpoch : this.epoch,
      heartbeatIntervalMs: 20,
      assignment: isNew ? { topicPartitions: this.partitions() } : null,
    }
  }

  private partitions(): { topicId: string; partitions: number[] }[] {
    return this.topics.flatMap((name) => {
      const topic = this.cluster.topics.get(name)
      if (topic === undefined) return []
      return { topicId: topic.topicId, partitions: [...(this.assigned ?? topic.partitions.keys())] }
    })
  }
}

/** Builds an OffsetFetch response by calling `answer` for every partition of the request. */
export function answerOffsets(
  { groups }: OffsetFetchRequest,
  answer: (
    topic: TopicKey,
    partition: number,
  ) => {
    readonly committedOffset: number
    readonly committedLeaderEpoch?: number
    readonly metadata?: string
    readonly errorCode: ErrorCode
  },
): OffsetFetchResponse {
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    topics: [],
    groups: groups.map(({ groupId, topics }) => ({
      groupId,
      errorCode: 0,
      topics: (topics ?? []).map(({ partitionIndexes, ...topic }) => ({
        ...topic,
        partitions: partitionIndexes.map((partitionIndex) => ({
          partitionIndex,
          committedLeaderEpoch: -1,
          metadata: '',
          ...answer(topic, partitionIndex),
        })),
      })),
    })),
  }
}
