import { ErrorCode, type Random } from '@millrace/base'
import type { FetchRequest, FetchResponse } from '@millrace/protocol'
import { findEndpoints } from '../cluster/endpoints.ts'
import type { ClientEndpoint } from '../cluster/endpoints.ts'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { newFetchContext, type FetchContents, type FetchContext } from '../fetch/fetch-context.ts'
import { FetchMemory } from '../fetch/fetch-memory.ts'
import type { FetchOptions, FetchPartition } from '../fetch/fetch-partition.ts'
import { CURRENT_LEADER_SINCE, encodeFetchResponse, TOPIC_IDS_SINCE } from '../fetch/fetch-response.ts'
import type { CurrentLeader, FetchedPartition, FetchedTopic } from '../fetch/fetch-response.ts'
import { PendingFetch } from '../fetch/pending-fetch.ts'
import { selectorFor } from '../fetch/rack-selector.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import type { Traffic } from '../traffic/traffic.ts'

/** The replica id of a consumer; followers send their broker id. */
const CONSUMER = -1
/** The first version in which consumers can read from followers (KIP-392). */
const FOLLOWERS_SINCE = 11
const NO_LEADERS: ReadonlyMap<FetchedPartition, CurrentLeader> = new Map()
const NO_ENDPOINTS: readonly ClientEndpoint[] = Object.freeze([])

/**
 * Returns whole batches below the high watermark, reading partitions in the order of the request or its session.
 *
 * The first partition with records returns its first batch even if that exceeds the size limits, so that a large batch
 * never blocks a consumer. All other batches respect the limits.
 *
 * The fetch waits up to `max_wait_ms` for `min_bytes`, capped at what the size limits allow. It returns at once if a
 * partition has an error, a diverging log or a preferred read replica.
 *
 * Followers do not replicate with this API, so a request with a replica id is forged and is rejected (CVE-2018-1288).
 */
export function fetch(exchange: Exchange<FetchResponse>, request: FetchRequest, deps: HandlerDeps): void {
  if (request.replicaId > CONSUMER || request.replicaState.replicaId > CONSUMER)
    exchange.respondParts(rejectReplica(exchange, request))
  else exchange.connection.startFetch(exchange, () => startFetch(exchange, request, deps))
}

function startFetch(exchange: Exchange<FetchResponse>, request: FetchRequest, deps: HandlerDeps): void {
  const { version, connection } = exchange
  const options = fetchOptions(exchange, request, deps)
  const context = newFetchContext({ deps, version, request, options })
  if (typeof context === 'number') return exchange.respondParts(errorResponse(exchange, context))
  const aclVersion = deps.broker.image.acls.version
  const memory = new FetchMemory(deps.buffers)
  exchange.memory = memory
  const pending = new PendingFetch(deps, {
    version,
    maxWaitMs: request.maxWaitMs,
    minBytes: request.minBytes,
    maxBytes: Math.min(
      request.maxBytes,
      Number(deps.settings.broker('fetch.max.bytes')),
      exchange.usage?.maxFetchBytes ?? Infinity,
    ),
    partitions:
      exchange.usage?.hasReservation === true
        ? shuffle(context.partitions, deps.broker.world.random)
        : context.partitions,
    memory,
    done: () => {
      exchange.startUs = Math.max(exchange.startUs, pending.waitedUntilUs)
      if (deps.broker.image.acls.version !== aclVersion) reauthorize(context.partitions, options)
      const contents = contentsFor(exchange, context, deps.traffic)
      const parts = buildResponse(exchange, contents, options, deps)
      context.ended()
      exchange.respondParts(parts)
    },
    guard: (run) => connection.guard(run),
    failed: (error) => connection.failed(error),
  })
  const abort = (): void => {
    pending.abort()
    context.ended()
  }
  exchange.onDisconnect = abort
  context.started({
    interrupt() {
      // Reset the start time, so that waiting for records does not make this count as a slow request.
      exchange.startUs = deps.broker.world.clock.monotonicUs()
      abort()
      connection.guard(() => exchange.respondParts(errorResponse(exchange, ErrorCode.INVALID_FETCH_SESSION_EPOCH)))
    },
  })
  pending.start()
}

/**
 * Authorizes the partitions again when the ACLs changed while the fetch waited for records, a disk or the remote tier.
 */
function reauthorize(partitions: readonly FetchPartition[], { topicError }: FetchOptions): void {
  if (topicError === null) return
  for (const partition of partitions) {
    const error = partition.replica === null ? ErrorCode.NONE : topicError(partition.replica.topic)
    if (error !== ErrorCode.NONE) partition.fail(error)
  }
}

/**
 * Shuffles a throttled consumer's partitions, so that none starves. Fetch sessions and librdkafka normally ensure
 * fairness by putting a different partition first in each fetch. But a throttled consumer alternately gets records and
 * an empty response. With two partitions, one of them would come first only in the fetches that return nothing.
 */
function shuffle(partitions: readonly FetchPartition[], random: Random): FetchPartition[] {
  const order: FetchPartition[] = []
  for (const partition of partitions) {
    const at = random.below(order.length + 1)
    order.push(order[at] ?? partition)
    order[at] = partition
  }
  return order
}

/**
 * Returns the response contents. A client that has exceeded its quota is throttled and receives no records (KIP-219).
 */
function contentsFor(exchange: Exchange<FetchResponse>, context: FetchContext, traffic: Traffic): FetchContents {
  const { usage } = exchange
  if (usage === null) {
    traffic.fetched(exchange, context.partitions)
    return context.contents()
  }
  let bytes = 0
  for (const partition of context.partitions) bytes += partition.bytes
  const busyWaitMs = usage.responded()
  const { waitMs, isSent } = usage.fetched(bytes)
  exchange.throttleTimeMs = Math.max(busyWaitMs, waitMs)
  if (!isSent) return context.throttledContents()
  traffic.fetched(exchange, context.partitions)
  return context.contents()
}

function fetchOptions(
  { version, topicError }: Exchange<FetchResponse>,
  request: FetchRequest,
  deps: HandlerDeps,
): FetchOptions {
  const canReadFromFollowers = version >= FOLLOWERS_SINCE
  return {
    isolation: request.isolationLevel === 1 ? 1 : 0,
    leaderOnly: !canReadFromFollowers,
    hasRack: request.rackId !== '',
    selector: canReadFromFollowers ? selectorFor(deps, request.rackId) : null,
    byId: version >= TOPIC_IDS_SINCE,
    topicError,
  }
}

// oxlint-disable-next-line max-params -- an options object would be one more allocation per fetch.
function buildResponse(
  { version, correlationId, throttleTimeMs }: Exchange<FetchResponse>,
  { sessionId, topics }: FetchContents,
  { isolation }: FetchOptions,
  deps: HandlerDeps,
): Uint8Array[] {
  const leaders = version < CURRENT_LEADER_SINCE ? NO_LEADERS : currentLeaders(deps, topics)
  return encodeFetchResponse({
    version,
    correlationId,
    error: ErrorCode.NONE,
    throttleTimeMs,
    sessionId,
    readCommitted: isolation === 1,
    topics,
    leaders,
    endpoints: leaders.size === 0 ? NO_ENDPOINTS : findEndpoints(deps, leaders.values()),
  })
}

/**
 * Returns the current leader of each partition that failed with NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH, so that
 * the response can redirect the client (KIP-951).
 */
function currentLeaders(
  { broker }: HandlerDeps,
  topics: readonly FetchedTopic[],
): ReadonlyMap<FetchedPartition, CurrentLeader> {
  let leaders: Map<FetchedPartition, CurrentLeader> | null = null
  for (const { id, partitions } of topics)
    for (const partition of partitions) {
      if (partition.error !== ErrorCode.NOT_LEADER_OR_FOLLOWER && partition.error !== ErrorCode.FENCED_LEADER_EPOCH)
        continue
      const known = broker.image.partition(id, partition.index)
      if (known === null || broker.failures.liveness(known.leader) !== 'alive') continue
      leaders ??= new Map()
      leaders.set(partition, { leaderId: known.leader, leaderEpoch: known.leaderEpoch })
    }
  return leaders ?? NO_LEADERS
}

/**
 * Rejects a fetch that carries a replica id. Each partition repeats the error, because versions up to 6 have no
 * top-level error.
 */
function rejectReplica(exchange: Exchange<FetchResponse>, request: FetchRequest): Uint8Array[] {
  const error = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  const topics = request.topics.map(({ topic, topicId, partitions }) => ({
    name: topic,
    id: topicId,
    partitions: partitions.map(({ partition }) => failedPartition(partition, error)),
  }))
  return errorResponse(exchange, error, exchange.version >= TOPIC_IDS_SINCE ? [] : topics)
}

function errorResponse(
  exchange: Exchange<FetchResponse>,
  error: ErrorCode,
  topics: readonly FetchedTopic[] = [],
): Uint8Array[] {
  const { version, correlationId } = exchange
  exchange.error = error
  return encodeFetchResponse({
    version,
    correlationId,
    error,
    throttleTimeMs: 0,
    sessionId: 0,
    readCommitted: false,
    topics,
    leaders: NO_LEADERS,
    endpoints: NO_ENDPOINTS,
  })
}

function failedPartition(index: number, error: ErrorCode): FetchedPartition {
  return {
    index,
    error,
    highWatermark: -1,
    lastStableOffset: -1,
    logStart: -1,
    diverging: null,
    preferredReplica: -1,
    parts: [],
    aborted: [],
    bytes: 0,
  }
}

/**
 * Authorizes a fetch. A session's partitions are checked on every request, and again before the response if the ACLs
 * have changed.
 */
export const fetchAccess: AccessRule<FetchRequest, FetchResponse> = ({ permissions }) => ({
  topicError: (name) =>
    permissions.mayTopic(Operation.READ, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED,
})
