import { decodeRequest, encodeUnsupportedApiVersions, ProduceApi } from '@millrace/protocol'
import { DecodeError } from '@millrace/codec'
import { allowAll } from './access/access.ts'
import { Permissions } from './access/permissions.ts'
import { type ServedApi, TIERED_API_TABLE } from './api-table.ts'
import { waitsForRestore } from './apis/restore-cluster.ts'
import type { Connection } from './connections/connection.ts'
import { Exchange } from './connections/exchange.ts'
import { errorResponse, hasError } from './error-response.ts'
import type { HandlerDeps } from './handler-deps.ts'

/**
 * The size limit for all requests except Produce. Only Produce requests carry records, so no other request needs to be
 * larger.
 */
const MAX_LIST_BYTES = 8 * 1024 * 1024

const APIS: ReadonlyMap<number, ServedApi> = new Map(TIERED_API_TABLE.map((served) => [served.api.key, served]))

/**
 * Decodes a request and calls its handler. Throws `DecodeError` if the request is malformed, or if its API or version
 * is not in the API table. The connection is then closed, as in Kafka, because the client would not understand any
 * response. A request with too many list elements also closes the connection if its response has no field to report the
 * error in.
 */
export function dispatch(connection: Connection, frame: Uint8Array, deps: HandlerDeps): void {
  if (frame.length > MAX_LIST_BYTES && (frame[0] !== 0 || frame[1] !== ProduceApi.key))
    throw new DecodeError(`a request of ${frame.length} bytes is too large; only produce requests may exceed 8 MiB`)
  const decoded = decodeRequest(frame)
  const { apiKey, apiVersion, api, supported, correlationId } = decoded.header
  const served = APIS.get(apiKey)
  if (served === undefined) throw new DecodeError(`${api.name} (API key ${apiKey}) is not supported`)
  const [min, max] = served.versions
  if (supported && (apiVersion < min || apiVersion > max))
    throw new DecodeError(`${api.name} version ${apiVersion} is not supported; use ${min} to ${max}`)
  if (decoded.refusal !== null && !hasError(api, apiVersion)) throw decoded.refusal
  const exchange = new Exchange(connection, decoded, frame)
  if (!deps.redirector.admits(exchange) || waitsForRestore(exchange, deps)) return refuse(connection, exchange, deps)
  deps.clientQuotas?.received(exchange, frame.length)
  connection.add(exchange)
  const isCounted = exchange.usage?.begin() === true
  if (decoded.refusal !== null) exchange.respond(errorResponse(api, apiVersion, decoded.refusal.message))
  else if (supported) serve(served, exchange, decoded.value, deps)
  // The request is an ApiVersions request with an unsupported version. Clients start with the newest version that they
  // know, and this response tells them which versions we support.
  else exchange.respondParts(encodeUnsupportedApiVersions(correlationId))
  if (isCounted) exchange.usage?.end()
}

/**
 * Closes the connection instead of serving a request. The responses that are ready go out first, because they may name
 * the other brokers.
 */
function refuse(connection: Connection, exchange: Exchange, { broker }: HandlerDeps): void {
  connection.add(exchange)
  exchange.hold()
  broker.world.timers.endOfTurn(() => connection.close())
}

/** Serves a request, or its authorized part. This is the only place where client requests are authorized. */
function serve(served: ServedApi, exchange: Exchange, request: unknown, deps: HandlerDeps): void {
  const { authorizer, audit } = deps
  const hasAuthorizer = authorizer !== null && served.access !== allowAll
  // Close the connection if this node's metadata has not caught up yet, so that stale ACLs are neither applied nor
  // listed. The client reconnects, possibly to another node.
  if (hasAuthorizer && !deps.hasCaughtUp()) return exchange.connection.close()
  if (!hasAuthorizer || deps.isForNodes) {
    audit.accepted(exchange, request, false)
    deps.changes?.observe(exchange, request)
    return served.handle(exchange, request, deps)
  }
  const permissions = new Permissions(authorizer, exchange.connection.caller, (operation, type, name) =>
    audit.denied(exchange, { operation, type, name }),
  )
  const authorization = served.access({ request, version: exchange.version, permissions, deps })
  if (authorization !== null && 'response' in authorization) return exchange.respond(authorization.response)
  const allowed = authorization?.request ?? request
  if (authorization !== null) exchange.restrict(authorization, allowed === request ? null : allowed)
  audit.accepted(exchange, allowed, true)
  deps.changes?.observe(exchange, allowed)
  served.handle(exchange, allowed, deps)
}
