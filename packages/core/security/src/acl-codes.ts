import { type Acl, type AclFilter, Operation, ResourceType } from './acls.ts'

// Kafka's numeric codes for ACL fields, as used in requests and in the metadata log.
const ANY = 1
const MATCH = 2
export const PATTERN_CODES = { literal: 3, prefixed: 4 } as const
export const PERMISSION_CODES = { deny: 2, allow: 3 } as const

/** An ACL in its wire format. */
export interface WireAcl {
  readonly resourceType: number
  readonly resourceName: string
  readonly resourcePatternType: number
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

export interface WireAclFilter {
  readonly resourceTypeFilter: number
  readonly resourceNameFilter: string | null
  readonly patternTypeFilter: number
  readonly principalFilter: string | null
  readonly hostFilter: string | null
  readonly operation: number
  readonly permissionType: number
}

/** Thrown when a request contains an unknown numeric code. */
export class UnknownCodeError extends Error {
  override readonly name = 'UnknownCodeError'
}

/** Decodes an ACL that a client wants to create. Throws {@link UnknownCodeError}. */
export function decodeAcl(acl: WireAcl): Acl {
  const { resourceName, principal, host } = acl
  return {
    resourceType: requireSpecific(resourceType(acl.resourceType), 'the resource type'),
    resourceName,
    pattern: requireSpecific(pattern(acl.resourcePatternType), 'the pattern type'),
    principal,
    host,
    operation: requireSpecific(operation(acl.operation), 'the operation'),
    permission: requireSpecific(permission(acl.permissionType), 'the permission type'),
  }
}

/** Decodes an ACL filter from its wire format. Throws {@link UnknownCodeError}. */
export function decodeAclFilter(filter: WireAclFilter): AclFilter {
  return {
    resourceType: resourceType(filter.resourceTypeFilter),
    resourceName: filter.resourceNameFilter,
    pattern: filter.patternTypeFilter === MATCH ? 'match' : pattern(filter.patternTypeFilter),
    principal: filter.principalFilter,
    host: filter.hostFilter,
    operation: operation(filter.operation),
    permission: permission(filter.permissionType),
  }
}

function requireSpecific<T>(value: T | null, what: string): T {
  if (value === null) throw new UnknownCodeError(`${what} of an ACL cannot be "any"`)
  return value
}

function resourceType(number: number): ResourceType | null {
  return number === ANY ? null : decodeCode(Object.values(ResourceType), number, 'resource type')
}

function operation(number: number): Operation | null {
  return number === ANY ? null : decodeCode(Object.values(Operation), number, 'operation')
}

function decodeCode<T extends number>(numbers: readonly T[], number: number, what: string): T {
  const found = numbers.find((code) => code === number)
  if (found === undefined) throw new UnknownCodeError(`unknown ${what} ${number}`)
  return found
}

function pattern(number: number): Acl['pattern'] | null {
  if (number === ANY) return null
  if (number === PATTERN_CODES.literal) return 'literal'
  if (number === PATTERN_CODES.prefixed) return 'prefixed'
  throw new UnknownCodeError(`unknown pattern type ${number}; use 3 (literal) or 4 (prefixed)`)
}

function permission(number: number): Acl['permission'] | null {
  if (number === ANY) return null
  if (number === PERMISSION_CODES.deny) return 'deny'
  if (number === PERMISSION_CODES.allow) return 'allow'
  throw new UnknownCodeError(`unknown permission type ${number}; use 2 (deny) or 3 (allow)`)
}
