import { ErrorCode } from '@millrace/base'
import { OffsetCommitApi, OffsetFetchApi } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { Coordinator } from '../groups/coordinator.ts'
import { ask } from '../transactions/transactional-producer.ts'
import type { WireConnection } from '../wire.ts'
import { answerTo, byTopic, placeOf, type RecurringTopics } from './recurring-topics.ts'

/** The group that commits offsets for recurring topics. It has no members. */
const GROUP = 'visitors'
/** The versions with topic names and with topic ids. */
const COMMIT = { named: [2, 9], byId: [10, 10] } as const
const FETCH = { named: [8, 9], byId: [10, 10] } as const

/** Commits and fetches the offsets of a group without members. Each commit has an offset of its own. */
export class VisitorOffsets {
  readonly coordinator: Coordinator
  private readonly client: SimClient
  private readonly topics: RecurringTopics

  constructor(client: SimClient, topics: RecurringTopics) {
    this.client = client
    this.topics = topics
    this.coordinator = new Coordinator(client, GROUP)
  }

  /** Commits offsets of several topics, of which one may be gone. Sometimes a second request follows at once on the same connection. */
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
      const place = placeOf(view, byId)
      const told = {
        kind: 'commit',
        ...place,
        group: GROUP,
        from: topics.newOffset(),
        connection: connection.id,
      } as const
      return { ...place, operation: topics.begin(client, told) }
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
    const response = await ask(connection, OffsetCommitApi, byId ? COMMIT.byId : COMMIT.named, request)
    const errors = commits.map((commit) => answerTo(response?.topics, commit)?.errorCode)
    commits.forEach(({ operation }, at) => topics.end(client, operation, errors[at]))
    if (response === null || errors.includes(ErrorCode.NOT_COORDINATOR)) coordinator.doubt()
  }

  /** Fetches the committed offsets of these partitions. Returns whether all of them are known. `final` means that no topic changes any more. */
  async fetch(views: readonly PartitionView[], byId: boolean, final = false): Promise<boolean> {
    const { client, topics, coordinator } = this
    const connection = coordinator.connection()
    if (connection === null) return false
    const places = views.map((view) => placeOf(view, byId))
    const asked = byTopic(places, ({ partition }) => partition)
    const group = {
      groupId: GROUP,
      memberId: null,
      memberEpoch: -1,
      topics: asked.map(({ partitions, ...topic }) => ({ ...topic, partitionIndexes: partitions })),
    }
    const invokedUs = client.nowUs
    // Otherwise the offsets of transactions that are about to end may be missing.
    const request = { groupId: '', topics: [], groups: [group], requireStable: true }
    const response = await ask(connection, OffsetFetchApi, byId ? FETCH.byId : FETCH.named, request)
    const [told] = response?.groups ?? []
    if (told?.errorCode !== ErrorCode.NONE) coordinator.doubt()
    const answers = places.map((place) => answerTo(told?.topics, place))
    places.forEach((place, at) => {
      const { errorCode, committedOffset: answer } = answers[at] ?? {}
      if (errorCode !== ErrorCode.NONE || answer === undefined) return
      const operation = { kind: 'committed', ...place, group: GROUP, invokedUs, answer, final } as const
      topics.end(client, topics.begin(client, operation), errorCode)
    })
    return answers.every((answer) => answer?.errorCode === ErrorCode.NONE)
  }
}
