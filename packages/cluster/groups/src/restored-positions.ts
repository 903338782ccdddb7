import { ErrorCode } from '@millrace/base'
import type { CallContext } from './decision.ts'
import type { GroupRegistry } from './registry.ts'
import type { RestorePositions } from './requests.ts'
import { newTopicState } from './share/topic-states.ts'

/**
 * Handles {@link RestorePositions}. If the group has committed a different offset in the meantime, that offset is kept,
 * so a repeated or late request is safe.
 */
export function restorePositions(registry: GroupRegistry, request: RestorePositions, call: CallContext): void {
  const { groupId, topicId, offsets, reply } = request
  const { out } = call
  const topic = registry.context.topics.byId(topicId)
  const group = registry.get(groupId)
  if (topic === null) return out.respond(groupId, reply, { error: ErrorCode.UNKNOWN_TOPIC_ID })
  const takesState = group?.type === 'share' && !group.replayed.states.isDeletingGroup
  if (offsets === null ? !takesState : group?.type === 'share')
    return out.respond(groupId, reply, { error: ErrorCode.GROUP_ID_NOT_FOUND })
  if (takesState && !group.replayed.states.topics.has(topicId))
    group.changes.request([[topicId, { ...newTopicState(topic.name), known: topic.partitions }]], call)
  for (const { partition, offset, leaderEpoch, metadata } of offsets ?? []) {
    const present = registry.offsetsOf(groupId)?.get(topic.name, partition)?.offset ?? offset
    // Fail for now, because a new record would supersede the pending offset of an open transaction.
    if (registry.pending.has(groupId, topic.name, partition))
      return out.respond(groupId, reply, { error: ErrorCode.UNSTABLE_OFFSET_COMMIT })
    if (present !== offset) continue
    const value = { offset, leaderEpoch, metadata, commitMs: out.dateMs, expireMs: -1, ownExpireMs: -1, topicId }
    out.record({ name: 'offsetCommit', key: { groupId, topic: topic.name, partition }, value })
  }
  out.respond(groupId, reply, { error: ErrorCode.NONE })
}
