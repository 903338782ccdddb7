import { ErrorCode } from '@millrace/base'
import { OffsetCommitApi, OffsetFetchApi } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { Coordinator } from '../groups/coordinator.ts'
import { sendRequest } from '../transactions/transactional-producer.ts'
import type { WireConnection } from '../wire.ts'
import { findPartitionResponse, byTopic, toPartitionRef, type RecurringTopics } from './recurring-topics.ts'

/** The group under which offsets are committed for the repeatedly recreated topics. The group has no members. */
const GROUP = 'visitors'
/** The API version ranges that use topic names and topic IDs. */
const COMMIT = { named: [2, 9], byId: [10, 10] } as const
const FETCH = { named: [8, 9], byId: [10, 10] } as const

/** Commits and fetches the offsets of a group without members. Each commit uses a unique offset. */
export class VisitorOffsets {
  readonly coordinator: Coordinator
  private readonly client: SimClient
  private readonly topics: RecurringTopics

  constructor(client: SimClient, topics: RecurringTopics) {
    this.client = client
    this.topics = topics
    this.coordinator = new Coordinator(client, GROUP)
  }

  /** Commits offsets for several topics, one of which may have been deleted. Sometimes pipelines a second request. */
  async commit(views: readonly PartitionView[]): Promise<void> {
    const { draw } = this.client
    const connection = this.coordinator.connection()
    if (connection === null) return
    const requests = Array.from({ length: draw.between(1, 2) }, () => {
      const some = draw.subset(views, 50)
      return this.commitOnce(connection, some.length > 0 ? some : views)
    })
    await Promise.all(requests)
  }

  private async commitOnce(connection: WireConnection, views: readonly PartitionView[]): Promise<void> {
    const { client, topics, coordinator } = this
    const byId = client.draw.chance(50)
    const commits = views.map((view) => {
      const topicPartition = toPartitionRef(view, byId)
      const fields = {
        kind: 'commit',
        ...topicPartition,
        group: GROUP,
        from: topics.newOffset(),
        connection: connection.id,
      } as const
      return { ...topicPartition, operation: topics.begin(client, fields) }
    })
    const request = {
      groupId: GROUP,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics: byTopic(commits, ({ partition, operation }) => ({
        partitionIndex: partition,
        committedOffset: operation.from as number,
        committedLeaderEpoch: -1,
        committedMetadata: null,
      })),
    }
    const response = await sendRequest(connection, OffsetCommitApi, byId ? COMMIT.byId : COMMIT.named, request)
    const errors = commits.map((commit) => findPartitionResponse(response?.topics, commit)?.errorCode)
    commits.forEach(({ operation }, at) => topics.end(client, operation, errors[at]))
    if (response === null || errors.includes(ErrorCode.NOT_COORDINATOR)) coordinator.invalidate()
  }

  /**
   * Fetches the committed offsets of these partitions, and returns whether all are known. `final` means that the topics
   * have stopped changing.
   */
  async fetch(views: readonly PartitionView[], byId: boolean, final = false): Promise<boolean> {
    const { client, topics, coordinator } = this
    const connection = coordinator.connection()
    if (connection === null) return false
    const partitions = views.map((view) => toPartitionRef(view, byId))
    const asked = byTopic(partitions, ({ partition }) => partition)
    const group = {
      groupId: GROUP,
      memberId: null,
      memberEpoch: -1,
      topics: asked.map(({ partitions, ...topic }) => ({ ...topic, partitionIndexes: partitions })),
    }
    const invokedUs = client.nowUs
    // Without `requireStable`, offsets from transactions that are about to complete could be missing.
    const request = { groupId: '', topics: [], groups: [group], requireStable: true }
    const response = await sendRequest(connection, OffsetFetchApi, byId ? FETCH.byId : FETCH.named, request)
    const [fields] = response?.groups ?? []
    if (fields?.errorCode !== ErrorCode.NONE) coordinator.invalidate()
    const answers = partitions.map((topicPartition) => findPartitionResponse(fields?.topics, topicPartition))
    partitions.forEach((topicPartition, at) => {
      const { errorCode, committedOffset: answer } = answers[at] ?? {}
      if (errorCode !== ErrorCode.NONE || answer === undefined) return
      const operation = { kind: 'committed', ...topicPartition, group: GROUP, invokedUs, answer, final } as const
      topics.end(client, topics.begin(client, operation), errorCode)
    })
    return answers.every((answer) => answer?.errorCode === ErrorCode.NONE)
  }
}
