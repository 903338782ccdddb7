import { ErrorCode, getOrInsert } from '@millrace/base'
import type { Uuid } from '@millrace/base'
import { AssignmentBuilder, NO_PARTITIONS } from '../assignors/assignment.ts'
import { assignedPartitions, hasUserData, readSubscription } from '../classic/consumer-protocol.ts'
import type { PartitionsByName, Subscription } from '../classic/consumer-protocol.ts'
import type { ClassicGroup } from '../classic/group.ts'
import { fitsRecord } from '../classic/member.ts'
import type { ClassicMember } from '../classic/member.ts'
import { joinFailed } from '../classic/responses.ts'
import { validatePattern } from '../consumer/membership-checks.ts'
import type { ConsumerGroup } from '../consumer/group.ts'
import { currentRecord, targetRecord } from '../consumer/group-records.ts'
import { validateHeartbeat, notMember, rejection } from '../consumer/heartbeat-checks.ts'
import type { Rejection } from '../consumer/heartbeat-checks.ts'
import type { MemberMetadata } from '../consumer/member.ts'
import { distinct } from '../consumer/member-metadata.ts'
import { MemberState } from '../consumer/reconciliation.ts'
import { NOTHING } from '../consumer/owned-partitions.ts'
import type { GroupDecisionBuilder } from '../decision.ts'
import type { TopicsView } from '../config.ts'
import type { ConsumerHeartbeat } from '../requests.ts'

/**
 * Checks whether this heartbeat may convert a non-empty classic group into a consumer group. Returns the rejection, or
 * null if the conversion is allowed.
 */
export function validateUpgrade(from: ClassicGroup, to: ConsumerGroup, request: ConsumerHeartbeat): Rejection | null {
  const { consumer } = from.config
  const invalid = validateHeartbeat(request, from.config) ?? validatePattern(to.replayed, request)
  if (invalid !== null) return invalid
  const rejectUpgrade = (reason: string): Rejection =>
    rejection(
      ErrorCode.GROUP_ID_NOT_FOUND,
      `group ${from.groupId} is a classic group and cannot become a consumer group: ${reason}`,
    )
  if (request.memberEpoch !== 0) return notMember(request, `${from.groupId} is a classic group`)
  if (consumer.migrationPolicy !== 'bidirectional' && consumer.migrationPolicy !== 'upgrade')
    return rejectUpgrade(`group.consumer.migration.policy is ${consumer.migrationPolicy}`)
  if (!from.isConsumerProtocol)
    return rejectUpgrade(`its members are not consumers (protocol type ${JSON.stringify(from.protocolType)})`)
  if (from.size > consumer.maxSize)
    return rejectUpgrade(`it has ${from.size} members, but group.consumer.max.size is ${consumer.maxSize}`)
  const problem = validateMember(from)
  if (problem !== null) return rejectUpgrade(problem)
  const isThere =
    from.members.get(request.memberId) !== null ||
    (request.instanceId !== null && from.members.staticMemberId(request.instanceId) !== null)
  if (isThere || from.size < consumer.maxSize) return null
  return rejection(
    ErrorCode.GROUP_MAX_SIZE_REACHED,
    `the group is full: group.consumer.max.size is ${consumer.maxSize}`,
  )
}

function validateMember({ members, protocol }: ClassicGroup): string | null {
  for (const member of members) {
    if (memberSubscription(member, protocol) === null || assignedPartitions(member.assignment) === null)
      return `the subscription of member ${member.memberId} cannot be decoded`
    if (!fitsRecord(member.joinParams.protocols)) return `the subscription of member ${member.memberId} is too large`
    if (hasUserData(member.assignment))
      return 'its assignor sends user data, which the consumer protocol does not support'
  }
  return null
}

/**
 * Decodes a member's subscription for `protocol`. A member that joined during a rebalance may not support that
 * protocol, in which case its first protocol is used. This is safe because consumers send the same subscription for
 * every protocol.
 */
function memberSubscription({ joinParams }: ClassicMember, protocol: string | null): Subscription | null {
  const { metadata } = joinParams.protocols.find(({ name }) => name === protocol) ?? joinParams.protocols[0] ?? {}
  return metadata === undefined ? null : readSubscription(metadata)
}

/**
 * Converts a classic group into a consumer group. The generation becomes the epoch, and the members keep their
 * partitions. Waiting requests fail with REBALANCE_IN_PROGRESS; the other members learn from a later heartbeat
 * that they must rejoin.
 */
export function upgrade(from: ClassicGroup, to: ConsumerGroup, nowMs: number, out: GroupDecisionBuilder): void {
  const { groupId, generation } = from
  for (const member of from.members) {
    from.respondToJoin(member, out, joinFailed(member.memberId, ErrorCode.REBALANCE_IN_PROGRESS))
    from.respondToSync(member, out, ErrorCode.REBALANCE_IN_PROGRESS)
  }
  from.writeTombstone(out)
  const { topics } = to.reconciler.context
  const assignments = partitionsByMember(from, topics)
  const members = Array.from(from.members, (member) => ({
    key: { groupId, memberId: member.memberId },
    metadata: toMemberMetadata(member, from.protocol),
    target: assignments.get(member.memberId)?.finish() ?? NO_PARTITIONS,
  }))
  for (const { key, metadata } of members) out.record({ name: 'consumerMember', key, value: metadata })
  out.record({ name: 'consumerGroup', key: { groupId }, value: { epoch: generation, metadataHash: 0, emptyMs: -1 } })
  for (const { key, target } of members) out.record(targetRecord(key, target))
  out.record({ name: 'targetMetadata', key: { groupId }, value: { epoch: generation, assignedMs: 0 } })
  for (const { key, target } of members) {
    const assigned = new Map(
      [...target].map(([topic, partitions]) => [
        topic,
        new Map(partitions.map((partition) => [partition, generation])),
      ]),
    )
    const epochs = { memberEpoch: generation, previousEpoch: generation, state: MemberState.stable }
    out.record(currentRecord(key, { ...epochs, assigned, revoking: NOTHING }))
  }
  for (const member of to.replayed.members.values()) to.reconciler.restartTimers(member, nowMs)
  to.reconciler.history.restore(from.history.save())
}

function toMemberMetadata(member: ClassicMember, protocol: string | null): MemberMetadata {
  const { joinParams, groupInstanceId } = member
  const subscription = memberSubscription(member, protocol)
  return {
    instanceId: groupInstanceId,
    rackId: subscription?.rackId ?? null,
    clientId: joinParams.clientId,
    clientHost: joinParams.clientHost,
    topicNames: distinct(subscription?.topics ?? []),
    topicRegex: '',
    rebalanceTimeoutMs: joinParams.rebalanceTimeoutMs,
    serverAssignor: null,
    classic: { sessionTimeoutMs: joinParams.sessionTimeoutMs, protocols: joinParams.protocols },
    hiddenTopics: [],
  }
}

/**
 * Returns each member's partitions, with at most one owner per partition. Members first get the partitions in their
 * assignments. Each then gets the partitions that it reported owning in JoinGroup, unless they are already taken. The
 * second step matters during a rebalance, when assignments are empty but cooperative members still own partitions.
 */
function partitionsByMember({ members, protocol }: ClassicGroup, topics: TopicsView): Map<string, AssignmentBuilder> {
  const taken = new Map<Uuid, Set<number>>()
  const assignments = new Map<string, AssignmentBuilder>()
  for (const { memberId, assignment } of members)
    assignments.set(memberId, assignTo(taken, new AssignmentBuilder(), assignedPartitions(assignment) ?? [], topics))
  for (const member of members) {
    const assignment = assignments.get(member.memberId) as AssignmentBuilder
    assignTo(taken, assignment, memberSubscription(member, protocol)?.owned ?? [], topics)
  }
  return assignments
}

function assignTo(
  taken: Map<Uuid, Set<number>>,
  into: AssignmentBuilder,
  named: PartitionsByName,
  topics: TopicsView,
): AssignmentBuilder {
  for (const { topic, partitions } of named) {
    const id = topics.byName(topic)?.id
    if (id === undefined) continue
    const known = getOrInsert(taken, id, () => new Set())
    for (const partition of partitions) {
      if (known.has(partition)) continue
      known.add(partition)
      into.add(id, partition)
    }
  }
  return into
}
