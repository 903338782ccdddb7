import { ErrorCode } from '@millrace/base'
import type { DescribeAclsRequest, DescribeAclsResponse } from '@millrace/protocol'
import {
  type Acl,
  decodeAclFilter,
  matchesFilter,
  Operation,
  PATTERN_CODES,
  PERMISSION_CODES,
  UnknownCodeError,
} from '@millrace/security'
import { type Failure, NO_AUTHORIZER, onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type Resource = DescribeAclsResponse['resources'][number]

/**
 * Lists the ACLs, grouped by resource. Returns an error if the broker has no authorizer, because an empty list could be
 * misread as "nobody may do anything".
 */
export function describeAcls(
  exchange: Exchange<DescribeAclsResponse>,
  request: DescribeAclsRequest,
  { broker, authorizer }: HandlerDeps,
): void {
  if (authorizer === null) return exchange.respond(errorResponse(request, NO_AUTHORIZER))
  try {
    const filter = decodeAclFilter(request)
    const acls = [...broker.image.acls].filter((acl) => matchesFilter(acl, filter))
    const resources = [...Map.groupBy(acls, toKey).values()].map(toResource)
    exchange.respond({ throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, resources })
  } catch (error) {
    if (!(error instanceof UnknownCodeError)) throw error
    exchange.respond(errorResponse(request, { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: error.message }))
  }
}

function toKey({ resourceType, pattern, resourceName }: Acl): string {
  return `${resourceType}/${pattern}/${resourceName}`
}

function toResource(acls: readonly Acl[]): Resource {
  const { resourceType, resourceName, pattern } = acls[0] as Acl
  return {
    resourceType,
    resourceName,
    patternType: PATTERN_CODES[pattern],
    acls: acls.map(({ principal, host, operation, permission }) => ({
      principal,
      host,
      operation,
      permissionType: PERMISSION_CODES[permission],
    })),
  }
}

function errorResponse(_request: DescribeAclsRequest, error: Failure): DescribeAclsResponse {
  return { throttleTimeMs: 0, ...error, resources: [] }
}

export const describeAclsAccess = onCluster(Operation.DESCRIBE, errorResponse)
