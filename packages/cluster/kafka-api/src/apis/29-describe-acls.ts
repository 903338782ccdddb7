import { ErrorCode } from '@millrace/base'
import type { DescribeAclsRequest, DescribeAclsResponse } from '@millrace/protocol'
import {
  type Acl,
  aclFilterOf,
  matchesFilter,
  Operation,
  PATTERN_NUMBERS,
  PERMISSION_NUMBERS,
  UnknownNumber,
} from '@millrace/security'
import { type Failure, NO_AUTHORIZER, onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { Services } from '../services.ts'

type Resource = DescribeAclsResponse['resources'][number]

/**
 * Lists the ACLs, grouped by resource. Without an authorizer it returns an error and not an empty list, which
 * could be read as "nobody may do anything".
 */
export function describeAcls(
  exchange: Exchange<DescribeAclsResponse>,
  request: DescribeAclsRequest,
  { broker, authorizer }: Services,
): void {
  if (authorizer === null) return exchange.respond(failed(request, NO_AUTHORIZER))
  try {
    const filter = aclFilterOf(request)
    const acls = [...broker.image.acls].filter((acl) => matchesFilter(acl, filter))
    const resources = [...Map.groupBy(acls, keyOf).values()].map(resourceOf)
    exchange.respond({ throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, resources })
  } catch (error) {
    if (!(error instanceof UnknownNumber)) throw error
    exchange.respond(failed(request, { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: error.message }))
  }
}

function keyOf({ resourceType, pattern, resourceName }: Acl): string {
  return `${resourceType}/${pattern}/${resourceName}`
}

function resourceOf(acls: readonly Acl[]): Resource {
  const { resourceType, resourceName, pattern } = acls[0] as Acl
  return {
    resourceType,
    resourceName,
    patternType: PATTERN_NUMBERS[pattern],
    acls: acls.map(({ principal, host, operation, permission }) => ({
      principal,
      host,
      operation,
      permissionType: PERMISSION_NUMBERS[permission],
    })),
  }
}

function failed(_request: DescribeAclsRequest, error: Failure): DescribeAclsResponse {
  return { throttleTimeMs: 0, ...error, resources: [] }
}

export const describeAclsAccess = onCluster(Operation.DESCRIBE, failed)
