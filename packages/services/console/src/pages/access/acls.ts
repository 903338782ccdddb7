import { listText, optionText } from '@millrace/base'
import type { Acl } from '@millrace/client'
import { toPrincipal, toUser } from '@millrace/operations'

/** The resource pattern of an ACL. */
export type Resource = Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'>

/** A set of ACLs that differ only in their operation. Users think of such a set as a single ACL. */
export interface AclGroup extends Omit<Acl, 'operation'> {
  readonly operations: readonly Acl['operation'][]
}

const OPERATIONS: Readonly<Record<Acl['operation'], string>> = {
  all: 'perform all operations on',
  read: 'read',
  write: 'write',
  create: 'create',
  delete: 'delete',
  alter: 'alter',
  describe: 'describe',
  'describe-configs': 'describe configs of',
  'alter-configs': 'alter configs of',
  'cluster-action': 'perform cluster actions on',
  'idempotent-write': 'perform idempotent writes on',
  'create-tokens': 'create tokens for',
  'describe-tokens': 'describe tokens of',
  'two-phase-commit': 'use two-phase commit with',
  unknown: 'perform an unknown operation on',
}

const RESOURCES: Readonly<Record<Acl['resourceType'], readonly [one: string, all: string]>> = {
  topic: ['topic', 'all topics'],
  group: ['group', 'all groups'],
  cluster: ['the cluster', 'the cluster'],
  'transactional-id': ['transactional id', 'all transactional ids'],
  'delegation-token': ['delegation token', 'all delegation tokens'],
  user: ['user', 'all users'],
  unknown: ['unknown resource', 'everything of an unknown type'],
}

/** The valid ACL operations for each resource type, most common first. */
export const OPERATIONS_OF = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs', 'all'],
  group: ['read', 'describe', 'delete', 'all'],
  'transactional-id': ['write', 'describe', 'all'],
  cluster: [
    'describe',
    'create',
    'alter',
    'describe-configs',
    'alter-configs',
    'idempotent-write',
    'cluster-action',
    'all',
  ],
} as const satisfies Partial<Record<Acl['resourceType'], readonly Acl['operation'][]>>

/** Lists operations in words, such as `read and write`. */
export function operationsText(operations: readonly Acl['operation'][]): string {
  return listText(operations.map((operation) => OPERATIONS[operation]))
}

/** Describes a resource pattern, such as `topic orders`, `all topics` or `topics with prefix seller.`. */
export function resourceText({ resourceType, resourceName, patternType }: Resource): string {
  const [one, all] = RESOURCES[resourceType]
  if (resourceType === 'cluster' || resourceName === '*') return all
  return patternType === 'prefixed' ? `${one}s with prefix ${resourceName}` : `${one} ${resourceName}`
}

export function userText(principal: string): string {
  return principal === 'User:*' ? 'everybody' : toUser(principal)
}

/** Describes an ACL in a full sentence. */
export function aclText(acl: AclGroup): string {
  const may = acl.permission === 'deny' ? 'may not' : 'may'
  const from = acl.host === '*' ? '' : ` from ${acl.host}`
  const isAny = acl.permission === 'deny' && acl.resourceName === '*'
  const what = isAny ? `any ${RESOURCES[acl.resourceType][0]}` : resourceText(acl)
  return `${userText(acl.principal)} ${may} ${operationsText(acl.operations)} ${what}${from}`
}

/**
 * Groups ACLs that differ only in their operation, sorted by user. Deny ACLs come first, because they take precedence.
 */
export function groupAcls(acls: readonly Acl[]): readonly AclGroup[] {
  const groupKey = ({ principal, permission, resourceType, resourceName, patternType, host }: Acl): string =>
    JSON.stringify([principal, permission !== 'deny', resourceType, resourceName, patternType, host])
  return [...Map.groupBy(acls, groupKey)]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, same]) => {
      const { operation: _, ...first } = same[0] as Acl
      return { ...first, operations: same.map(({ operation }) => operation) }
    })
}

/** Returns the CLI command that adds or removes these ACLs, or null if the CLI does not support the resource type. */
export function aclCommand(verb: 'add' | 'remove', acl: AclGroup): string | null {
  const { resourceType, resourceName, patternType, principal, host, permission, operations } = acl
  if (resourceType !== 'cluster' && !['topic', 'group', 'transactional-id'].includes(resourceType)) return null
  return [
    `millrace acl ${verb}`,
    resourceType === 'cluster' ? '--cluster' : optionText(resourceType, resourceName),
    ...(patternType === 'prefixed' ? ['--prefixed'] : []),
    optionText('user', toUser(principal)),
    ...(host === '*' ? [] : [optionText('host', host)]),
    `--${permission === 'deny' ? 'deny' : 'allow'} ${operations.join(',')}`,
  ].join(' ')
}

/** The individual ACLs, as the cluster stores them. */
export function expandAcls({ operations, ...rule }: AclGroup): readonly Acl[] {
  return operations.map((operation) => ({ ...rule, operation }))
}

/** Whether an ACL matches a resource with this name. */
export function matchesResource({ resourceName, patternType }: Resource, name: string): boolean {
  if (resourceName === '*') return true
  return patternType === 'prefixed' ? name.startsWith(resourceName) : resourceName === name
}

/** Whether an ACL applies to this user, by name or by wildcard. */
export function appliesTo({ principal }: Pick<Acl, 'principal'>, user: string): boolean {
  return principal === 'User:*' || principal === toPrincipal(user)
}
