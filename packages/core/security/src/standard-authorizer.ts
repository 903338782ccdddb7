import { authorizingTopic, BUDGETS, sameAddress } from '@millrace/base'
import { AUTHORIZER_CLASSES, type Properties } from '@millrace/settings'
import type { Acls } from './acl-table.ts'
import { type Acl, WILDCARD_PRINCIPAL, Operation, ResourceType, WILDCARD } from './acls.ts'
import type { Caller } from './principal.ts'

/** Authorizes the operations of a caller. Without an authorizer everything is allowed. */
export interface Authorizer {
  isAllowed(caller: Caller, operation: Operation, type: ResourceType, name: string): boolean
  /** Whether the operation is allowed on at least one possible resource of this type. */
  isAllowedOnAny(caller: Caller, operation: Operation, type: ResourceType): boolean
  /** The allowed operations on a resource as bits: `1 << operation`. */
  allowedOperations(caller: Caller, type: ResourceType, name: string): number
}

/**
 * Creates the authorizer named by `authorizer.class.name`, or returns null if that is unset. Throws for an unknown
 * class, rather than leave the node unprotected.
 */
export function createAuthorizer(properties: Properties, acls: Acls): Authorizer | null {
  const name = properties.get('authorizer.class.name')?.trim() ?? ''
  if (name === '') return null
  if (!AUTHORIZER_CLASSES.includes(name)) throw new Error(`authorizer.class.name: unknown class ${name}`)
  return new StandardAuthorizer(acls, {
    superUsers: (properties.get('super.users') ?? '').split(';').map((user) => user.trim()),
    allowWithoutAcls: properties.get('allow.everyone.if.no.acl.found')?.trim().toLowerCase() === 'true',
  })
}

/**
 * Whether ACLs are stored that a node with these settings would ignore by mistake. Such a node must not serve clients.
 * An empty `authorizer.class.name` turns authorization off on purpose.
 */
export function lacksAuthorizer(properties: Properties, acls: Pick<Acls, 'size'>): boolean {
  return acls.size > 0 && !properties.has('authorizer.class.name')
}

export interface StandardAuthorizerOptions {
  /** Principals such as `User:admin` that are authorized for all operations. */
  readonly superUsers: readonly string[]
  /** Whether everything is allowed on a resource to which no ACL applies. */
  readonly allowWithoutAcls: boolean
}

const EVERYTHING = 0xffff
/**
 * Allowing an operation in `DESCRIBES` also allows Describe, and allowing one in `DESCRIBES_CONFIGS` also allows
 * DescribeConfigs. Deny rules imply nothing: denying Read, for example, does not deny Describe.
 */
const DESCRIBES = bits(Operation.READ, Operation.WRITE, Operation.DELETE, Operation.ALTER)
const DESCRIBES_CONFIGS = bits(Operation.ALTER_CONFIGS)
/**
 * The maximum length of a resource name whose decisions are cached. Every valid topic name fits. The limit is needed
 * because clients can send names of up to 32 KB.
 */
const MAX_NAME = 249
/** The cache size limit per caller. A decision about a topic takes about 200 bytes. */
const MAX_CALLER_BYTES = 4 * 1024 * 1024
/** The memory overhead of each cached decision (excluding its name) and of each caller. */
const DECISION_BYTES = 100
const CALLER_BYTES = 1000

function bits(...operations: readonly Operation[]): number {
  return operations.reduce((all, operation) => all | (1 << operation), 0)
}

/** The cached decisions for a principal and host since the ACLs last changed. */
class Decisions {
  readonly isSuperUser: boolean
  /** The ACL version; NaN if these decisions were evicted. */
  version: number
  bytes = CALLER_BYTES
  /** The allowed operations, by resource type and then by resource name. */
  byType: Map<string, number>[] = []
  /** The cached results of `isAllowedOnAny`, by operation and resource type. */
  readonly onAny = new Map<number, boolean>()

  constructor(isSuperUser: boolean, version: number) {
    this.isSuperUser = isSuperUser
    this.version = version
  }
}

/**
 * Authorizes by ACLs, like Kafka's authorizer of the same name: deny takes precedence over allow, and the default is to
 * deny.
 *
 * Decisions are cached until an ACL changes. Connections with the same principal and address share their cached
 * decisions. When the cache takes too much memory, its oldest entries are evicted.
 */
export class StandardAuthorizer implements Authorizer {
  private readonly acls: Acls
  private readonly superUsers: ReadonlySet<string>
  private readonly withoutAcls: number
  /** Each connection's cached decisions, so that requests need not build a string key to find them. */
  private readonly callers = new WeakMap<Caller, Decisions>()
  /** The cached decisions by principal and address, oldest first. */
  private readonly shared = new Map<string, Decisions>()
  /** The estimated size of the cache. */
  private bytes = 0
  /** The ACL version of the cached decisions. */
  private version = Number.NaN

  constructor(acls: Acls, { superUsers, allowWithoutAcls }: StandardAuthorizerOptions) {
    this.acls = acls
    this.superUsers = new Set(superUsers)
    this.withoutAcls = allowWithoutAcls ? EVERYTHING : 0
  }

  /** The estimated size of the cache. */
  get keptBytes(): number {
    return this.bytes
  }

  isAllowed(caller: Caller, operation: Operation, type: ResourceType, name: string): boolean {
    return (this.allowedOperations(caller, type, name) & (1 << operation)) !== 0
  }

  allowedOperations(caller: Caller, type: ResourceType, name: string): number {
    const decisions = this.cachedDecisions(caller)
    if (decisions.isSuperUser) return EVERYTHING
    if (name.length > MAX_NAME) return this.decide(caller, type, name)
    const kept = decisions.byType[type]?.get(name)
    if (kept !== undefined) return kept
    const allowed = this.decide(caller, type, name)
    this.cache(decisions, type, name, allowed)
    return allowed
  }

  isAllowedOnAny(caller: Caller, operation: Operation, type: ResourceType): boolean {
    const decisions = this.cachedDecisions(caller)
    if (decisions.isSuperUser) return true
    const key = type * 100 + operation
    const kept = decisions.onAny.get(key)
    if (kept !== undefined) return kept
    // First check whether the caller may access resources that have no ACL of their own. As in Kafka, the arbitrary
    // name "hardcode" stands in for such a resource.
    const allowed =
      this.isAllowed(caller, operation, type, 'hardcode') || this.hasAllowedPattern(caller, operation, type)
    decisions.onAny.set(key, allowed)
    return allowed
  }

  private cachedDecisions(caller: Caller): Decisions {
    const known = this.callers.get(caller)
    if (known !== undefined && known.version === this.acls.version) return known
    const principal = callerPrincipal(caller)
    const key = `${caller.host} ${principal}`
    if (this.version !== this.acls.version) this.dropAll()
    let decisions = this.shared.get(key)
    if (decisions === undefined) {
      decisions = new Decisions(known?.isSuperUser ?? this.superUsers.has(principal), this.acls.version)
      this.shared.set(key, decisions)
      this.bytes += decisions.bytes
      this.evict(decisions)
    }
    this.callers.set(caller, decisions)
    return decisions
  }

  // oxlint-disable-next-line max-params -- an options object would be one more allocation per decision.
  private cache(decisions: Decisions, type: ResourceType, name: string, allowed: number): void {
    const bytes = DECISION_BYTES + name.length
    if (decisions.bytes + bytes > MAX_CALLER_BYTES) {
      decisions.byType = []
      this.bytes -= decisions.bytes - CALLER_BYTES
      decisions.bytes = CALLER_BYTES
    }
    ;(decisions.byType[type] ??= new Map()).set(name, allowed)
    decisions.bytes += bytes
    this.bytes += bytes
    this.evict(decisions)
  }

  /** Evicts the oldest decisions of other callers. */
  private evict(decisions: Decisions): void {
    if (this.bytes <= BUDGETS.decisionBytes) return
    for (const [key, one] of this.shared) {
      if (this.bytes <= BUDGETS.decisionBytes) return
      if (one !== decisions) this.drop(key, one)
    }
  }

  private dropAll(): void {
    for (const [key, decisions] of this.shared) this.drop(key, decisions)
    this.version = this.acls.version
  }

  /** Evicts a caller's decisions. They are cleared explicitly, because connections may still reference the object. */
  private drop(key: string, decisions: Decisions): void {
    this.shared.delete(key)
    this.bytes -= decisions.bytes
    decisions.version = Number.NaN
    decisions.byType = []
    decisions.onAny.clear()
  }

  private decide(caller: Caller, type: ResourceType, name: string): number {
    // For a schedule topic, use only the ACLs of its target topic. The scheduler delivers records to the target with
    // the node's privileges, so access to the schedule topic amounts to access to the target.
    const acls = this.acls.matching(type, type === ResourceType.TOPIC ? authorizingTopic(name) : name)
    if (acls.length === 0) return this.withoutAcls
    let allowed = 0
    let denied = 0
    const principal = callerPrincipal(caller)
    for (const acl of acls) {
      if (!appliesTo(acl, principal, caller.host)) continue
      const operations = acl.operation === Operation.ALL ? EVERYTHING : 1 << acl.operation
      if (acl.permission === 'deny') denied |= operations
      else allowed |= operations
    }
    if ((allowed & DESCRIBES) !== 0) allowed |= 1 << Operation.DESCRIBE
    if ((allowed & DESCRIBES_CONFIGS) !== 0) allowed |= 1 << Operation.DESCRIBE_CONFIGS
    return allowed & ~denied
  }

  /** Whether some ACL allows the operation on a pattern that is not entirely covered by a deny ACL. */
  private hasAllowedPattern(caller: Caller, operation: Operation, type: ResourceType): boolean {
    const allowed: Acl[] = []
    const denied = { literal: new Set<string>(), prefixed: new Set<string>() }
    const principal = callerPrincipal(caller)
    for (const acl of this.acls.ofType(type)) {
      if (!appliesTo(acl, principal, caller.host) || (acl.operation !== operation && acl.operation !== Operation.ALL))
        continue
      if (acl.permission === 'allow') allowed.push(acl)
      else denied[acl.pattern].add(acl.resourceName)
    }
    if (denied.literal.has(WILDCARD)) return false
    return allowed.some(({ pattern, resourceName: name }) => {
      if (pattern === 'literal' && name === WILDCARD) return true
      if (pattern === 'literal' && denied.literal.has(name)) return false
      return ![...denied.prefixed].some((prefix) => name.startsWith(prefix))
    })
  }
}

function callerPrincipal({ principal }: Caller): string {
  return `${principal.type}:${principal.name}`
}

function appliesTo(acl: Acl, principal: string, host: string): boolean {
  return (
    (acl.principal === WILDCARD_PRINCIPAL || acl.principal === principal) &&
    (acl.host === WILDCARD || sameAddress(acl.host, host))
  )
}
