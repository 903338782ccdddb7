// Canonical resource names, used to match the entries of a file with the resources of a cluster.
import { SCHEMAS_TOPIC } from '@millrace/base'
import type { Acl, QuotaEntity } from '@millrace/client'

export const CLUSTER_RESOURCE = 'kafka-cluster'

/** Pairs each named ACL resource type with its key in a cluster file. */
export const ACL_RESOURCE_KEYS = [
  ['topic', 'topic'],
  ['group', 'group'],
  ['transactionalId', 'transactional-id'],
  ['delegationToken', 'delegation-token'],
  ['tokenOwner', 'user'],
] as const

/** Quotes unusual names, so that different resources never have the same description. */
function quote(name: string): string {
  return /^[\w.:*@-]+$/.test(name) ? name : JSON.stringify(name)
}

/** Returns the name of an ACL, such as `allow User:ann to read topic orders`. */
export function aclName({
  permission,
  principal,
  operation,
  resourceType,
  patternType,
  resourceName,
  host,
}: Acl): string {
  const pattern = patternType === 'literal' ? '' : ` ${patternType}`
  return `${permission} ${quote(principal)} to ${operation} ${resourceType}${pattern} ${quote(resourceName)}${host === '*' ? '' : ` from ${quote(host)}`}`
}

/** Prefixes a name with `User:`, unless it already has a principal type such as `Group:x`. */
export function toPrincipal(user: string): string {
  return /^[A-Za-z]+:./.test(user) ? user : `User:${user}`
}

/** Returns the short form of a principal. `User:` is dropped only if `toPrincipal` would restore it. */
export function toUser(principal: string): string {
  const user = principal.replace(/^User:/, '')
  return toPrincipal(user) === principal ? user : principal
}

/** Returns the name of a quota entity, such as `user ann, clientId (default)`. */
export function quotaName(entity: QuotaEntity): string {
  return (['user', 'clientId', 'ip'] as const)
    .flatMap((key) =>
      entity[key] === undefined ? [] : `${key} ${entity[key] === null ? '(default)' : quote(entity[key])}`,
    )
    .join(', ')
}

/** Whether the topic belongs to the brokers or the schema registry. */
export function isSystemTopic(name: string): boolean {
  return name.startsWith('__') || name === SCHEMAS_TOPIC
}

export function hasPrefix(prefixes: readonly string[], name: string): boolean {
  return prefixes.some((prefix) => name.startsWith(prefix))
}
