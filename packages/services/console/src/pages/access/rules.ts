import { commandText } from '@millrace/base'
import type { Acl } from '@millrace/client'

/** What a rule is about. */
export type Resource = Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'>

/** Rules that differ only in their operations. People think of them as one. */
export interface RuleGroup extends Omit<Acl, 'operation'> {
  readonly operations: readonly Acl['operation'][]
}

const OPERATIONS: Readonly<Record<Acl['operation'], string>> = {
  all: 'do everything with',
  read: 'read',
  write: 'write',
  create: 'create',
  delete: 'delete',
  alter: 'change',
  describe: 'see',
  'describe-configs': 'see settings of',
  'alter-configs': 'change settings of',
  'cluster-action': 'act as a broker in',
  'idempotent-write': 'write without duplicates in',
  'create-tokens': 'create tokens for',
  'describe-tokens': 'see tokens of',
  'two-phase-commit': 'commit in two phases with',
  unknown: 'do something that this console does not know with',
}

const RESOURCES: Readonly<Record<Acl['resourceType'], readonly [one: string, all: string]>> = {
  topic: ['topic', 'all topics'],
  group: ['group', 'all groups'],
  cluster: ['the cluster', 'the cluster'],
  'transactional-id': ['transactional id', 'all transactional ids'],
  'delegation-token': ['delegation token', 'all delegation tokens'],
  user: ['user', 'all users'],
  unknown: ['something unknown named', 'everything of an unknown type'],
}

/** The operations that a rule for a resource can have, the usual ones first. */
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

/** `read and write`. */
export function operationsText(operations: readonly Acl['operation'][]): string {
  const words = operations.map((one) => OPERATIONS[one])
  return words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`
}

/** `topic orders`, `all topics`, `topics that begin with seller.`. */
export function resourceText({ resourceType, resourceName, patternType }: Resource): string {
  const [one, all] = RESOURCES[resourceType]
  if (resourceType === 'cluster' || resourceName === '*') return all
  return patternType === 'prefixed' ? `${one}s that begin with ${resourceName}` : `${one} ${resourceName}`
}

export function userText(principal: string): string {
  return principal === 'User:*' ? 'everybody' : typedUser(principal)
}

/** A principal as people and commands write it: `principalOf` makes the same one of it. So `User:spiffe://shop/web` keeps its type. */
export function typedUser(principal: string): string {
  const name = principal.replace(/^User:/, '')
  return principalOf(name) === principal ? name : principal
}

/** A whole sentence about a rule. */
export function ruleText(rule: RuleGroup): string {
  const may = rule.permission === 'deny' ? 'may not' : 'may'
  const from = rule.host === '*' ? '' : ` from ${rule.host}`
  const isAny = rule.permission === 'deny' && rule.resourceName === '*'
  const what = isAny ? `any ${RESOURCES[rule.resourceType][0]}` : resourceText(rule)
  return `${userText(rule.principal)} ${may} ${operationsText(rule.operations)} ${what}${from}`
}

/** Sorted by user. What is forbidden comes first, because it counts more. */
export function grouped(rules: readonly Acl[]): readonly RuleGroup[] {
  const keyOf = ({ principal, permission, resourceType, resourceName, patternType, host }: Acl): string =>
    JSON.stringify([principal, permission !== 'deny', resourceType, resourceName, patternType, host])
  return [...Map.groupBy(rules, keyOf)]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, same]) => {
      const { operation: _, ...first } = same[0] as Acl
      return { ...first, operations: same.map(({ operation }) => operation) }
    })
}

/** The command that adds or removes these rules; null for resources that the command does not know. */
export function ruleCommand(verb: 'add' | 'remove', rule: RuleGroup): string | null {
  const { resourceType, resourceName, patternType, principal, host, permission, operations } = rule
  if (resourceType !== 'cluster' && !['topic', 'group', 'transactional-id'].includes(resourceType)) return null
  return [
    `millrace acl ${verb} --${resourceType}`,
    ...(resourceType === 'cluster' ? [] : [commandText(resourceName)]),
    ...(patternType === 'prefixed' ? ['--prefixed'] : []),
    `--user ${commandText(typedUser(principal))}`,
    ...(host === '*' ? [] : [`--host ${commandText(host)}`]),
    `--${permission === 'deny' ? 'deny' : 'allow'} ${operations.join(',')}`,
  ].join(' ')
}

/** The single rules, as the cluster keeps them. */
export function aclsOf({ operations, ...rule }: RuleGroup): readonly Acl[] {
  return operations.map((operation) => ({ ...rule, operation }))
}

/** Whether a rule is about a resource with this name. */
export function concerns({ resourceName, patternType }: Resource, name: string): boolean {
  if (resourceName === '*') return true
  return patternType === 'prefixed' ? name.startsWith(resourceName) : resourceName === name
}

/** Whether a rule is about this user, by name or because it is about everybody. */
export function isFor({ principal }: Pick<Acl, 'principal'>, user: string): boolean {
  return principal === 'User:*' || principal === principalOf(user)
}

/** A name with a type, such as `Group:x`, is used as it is. */
export function principalOf(user: string): string {
  return /^[A-Za-z]+:./.test(user) ? user : `User:${user}`
}
