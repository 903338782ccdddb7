import { ZERO_UUID } from '@millrace/base'
import { OffsetCommitApi, OffsetDeleteApi, OffsetFetchApi } from '@millrace/protocol'
import { action, type Action } from '../action.ts'
import type { ClassicMember, ConsumerMember, Fixture, TopicName } from '../scene.ts'

const UNKNOWN_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** Whose member ID and epoch a commit uses. */
export const COMMITTER = [
  'nobody',
  'nobody',
  'member',
  'member',
  'consumer',
  'consumer',
  'late consumer',
  'stranger',
] as const

export interface Committer {
  readonly memberId: string
  readonly generation: number
  readonly groupInstanceId: string | null
}

export function committerOf(fixture: Fixture, who: (typeof COMMITTER)[number], slot: number): Committer {
  const member = fixture.members[slot] as ClassicMember
  const consumer = fixture.consumers[slot] as ConsumerMember
  if (who === 'member') return { memberId: member.id, generation: member.generation, groupInstanceId: member.instance }
  if (who === 'nobody') return { memberId: '', generation: -1, groupInstanceId: null }
  if (who === 'stranger') return { memberId: 'stranger', generation: 1, groupInstanceId: null }
  const generation = who === 'consumer' ? consumer.epoch : Math.max(consumer.epoch - 1, 0)
  return { memberId: consumer.id, generation, groupInstanceId: null }
}

/** The topics of a request, by name or by id. */
export const NAMED = ['t', 't', 'u', 't,u', 'missing', 't,missing'] as const
export const WHICH_ID = ['present', 'present', 'present', 'before'] as const

function topicsOf(fixture: Fixture, names: string, which: (typeof WHICH_ID)[number]) {
  return names.split(',').map((name) => ({
    name: fixture.nameOf(name),
    topicId: fixture.topics.get(name as TopicName)?.[which] ?? UNKNOWN_ID,
  }))
}

const commit = action(
  {
    who: COMMITTER,
    slot: [0, 1, 3],
    version: [10, 10, 9, 8, 7, 5, 2],
    topics: NAMED,
    id: WHICH_ID,
    partitions: ['0', '0,1', '5'],
    offset: [0, 7, 42],
    metadata: ['', '', 'a note', null, 'too long'],
  },
  (fixture, { who, slot, version, topics, id, partitions, offset, metadata }) => {
    const { memberId, generation, groupInstanceId } = committerOf(fixture, who, slot)
    const committedMetadata = metadata === 'too long' ? 'x'.repeat(5000) : metadata
    const committed = { committedOffset: offset, committedLeaderEpoch: -1, committedMetadata }
    return fixture.ask(OffsetCommitApi, version, {
      groupId: fixture.group,
      generationIdOrMemberEpoch: generation,
      memberId,
      groupInstanceId: version >= 7 ? groupInstanceId : null,
      retentionTimeMs: -1,
      topics: topicsOf(fixture, topics, id).map((topic) => ({
        ...topic,
        partitions: partitions.split(',').map((index) => ({ partitionIndex: Number(index), ...committed })),
      })),
    })
  },
)

const fetch = action(
  {
    who: ['nobody', 'nobody', 'nobody', 'consumer', 'late consumer', 'stranger'],
    slot: [0, 1, 3],
    version: [10, 10, 9, 8, 7, 5, 2],
    topics: [...NAMED, 'all', 'all'],
    id: WHICH_ID,
    stable: [false, true],
  },
  (fixture, { who, slot, version, topics, id, stable }) => {
    const member = committerOf(fixture, who, slot)
    const asked =
      topics === 'all' ? null : topicsOf(fixture, topics, id).map((entry) => ({ ...entry, partitionIndexes: [0, 1] }))
    const [memberId, memberEpoch] = who === 'nobody' || version < 9 ? [null, -1] : [member.memberId, member.generation]
    const { group: groupId } = fixture
    const requireStable = version >= 7 && stable
    return version >= 8
      ? fixture.ask(OffsetFetchApi, version, {
          groupId: '',
          topics: [],
          groups: [{ groupId, memberId, memberEpoch, topics: asked }],
          requireStable,
        })
      : fixture.ask(OffsetFetchApi, version, { groupId, topics: asked, groups: [], requireStable })
  },
)

const remove = action({ topics: NAMED, partitions: ['0', '0,1', '5'] }, (fixture, { topics, partitions }) =>
  fixture.ask(OffsetDeleteApi, 0, {
    groupId: fixture.group,
    topics: topicsOf(fixture, topics, 'present').map(({ name }) => ({
      name,
      partitions: partitions.split(',').map((index) => ({ partitionIndex: Number(index) })),
    })),
  }),
)

const replaceTopic = action({ topic: ['t', 'u'] }, async (fixture, { topic }) => {
  await fixture.replaceTopic(topic)
  return 'replaced'
})

export const OFFSETS: Readonly<Record<string, Action>> = {
  commit,
  fetchOffsets: fetch,
  deleteOffsets: remove,
  replaceTopic,
}

/** The placeholder topic ID for requests that use topic names. */
export const NO_TOPIC_ID = { topicId: ZERO_UUID }
