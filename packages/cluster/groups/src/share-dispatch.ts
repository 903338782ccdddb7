import { ErrorCode } from '@millrace/base'
import { type Rejection, rejection } from './consumer/heartbeat-checks.ts'
import { rejected } from './consumer/heartbeats.ts'
import type { GroupDecisionBuilder, Turn } from './decision.ts'
import type { Registry } from './registry.ts'
import { deleteOffsets, existenceProblem, resetOffsets } from './share/admin.ts'
import { describeShareGroup, partitionsWithState } from './share/description.ts'
import { ShareGroup } from './share/group.ts'
import { respond } from './share/heartbeats.ts'
import type { ShareRequest } from './share-requests.ts'

/**
 * Handles the requests of share groups. A group ID belongs to one kind of group until that is deleted: a share group is never converted, and
 * nothing is converted to one.
 */
export function handleShareRequest(registry: Registry, request: ShareRequest, turn: Turn): void {
  const { groupId } = request
  // A group that writes no record is pruned after the request.
  const group = registry.get(groupId) ?? new ShareGroup(registry.context, groupId)
  if (group.type !== 'share') {
    const message = `group ${groupId.slice(0, 249)} is a ${group.type} group, not a share group`
    return reject(request, rejection(ErrorCode.GROUP_ID_NOT_FOUND, message), turn.out)
  }
  registry.put(group)
  switch (request.kind) {
    case 'shareHeartbeat':
      return turn.out.answer(groupId, request.reply, respond(group, request, turn))
    case 'resetShareOffsets':
      return resetOffsets(group, request, turn)
    case 'deleteShareOffsets':
      return deleteOffsets(group, request, turn)
    case 'listShareTopics':
      return turn.out.answer(groupId, request.reply, partitionsWithState(group))
    default: {
      const problem = existenceProblem(group)
      if (problem !== null) return reject(request, problem, turn.out)
      return turn.out.answer(groupId, request.reply, describeShareGroup(group))
    }
  }
}

const NO_GROUP = { state: '', epoch: 0, assignmentEpoch: 0, assignor: '', members: [] }

function reject(request: ShareRequest, problem: Rejection, out: GroupDecisionBuilder): void {
  const { groupId } = request
  switch (request.kind) {
    case 'shareHeartbeat':
      return out.answer(groupId, request.reply, rejected(problem))
    case 'resetShareOffsets':
      return out.answer(groupId, request.reply, problem)
    case 'deleteShareOffsets':
      return out.answer(groupId, request.reply, { ...problem, deleted: [] })
    case 'listShareTopics':
      return out.answer(groupId, request.reply, [])
    default:
      return out.answer(groupId, request.reply, { ...NO_GROUP, ...problem })
  }
}
