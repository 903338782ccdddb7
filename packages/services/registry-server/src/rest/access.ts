import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { MissingPermission } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'
import {
  type Acl,
  type Acls,
  type Authorizer,
  type Caller,
  createAuthorizer,
  Operation,
  ResourceType,
} from '@millrace/security'
import type { Draft } from '../subjects/draft.ts'
import { parseSubject, subjectOfReference } from '../subjects/names.ts'
import { RestError } from '../subjects/rest-error.ts'
import { withoutAlias } from '../subjects/settings.ts'
import type { RegistryState } from '../subjects/state.ts'
import type { StoredSchema, Version } from '../subjects/stored-schema.ts'

/** Who sent a request, according to the connection and the headers. */
export interface RequestSource {
  readonly host: string
  readonly certificateSubject: string | undefined
  readonly headers: IncomingHttpHeaders
}

export interface RegistryUser {
  readonly name: string
  /**
   * Whether the ACLs allow the operation. A subject is authorized as if it were a topic, using the subject's name
   * without the context prefix. Implementations must use {@link aclsForSubjects}, so that ACLs on `orders` also cover
   * `orders-value`.
   */
  may(operation: Operation, type: ResourceType, name: string): boolean
}

/** Authenticates and authorizes the users of a registry. */
export interface RegistryAccess {
  /** Throws a {@link RestError} with the status 401, 403 or 429 if these credentials are not accepted. */
  authenticate(source: RequestSource): Promise<RegistryUser>
}

/** Returns a subject's topic, such as `orders` for `orders-key` or `orders-value`. */
function topicOf(name: string): string {
  return name.replace(/-(?:key|value)$/, '')
}

/**
 * Adapts ACLs to subjects: `orders-value` is covered by topic ACLs on both `orders` and `orders-value`. An ACL on
 * `orders-value` lets a client register schemas without write access to the topic. A deny on `orders` also applies to
 * its subjects.
 */
export function aclsForSubjects(acls: Acls): Acls {
  return {
    get size() {
      return acls.size
    },
    get version() {
      return acls.version
    },
    has: (acl) => acls.has(acl),
    ofType: (type) => acls.ofType(type),
    [Symbol.iterator]: () => acls[Symbol.iterator](),
    matching: (type, name): readonly Acl[] => {
      const topic = type === ResourceType.TOPIC ? topicOf(name) : name
      const own = acls.matching(type, name)
      return topic === name ? own : [...own, ...acls.matching(type, topic)]
    },
  }
}

/** Creates an authorizer for subjects from a node's properties and ACLs. Returns null if the node has no authorizer. */
export function subjectAuthorizer(properties: Parameters<typeof createAuthorizer>[0], acls: Acls): Authorizer | null {
  return createAuthorizer(properties, aclsForSubjects(acls))
}

/**
 * Creates a user whose requests are checked by `authorizer`. The authorizer must use ACLs wrapped with
 * {@link aclsForSubjects}. A null authorizer allows everything.
 */
export function registryUser(caller: Caller, authorizer: Authorizer | null): RegistryUser {
  return {
    name: caller.principal.name,
    may: (operation, type, name) => authorizer?.isAllowed(caller, operation, type, name) ?? true,
  }
}

/** Whether the user has this permission on a subject. The caller must resolve aliases first. */
export function hasPermission(user: RegistryUser, permission: Permission, subject: string): boolean {
  return user.may(Operation[permission], ResourceType.TOPIC, parseSubject(subject).name)
}

const DECORATOR = 'permissions'
/** The user of every request when authentication is disabled. */
const ANYBODY: RegistryUser = { name: 'ANONYMOUS', may: () => true }

/** Authenticates each request before its body is read. Health probes are exempt. */
export function addAccess(server: FastifyInstance, state: RegistryState, access: RegistryAccess | null): void {
  server.decorateRequest(DECORATOR)
  server.addHook('onRequest', async (request) => {
    const user = access === null || isProbe(request) ? ANYBODY : await access.authenticate(requestSource(request))
    request.setDecorator(DECORATOR, new Permissions(user, state))
  })
}

export function permissionsOf(request: FastifyRequest): Permissions {
  return request.getDecorator<Permissions>(DECORATOR)
}

function isProbe({ routeOptions }: FastifyRequest): boolean {
  return routeOptions.url === '/readyz'
}

/**
 * Collects a request's credentials. When a node hosts the registry, the socket carries the client certificate's
 * subject.
 */
function requestSource({ headers, raw: { socket } }: FastifyRequest): RequestSource {
  const { certificateSubject } = socket as { readonly certificateSubject?: string }
  return { host: socket.remoteAddress ?? '', certificateSubject, headers }
}

type SubjectVersion = Pick<Version, 'subject' | 'version'>
type Permission = 'DESCRIBE' | 'WRITE' | 'DELETE' | 'DESCRIBE_CONFIGS' | 'ALTER_CONFIGS'

/**
 * The permissions of a request's user. Check them at the moment the request takes effect, because aliases and
 * references can change while it waits.
 */
export class Permissions {
  private readonly user: RegistryUser
  private readonly state: RegistryState

  constructor(user: RegistryUser, state: RegistryState) {
    this.user = user
    this.state = state
  }

  /** Throws if the user is not authorized for this operation on the subject. */
  check(permission: Permission, subject: string): void {
    if (!this.has(permission, subject)) throw this.refusal(permission, subject)
  }

  /** Resolves an alias, checks the permission on the resulting subject, and returns that subject. */
  resolveAndCheck(permission: Permission, requested: string): string {
    const subject = withoutAlias(this.state, requested)
    if (!this.has(permission, subject)) throw this.refusal(permission, subject, requested)
    return subject
  }

  /** Requires AlterConfigs on the cluster, for operations that affect a whole context or registry. */
  checkCluster(): void {
    if (!this.user.may(Operation.ALTER_CONFIGS, ResourceType.CLUSTER, 'kafka-cluster'))
      throw this.forbidden('alter the configs of the cluster, which this request requires', {
        resourceType: 'cluster',
        resourceName: 'kafka-cluster',
        operation: 'alter-configs',
      })
  }

  checkSettings(permission: 'DESCRIBE_CONFIGS' | 'ALTER_CONFIGS', subject: string): void {
    if (parseSubject(subject).name !== '') this.check(permission, subject)
    else if (permission === 'ALTER_CONFIGS') this.checkCluster()
  }

  /** Whether the subject may appear in a listing. */
  readonly sees = (subject: string): boolean => this.has('DESCRIBE', subject)

  /**
   * Whether the user may read this version. The user needs access to the version's subject, or to a schema that
   * references the version.
   *
   * Version numbers can be reused. A reference from a deleted schema grants no access if it predates the reuse, because
   * it pointed to a different schema.
   */
  readonly reads = (requested: SubjectVersion): boolean => {
    const { schemas } = this.state
    // A work list, which grows while the loop iterates over it.
    const open = new Set<SubjectVersion>([requested])
    for (const { subject, version } of open) {
      if (this.sees(subject)) return true
      const own = schemas.version(subject, version)
      const isMeant = own === null ? schemas.referenced(subject, version) !== null : own.isMeant === true
      const written = isMeant ? -1 : (own?.offset ?? Infinity)
      for (const referrer of schemas.referrersOf(subject, version))
        if (!referrer.deleted || referrer.offset > written) open.add(referrer)
    }
    return false
  }

  /**
   * Throws unless the user may read this version. `requested` is the name in the request, which may be an alias of
   * `subject`.
   */
  checkReading(subject: string, version: number | 'latest', requested = subject): void {
    if (version === 'latest' ? !this.sees(subject) : !this.reads({ subject, version }))
      throw this.refusal('DESCRIBE', subject, requested)
  }

  /**
   * Checks that the user may read every schema that the new schema references. Otherwise the user could gain access to
   * a schema just by referencing it.
   */
  checkReferences({ given: { references }, context }: Draft): void {
    for (const { subject, version } of references)
      this.checkReading(subjectOfReference(subject, context), version === -1 ? 'latest' : version)
  }

  /**
   * Returns the schemas that the user may read, or throws if there are none. Access to any one subject that uses a
   * schema is enough. The subject in the request (`requested`) is checked first for speed, because thousands of
   * subjects can share a key schema.
   */
  filterReadable<T extends StoredSchema>(schemas: readonly T[], requested = ''): readonly [T, ...T[]] {
    const index = this.state.schemas
    const isReadable = (schema: T): boolean =>
      index.versionsOf(requested).some((version) => version.schema === schema && this.reads(version)) ||
      index.usesOf(schema).some(this.reads)
    const [first, ...others] = schemas.filter(isReadable)
    if (first !== undefined) return [first, ...others]
    if (parseSubject(requested).name !== '' && !this.sees(requested)) throw this.refusal('DESCRIBE', requested)
    // Do not name the schema's subjects, because the user is not allowed to learn that they exist.
    const { id } = schemas[0] ?? { id: 'ID' }
    throw this.forbidden(
      `describe the topic of any subject that has the schema ${id} (an administrator finds its subject with "millrace schema show --id ${id}")`,
      { resourceType: 'topic', resourceName: 'TOPIC', operation: 'describe' },
    )
  }

  private has(permission: Permission, subject: string): boolean {
    return hasPermission(this.user, permission, subject)
  }

  /**
   * Builds an authorization error that does not reveal whether the subject exists. If the request used an alias, the
   * error names the alias's target only if the user has `permission` on the alias itself.
   */
  private refusal(permission: Permission, resolved: string, requested = resolved): RestError {
    const subject = this.has(permission, requested) ? resolved : requested
    const topic = topicOf(parseSubject(subject).name)
    const [operation, verb] = OPERATIONS[permission]
    return this.forbidden(`${verb} the topic ${topic}, which this request to the subject ${subject} requires`, {
      resourceType: 'topic',
      resourceName: topic,
      operation,
    })
  }

  private forbidden(action: string, missing: MissingPermission): RestError {
    const principal = `User:${this.user.name}`
    const message = `${principal} is not authorized to ${action}. Grant it with: ${grantCommand(principal, missing)}`
    return new RestError(40301, 403, message)
  }
}

const OPERATIONS: Readonly<Record<Permission, readonly [operation: MissingPermission['operation'], verb: string]>> = {
  DESCRIBE: ['describe', 'describe'],
  WRITE: ['write', 'write to'],
  DELETE: ['delete', 'delete'],
  DESCRIBE_CONFIGS: ['describe-configs', 'describe the configs of'],
  ALTER_CONFIGS: ['alter-configs', 'alter the configs of'],
}
