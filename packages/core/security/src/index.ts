export {
  aclFilterOf,
  aclOf,
  type NumberedAcl,
  type NumberedFilter,
  PATTERN_NUMBERS,
  PERMISSION_NUMBERS,
  UnknownNumber,
} from './acl-numbers.ts'
export { AclTable, type Acls } from './acl-table.ts'
export {
  type Acl,
  type AclFilter,
  CLUSTER_NAME,
  EVERYBODY,
  matchesFilter,
  Operation,
  ResourceType,
  WILDCARD,
} from './acls.ts'
export { type Authorizer, createAuthorizer } from './authorizer.ts'
export type { ScramCredential, ScramCredentials, ScramMechanism } from './credentials.ts'
export { ANONYMOUS, type Caller, type Principal, principalText } from './principal.ts'
export {
  type ClientQuota,
  QUOTA_ENTITY_TYPES,
  type QuotaEntity,
  quotaEntityOf,
  type QuotaEntityPart,
  quotaEntityParts,
  quotaKey,
  type QuotaName,
} from './quotas.ts'
export { type LoginModule, parseJaas } from './jaas.ts'
export { parsePrincipalMapping, type PrincipalMapping } from './principal-mapping.ts'
export { StandardAuthorizer } from './standard-authorizer.ts'
export { type ClientMeter, ClientMeters } from './quotas/client-meters.ts'
export { TokenBucket } from './quotas/token-bucket.ts'
export { type QuotaWindows, UsageRate } from './quotas/usage-rate.ts'
