import { ErrorCode } from '@millrace/base'
import { decodeGroupRecord, type GroupDecision, type GroupRequest, type GroupShard } from '@millrace/groups'
import type { CoordinatorBudget, Pruning } from '../runtime/coordinator-budget.ts'

const GROUP_PRUNING: Pruning<GroupShard> = {
  idOf: (key) => decodeGroupRecord(key, null)?.key.groupId ?? null,

  // Sessions do not expire in an unloaded partition, so the members that its log lists may be long gone. A share group
  // makes progress without writing to this log.
  isInUse(key, value, force) {
    const record = force ? null : decodeGroupRecord(key, value)
    if (record?.name === 'groupMetadata') return record.value?.members.length !== 0
    return record?.name === 'consumerMember' || record?.name === 'shareGroup'
  },

  *idle(machine, force) {
    // A share group needs `force`, because a reset of its offsets does not count as a use.
    for (const { groupId, type, idleSinceMs } of machine.groups())
      if (idleSinceMs !== null && (force || type !== 'share')) yield [groupId, idleSinceMs]
  },

  remove(machine, ids, ...times): GroupDecision {
    const decisions = ids.map((groupId) => machine.handle({ kind: 'deleteGroup', groupId, reply: () => {} }, ...times))
    return {
      records: decisions.flatMap(({ records }) => records),
      responses: decisions.flatMap(({ responses }) => responses),
      rebalances: decisions.flatMap(({ rebalances }) => rebalances),
    }
  },
}

/** The budget for groups of all protocols, with their members and offsets. */
export const GROUP_BUDGET: CoordinatorBudget<GroupRequest, GroupShard> = {
  kind: 'groups',
  error: ErrorCode.GROUP_MAX_SIZE_REACHED,
  pruning: GROUP_PRUNING,
  usedBytes: (machine) => machine.stateBytes,
  heldBytes: (machine, groupId) => machine.heldBytes(groupId),
  count: (machine) => machine.size,
  claim: (machine, request) => machine.claim(request),
}
