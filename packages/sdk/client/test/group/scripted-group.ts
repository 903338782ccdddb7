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

/** Coordinates groups on the first broker of a fake cluster (KIP-848). Every member gets all partitions of its topics, until `assigned` says less. */
export class ScriptedGroup {
  /** By `topic/partition`. */
  readonly committed = new Map<string, number>()
  /** What was committed with the offsets. */
  readonly metadata = new Map<string, string | null>()
  readonly leaderEpochs = new Map<string, number>()
  /** The partitions of every topic that members get; null for all. */
  assigned: readonly number[] | null = null
  /** Heartbeats are refused with this error until the member joins again. */
  refusal: ErrorCode = ErrorCode.NONE
  /** Heartbeats get no answer. */
  isSilent = false
  /** The next heartbeat is handled, and its answer is lost. */
  losesAnswer = false
  private readonly cluster: FakeCluster
  /** The epoch whose assignment was sent to a member. */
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

  /** Gives the members other partitions with their next heartbeat. */
  assign(partitions: readonly number[]): void {
    this.assigned = partitions
    this.epoch++
  }

  /** Resolves after so many further heartbeats: time for a member to do what it should not. */
  async heartbeats(count: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.awaited.set(resolve, this.beats + count)
    await promise
  }

  /** Later versions name topics by their ids; null for those that do not exist. */
  private nameOf({ name, topicId }: TopicKey): string | null {
    if (name !== '') return name
    return [...this.cluster.topics].find(([, topic]) => topic.topicId === topicId)?.[0] ?? null
  }

  private heartbeat(request: ConsumerGroupHeartbeatRequest): ConsumerGroupHeartbeatResponse {
    const { memberId, memberEpoch, subscribedTopicNames, topicPartitions, rebalanceTimeoutMs } = request
    this.beats++
    for (const [resolve, beats] of this.awaited) if (beats === this.beats) resolve()
    if (memberEpoch === 0) this.refusal = ErrorCode.NONE
    const { refusal } = this
    this.topics = subscribedTopicNames ?? this.topics
    // As Kafka does: an assignment is sent once, and to a member that sends everything.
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

/** An answer for every partition of an OffsetFetch request. */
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
