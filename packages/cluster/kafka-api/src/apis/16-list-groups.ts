import { ErrorCode } from '@millrace/base'
import type { ListGroupsRequest, ListGroupsResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Lists the groups that this broker coordinates; clients ask every broker. Groups can be filtered by state since
 * version 4, and by type since version 5.
 */
export function listGroups(
  exchange: Exchange<ListGroupsResponse>,
  { statesFilter, typesFilter }: ListGroupsRequest,
  { broker }: HandlerDeps,
): void {
  const groups = broker.groups.list(statesFilter, typesFilter)
  if (typeof groups === 'number') return exchange.respond({ throttleTimeMs: 0, errorCode: groups, groups: [] })
  exchange.respond({
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    groups: groups.map(({ groupId, protocolType, state, type }) => ({
      groupId,
      protocolType,
      groupState: state,
      groupType: type,
    })),
  })
}

/** Without DESCRIBE on the cluster, a principal sees only the groups that it may describe. */
export const listGroupsAccess: AccessRule<ListGroupsRequest, ListGroupsResponse> = ({ permissions }) => {
  if (permissions.canCluster(Operation.DESCRIBE)) return null
  const isVisible = ({ groupId }: { readonly groupId: string }): boolean =>
    permissions.canDescribe(ResourceType.GROUP, groupId)
  return { complete: (response) => ({ ...response, groups: response.groups.filter(isVisible) }) }
}
