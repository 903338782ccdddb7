import type { Admin as NativeAdmin, GroupMember } from '@millrace/client'
import { KafkaJSDeleteGroupsError } from '../errors.ts'
import { rejectedItems } from './calls.ts'
import type { ConsumerGroupState, DeleteGroupsResult, GroupDescriptions, MemberDescription, Result } from './types.ts'
import { checkArray, ensure, isString } from './validation.ts'

export async function listGroups(admin: NativeAdmin): Promise<Result<'listGroups'>> {
  const groups = await admin.groups.list()
  return { groups: groups.map(({ groupId, protocolType }) => ({ groupId, protocolType })) }
}

export async function describeGroups(admin: NativeAdmin, groupIds: string[]): Promise<GroupDescriptions> {
  checkArray('groupIds', groupIds)
  const described = await admin.groups.describe(groupIds, { raw: true })
  const groups = described.map(({ groupId, state, protocolType, assignor, members }) => ({
    errorCode: 0,
    groupId,
    state: CLASSIC_STATES[state] ?? (state as ConsumerGroupState),
    protocolType,
    protocol: assignor,
    members: members.map(toMemberDescription),
  }))
  return { groups }
}

/** Maps the KIP-848 group states to their classic equivalents. */
const CLASSIC_STATES: Readonly<Record<string, ConsumerGroupState>> = {
  Assigning: 'PreparingRebalance',
  Reconciling: 'CompletingRebalance',
}

function toMemberDescription({ memberId, clientId, host, raw }: GroupMember): MemberDescription {
  return {
    memberId,
    clientId,
    clientHost: host,
    memberMetadata: Buffer.from(raw?.metadata ?? []),
    memberAssignment: Buffer.from(raw?.assignment ?? []),
  }
}

export async function deleteGroups(admin: NativeAdmin, groupIds: string[]): Promise<DeleteGroupsResult[]> {
  checkArray('groupIds', groupIds)
  for (const groupId of groupIds) ensure(isString(groupId), `Invalid groupId name: ${JSON.stringify(groupId)}`)
  const distinct = [...new Set(groupIds)]
  const rejected = await rejectedItems(distinct, admin.groups.deleteAll(distinct))
  const failures = rejected.map(({ item, error }) => ({ groupId: item, errorCode: error.code, error }))
  if (failures.length > 0) throw new KafkaJSDeleteGroupsError('Error in DeleteGroups', failures)
  return distinct.map((groupId) => ({ groupId, errorCode: 0 }))
}
