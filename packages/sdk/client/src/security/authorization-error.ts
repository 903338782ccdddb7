import { authorizingTopic, ErrorCode, optionText } from '@millrace/base'
import { BatchError, KafkaError } from '../errors.ts'
import { CertificateError } from './certificate-error.ts'

/** An operation on a resource that no ACL allows. It can be spread into a `NewAcl`. */
export interface MissingPermission {
  readonly resourceType: 'topic' | 'group' | 'cluster' | 'transactional-id'
  /** The resource's name, which is `kafka-cluster` for the cluster. */
  readonly resourceName: string
  readonly operation:
    | 'read'
    | 'write'
    | 'create'
    | 'delete'
    | 'alter'
    | 'describe'
    | 'describe-configs'
    | 'alter-configs'
    | 'idempotent-write'
}

/** What a broker has denied, and to whom. */
export interface Denial extends Omit<MissingPermission, 'resourceName'> {
  readonly principal: string | null
  /** The names of the denied resources. Empty if the broker does not reveal them. */
  readonly resourceNames: readonly string[]
}

/** The error code with which brokers deny access to each type of resource. */
export const DENIAL_CODES = {
  topic: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  group: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  cluster: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  'transactional-id': ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
} as const

/** The maximum number of resources listed in an error message. */
const MAX_NAMED = 5
/** The depth limit for following an error's causes, which can form a cycle. */
const MAX_DEPTH = 16
const FIX =
  'Ask an administrator to run the command in the message. If the ACL exists, look for one that denies the operation (millrace acl list), and check that the brokers map these credentials to this principal.'

/**
 * Thrown when the principal lacks an ACL. The message includes the command that grants it. `name` is `KafkaError`, and
 * `code` is one of the `*_AUTHORIZATION_FAILED` codes.
 */
export class AuthorizationError extends KafkaError {
  override readonly fix: string = FIX
  /**
   * The principal, such as `User:billing`. Null if the client's credentials do not reveal it, as with an opaque token.
   */
  readonly principal: string | null
  /** The missing permissions. Empty if the broker does not reveal the resource. */
  readonly missing: readonly MissingPermission[]
  readonly #what: string
  readonly #denial: Denial

  constructor(what: string, given: Denial) {
    const denial = withTargets(given)
    const { principal, resourceType, resourceNames, operation } = denial
    super(DENIAL_CODES[resourceType], what, explanation(denial))
    this.principal = principal
    this.missing = resourceNames.map((resourceName) => ({ resourceType, resourceName, operation }))
    this.#what = what
    this.#denial = denial
  }

  /** Returns a copy of this error with details that only the caller knows. `what` starts the message. */
  with({ what = this.#what, ...details }: Partial<Denial> & { readonly what?: string }): AuthorizationError {
    return new AuthorizationError(what, { ...this.#denial, ...details })
  }

  /**
   * If `describe` was denied, returns an error that asks for `operation` instead. For example, a producer that may not
   * look up a topic really needs `write`. One ACL is enough, because `read`, `write`, `delete` and `alter` all imply
   * `describe`.
   */
  needing(operation: MissingPermission['operation']): AuthorizationError {
    return this.#denial.operation === 'describe' ? this.with({ operation }) : this
  }
}

/**
 * Adds the target topic of each denied schedule topic to `resourceNames`. The target receives the scheduled records
 * when they are due. Millrace checks only the target's ACLs, while Apache Kafka needs ACLs on both topics.
 */
function withTargets(denial: Denial): Denial {
  if (denial.resourceType !== 'topic') return denial
  const names = denial.resourceNames.flatMap((name) => [authorizingTopic(name), name])
  return { ...denial, resourceNames: [...new Set(names)] }
}

/** Applies `AuthorizationError.needing`, and returns other errors as they are. */
export function needing<E>(operation: MissingPermission['operation'], error: E): E | AuthorizationError {
  return error instanceof AuthorizationError ? error.needing(operation) : error
}

/** Returns a `catch` handler that applies `needing` to the error and rethrows it. */
export function rethrowNeeding(operation: MissingPermission['operation']): (error: unknown) => never {
  return (error) => {
    throw needing(operation, error)
  }
}

/**
 * Whether the error is, or was caused by, an `AuthorizationError` or a 401 or 403 of the schema registry. Also looks at
 * each item of a `BatchError`.
 */
export function isAuthorizationError(error: unknown): boolean {
  return findAuthorizationError(error) !== null
}

/** Returns the underlying error that `isAuthorizationError` detects, or null. Its message names the missing ACL. */
export function findAuthorizationError(error: unknown): Error | null {
  return findCause(error, isDenial)
}

/** Whether an error was caused by the application's permissions or credentials, rather than by the current record. */
export function isAccessError(error: unknown): boolean {
  const isRejectedLogin = (cause: Error): boolean =>
    cause instanceof CertificateError ||
    (cause instanceof KafkaError && cause.code === ErrorCode.SASL_AUTHENTICATION_FAILED)
  return findCause(error, (cause) => isDenial(cause) || isRejectedLogin(cause) || hasNoCredentials(cause)) !== null
}

/** Whether a password or token callback has failed permanently. */
function hasNoCredentials(error: Error): boolean {
  return (error as { readonly credentialsFailed?: unknown }).credentialsFailed === true
}

/** Whether an error denies access. Errors of other packages, such as `RegistryError`, set `accessDenied`. */
function isDenial(error: Error): boolean {
  if (error instanceof KafkaError) return Object.values<number>(DENIAL_CODES).includes(error.code)
  return (error as { readonly accessDenied?: unknown }).accessDenied === true
}

/** Returns the first match among an error and its causes. */
export function findCause(error: unknown, matches: (error: Error) => boolean): Error | null {
  let level = new Set([error])
  for (let depth = 0; depth < MAX_DEPTH && level.size > 0; depth++) {
    const errors = [...level].filter((cause) => cause instanceof Error)
    const found = errors.find(matches)
    if (found !== undefined) return found
    level = new Set(errors.flatMap(causes))
  }
  return null
}

/** Returns the direct causes of an error. An error of the KafkaJS replacement has its original as `nativeError`. */
export function causes(error: Error): readonly unknown[] {
  if ('nativeError' in error) return [error.nativeError]
  if (error instanceof BatchError) return error.outcomes
  return error instanceof AggregateError ? [...(error.errors as unknown[]), error.cause] : [error.cause]
}

function explanation({ principal, resourceType, resourceNames, operation }: Denial): string {
  const noun = resourceType.replace('-', ' ')
  const named = resourceNames.slice(0, MAX_NAMED)
  const others = resourceNames.length > named.length ? ` and ${resourceNames.length - named.length} more` : ''
  const resources =
    resourceType === 'cluster'
      ? 'the cluster'
      : named.length === 0
        ? `a ${noun} that the broker does not name`
        : `the ${noun}${named.length > 1 ? 's' : ''} ${named.join(', ')}${others}`
  const verb = operation.endsWith('-configs') ? operation.replace('-', ' the ') + ' of' : operation
  const commands = (named.length === 0 ? ['NAME'] : named).map((resourceName) =>
    grantCommand(principal, { resourceType, resourceName, operation }),
  )
  return `${principal ?? 'this user'} is not authorized to ${verb} ${resources}. Grant it with: ${commands.join(' && ')}`
}

/**
 * The `millrace acl add` command that grants a permission, quoted for a POSIX shell. An unknown principal is written as
 * `USER`.
 */
export function grantCommand(principal: string | null, permission: MissingPermission): string {
  const { resourceType, resourceName, operation } = permission
  // Strip `User:`, unless the rest looks like `Type:name`, which the command would read as a complete principal.
  const user = principal?.replace(/^User:(?![A-Za-z]+:.)/, '') ?? 'USER'
  const resource = resourceType === 'cluster' ? '--cluster' : optionText(resourceType, resourceName)
  return `millrace acl add ${optionText('user', user)} ${resource} --allow ${operation}`
}
