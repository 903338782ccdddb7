import { ErrorCode, sameAddress } from '@millrace/base'
import type { DescribeClientQuotasRequest, DescribeClientQuotasResponse } from '@millrace/protocol'
import { QUOTA_ENTITY_TYPES, type QuotaEntityPart, quotaEntityParts } from '@millrace/security'
import { Operation } from '@millrace/security'
import { onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

const IP = 'ip'
// How a filter matches the name of an entity.
const EXACT = 0
const DEFAULT = 1
const ANY = 2

/**
 * Lists the client quotas whose entity matches every component of the filter. A strict filter also excludes entities
 * that have additional components.
 */
export function describeClientQuotas(
  exchange: Exchange<DescribeClientQuotasResponse>,
  request: DescribeClientQuotasRequest,
  { broker }: HandlerDeps,
): void {
  const errorMessage = filterProblem(request)
  if (errorMessage !== null)
    return exchange.respond({ throttleTimeMs: 0, errorCode: filterError(request), errorMessage, entries: null })
  const entries = Array.from(broker.image.quotas.values(), ({ entity, limits }) => ({
    entity: quotaEntityParts(entity),
    values: Array.from(limits, ([key, value]) => ({ key, value })),
  })).filter(({ entity }) => matches(entity, request))
  exchange.respond({ throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, entries })
}

function matches(entity: readonly QuotaEntityPart[], { components, strict }: DescribeClientQuotasRequest): boolean {
  if (strict && entity.length !== components.length) return false
  return components.every(({ entityType, matchType, match }) => {
    const part = entity.find((candidate) => candidate.entityType === entityType)
    return part !== undefined && (matchType === ANY || isNamed(part, match))
  })
}

function isNamed({ entityType, entityName }: QuotaEntityPart, name: string | null): boolean {
  return entityName === name || (entityType === IP && sameAddress(entityName ?? '', name ?? ''))
}

/**
 * Chooses the error code for an invalid filter. An unknown entity type gets UNSUPPORTED_VERSION, because the type may
 * belong to a newer protocol version.
 */
function filterError({ components }: DescribeClientQuotasRequest): ErrorCode {
  const hasUnknownType = components.some(({ entityType: type }) => type !== '' && !QUOTA_ENTITY_TYPES.includes(type))
  return hasUnknownType ? ErrorCode.UNSUPPORTED_VERSION : ErrorCode.INVALID_REQUEST
}

function filterProblem({ components }: DescribeClientQuotasRequest): string | null {
  for (const { matchType, match } of components) {
    if (matchType !== EXACT && matchType !== DEFAULT && matchType !== ANY)
      return `unknown match type ${matchType}; use 0 (exact), 1 (default) or 2 (any)`
    if (matchType === EXACT && match === null) return 'match type 0 (exact) needs a name'
    if (matchType !== EXACT && match !== null) return `match type ${matchType} does not take a name`
  }
  const types = components.map(({ entityType }) => entityType)
  const unknown = types.find((type) => !QUOTA_ENTITY_TYPES.includes(type))
  if (unknown !== undefined)
    return `unknown entity type ${JSON.stringify(unknown.slice(0, 100))}; use ${QUOTA_ENTITY_TYPES.join(', ')}`
  if (new Set(types).size !== types.length) return 'an entity type is specified twice'
  return types.includes(IP) && types.length > 1 ? 'an ip quota cannot be combined with a user or a client-id' : null
}

export const describeClientQuotasAccess = onCluster<DescribeClientQuotasRequest, DescribeClientQuotasResponse>(
  Operation.DESCRIBE_CONFIGS,
  (_request, error) => ({ throttleTimeMs: 0, ...error, entries: null }),
)
