// The ACL sets under which the requests of `requests.ts` are sent: an empty set, sets that allow a single operation,
// and sets that allow all but a single operation.
import { type Acl, CLUSTER_NAME, Operation, ResourceType } from '@millrace/security'
import { TOPIC } from './requests.ts'

export interface RuleSet {
  readonly name: string
  readonly acls: readonly Omit<Acl, 'host' | 'principal'>[]
}

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION } = Operation
const { DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE, ALL } = Operation

const OPERATIONS: readonly (readonly [ResourceType, readonly Operation[]])[] = [
  [ResourceType.TOPIC, [READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS]],
  [ResourceType.GROUP, [READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS]],
  [ResourceType.CLUSTER, [CREATE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE]],
  [ResourceType.TRANSACTIONAL_ID, [WRITE, DESCRIBE]],
]

function acl(
  permission: Acl['permission'],
  resourceType: ResourceType,
  operation: Operation,
  resourceName = resourceType === ResourceType.CLUSTER ? CLUSTER_NAME : '*',
): RuleSet['acls'][number] {
  return { permission, resourceType, operation, resourceName, pattern: 'literal' }
}

/** ACLs that allow every operation on every resource. */
export const EVERYTHING = OPERATIONS.map(([type]) => acl('allow', type, ALL))

function nameOf(numbers: Readonly<Record<string, number>>, number: number): string {
  return Object.entries(numbers).find(([, value]) => value === number)?.[0] ?? ''
}

export const RULE_SETS: readonly RuleSet[] = [
  { name: 'no rule', acls: [] },
  { name: 'allow everything', acls: EVERYTHING },
  ...OPERATIONS.flatMap(([type, operations]) =>
    operations.flatMap((operation): RuleSet[] => {
      const what = `${nameOf(Operation, operation)} ${nameOf(ResourceType, type)}`
      return [
        { name: `allow ${what}`, acls: [acl('allow', type, operation)] },
        { name: `deny ${what}`, acls: [...EVERYTHING, acl('deny', type, operation)] },
      ]
    }),
  ),
  ...[READ, WRITE, DESCRIBE].flatMap((operation): RuleSet[] => {
    const rule = acl('allow', ResourceType.TOPIC, operation, TOPIC)
    const what = `${nameOf(Operation, operation)} TOPIC`
    return [
      { name: `allow ${what} ${TOPIC}`, acls: [rule] },
      { name: `allow ${what} or*`, acls: [{ ...rule, resourceName: 'or', pattern: 'prefixed' }] },
      { name: `deny ${what} ${TOPIC}`, acls: [...EVERYTHING, { ...rule, permission: 'deny' }] },
    ]
  }),
]
