import { type Acl, type AclFilter, Operation, ResourceType } from './acls.ts'

// Kafka's numeric codes, with which requests and the metadata log encode ACLs.
const ANY = 1
const MATCH = 2
export const PATTERN_NUMBERS = { literal: 3, prefixed: 4 } as const
export const PERMISSION_NUMBERS = { deny: 2, allow: 3 } as const

/** An ACL in its wire format. */
export interface NumberedAcl {
  readonly resourceType: number
  readonly resourceName: string
  readonly resourcePatternType: number
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

export interface NumberedFilter {
  readonly resourceTypeFilter: number
  readonly resourceNameFilter: string | null
  readonly patternTypeFilter: number
  readonly principalFilter: string | null
  readonly hostFilter: string | null
  readonly operation: number
  readonly permissionType: number
}

/** A request contains an unknown numeric code. */
export class UnknownNumber extends Error {
  override readonly name = 'UnknownNumber'
}

/** The ACL that a client wants to create. Throws {@link UnknownNumber}. */
export function aclOf(acl: NumberedAcl): Acl {
  const { resourceName, principal, host } = acl
  return {
    resourceType: definite(resourceType(acl.resourceType), 'the resource type'),
    resourceName,
    pattern: definite(pattern(acl.resourcePatternType), 'the pattern type'),
    principal,
    host,
    operation: definite(operation(acl.operation), 'the operation'),
    permission: definite(permission(acl.permissionType), 'the permission type'),
  }
}

/** Throws {@link UnknownNumber}. */
export function aclFilterOf(filter: NumberedFilter): AclFilter {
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

function definite<T>(value: T | null, what: string): T {
  if (value === null) throw new UnknownNumber(`${what} of an ACL cannot be "any"`)
  return value
}

function resourceType(number: number): ResourceType | null {
  return number === ANY ? null : known(Object.values(ResourceType), number, 'resource type')
}

function operation(number: number): Operation | null {
  return number === ANY ? null : known(Object.values(Operation), number, 'operation')
}

function known<T extends number>(numbers: readonly T[], number: number, what: string): T {
  const found = numbers.find((one) => one === number)
  if (found === undefined) throw new UnknownNumber(`unknown ${what} ${number}`)
  return found
}

function pattern(number: number): Acl['pattern'] | null {
  if (number === ANY) return null
  if (number === PATTERN_NUMBERS.literal) return 'literal'
  if (number === PATTERN_NUMBERS.prefixed) return 'prefixed'
  throw new UnknownNumber(`unknown pattern type ${number}; use 3 (literal) or 4 (prefixed)`)
}

function permission(number: number): Acl['permission'] | null {
  if (number === ANY) return null
  if (number === PERMISSION_NUMBERS.deny) return 'deny'
  if (number === PERMISSION_NUMBERS.allow) return 'allow'
  throw new UnknownNumber(`unknown permission type ${number}; use 2 (deny) or 3 (allow)`)
}
