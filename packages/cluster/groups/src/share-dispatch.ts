import { ErrorCode } from '@millrace/base'
import { type Rejection, rejection } from './consumer/heartbeat-checks.ts'
import { errorResponse } from './consumer/heartbeats.ts'
import type { GroupDecisionBuilder, CallContext } from './decision.ts'
import type { GroupRegistry } from './registry.ts'
import { deleteOffsets, validateExists, resetOffsets } from './share/admin.ts'
import { describeShareGroup, partitionsWithState } from './share/description.ts'
import { ShareGroup } from './share/group.ts'
import { handleHeartbeat } from './share/heartbeats.ts'
import type { ShareRequest } from './share-requests.ts'

/**
 * Handles share group requests. A group is never converted to or from a share group. To reuse a share group's ID for a
 * classic or consumer group, or vice versa, the old group must be deleted first.
 */
export function handleShareRequest(registry: GroupRegistry, request: ShareRequest, call: CallContext): void {
  const { groupId } = request
  // Create the group on demand. If the request writes no record, the new group is pruned again afterwards.
  const group = registry.get(groupId) ?? new ShareGroup(registry.context, groupId)
  if (group.type !== 'share') {
    const message = `group ${groupId.slice(0, 249)} is a ${group.type} group, not a share group`
    return reject(request, rejection(ErrorCode.GROUP_ID_NOT_FOUND, message), call.out)
  }
  registry.put(group)
  switch (request.kind) {
    case 'shareHeartbeat':
      return call.out.respond(groupId, request.reply, handleHeartbeat(group, request, call))
    case 'resetShareOffsets':
      return resetOffsets(group, request, call)
    case 'deleteShareOffsets':
      return deleteOffsets(group, request, call)
    case 'listShareTopics':
      return call.out.respond(groupId, request.reply, partitionsWithState(group))
    default: {
      const problem = validateExists(group)
      if (problem !== null) return reject(request, problem, call.out)
      return call.out.respond(groupId, request.reply, describeShareGroup(group))
    }
  }
}

const NO_GROUP = { state: '', epoch: 0, assignmentEpoch: 0, assignor: '', members: [] }

function reject(request: ShareRequest, problem: Rejection, out: GroupDecisionBuilder): void {
  const { groupId } = request
  switch (request.kind) {
    case 'shareHeartbeat':
      return out.respond(groupId, request.reply, errorResponse(problem))
    case 'resetShareOffsets':
      return out.respond(groupId, request.reply, problem)
    case 'deleteShareOffsets':
      return out.respond(groupId, request.reply, { ...problem, deleted: [] })
    case 'listShareTopics':
      return out.respond(groupId, request.reply, [])
    default:
      return out.respond(groupId, request.reply, { ...NO_GROUP, ...problem })
  }
}
