import { ErrorCode } from '@millrace/base'
import type { GroupRequest, GroupShard } from '@millrace/groups'
import type { CoordinatorBudget } from '../runtime/coordinator-runtime.ts'

/** The budget for groups and their offsets. It refuses only new groups, so existing applications can restart. */
export const GROUP_BUDGET: CoordinatorBudget<GroupRequest, GroupShard> = {
  kind: 'groups',
  error: ErrorCode.GROUP_MAX_SIZE_REACHED,
  usedBytes: (machine) => machine.stateBytes,
  count: (machine) => machine.size,
  claim: (machine, request) =>
    'groupId' in request && mayCreateGroup(request) && machine.group(request.groupId) === null
      ? { name: request.groupId, bytes: 7000 }
      : null,
}

/** A former member of a missing group creates nothing, and must get the usual error, which makes it join again. */
function mayCreateGroup(request: GroupRequest): boolean {
  switch (request.kind) {
    case 'joinGroup':
      return request.memberId === ''
    case 'consumerHeartbeat':
    case 'shareHeartbeat':
      return request.memberEpoch === 0
    case 'offsetCommit':
    case 'txnOffsetCommit':
      return request.generation < 0
    default:
      return request.kind === 'resetShareOffsets'
  }
}
