import { ErrorCode } from '@millrace/base'
import type { DeleteGroupsRequest, DeleteGroupsResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinators, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type GroupResponse = DeleteGroupsResponse['results'][number]

/** Deletes groups that have no members, with their offsets. Each group has its own error. */
export function deleteGroups(
  exchange: Exchange<DeleteGroupsResponse>,
  { groupsNames }: DeleteGroupsRequest,
  deps: HandlerDeps,
): void {
  const requests = [...new Set(groupsNames)].map(deleteGroup)
  const respond = (results: readonly GroupResponse[]) => ({ throttleTimeMs: 0, results: [...results] })
  callCoordinators(exchange, { requests, respond, areChanges: true }, deps)
}

function deleteGroup(groupId: string): CoordinatorRequest<{ error: ErrorCode }, GroupResponse> {
  return {
    groupId,
    request: (reply) => ({ kind: 'deleteGroup', groupId, reply }),
    toResponse: ({ error }) => ({ groupId, errorCode: error }),
    failed: (errorCode) => ({ groupId, errorCode }),
  }
}

export const deleteGroupsAccess: AccessRule<DeleteGroupsRequest, DeleteGroupsResponse> = ({ request, permissions }) => {
  const groups = splitByAccess([...new Set(request.groupsNames)], (id) => permissions.mayGroup(Operation.DELETE, id))
  if (groups === null) return null
  const denied = groups.denied.map((groupId) => ({ groupId, errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }))
  return {
    request: { ...request, groupsNames: groups.allowed },
    complete: (response) => ({ ...response, results: [...response.results, ...denied] }),
  }
}
