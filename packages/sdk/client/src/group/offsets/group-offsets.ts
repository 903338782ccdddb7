import { ErrorCode, partitionKey, ZERO_UUID } from '@millrace/base'
import { OffsetCommitApi } from '@millrace/protocol'
import { checkResponse, type ErrorFields, responseError } from '../../cluster/check-response.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import {
  sendOffsetFetch,
  commitRequest,
  type CommittedOffset,
  type ConsumerGroupMetadata,
  type IdentifiedPartition,
  OffsetCommitByNameApi,
  type ReadOffset,
} from '../../cluster/committed-offsets.ts'
import type { Connection } from '../../cluster/connection.ts'
import { COORDINATOR_ERRORS, type Coordinators } from '../../cluster/coordinators.ts'
import { UNKNOWN_TOPIC_ERRORS } from '../../consumer/cursor.ts'
import { KafkaError } from '../../errors.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { needing } from '../../security/authorization-error.ts'

/** The number of unanswered offsets that are remembered for each partition. */
const MAX_UNANSWERED = 16

/** An offset together with the ID of its topic. */
export type OffsetInTopic = ReadOffset & IdentifiedPartition

type Refused = Map<string, ErrorFields>

/** Reads and commits the offsets of a group as one of its members. */
export class GroupOffsets {
  private readonly cluster: Cluster
  private readonly groupId: string
  private readonly coordinators: Coordinators
  private unanswered = 0
  /** The offsets of each partition's last commits that got no response. */
  private readonly unansweredOffsets = new Map<string, readonly number[]>()

  constructor(cluster: Cluster, groupId: string, coordinators: Coordinators) {
    this.cluster = cluster
    this.groupId = groupId
    this.coordinators = coordinators
  }

  /** How many commit requests have failed without a response. Each of them may still reach the coordinator. */
  get unansweredCommits(): number {
    return this.unanswered
  }

  /**
   * Fetches the committed offsets, keyed by partition name. Each result is an offset (-1 for none) or the reason why it
   * is unavailable, such as a pending transactional commit. Without `requireStable`, a pending commit yields the
   * previous offset instead.
   */
  async fetch(
    partitions: readonly IdentifiedPartition[],
    { requireStable = true } = {},
  ): Promise<ReadonlyMap<string, CommittedOffset | KafkaError>> {
    const { groupId } = this
    const found = await this.coordinators.queryOne(groupId, (connection) =>
      sendOffsetFetch(connection, groupId, { partitions, requireStable }),
    )
    const what = (key: string): string => `offset of group ${groupId} for ${key}`
    const responses = new Map<string, CommittedOffset | KafkaError>(
      found.map(({ result, ...offset }) => {
        const name = partitionKey(offset)
        return [name, result.errorCode === ErrorCode.NONE ? offset : needing('read', responseError(result, what(name)))]
      }),
    )
    for (const topicPartition of partitions)
      if (!responses.has(partitionKey(topicPartition))) checkResponse(undefined, what(partitionKey(topicPartition)))
    return responses
  }

  /**
   * Commits offsets, and resolves with the error of each partition that failed. Rejects if no coordinator responds
   * within the client's retry timeout. `open` and `member` are called again for each attempt.
   */
  async commit(
    open: () => readonly OffsetInTopic[],
    member: () => ConsumerGroupMetadata,
  ): Promise<ReadonlyMap<string, ErrorFields>> {
    let offsets = open()
    const committing = this.coordinators.queryOne(this.groupId, async (connection) => {
      offsets = open()
      const refused = await this.send(connection, offsets, member)
      if (refused.size > 0) await this.checkDeleted(offsets, refused)
      return refused
    })
    return this.report(committing, () => offsets)
  }

  /**
   * Commits without retries. Resolves with false if no response arrived, in which case the commit may still take
   * effect.
   */
  async commitOnce(open: () => readonly OffsetInTopic[], member: () => ConsumerGroupMetadata): Promise<boolean> {
    let answered: Promise<boolean> | undefined
    const isResponse = (error: unknown): boolean => error instanceof KafkaError && COORDINATOR_ERRORS.has(error.code)
    const send = (connection: Connection): Promise<boolean> => {
      const offsets = open()
      answered ??= this.report(this.send(connection, offsets, member), () => offsets).then(() => true, isResponse)
      return answered
    }
    await this.coordinators.queryOne(this.groupId, send).catch(() => undefined)
    // Set `answered`, so that an attempt that is still connecting does not send the commit after this call returns.
    answered ??= Promise.resolve(true)
    return answered
  }

  /** Whether a commit of this offset got no response. It may have reached the coordinator after later commits. */
  wasUnanswered(partition: TopicPartition, offset: number): boolean {
    return this.unansweredOffsets.get(partitionKey(partition))?.includes(offset) === true
  }

  /** Throws a retriable error if a partition exists although the coordinator, whose metadata may lag, has denied it. */
  private async checkDeleted(offsets: readonly OffsetInTopic[], refused: Refused): Promise<void> {
    const { cluster } = this
    const exists = (offset: OffsetInTopic): boolean =>
      !cluster.isRecreated(offset) && cluster.cachedTopic(offset.topic)?.partitions[offset.partition] !== undefined
    const unknown = offsets
      .filter((offset) => UNKNOWN_TOPIC_ERRORS.has(refused.get(partitionKey(offset))?.errorCode ?? ErrorCode.NONE))
      .filter(exists)
    if (unknown.length > 0) await cluster.update([...new Set(unknown.map(({ topic }) => topic))])
    const [name] = unknown.filter(exists).map(partitionKey)
    if (name !== undefined) throw responseError(refused.get(name), `commit for ${name}`)
  }

  private async report(committing: Promise<Refused>, offsets: () => readonly OffsetInTopic[]): Promise<Refused> {
    const { telemetry } = this.cluster.options
    const report = (error: Error | null): void =>
      telemetry.committed({ group: this.groupId, offsets: offsets(), error })
    try {
      const refused = await committing
      const [first] = refused
      report(first === undefined ? null : responseError(first[1], `commit for ${first[0]}`))
      return refused
    } catch (error) {
      report(error as Error)
      throw error
    }
  }

  private async send(
    connection: Connection,
    offsets: readonly OffsetInTopic[],
    member: () => ConsumerGroupMetadata,
  ): Promise<Refused> {
    const refused: Refused = new Map()
    const hasIds = offsets.every(({ topicId }) => topicId !== ZERO_UUID)
    const api = hasIds ? OffsetCommitApi : OffsetCommitByNameApi
    if (connection.version(api) <= OffsetCommitByNameApi.versions[1])
      for (const offset of offsets)
        if (this.cluster.isRecreated(offset))
          refused.set(partitionKey(offset), { errorCode: ErrorCode.UNKNOWN_TOPIC_ID })
    const own = refused.size === 0 ? offsets : offsets.filter((offset) => !refused.has(partitionKey(offset)))
    if (own.length === 0) return refused
    const names = new Map(own.map(({ topicId, topic }) => [topicId, topic]))
    const response = await connection.send(api, commitRequest(this.groupId, member(), own)).catch((error: unknown) => {
      this.unanswered++
      for (const sent of own) {
        const earlier = this.unansweredOffsets.get(partitionKey(sent)) ?? []
        this.unansweredOffsets.set(partitionKey(sent), [...new Set([sent.offset, ...earlier])].slice(0, MAX_UNANSWERED))
      }
      throw error
    })
    for (const { name, topicId, partitions } of response.topics)
      for (const result of partitions) {
        const { partitionIndex, errorCode } = result
        if (COORDINATOR_ERRORS.has(errorCode)) checkResponse(result, `commit of group ${this.groupId}`)
        const topic = name === '' ? (names.get(topicId) ?? '') : name
        if (errorCode !== ErrorCode.NONE) refused.set(partitionKey({ topic, partition: partitionIndex }), result)
      }
    return refused
  }
}
