import { ErrorCode } from '@millrace/base'
import type { ShareFetchRequest, ShareFetchResponse } from '@millrace/protocol'
import type { Failure } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { Acknowledgements, hasAcknowledgements, SUCCEEDED } from '../share/acknowledgements.ts'
import { PendingShareFetch } from '../share/pending-share-fetch.ts'
import { failedResponse, leaderHint, shareResponse } from '../share/share-response.ts'
import { CLOSING_EPOCH, OPENING_EPOCH, ShareSession } from '../share/share-session.ts'
import { invalidRequest } from '../share/share-session-cache.ts'
import { Deadline } from '../timing-wheel.ts'

const BATCH_OPTIMIZED = 0
const RECORD_LIMIT = 1
const NO_RECORDS = new Uint8Array(0)
/** The partition errors that Java's share consumer understands. It treats any other error as a bug, and throws. */
const KNOWN_ERRORS: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.NONE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.UNKNOWN_SERVER_ERROR,
])

/** A request that its session has accepted. */
interface Call {
  readonly exchange: Exchange<ShareFetchResponse>
  readonly session: ShareSession
  readonly deps: HandlerDeps
  readonly acknowledgements: Acknowledgements
}

/**
 * Handles ShareFetch (KIP-932). Applies the member's acknowledgements, and then acquires records for the member from
 * the partitions in its share session. The response is sent once the acknowledgements are committed. It contains whole
 * batches, and lists the offsets in them that the member has acquired.
 *
 * Every partition that a request names is added to the session, even if it is named only for an acknowledgement. A
 * request that closes the session or renews locks (version 2, KIP-1222) acquires nothing.
 */
export function shareFetch(
  exchange: Exchange<ShareFetchResponse>,
  request: ShareFetchRequest,
  deps: HandlerDeps,
): void {
  const session = validationError(request) ?? deps.shareSessions.admit(exchange.connection, request)
  exchange.releaseRequest()
  if (!(session instanceof ShareSession)) return reject(exchange, session, { deps, maxWaitMs: request.maxWaitMs })
  // Apply acknowledgements now and not in `startFetch`. They must take effect in request order, even if the client
  // disconnects.
  const acknowledgements = new Acknowledgements(exchange, session, deps)
  acknowledgements.apply(request)
  for (const partition of acknowledgements.outcomes.keys()) session.startFetching(partition)
  for (const { topicId, partitions } of request.forgottenTopicsData)
    for (const index of partitions) session.forget(topicId, index)
  if (request.shareSessionEpoch === CLOSING_EPOCH) deps.shareSessions.close(session)
  const call = { exchange, session, deps, acknowledgements }
  if (!session.isClosed && request.maxRecords > 0) acquire(call, request)
  else acknowledgements.whenCommitted(() => exchange.respond(buildResponse(call, null)))
}

/** Validates the request before its session is looked up, so that an invalid request leaves the session unchanged. */
function validationError(request: ShareFetchRequest): Failure | null {
  const { maxWaitMs, minBytes, maxBytes, maxRecords, shareAcquireMode: mode } = request
  if (request.shareSessionEpoch === OPENING_EPOCH && hasAcknowledgements(request.topics))
    return invalidRequest('a request that opens a share session cannot have acknowledgements')
  if (request.isRenewAck && [maxWaitMs, minBytes, maxBytes, maxRecords].some((limit) => limit !== 0))
    return invalidRequest(
      'a request that renews locks cannot fetch; set MaxWaitMs, MinBytes, MaxBytes and MaxRecords to 0',
    )
  if (mode !== BATCH_OPTIMIZED && mode !== RECORD_LIMIT)
    return invalidRequest(`the acquire mode ${mode} is unknown; use ${BATCH_OPTIMIZED} or ${RECORD_LIMIT}`)
  return null
}

/**
 * Sends an error response. If the session cache is full, the response is delayed like an empty fetch, because clients
 * would retry immediately.
 */
function reject(
  exchange: Exchange<ShareFetchResponse>,
  failure: Failure,
  { deps, maxWaitMs }: { readonly deps: HandlerDeps; readonly maxWaitMs: number },
): void {
  const respond = (): void => exchange.respond(failedResponse(failure))
  if (failure.errorCode !== ErrorCode.SHARE_SESSION_LIMIT_REACHED || maxWaitMs <= 0) return respond()
  const delay = new Delay(() => exchange.connection.guard(respond))
  exchange.onDisconnect = () => delay.cancel()
  deps.wheel.add(delay, maxWaitMs)
}

class Delay extends Deadline {
  readonly expire: () => void

  constructor(expire: () => void) {
    super()
    this.expire = expire
  }
}

function acquire(
  call: Call,
  { maxWaitMs, maxBytes, maxRecords, batchSize, shareAcquireMode }: ShareFetchRequest,
): void {
  const { exchange, session, deps, acknowledgements } = call
  const isRecordLimit = shareAcquireMode === RECORD_LIMIT
  const rangeRecords = isRecordLimit || batchSize <= 0 ? Infinity : batchSize
  const limits = { maxWaitMs, maxBytes, maxRecords, isRecordLimit, rangeRecords }
  const fetch = new PendingShareFetch(exchange, session, deps, limits)
  acknowledgements.whenCommitted(() => {
    if (acknowledgements.hasFailed) fetch.stopWaiting()
  })
  exchange.connection.startFetch(exchange, () =>
    fetch.start(() => acknowledgements.whenCommitted(() => deliver(call, fetch))),
  )
}

/** Sends the acquired records. A client that has exceeded its quota is throttled and receives none (KIP-219). */
function deliver(call: Call, fetch: PendingShareFetch): void {
  const { exchange, session, deps } = call
  if (exchange.finished) return
  // Closing the session released the acquired records, so do not deliver them.
  if (session.isClosed) fetch.giveBack()
  fetch.reauthorize()
  // A muted connection cannot acknowledge records or renew locks, so each wait is short compared with the lock.
  const charge = exchange.usage?.fetched(fetch.bytes, Math.ceil(session.lockDurationMs / 10))
  const { waitMs = 0, isSent = true } = charge ?? {}
  exchange.throttleTimeMs = waitMs
  if (!isSent) fetch.giveBack()
  const [first] = fetch.deliveries.keys()
  if (first !== undefined) session.moveToEnd(first)
  deps.traffic.delivered(
    exchange,
    Array.from(fetch.deliveries, ([{ topicId }, { batches, records }]) => ({
      topicId,
      bytes: batches.length,
      records,
    })),
  )
  fetch.releaseBudget()
  exchange.respond(buildResponse(call, fetch))
}

/** Builds a response with the partitions named in the request, plus any that have records or an error. */
function buildResponse({ session, deps, acknowledgements }: Call, fetch: PendingShareFetch | null): ShareFetchResponse {
  const { outcomes } = acknowledgements
  const partitions = new Set([...outcomes.keys(), ...(fetch?.deliveries.keys() ?? []), ...(fetch?.errors.keys() ?? [])])
  const results = Array.from(partitions, (partition) => {
    const { error = ErrorCode.NONE, errorMessage = null } = fetch?.errors.get(partition) ?? {}
    const isLoss = error === ErrorCode.OFFSET_OUT_OF_RANGE && session.owner.stopsAtLoss
    const errorCode = isLoss || KNOWN_ERRORS.has(error) ? error : ErrorCode.NOT_LEADER_OR_FOLLOWER
    const outcome = outcomes.get(partition) ?? SUCCEEDED
    const delivery = fetch?.deliveries.get(partition)
    partition.reportedError = error
    const result = {
      partitionIndex: partition.index,
      errorCode,
      errorMessage: isLoss ? errorMessage : null,
      acknowledgeErrorCode: outcome.errorCode,
      acknowledgeErrorMessage: outcome.errorMessage,
      currentLeader: leaderHint(deps, partition, [error, outcome.errorCode]),
      records: delivery?.batches ?? NO_RECORDS,
      acquiredRecords: delivery?.ranges ?? [],
    }
    return [partition, result] as const
  })
  return shareResponse(deps, session, results)
}
