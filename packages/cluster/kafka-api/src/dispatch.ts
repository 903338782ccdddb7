import { decodeRequest, encodeUnsupportedApiVersions, ProduceApi } from '@millrace/protocol'
import { DecodeError } from '@millrace/codec'
import { serve } from './access/serve.ts'
import { type ServedApi, TIERED_API_TABLE } from './api-table.ts'
import { waitsForRestore } from './apis/restore-cluster.ts'
import type { Connection } from './connections/connection.ts'
import { Exchange } from './connections/exchange.ts'
import { errorResponse, hasError } from './error-response.ts'
import type { Services } from './services.ts'

/** Only produce requests contain records. No client needs larger lists than this in any other request. */
const MAX_LIST_BYTES = 8 * 1024 * 1024

const APIS: ReadonlyMap<number, ServedApi> = new Map(TIERED_API_TABLE.map((served) => [served.api.key, served]))

/**
 * Decodes a request and calls its handler. Throws `DecodeError` when the request is malformed, or its API or version is
 * not in the API table; the connection is then closed as in Kafka, because the client would not understand any
 * response. That also happens to a request with too many list elements if its response has no place for an error.
 */
export function dispatch(connection: Connection, frame: Uint8Array, services: Services): void {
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
  if (!services.referrals.admits(exchange) || waitsForRestore(exchange, services)) return connection.close()
  services.clientQuotas?.received(exchange, frame.length)
  connection.add(exchange)
  const isCounted = exchange.usage?.begin() === true
  if (decoded.refusal !== null) exchange.respond(errorResponse(api, apiVersion, decoded.refusal.message))
  else if (supported) serve(served, exchange, decoded.value, services)
  // Only ApiVersions gets here: clients send it in their newest version and then learn which ones they can use.
  else exchange.respondParts(encodeUnsupportedApiVersions(correlationId))
  if (isCounted) exchange.usage?.end()
}
