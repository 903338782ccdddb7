import { ErrorCode, type Reply, type Uuid } from '@millrace/base'
import { type Rejection, rejection } from '../consumer/heartbeat-checks.ts'
import type { Turn } from '../decision.ts'
import { fitRecords, MAX_ID_LENGTH } from '../id-length.ts'
import { DONE, type ShareGroup } from './group.ts'
import { notReady } from './heartbeats.ts'
import type { DeleteShareOffsets, ResetShareOffsets, ShareOutcome } from '../share-requests.ts'
import { deleting, newTopicState, type TopicState } from './topic-states.ts'

/** AlterShareGroupOffsets. The other partitions of a topic that is new to the group start as `share.auto.offset.reset` says. */
export function resetOffsets(group: ShareGroup, { topics, reply }: ResetShareOffsets, turn: Turn): void {
  const problem = changeProblem(group)
  if (problem !== null) return turn.out.answer(group.groupId, reply, problem)
  const intents = topics.flatMap(({ topicId, offsets }): [Uuid, TopicState][] => {
    const facts = group.context.topics.byId(topicId)
    if (facts === null) return []
    const topic = group.durable.states.topics.get(topicId) ?? newTopicState(facts.name)
    return [[topicId, { ...topic, known: Math.max(topic.known, facts.partitions), resets: offsets }]]
  })
  if (intents.length === 0) return turn.out.answer(group.groupId, reply, DONE)
  if (!group.exists) group.reassign(turn)
  group.changes.request(intents, turn)
  group.respondWhenChanged(reply, {}, turn)
}

/** DeleteShareGroupOffsets. */
export function deleteOffsets(group: ShareGroup, { topicIds, reply }: DeleteShareOffsets, turn: Turn): void {
  const problem = existenceProblem(group) ?? changeProblem(group)
  if (problem !== null) return turn.out.answer(group.groupId, reply, { ...problem, deleted: [] })
  const asked = new Set(topicIds)
  const intents = deletions(group).filter(([topicId]) => asked.has(topicId))
  const deleted = intents.map(([topicId]) => topicId)
  if (intents.length > 0) group.changes.request(intents, turn)
  group.respondWhenChanged(reply, { deleted }, turn)
}

/** DeleteGroups. The group stays until all its delivery state is deleted. */
export function deleteShareGroup(group: ShareGroup, reply: Reply<ShareOutcome>, turn: Turn): void {
  const problem = changeProblem(group)
  if (problem !== null) return turn.out.answer(group.groupId, reply, problem)
  group.changes.request(deletions(group), turn, { deletesGroup: true })
  group.respondWhenChanged(reply, {}, turn)
}

function deletions({ durable }: ShareGroup): [Uuid, TopicState][] {
  return Array.from(durable.states.topics, ([topicId, topic]) => [topicId, deleting(topic)])
}

export function existenceProblem({ groupId, exists }: ShareGroup): Rejection | null {
  if (exists) return null
  return idProblem(groupId) ?? rejection(ErrorCode.GROUP_ID_NOT_FOUND, `group ${groupId.slice(0, 249)} does not exist`)
}

function idProblem(groupId: string): Rejection | null {
  if (groupId !== '' && fitRecords(groupId)) return null
  return rejection(ErrorCode.INVALID_GROUP_ID, `a group id must have 1 to ${MAX_ID_LENGTH} characters`)
}

function changeProblem(group: ShareGroup): Rejection | null {
  if (group.members === 0) return idProblem(group.groupId) ?? notReady(group)
  return rejection(ErrorCode.NON_EMPTY_GROUP, 'the share group has members: stop them first')
}
