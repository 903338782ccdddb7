import { ErrorCode, type Uuid } from '@millrace/base'
import { NO_LEADER } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type Call, type Failure, GROUP_DENIED } from '../access/access.ts'
import { type ClientEndpoint, findEndpoints } from '../cluster/endpoints.ts'
import type { TopicError } from '../connections/exchange.ts'
import type { CurrentLeader } from '../fetch/fetch-response.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import type { SessionPartition, ShareSession } from './share-session.ts'
import type { SessionRequest } from './share-session-cache.ts'

/** The fields that ShareFetch and ShareAcknowledge responses have in common. */
export interface ShareResponse<Partition> {
  readonly throttleTimeMs: number
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
  readonly acquisitionLockTimeoutMs: number
  readonly responses: readonly { readonly topicId: Uuid; readonly partitions: readonly Partition[] }[]
  readonly nodeEndpoints: readonly ClientEndpoint[]
}

export function failedResponse(failure: Failure): ShareResponse<never> {
  return { throttleTimeMs: 0, ...failure, acquisitionLockTimeoutMs: 0, responses: [], nodeEndpoints: [] }
}

/**
 * Builds a share response from per-partition results, grouped by topic. If a result redirects the client to another
 * leader, the response includes that leader's address.
 */
export function shareResponse<Partition extends { readonly currentLeader: CurrentLeader }>(
  deps: HandlerDeps,
  session: ShareSession,
  results: readonly (readonly [SessionPartition, Partition])[],
): ShareResponse<Partition> {
  const byTopic = Map.groupBy(results, ([{ topicId }]) => topicId)
  const leaders = results.map(([, { currentLeader }]) => currentLeader).filter((leader) => leader !== NO_LEADER)
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    acquisitionLockTimeoutMs: session.lockDurationMs,
    responses: Array.from(byTopic, ([topicId, all]) => ({ topicId, partitions: all.map(([, result]) => result) })),
    nodeEndpoints: findEndpoints(deps, leaders),
  }
}

/**
 * Replaces KAFKA_STORAGE_ERROR with NOT_LEADER_OR_FOLLOWER if this broker is no longer the leader. After a storage
 * error, Java's share consumer (since 4.4) keeps retrying on the same broker, whatever the metadata says.
 */
export function clientError(
  { broker }: HandlerDeps,
  { topicId, index }: SessionPartition,
  error: ErrorCode,
): ErrorCode {
  if (error !== ErrorCode.KAFKA_STORAGE_ERROR) return error
  const isLeader = broker.image.partition(topicId, index)?.leader === broker.config.nodeId
  return isLeader ? error : ErrorCode.NOT_LEADER_OR_FOLLOWER
}

/** Returns the leader that the client should retry on after these errors, if a live leader is known (KIP-951). */
export function leaderHint(
  { broker }: HandlerDeps,
  { topicId, index }: SessionPartition,
  errors: readonly ErrorCode[],
): CurrentLeader {
  if (!errors.includes(ErrorCode.NOT_LEADER_OR_FOLLOWER) && !errors.includes(ErrorCode.FENCED_LEADER_EPOCH))
    return NO_LEADER
  const known = broker.image.partition(topicId, index)
  if (known === null || broker.failures.liveness(known.leader) !== 'alive') return NO_LEADER
  return { leaderId: known.leader, leaderEpoch: known.leaderEpoch }
}

/**
 * Requires READ on the group and on each topic. Both are rechecked whenever a partition is used, because a fetch can
 * wait a long time.
 */
export function shareAccess({
  request,
  permissions,
}: Call<SessionRequest>): { readonly response: ShareResponse<never> } | { readonly topicError: TopicError } {
  const groupId = request.groupId ?? ''
  if (!permissions.mayGroup(Operation.READ, groupId)) return { response: failedResponse(GROUP_DENIED) }
  return {
    topicError(name) {
      if (!permissions.mayGroup(Operation.READ, groupId)) return ErrorCode.GROUP_AUTHORIZATION_FAILED
      return permissions.mayTopic(Operation.READ, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED
    },
  }
}
