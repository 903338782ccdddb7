import { ErrorCode } from '@millrace/base'
import { Operation } from '@millrace/security'
import type { TopicError } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import type { Permissions } from './permissions.ts'

/** A request that must be authorized. */
export interface Call<Request> {
  readonly request: Request
  readonly version: number
  readonly permissions: Permissions
  readonly deps: HandlerDeps
}

/** What remains of a request after authorization. */
export type AuthorizationResult<Request, Response> =
  /** Everything is allowed. */
  | null
  /** Nothing is allowed. */
  | { readonly response: Response }
  | {
      /** The allowed part of the request. */
      readonly request?: Request
      /**
       * Adjusts the handler's response: adds errors for the denied items, and removes data that the principal may not
       * see.
       */
      readonly complete?: (response: Response) => Response
      /** A per-topic check for handlers that resolve topics themselves, from topic ids or a fetch session. */
      readonly topicError?: TopicError
    }

/** Authorizes a request. Every API has an access rule, which is called only if the node has an authorizer. */
export type AccessRule<Request, Response> = (call: Call<Request>) => AuthorizationResult<Request, Response>

/** The access rule for APIs that also work before a client has authenticated. */
export const allowAll = (): null => null

/** An error code and message, in the shape that many responses use. */
export interface Failure {
  readonly errorCode: ErrorCode
  readonly errorMessage: string
}

export const TOPIC_DENIED: Failure = {
  errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  errorMessage: 'Topic authorization failed.',
}
export const GROUP_DENIED: Failure = {
  errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  errorMessage: 'Group authorization failed.',
}
export const CLUSTER_DENIED: Failure = {
  errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  errorMessage: 'Cluster authorization failed.',
}
export const TRANSACTIONAL_ID_DENIED: Failure = {
  errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  errorMessage: 'Transactional Id authorization failed.',
}

export const NO_AUTHORIZER: Failure = {
  errorCode: ErrorCode.SECURITY_DISABLED,
  errorMessage: 'this cluster has no authorizer: set authorizer.class.name on all nodes to use ACLs',
}

/** Creates an access rule that requires `operation` on the cluster. */
export function onCluster<Request, Response>(
  operation: Operation,
  failed: (request: Request, error: Failure, version: number) => Response,
): AccessRule<Request, Response> {
  return ({ request, version, permissions }) =>
    permissions.mayCluster(operation) ? null : { response: failed(request, CLUSTER_DENIED, version) }
}

/** Creates an access rule that requires `operation` on the request's group. */
export function onGroup<Request extends { readonly groupId: string }, Response>(
  operation: Operation,
  failed: (error: ErrorCode, request: Request, version: number) => Response,
): AccessRule<Request, Response> {
  return ({ request, version, permissions }) =>
    permissions.mayGroup(operation, request.groupId)
      ? null
      : { response: failed(ErrorCode.GROUP_AUTHORIZATION_FAILED, request, version) }
}

/** The error for each topic that the principal may not read. */
export function topicReadError(permissions: Permissions): TopicError {
  return (name) => (permissions.mayTopic(Operation.READ, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED)
}

/** Splits items into allowed and denied. Returns null if all are allowed. */
export function splitByAccess<T>(
  all: readonly T[],
  isAllowed: (one: T) => boolean,
): { readonly allowed: T[]; readonly denied: T[] } | null {
  const allowed: T[] = []
  const denied: T[] = []
  for (const item of all) (isAllowed(item) ? allowed : denied).push(item)
  return denied.length === 0 ? null : { allowed, denied }
}
