import { sameAddress } from '@millrace/base'

/** Kafka's numbers for the types of resources. */
export const ResourceType = {
  ANY: 1,
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7,
} as const
export type ResourceType = (typeof ResourceType)[keyof typeof ResourceType]

/** Kafka's numbers for the operations. */
export const Operation = {
  ANY: 1,
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15,
} as const
export type Operation = (typeof Operation)[keyof typeof Operation]

/** The name of the only resource of the type CLUSTER. */
export const CLUSTER_NAME = 'kafka-cluster'

/** The wildcard, which matches all resources of a type (in a literal pattern) or all hosts. */
export const WILDCARD = '*'
/** The wildcard principal. */
export const WILDCARD_PRINCIPAL = 'User:*'

/** One ACL, as stored in the metadata log. */
export interface Acl {
  readonly resourceType: ResourceType
  readonly resourceName: string
  /** How the resource name is matched. In a `literal` pattern, `*` matches all resources of the type. */
  readonly pattern: 'literal' | 'prefixed'
  /** The principal, such as `User:alice`. `User:*` matches all users. */
  readonly principal: string
  /** An IP address, or `*`. */
  readonly host: string
  readonly operation: Operation
  readonly permission: 'allow' | 'deny'
}

/** An ACL filter. Null matches everything. */
export interface AclFilter {
  readonly resourceType: ResourceType | null
  readonly resourceName: string | null
  /** The pattern type to select. `match` selects every pattern that applies to the resource `resourceName`. */
  readonly pattern: Acl['pattern'] | 'match' | null
  readonly principal: string | null
  readonly host: string | null
  readonly operation: Operation | null
  readonly permission: Acl['permission'] | null
}

export function matchesFilter(acl: Acl, filter: AclFilter): boolean {
  return (
    (filter.resourceType === null || filter.resourceType === acl.resourceType) &&
    matchesPattern(acl, filter) &&
    (filter.principal === null || filter.principal === acl.principal) &&
    (filter.host === null || sameAddress(filter.host, acl.host)) &&
    (filter.operation === null || filter.operation === acl.operation) &&
    (filter.permission === null || filter.permission === acl.permission)
  )
}

function matchesPattern({ pattern, resourceName }: Acl, filter: AclFilter): boolean {
  if (filter.pattern !== null && filter.pattern !== 'match' && filter.pattern !== pattern) return false
  if (filter.resourceName === null || filter.resourceName === resourceName) return true
  if (filter.pattern !== 'match') return false
  return pattern === 'literal' ? resourceName === WILDCARD : filter.resourceName.startsWith(resourceName)
}
