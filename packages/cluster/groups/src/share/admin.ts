import { ErrorCode, type Reply, type Uuid } from '@millrace/base'
import { type Rejection, rejection } from '../consumer/heartbeat-checks.ts'
import type { CallContext } from '../decision.ts'
import { idsFitRecord, MAX_ID_LENGTH } from '../id-length.ts'
import { DONE, type ShareGroup } from './group.ts'
import { notReady } from './heartbeats.ts'
import type { DeleteShareOffsets, ResetShareOffsets, ShareOutcome } from '../share-requests.ts'
import { markDeleting, newTopicState, type TopicState } from './topic-states.ts'

/**
 * Handles AlterShareGroupOffsets. If a topic is new to the group and the request lists only some of its partitions, the
 * other partitions start according to `share.auto.offset.reset`.
 */
export function resetOffsets(group: ShareGroup, { topics, reply }: ResetShareOffsets, call: CallContext): void {
  const problem = validateChange(group)
  if (problem !== null) return call.out.respond(group.groupId, reply, problem)
  const intents = topics.flatMap(({ topicId, offsets }): [Uuid, TopicState][] => {
    const topicInfo = group.context.topics.byId(topicId)
    if (topicInfo === null) return []
    const topic = group.replayed.states.topics.get(topicId) ?? newTopicState(topicInfo.name)
    return [[topicId, { ...topic, known: Math.max(topic.known, topicInfo.partitions), resets: offsets }]]
  })
  if (intents.length === 0) return call.out.respond(group.groupId, reply, DONE)
  if (!group.exists) group.reassign(call)
  group.changes.request(intents, call)
  group.respondWhenChanged(reply, {}, call)
}

/** DeleteShareGroupOffsets. */
export function deleteOffsets(group: ShareGroup, { topicIds, reply }: DeleteShareOffsets, call: CallContext): void {
  const problem = validateExists(group) ?? validateChange(group)
  if (problem !== null) return call.out.respond(group.groupId, reply, { ...problem, deleted: [] })
  const asked = new Set(topicIds)
  const intents = deletions(group).filter(([topicId]) => asked.has(topicId))
  const deleted = intents.map(([topicId]) => topicId)
  if (intents.length > 0) group.changes.request(intents, call)
  group.respondWhenChanged(reply, { deleted }, call)
}

/** DeleteGroups. The group stays until all its delivery state is deleted. */
export function deleteShareGroup(group: ShareGroup, reply: Reply<ShareOutcome>, call: CallContext): void {
  const problem = validateChange(group)
  if (problem !== null) return call.out.respond(group.groupId, reply, problem)
  group.changes.request(deletions(group), call, { deletesGroup: true })
  group.respondWhenChanged(reply, {}, call)
}

function deletions({ replayed }: ShareGroup): [Uuid, TopicState][] {
  return Array.from(replayed.states.topics, ([topicId, topic]) => [topicId, markDeleting(topic)])
}

export function validateExists({ groupId, exists }: ShareGroup): Rejection | null {
  if (exists) return null
  return validateId(groupId) ?? rejection(ErrorCode.GROUP_ID_NOT_FOUND, `group ${groupId.slice(0, 249)} does not exist`)
}

function validateId(groupId: string): Rejection | null {
  if (groupId !== '' && idsFitRecord(groupId)) return null
  return rejection(ErrorCode.INVALID_GROUP_ID, `a group id must have 1 to ${MAX_ID_LENGTH} characters`)
}

function validateChange(group: ShareGroup): Rejection | null {
  if (group.size === 0) return validateId(group.groupId) ?? notReady(group)
  return rejection(ErrorCode.NON_EMPTY_GROUP, 'the share group has members: stop them first')
}
