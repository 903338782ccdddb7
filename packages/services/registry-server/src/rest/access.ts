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
   * Whether the cluster's ACLs allow it. The resource is the cluster, or a topic with the name of a subject without its context, such as `orders-value`.
   * Decide by {@link aclsForSubjects}, because the ACLs of the topic `orders` apply to this one, too.
   */
  may(operation: Operation, type: ResourceType, name: string): boolean
}

/** Authenticates and authorizes the users of a registry. */
export interface RegistryAccess {
  /** Throws a {@link RestError} with the status 401, 403 or 429 if these credentials are not accepted. */
  authenticate(source: RequestSource): Promise<RegistryUser>
}

/** The subjects `orders-key` and `orders-value` belong to the topic `orders`. */
function topicOf(name: string): string {
  return name.replace(/-(?:key|value)$/, '')
}

/**
 * The ACLs that apply to subjects: those of the subject's topic together with those of a topic that has the subject's own name. So an ACL for
 * `orders-value` can let a client register schemas that may not write to `orders`, and what is denied for `orders` is denied for its subjects.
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

/** The authorizer of a node with these properties and ACLs, for subjects; null if the node has none. */
export function subjectAuthorizer(properties: Parameters<typeof createAuthorizer>[0], acls: Acls): Authorizer | null {
  return createAuthorizer(properties, aclsForSubjects(acls))
}

/** A user whom an authorizer over {@link aclsForSubjects} authorizes. Without an authorizer the user may do everything. */
export function registryUser(caller: Caller, authorizer: Authorizer | null): RegistryUser {
  return {
    name: caller.principal.name,
    may: (operation, type, name) => authorizer?.isAllowed(caller, operation, type, name) ?? true,
  }
}

/** Whether the user has this permission on a subject. An alias must have been resolved. */
export function hasPermission(user: RegistryUser, permission: Permission, subject: string): boolean {
  return user.may(Operation[permission], ResourceType.TOPIC, parseSubject(subject).name)
}

const DECORATOR = 'permissions'
/** No authentication and no ACLs. */
const ANYBODY: RegistryUser = { name: 'ANONYMOUS', may: () => true }

/** Authenticates each request, before its body is read. Probes have no credentials. */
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

/** Sockets of a node know the certificate of the client. */
function requestSource({ headers, raw: { socket } }: FastifyRequest): RequestSource {
  const { certificateSubject } = socket as { readonly certificateSubject?: string }
  return { host: socket.remoteAddress ?? '', certificateSubject, headers }
}

type SubjectVersion = Pick<Version, 'subject' | 'version'>
type Permission = 'DESCRIBE' | 'WRITE' | 'DELETE' | 'DESCRIBE_CONFIGS' | 'ALTER_CONFIGS'

/** The permissions of a request's user. Check them where the request is decided, because the relevant aliases and references can change until then. */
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

  /** The subject that a request resolves to. If the request names an alias, the permission on this subject applies. */
  resolveAndCheck(permission: Permission, requested: string): string {
    const subject = withoutAlias(this.state, requested)
    if (!this.has(permission, subject)) throw this.refusal(permission, subject, requested)
    return subject
  }

  /** For operations that affect all subjects, or those of a context. */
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
   * Whether the user may read this version: also if a schema that the user may read references it, because no client could use that one otherwise. A deleted
   * schema may refer to an older version of this name and number.
   */
  readonly reads = (requested: SubjectVersion): boolean => {
    const { schemas } = this.state
    // Grows during the iteration.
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

  /** `requested` is the name in the request, which may be an alias of `subject`. */
  checkReading(subject: string, version: number | 'latest', requested = subject): void {
    if (version === 'latest' ? !this.sees(subject) : !this.reads({ subject, version }))
      throw this.refusal('DESCRIBE', subject, requested)
  }

  /** A schema discloses what it references. */
  checkReferences({ given: { references }, context }: Draft): void {
    for (const { subject, version } of references)
      this.checkReading(subjectOfReference(subject, context), version === -1 ? 'latest' : version)
  }

  /**
   * The schemas that the user may read in some subject. Throws if there is none. The subject that the client asked for comes first, because thousands
   * can have the same schema for their keys.
   */
  filterReadable<T extends StoredSchema>(schemas: readonly T[], requested = ''): readonly [T, ...T[]] {
    const index = this.state.schemas
    const isReadable = (schema: T): boolean =>
      index.versionsOf(requested).some((version) => version.schema === schema && this.reads(version)) ||
      index.usesOf(schema).some(this.reads)
    const [first, ...others] = schemas.filter(isReadable)
    if (first !== undefined) return [first, ...others]
    if (parseSubject(requested).name !== '' && !this.sees(requested)) throw this.refusal('DESCRIBE', requested)
    // The subjects of the schema are not named, because the user may not know that they exist.
    const { id } = schemas[0] ?? { id: 'ID' }
    throw this.forbidden(
      `describe the topic of any subject that has the schema ${id} (an administrator finds its subject with "millrace schema show --id ${id}")`,
      { resourceType: 'topic', resourceName: 'TOPIC', operation: 'describe' },
    )
  }

  private has(permission: Permission, subject: string): boolean {
    return hasPermission(this.user, permission, subject)
  }

  /** The same whether or not the subject exists. Only a user with the permission on an alias learns which subject is behind it. */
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
