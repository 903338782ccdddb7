import { ErrorCode } from '@millrace/base'
import type { CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse } from '@millrace/protocol'
import { type Acls, Operation, ResourceType } from '@millrace/security'
import { type Failure, NO_AUTHORIZER, onCluster } from '../access/access.ts'
import type { Handler } from '../handler-deps.ts'
import { type ErrorResponse, forwardToController } from './forwarding.ts'

/**
 * The maximum number of filter-to-ACL comparisons in one DeleteAcls request. It also bounds the response, which lists
 * the matching ACLs for each filter.
 */
const MAX_COMPARISONS = 1_000_000
const TOO_MANY_FILTERS: Failure = {
  errorCode: ErrorCode.INVALID_REQUEST,
  errorMessage: 'too many filters for this number of ACLs: split them across several requests',
}

/**
 * Forwards CreateAcls to the controller. ACL changes are rejected if there is no authorizer, because they would have no
 * effect.
 */
export const createAcls = withAuthorizer(createAclsError)
export const deleteAcls: Handler<DeleteAclsRequest, DeleteAclsResponse> = (exchange, request, deps) => {
  if (request.filters.length > 1 && isTooExpensive(request, deps.broker.image.acls))
    exchange.respond(deleteAclsError(request, TOO_MANY_FILTERS))
  else forwardDeletion(exchange, request, deps)
}
const forwardDeletion = withAuthorizer(deleteAclsError)

export const createAclsAccess = onCluster(Operation.ALTER, createAclsError)
export const deleteAclsAccess = onCluster(Operation.ALTER, deleteAclsError)

function withAuthorizer<Request, Response>(
  errorResponse: ErrorResponse<Request, Response>,
): Handler<Request, Response> {
  const forward = forwardToController(errorResponse)
  return (exchange, request, deps) => {
    if (deps.authorizer !== null) return forward(exchange, request, deps)
    exchange.respond(errorResponse(request, NO_AUTHORIZER, exchange.version))
  }
}

/**
 * Whether the filters need too many comparisons. A filter that names a resource is compared only with that resource's
 * ACLs.
 */
function isTooExpensive({ filters }: DeleteAclsRequest, acls: Acls): boolean {
  let comparisons = 0
  return filters.some(({ resourceTypeFilter: type, resourceNameFilter: name }) => {
    comparisons +=
      type === ResourceType.ANY || name === null ? acls.size : acls.matching(type as ResourceType, name).length
    return comparisons > MAX_COMPARISONS
  })
}

function createAclsError({ creations }: CreateAclsRequest, error: Failure): CreateAclsResponse {
  return { throttleTimeMs: 0, results: creations.map(() => error) }
}

function deleteAclsError({ filters }: DeleteAclsRequest, error: Failure): DeleteAclsResponse {
  return { throttleTimeMs: 0, filterResults: filters.map(() => ({ ...error, matchingAcls: [] })) }
}
