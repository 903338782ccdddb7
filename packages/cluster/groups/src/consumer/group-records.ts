import type { Assignment } from '../assignors/assignment.ts'
import type { ConsumerGroupState, ConsumerRecord } from './group-state.ts'
import { heldPartitions, targetPartitions } from './owned-partitions.ts'
import type { CurrentAssignment } from './reconciliation.ts'

interface MemberKey {
  readonly groupId: string
  readonly memberId: string
}

export function targetRecord(key: MemberKey, target: Assignment): ConsumerRecord {
  return { name: 'targetMember', key, value: { topics: targetPartitions(target) } }
}

export function currentRecord(key: MemberKey, current: CurrentAssignment): ConsumerRecord {
  const { memberEpoch, previousEpoch, state } = current
  const assigned = heldPartitions(current.assigned)
  const revoking = heldPartitions(current.revoking)
  return { name: 'currentAssignment', key, value: { memberEpoch, previousEpoch, state, assigned, revoking } }
}

/**
 * Returns the tombstones that remove a member. The member's own record is deleted last, because a reader of the log
 * must never see an assignment without its member.
 */
export function memberTombstones(key: MemberKey): ConsumerRecord[] {
  return [
    { name: 'currentAssignment', key, value: null },
    { name: 'targetMember', key, value: null },
    { name: 'consumerMember', key, value: null },
  ]
}

/** Removes all records of a group. */
export function groupTombstones(groupId: string, { members, regexes }: ConsumerGroupState): ConsumerRecord[] {
  return [
    ...[...members.keys()].flatMap((memberId) => memberTombstones({ groupId, memberId })),
    ...[...regexes.keys()].map((regex): ConsumerRecord => {
      return { name: 'regularExpression', key: { groupId, regex }, value: null }
    }),
    { name: 'targetMetadata', key: { groupId }, value: null },
    { name: 'consumerGroup', key: { groupId }, value: null },
  ]
}
