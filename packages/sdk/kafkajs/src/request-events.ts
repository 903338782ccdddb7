import { type RequestEvent, TimeoutError } from '@millrace/client'
import type { ClientWorld } from '@millrace/client/internal'
import { commonEvents, type Emitter, type RequestTimeoutEvent, type Role } from './events.ts'

type SentRequest = RequestTimeoutEvent['payload']

const timedOut = new WeakMap<Error, SentRequest>()

/** Returns the request that failed with this error. If several requests share the error, returns the oldest. */
export function timedOutRequest(error: TimeoutError): SentRequest | undefined {
  return timedOut.get(error)
}

/** Returns a listener that turns the native client's request events into `REQUEST` and `REQUEST_TIMEOUT` events. */
export function requestListener(
  { emitter, world }: { readonly emitter: Emitter; readonly world: ClientWorld },
  role: Role,
  clientId: string,
): (event: RequestEvent) => void {
  const { REQUEST, REQUEST_TIMEOUT } = commonEvents(role)
  return (event) => {
    const { error, durationMs, responseBytes: size } = event
    if (error === null && emitter.has(REQUEST))
      emitter.emit(REQUEST, { ...sentRequest(event, clientId, world.wallMs()), duration: Math.round(durationMs), size })
    if (!(error instanceof TimeoutError)) return
    const request = sentRequest(event, clientId, world.wallMs())
    if (!timedOut.has(error)) timedOut.set(error, request)
    emitter.emit(REQUEST_TIMEOUT, request)
  }
}

function sentRequest(
  { broker, api, apiKey, version, correlationId, durationMs }: RequestEvent,
  clientId: string,
  nowMs: number,
): SentRequest {
  const sentAt = nowMs - Math.round(durationMs)
  const apiName = api === 'FindCoordinator' ? 'GroupCoordinator' : api
  // `pendingDuration` is always 0, because the native client creates a request only when it can send it.
  return {
    broker,
    clientId,
    correlationId,
    apiName,
    apiKey,
    apiVersion: version,
    createdAt: sentAt,
    sentAt,
    pendingDuration: 0,
  }
}
