import { type StateClaim, sum } from '@millrace/base'
import { protocolBytes } from './classic/member.ts'
import type { TopicInfo } from './config.ts'
import { bareMemberBytes, emptyGroupBytes, NAME_BYTES, SHARE_PARTITION_BYTES } from './footprint.ts'
import { commitBytes } from './offsets/group-offsets.ts'
import { pendingBytes } from './offsets/pending-offsets.ts'
import type { Group, GroupRegistry } from './registry.ts'
import type { ConsumerHeartbeat, JoinGroup, OffsetCommit, TxnOffsetCommit } from './requests.ts'
import type { GroupRequest } from './shard-interface.ts'
import type { ShareHeartbeat } from './share-requests.ts'

/** This many open transactions may have an offset for one partition without a claim. */
const FREE_PENDING_OFFSETS = 2
/** A member's claim covers an assignment of this size. */
const FREE_ASSIGNMENT_BYTES = 1024

/** Estimates the memory that a request would add. Returns null if the group would not grow beyond its earlier size. */
export function claimOf(registry: GroupRegistry, request: GroupRequest): Omit<StateClaim, 'owner'> | null {
  if (!('groupId' in request)) return null
  const name = request.groupId
  const group = registry.get(name)
  const bytes =
    request.kind === 'offsetCommit' || request.kind === 'txnOffsetCommit'
      ? offsetGrowth(registry, request)
      : membershipGrowth(registry, group, request) - registry.vacatedBytes(name)
  if (group !== null) return bytes > 0 ? { name, bytes, isGrowth: true } : null
  const type = createdType(request)
  return type === null ? null : { name, bytes: bytes + emptyGroupBytes(type, name) }
}

/** A former member of a missing group creates nothing, and must get the usual error, which makes it join again. */
function createdType(request: GroupRequest): Group['type'] | null {
  switch (request.kind) {
    case 'joinGroup':
      return request.memberId === '' ? 'classic' : null
    case 'consumerHeartbeat':
      return request.memberEpoch === 0 ? 'consumer' : null
    case 'shareHeartbeat':
      return request.memberEpoch === 0 ? 'share' : null
    case 'offsetCommit':
    case 'txnOffsetCommit':
      return request.generation < 0 ? 'classic' : null
    default:
      return request.kind === 'resetShareOffsets' ? 'share' : null
  }
}

function offsetGrowth(registry: GroupRegistry, { kind, groupId, topics }: OffsetCommit | TxnOffsetCommit): number {
  const offsets = registry.offsetsOf(groupId)
  let bytes = 0
  for (const { name, partitions } of topics)
    for (const { partition, metadata } of partitions) {
      const before = offsets?.get(name, partition) ?? null
      bytes += commitBytes(metadata) - (before === null ? 0 : commitBytes(before.metadata))
      if (kind === 'txnOffsetCommit' && registry.pending.at(groupId, name, partition).length >= FREE_PENDING_OFFSETS)
        bytes += pendingBytes({ groupId, topic: name }, metadata)
    }
  return bytes - (offsets?.vacatedBytes ?? 0)
}

function membershipGrowth(registry: GroupRegistry, group: Group | null, request: GroupRequest): number {
  const { topics } = registry.context
  const shareStateBytes = (topic: TopicInfo | null): number => {
    const known = topic !== null && group?.type === 'share' ? group.replayed.states.topics.get(topic.id)?.known : 0
    return ((topic?.partitions ?? 0) - (known ?? 0)) * SHARE_PARTITION_BYTES
  }
  switch (request.kind) {
    case 'joinGroup':
      return joinGrowth(group, request)
    case 'syncGroup':
      if (group?.type !== 'classic') return 0
      return sum(
        request.assignments.map(({ memberId, assignment }) => {
          const before = group.members.get(memberId)?.assignment ?? assignment
          return assignment.length - Math.max(before.length, FREE_ASSIGNMENT_BYTES)
        }),
      )
    case 'consumerHeartbeat':
      return heartbeatGrowth(group, request)
    case 'shareHeartbeat': {
      const names = request.memberEpoch < 0 ? [] : (request.topicNames ?? [])
      return heartbeatGrowth(group, request) + sum(names.map((name) => shareStateBytes(topics.byName(name))))
    }
    case 'resetShareOffsets':
      return sum(request.topics.map(({ topicId }) => shareStateBytes(topics.byId(topicId))))
    default:
      return 0
  }
}

function joinGrowth(group: Group | null, request: JoinGroup): number {
  const memberId = request.memberId || (staticMemberId(group, request.groupInstanceId) ?? '')
  const bytes = protocolBytes(request.protocols)
  if (memberId === '') return bareMemberBytes(request) + bytes
  if (group?.type === 'consumer') {
    const before = group.replayed.members.get(memberId)?.metadata.classic?.protocols
    return before === undefined ? bareMemberBytes(request) + bytes : bytes - protocolBytes(before)
  }
  // A pending member has made its claim with its first request.
  const member = group?.type === 'classic' ? group.members.get(memberId) : null
  return member === null ? 0 : bytes - protocolBytes(member.joinParams.protocols)
}

function heartbeatGrowth(group: Group | null, request: ConsumerHeartbeat | ShareHeartbeat): number {
  const { memberEpoch, topicNames } = request
  const memberId = ('instanceId' in request ? staticMemberId(group, request.instanceId) : null) ?? request.memberId
  const member = group === null || group.type === 'classic' ? undefined : group.replayed.members.get(memberId)
  if (member === undefined) return memberEpoch === 0 ? bareMemberBytes(request) + namesBytes(topicNames ?? []) : 0
  if (topicNames === null || memberEpoch < 0) return 0
  return namesBytes(topicNames) - namesBytes(('metadata' in member ? member.metadata : member).topicNames)
}

/** Returns the member that a static member replaces when it joins. */
function staticMemberId(group: Group | null, instanceId: string | null): string | null {
  if (instanceId === null || group === null || group.type === 'share') return null
  if (group.type === 'classic') return group.members.staticMemberId(instanceId)
  return group.replayed.staticMembers.get(instanceId) ?? null
}

function namesBytes(names: readonly string[]): number {
  return sum(names.map((name) => NAME_BYTES + name.length))
}
