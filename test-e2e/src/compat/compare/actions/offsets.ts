import { ZERO_UUID } from '@millrace/base'
import { OffsetCommitApi, OffsetDeleteApi, OffsetFetchApi } from '@millrace/protocol'
import { action, type Action } from '../action.ts'
import type { ClassicMember, ConsumerMember, Scene, TopicName } from '../scene.ts'

const UNKNOWN_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** Whose id and epoch a commit has. */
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

export function committerOf(scene: Scene, who: (typeof COMMITTER)[number], slot: number): Committer {
  const member = scene.members[slot] as ClassicMember
  const consumer = scene.consumers[slot] as ConsumerMember
  if (who === 'member') return { memberId: member.id, generation: member.generation, groupInstanceId: member.instance }
  if (who === 'nobody') return { memberId: '', generation: -1, groupInstanceId: null }
  if (who === 'stranger') return { memberId: 'stranger', generation: 1, groupInstanceId: null }
  const generation = who === 'consumer' ? consumer.epoch : Math.max(consumer.epoch - 1, 0)
  return { memberId: consumer.id, generation, groupInstanceId: null }
}

/** The topics of a request, by name or by id. */
export const NAMED = ['t', 't', 'u', 't,u', 'missing', 't,missing'] as const
export const WHICH_ID = ['present', 'present', 'present', 'before'] as const

function topicsOf(scene: Scene, names: string, which: (typeof WHICH_ID)[number]) {
  return names.split(',').map((name) => ({
    name: scene.nameOf(name),
    topicId: scene.topics.get(name as TopicName)?.[which] ?? UNKNOWN_ID,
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
  (scene, { who, slot, version, topics, id, partitions, offset, metadata }) => {
    const { memberId, generation, groupInstanceId } = committerOf(scene, who, slot)
    const committedMetadata = metadata === 'too long' ? 'x'.repeat(5000) : metadata
    const committed = { committedOffset: offset, committedLeaderEpoch: -1, committedMetadata }
    return scene.ask(OffsetCommitApi, version, {
      groupId: scene.group,
      generationIdOrMemberEpoch: generation,
      memberId,
      groupInstanceId: version >= 7 ? groupInstanceId : null,
      retentionTimeMs: -1,
      topics: topicsOf(scene, topics, id).map((topic) => ({
        ...topic,
        partitions: partitions.split(',').map((one) => ({ partitionIndex: Number(one), ...committed })),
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
  (scene, { who, slot, version, topics, id, stable }) => {
    const member = committerOf(scene, who, slot)
    const asked =
      topics === 'all' ? null : topicsOf(scene, topics, id).map((one) => ({ ...one, partitionIndexes: [0, 1] }))
    const [memberId, memberEpoch] = who === 'nobody' || version < 9 ? [null, -1] : [member.memberId, member.generation]
    const { group: groupId } = scene
    const requireStable = version >= 7 && stable
    return version >= 8
      ? scene.ask(OffsetFetchApi, version, {
          groupId: '',
          topics: [],
          groups: [{ groupId, memberId, memberEpoch, topics: asked }],
          requireStable,
        })
      : scene.ask(OffsetFetchApi, version, { groupId, topics: asked, groups: [], requireStable })
  },
)

const remove = action({ topics: NAMED, partitions: ['0', '0,1', '5'] }, (scene, { topics, partitions }) =>
  scene.ask(OffsetDeleteApi, 0, {
    groupId: scene.group,
    topics: topicsOf(scene, topics, 'present').map(({ name }) => ({
      name,
      partitions: partitions.split(',').map((one) => ({ partitionIndex: Number(one) })),
    })),
  }),
)

const replaceTopic = action({ topic: ['t', 'u'] }, async (scene, { topic }) => {
  await scene.replaceTopic(topic)
  return 'replaced'
})

export const OFFSETS: Readonly<Record<string, Action>> = {
  commit,
  fetchOffsets: fetch,
  deleteOffsets: remove,
  replaceTopic,
}

/** The fields of requests that name topics only by name. */
export const NO_TOPIC_ID = { topicId: ZERO_UUID }
