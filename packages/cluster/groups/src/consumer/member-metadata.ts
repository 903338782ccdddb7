import type { Subscription } from '../classic/consumer-protocol.ts'
import { sameProtocols, copyJoinParams } from '../classic/member.ts'
import type { ConsumerHeartbeat, JoinGroup } from '../requests.ts'
import type { MemberMetadata } from './member.ts'

/** The member's data after a heartbeat. Null fields of the request keep their former value. */
export function mergeMetadata(stored: MemberMetadata | null, request: ConsumerHeartbeat): MemberMetadata {
  // Ignore the stored metadata on a join, because the request has all fields and the stored values may be stale. For
  // example, a static member may have restarted and switched from a regex to a list of topics.
  const before = request.memberEpoch === 0 ? null : stored
  return {
    instanceId: request.instanceId ?? before?.instanceId ?? null,
    rackId: request.rackId ?? before?.rackId ?? null,
    clientId: request.clientId,
    clientHost: request.clientHost,
    topicNames: request.topicNames === null ? (before?.topicNames ?? []) : distinct(request.topicNames),
    topicRegex: request.topicRegex ?? before?.topicRegex ?? '',
    rebalanceTimeoutMs:
      request.rebalanceTimeoutMs === -1 ? (before?.rebalanceTimeoutMs ?? -1) : request.rebalanceTimeoutMs,
    serverAssignor: request.serverAssignor ?? before?.serverAssignor ?? null,
    classic: null,
    hiddenTopics: stored?.hiddenTopics ?? [],
  }
}

/**
 * Builds a member's metadata from a JoinGroup, assuming the same subscription for each of its protocols. A static
 * member stays static even if it rejoins with an old request version that has no instance id.
 */
export function classicMetadata(
  before: MemberMetadata | null,
  request: JoinGroup,
  subscription: Subscription,
): MemberMetadata {
  const { clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, protocols } = copyJoinParams(request)
  return {
    instanceId: request.groupInstanceId ?? before?.instanceId ?? null,
    rackId: subscription.rackId,
    clientId,
    clientHost,
    topicNames: distinct(subscription.topics),
    topicRegex: '',
    rebalanceTimeoutMs,
    serverAssignor: null,
    classic: { sessionTimeoutMs, protocols },
    hiddenTopics: before?.hiddenTopics ?? [],
  }
}

export function distinct(names: readonly string[]): string[] {
  return [...new Set(names)].sort()
}

export function sameMetadata(a: MemberMetadata, b: MemberMetadata): boolean {
  return (
    a.instanceId === b.instanceId &&
    a.rackId === b.rackId &&
    a.clientId === b.clientId &&
    a.clientHost === b.clientHost &&
    a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
    a.serverAssignor === b.serverAssignor &&
    sameClassic(a.classic, b.classic) &&
    sameSubscription(a, b)
  )
}

function sameClassic(a: MemberMetadata['classic'], b: MemberMetadata['classic']): boolean {
  if (a === null || b === null) return a === b
  return a.sessionTimeoutMs === b.sessionTimeoutMs && sameProtocols(a.protocols, b.protocols)
}

export function sameSubscription(a: MemberMetadata, b: MemberMetadata): boolean {
  return (
    a.topicRegex === b.topicRegex &&
    a.topicNames.length === b.topicNames.length &&
    a.topicNames.every((name, at) => name === b.topicNames[at])
  )
}
