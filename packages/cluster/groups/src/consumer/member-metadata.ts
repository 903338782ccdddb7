import type { Subscription } from '../classic/consumer-protocol.ts'
import { sameProtocols, copyJoinParams } from '../classic/member.ts'
import type { ConsumerHeartbeat, JoinGroup } from '../requests.ts'
import type { MemberMetadata } from './member.ts'

/** The member's data after a heartbeat. Null fields of the request keep their former value. */
export function mergeMetadata(stored: MemberMetadata | null, request: ConsumerHeartbeat): MemberMetadata {
  // A joining member sends all its fields. A static member may be another process by now, with another kind of subscription.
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
 * The member's data after a JoinGroup. A consumer sends the same subscription for each of its protocols. Old versions of the request have no instance id, but a
 * static member stays one.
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
