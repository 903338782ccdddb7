import { ErrorCode, errorName } from '@millrace/base'
import type { ForwardRequest } from '@millrace/broker'
import { CreatePartitionsApi, CreateTopicsApi, DeleteTopicsApi } from '@millrace/protocol'
import { principalText } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'
import type { Handler } from '../handler-deps.ts'

/** The timeout for requests that do not carry their own. */
const DEFAULT_TIMEOUT_MS = 30_000
const MAX_TIMEOUT_MS = 300_000

/**
 * The maximum number of topics, resources, ACLs or users in a forwarded request. The limit exists because the
 * controller handles a whole request in one event loop turn.
 */
export const MAX_FORWARDED_ITEMS = 20_000

/** The requests for which the controller has a quota. Their responses begin with the throttle time. */
const LIMITED_BY_CONTROLLER: ReadonlySet<number> = new Set([
  CreateTopicsApi.key,
  DeleteTopicsApi.key,
  CreatePartitionsApi.key,
])

/** The error to return to the client when the controller did not handle a forwarded request. */
export interface ForwardingError {
  readonly errorCode: ErrorCode
  readonly errorMessage: string
}

/** Builds the response of one API for a request that the controller did not handle. */
export type ErrorResponse<Request, Response> = (request: Request, error: ForwardingError, version: number) => Response

/**
 * Forwards a request to the active controller, and relays the response to the client. Both are passed on as encoded
 * bytes. The broker decodes the request only to check that it is well formed.
 */
export function forwardToController<Request, Response>(
  errorResponse: ErrorResponse<Request, Response>,
): Handler<Request, Response> {
  return (exchange, request, { broker, changes }) => {
    if (hasTooManyItems(request)) return exchange.respond(errorResponse(request, TOO_MANY_ITEMS, exchange.version))
    const { api, version, connection } = exchange
    broker.controller.forward(forwardedRequest(exchange, request), (error, response) =>
      connection.guard(() => {
        if (response !== null && error === ErrorCode.NONE) {
          if (LIMITED_BY_CONTROLLER.has(api.key)) exchange.throttleTimeMs = firstInt32(response)
          exchange.respondBody(response)
          return
        }
        if (error === ErrorCode.REQUEST_TIMED_OUT)
          changes?.observeLate(exchange, () => errorResponse(request, APPLIED, version))
        exchange.respond(errorResponse(request, forwardingError(error), version))
      }),
    )
  }
}

/** Wraps the authorized part of a client's request for the controller. */
export function forwardedRequest(
  { api, version, clientId, body, connection }: Exchange,
  request: unknown,
): ForwardRequest {
  const principal = principalText(connection.caller.principal)
  const timeoutMs = requestTimeoutMs(request)
  return { apiKey: api.key, apiVersion: version, clientId: clientId ?? '', principal, body, timeoutMs }
}

const APPLIED: ForwardingError = { errorCode: ErrorCode.NONE, errorMessage: '' }
const TOO_MANY_ITEMS: ForwardingError = {
  errorCode: ErrorCode.INVALID_REQUEST,
  errorMessage: `more than ${MAX_FORWARDED_ITEMS} items in one request: split them across several requests`,
}

export function hasTooManyItems(request: unknown): boolean {
  return Object.values(request as object).some((value) => Array.isArray(value) && value.length > MAX_FORWARDED_ITEMS)
}

function firstInt32({ buffer, byteOffset }: Uint8Array): number {
  return new DataView(buffer, byteOffset).getInt32(0)
}

/**
 * Returns how long to wait for the controller. A timeout of 0 is replaced with the default. Otherwise the request would
 * fail at once with REQUEST_TIMED_OUT, which librdkafka would treat as success even if the controller rejected the
 * request.
 */
export function requestTimeoutMs(request: unknown): number {
  const { timeoutMs = 0 } = request as { readonly timeoutMs?: number }
  return timeoutMs > 0 ? Math.min(MAX_TIMEOUT_MS, timeoutMs) : DEFAULT_TIMEOUT_MS
}

export function forwardingError(error: ErrorCode): ForwardingError {
  return {
    errorCode: error === ErrorCode.NONE ? ErrorCode.UNKNOWN_SERVER_ERROR : error,
    errorMessage: describeError(error),
  }
}

function describeError(error: ErrorCode): string {
  if (error === ErrorCode.NOT_CONTROLLER)
    return 'there is no active controller; retry when the controller quorum has elected one'
  if (error === ErrorCode.REQUEST_TIMED_OUT)
    return 'the controller did not respond in time; the request may still be applied'
  if (error === ErrorCode.UNSUPPORTED_VERSION) return 'the active controller does not support this request: upgrade it'
  if (error === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return 'nothing was changed: while the request waited for a controller, a topic in it was deleted and created again'
  return `the controller could not be reached: ${errorName(error)}`
}
