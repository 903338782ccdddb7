export { decodeAclFilter, decodeAcl, PATTERN_CODES, PERMISSION_CODES, UnknownCodeError } from './acl-codes.ts'
export { AclTable, type Acls } from './acl-table.ts'
export { type Acl, type AclFilter, CLUSTER_NAME, matchesFilter, Operation, ResourceType } from './acls.ts'
export type { ScramCredential, ScramCredentials, ScramMechanism } from './credentials.ts'
export { ANONYMOUS, type Caller, principalText } from './principal.ts'
export {
  type ClientQuota,
  QUOTA_ENTITY_TYPES,
  type QuotaEntity,
  toQuotaEntity,
  type QuotaEntityPart,
  quotaEntityParts,
  quotaKey,
  type QuotaName,
} from './quotas.ts'
export { type LoginModule, parseJaas } from './jaas.ts'
export { parsePrincipalMapping, type PrincipalMapping } from './principal-mapping.ts'
export { type Authorizer, createAuthorizer, lacksAuthorizer, StandardAuthorizer } from './standard-authorizer.ts'
export { type ClientMeter, ClientMeters } from './quotas/client-meters.ts'
export { type QuotaWindows, UsageRate } from './quotas/usage-rate.ts'
