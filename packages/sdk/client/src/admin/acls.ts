import { argument } from '@millrace/base'
import { CreateAclsApi, DeleteAclsApi, DescribeAclsApi } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { check } from '../options.ts'
import { namedArguments, notIgnored, options as limits } from './arguments.ts'
import type { AdminCalls, CallOptions } from './calls.ts'
import { unwrapAll, toChangeOutcome, captureOutcome } from './outcomes.ts'

const { listOf, objectOf, oneOf, optional, text } = argument

// The index of a name is its code in the protocol. 0 is an unknown value.
const RESOURCES = [
  'unknown',
  'any',
  'topic',
  'group',
  'cluster',
  'transactional-id',
  'delegation-token',
  'user',
] as const
const PATTERNS = ['unknown', 'any', 'match', 'literal', 'prefixed'] as const
const OPERATIONS = [
  'unknown',
  'any',
  'all',
  'read',
  'write',
  'create',
  'delete',
  'alter',
  'describe',
  'cluster-action',
  'describe-configs',
  'alter-configs',
  'idempotent-write',
  'create-tokens',
  'describe-tokens',
  'two-phase-commit',
] as const
const PERMISSIONS = ['unknown', 'any', 'deny', 'allow'] as const

/**
 * The values of an ACL enum, excluding `any` and `match`, which are valid only in filters. `unknown` stands for a value
 * from a newer broker.
 */
type EnumName<Names extends readonly string[]> = Exclude<Names[number], 'any' | 'match'>

/** An ACL, which allows or denies an operation. */
export interface Acl {
  readonly resourceType: EnumName<typeof RESOURCES>
  /** The resource's name. Use `*` for all resources of the type, and `kafka-cluster` for the cluster. */
  readonly resourceName: string
  /** Whether `resourceName` is the full name of a resource or a prefix. */
  readonly patternType: EnumName<typeof PATTERNS>
  /** The principal, such as `User:ann`, or `User:*` for all users. */
  readonly principal: string
  /** The address of the client; `*` for all. */
  readonly host: string
  readonly operation: EnumName<typeof OPERATIONS>
  readonly permission: EnumName<typeof PERMISSIONS>
}

/** Decodes an authorized-operations bit field. Returns null if the broker did not report it. */
export function decodeOperations(bits: number): readonly Acl['operation'][] | null {
  if (bits < 0) return null
  return OPERATIONS.filter((name, code): name is Acl['operation'] => name !== 'any' && (bits & (1 << code)) !== 0)
}

/** An ACL to create. */
export interface NewAcl extends Omit<Acl, 'patternType' | 'host' | 'permission'> {
  /**
   * Whether `resourceName` is the whole name of the resource (`literal`) or its beginning (`prefixed`). Default
   * `literal`.
   */
  readonly patternType?: Acl['patternType']
  /** The IP address of the clients to which the ACL applies. Default `*`, which means all. */
  readonly host?: string
  /** Whether the ACL allows or denies the operation. `deny` takes precedence over `allow`. Default `allow`. */
  readonly permission?: Acl['permission']
}

/** Selects the ACLs that match all of these values. */
export interface AclFilter extends Partial<Omit<Acl, 'resourceType' | 'patternType'>> {
  /** Selects the ACLs of this type of resource. Default `any`. */
  readonly resourceType?: Acl['resourceType'] | 'any'
  /**
   * Selects ACLs by pattern type. `match` selects all ACLs that apply to `resourceName`, whatever their pattern type.
   */
  readonly patternType?: Acl['patternType'] | 'any' | 'match'
}

/** Lists, creates and deletes ACLs. On a cluster without an authorizer, calls fail with SECURITY_DISABLED. */
export class AclAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /** The ACLs that match a filter, or all ACLs. */
  async list(filter: AclFilter = {}, options: CallOptions = {}): Promise<readonly Acl[]> {
    check('admin.acls.list', ACLS.list, { filter, options })
    return this.calls.retry(options, 'list of ACLs', async (call) => {
      const response = await call.sendToAny(DescribeAclsApi, encodeFilter(filter))
      checkResponse(response, 'list of ACLs')
      return response.resources.flatMap(({ acls, ...resource }) => acls.map((acl) => toAcl({ ...resource, ...acl })))
    })
  }

  /** Creates ACLs; an existing one is not an error. Rejects with `BatchError` if any ACL fails. */
  async create(acls: readonly NewAcl[], options: CallOptions = {}): Promise<void> {
    check('admin.acls.create', ACLS.create, { acls, options })
    const outcomes = await this.calls.run(options, (call) =>
      call.runBatch('creation of ACLs', acls, async (open) => {
        const { results } = await call.sendToController(CreateAclsApi, { creations: open.map(toAclCreation) })
        return open.map((acl, at) => toChangeOutcome(results[at], `ACL for ${acl.principal}`))
      }),
    )
    unwrapAll('ACLs', outcomes)
  }

  /**
   * Deletes the ACLs that match any of the filters, and returns them per filter. Rejects with `BatchError` if any
   * filter fails.
   */
  async delete(filters: readonly AclFilter[], options: CallOptions = {}): Promise<readonly (readonly Acl[])[]> {
    check('admin.acls.delete', ACLS.delete, { filters, options })
    const outcomes = await this.calls.run(options, (call) =>
      call.runBatch('deletion of ACLs', filters, async (open) => {
        const { filterResults } = await call.sendToController(DeleteAclsApi, { filters: open.map(encodeFilter) })
        return open.map((_, at) =>
          captureOutcome(() => {
            const result = filterResults[at]
            checkResponse(result, 'deletion of ACLs')
            const matching = result?.matchingAcls ?? []
            for (const acl of matching) checkResponse(acl, `ACL for ${acl.principal}`)
            return matching.map(toAcl)
          }),
        )
      }),
    )
    return unwrapAll('filters', outcomes)
  }
}

function toAclCreation({ resourceType, resourceName, principal, operation, ...optional }: NewAcl) {
  const { patternType = 'literal', host = '*', permission = 'allow' } = optional
  return {
    resourceType: RESOURCES.indexOf(resourceType),
    resourceName,
    resourcePatternType: PATTERNS.indexOf(patternType),
    principal,
    host,
    operation: OPERATIONS.indexOf(operation),
    permissionType: PERMISSIONS.indexOf(permission),
  }
}

function encodeFilter(filter: AclFilter) {
  return {
    resourceTypeFilter: RESOURCES.indexOf(filter.resourceType ?? 'any'),
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: PATTERNS.indexOf(filter.patternType ?? 'any'),
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: OPERATIONS.indexOf(filter.operation ?? 'any'),
    permissionType: PERMISSIONS.indexOf(filter.permission ?? 'any'),
  }
}

interface AclCodes {
  readonly resourceType: number
  readonly resourceName: string
  readonly patternType: number
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

function toAcl(acl: AclCodes): Acl {
  const { resourceName, principal, host } = acl
  return {
    resourceType: (RESOURCES[acl.resourceType] ?? 'unknown') as Acl['resourceType'],
    resourceName,
    patternType: (PATTERNS[acl.patternType] ?? 'unknown') as Acl['patternType'],
    principal,
    host,
    operation: (OPERATIONS[acl.operation] ?? 'unknown') as Acl['operation'],
    permission: (PERMISSIONS[acl.permissionType] ?? 'unknown') as Acl['permission'],
  }
}

const fields = {
  resourceType: oneOf(...RESOURCES.slice(2)),
  resourceName: text,
  patternType: oneOf('literal', 'prefixed'),
  principal: text,
  host: text,
  operation: oneOf(...OPERATIONS.slice(2)),
  permission: oneOf('deny', 'allow'),
}
const acl = objectOf<NewAcl>(
  "an ACL, as in { resourceType: 'topic', resourceName, principal, operation }",
  {
    ...fields,
    patternType: optional(fields.patternType),
    host: optional(text),
    permission: optional(fields.permission),
  },
  notIgnored(/permission|deny|pattern|host/i, 'permission, patternType and host'),
)
const filterFields = {
  resourceType: optional(oneOf(...RESOURCES.slice(1))),
  resourceName: optional(text),
  patternType: optional(oneOf(...PATTERNS.slice(1))),
  principal: optional(text),
  host: optional(text),
  operation: optional(fields.operation),
  permission: optional(fields.permission),
}
const filter = objectOf<AclFilter>('a filter', filterFields)
const strictFilter = objectOf<AclFilter>('a filter', filterFields, notIgnored(/./, Object.keys(fields).join(', ')))
/**
 * Validates a deletion filter. An empty one is rejected, because it would delete all ACLs, which is rarely intended.
 */
const narrowFilter: argument.Validator = {
  ...filter,
  expected: "a filter with at least one value; { resourceType: 'any' } selects all ACLs",
  fits: (value) => filter.fits(value) && Object.values(value as object).some((field) => field !== undefined),
  // Reject unknown properties, because ignoring a misspelled field would delete more ACLs than intended. If the filter
  // already has every field, extra properties are harmless and are allowed.
  parts: (value, at) => (Object.keys(fields).every((name) => name in value) ? filter : strictFilter).parts?.(value, at),
}

const ACLS = {
  list: namedArguments({ filter, options: limits }),
  create: namedArguments({ acls: listOf(acl, 'a list of ACLs'), options: limits }),
  delete: namedArguments({ filters: listOf(narrowFilter, 'a list of filters'), options: limits }),
}
