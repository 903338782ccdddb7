import { ErrorCode } from '@millrace/base'
import { describeClassic, NO_GROUP } from './classic/description.ts'
import type { GroupDecisionBuilder, CallContext } from './decision.ts'
import { listedProtocolType } from './registry.ts'
import type { Group, GroupRegistry } from './registry.ts'
import type { DeleteGroup, DescribeConsumerGroup, DescribeGroup, ListGroups } from './requests.ts'
import { deleteShareGroup } from './share/admin.ts'

/** Handles the admin requests that describe, list and delete groups. */
export function handleAdmin(
  registry: GroupRegistry,
  request: DescribeGroup | ListGroups | DeleteGroup | DescribeConsumerGroup,
  call: CallContext,
): void {
  const { out } = call
  switch (request.kind) {
    case 'describeGroup':
      return describe(registry, request, out)
    case 'listGroups':
      return list(registry, request, out)
    case 'deleteGroup':
      return remove(registry, request, call)
    default:
      return describeConsumer(registry, request, out)
  }
}

/**
 * Describes a classic group. DescribeGroups and ConsumerGroupDescribe each report the other group type as not found,
 * and clients then try the other API.
 */
function describe(registry: GroupRegistry, { groupId, reply }: DescribeGroup, out: GroupDecisionBuilder): void {
  const group = registry.get(groupId)
  out.respond(groupId, reply, group?.type === 'classic' ? describeClassic(group) : NO_GROUP)
}

function describeConsumer(
  registry: GroupRegistry,
  { groupId, reply }: DescribeConsumerGroup,
  out: GroupDecisionBuilder,
): void {
  if (groupId === '') {
    const error = ErrorCode.INVALID_GROUP_ID
    return out.respond(groupId, reply, { ...NO_CONSUMER_GROUP, error, message: 'the group id is empty' })
  }
  const group = registry.get(groupId)
  if (group?.type === 'consumer') return out.respond(groupId, reply, group.describe())
  const name = groupId.slice(0, 249)
  const message = group === null ? `group ${name} does not exist` : `group ${name} is a ${group.type} group`
  out.respond(groupId, reply, { ...NO_CONSUMER_GROUP, message })
}

const NO_CONSUMER_GROUP = {
  error: ErrorCode.GROUP_ID_NOT_FOUND,
  state: '',
  epoch: 0,
  assignmentEpoch: 0,
  assignor: '',
  members: [],
}

function list(registry: GroupRegistry, { states, types, reply }: ListGroups, out: GroupDecisionBuilder): void {
  const [isStateAsked, isTypeAsked] = [buildMatcher(states), buildMatcher(types)]
  const listed = (group: Group): boolean => isStateAsked(group.state) && isTypeAsked(group.type)
  const groups = [...registry].filter(listed).map((group) => ({
    groupId: group.groupId,
    protocolType: listedProtocolType(group),
    state: group.state,
    type: group.type,
  }))
  out.respond('', reply, { groups })
}

/** Returns a case-insensitive matcher. An empty filter matches everything. */
function buildMatcher(filter: readonly string[]): (value: string) => boolean {
  const requested = new Set(filter.map((name) => name.toLowerCase()))
  return (value) => requested.size === 0 || requested.has(value.toLowerCase())
}

function remove(registry: GroupRegistry, { groupId, reply }: DeleteGroup, call: CallContext): void {
  const { out } = call
  const group = registry.get(groupId)
  if (group === null) return out.respond(groupId, reply, { error: ErrorCode.GROUP_ID_NOT_FOUND })
  if (group.type === 'share') return deleteShareGroup(group, reply, call)
  if (group.state !== 'Empty') return out.respond(groupId, reply, { error: ErrorCode.NON_EMPTY_GROUP })
  const committed = [...(registry.offsetsOf(groupId)?.byTopic() ?? [])].flatMap(([, commits]) => [...commits.values()])
  for (const { topic, partition } of [...committed, ...registry.pending.of(groupId).flat()])
    out.record({ name: 'offsetCommit', key: { groupId, topic, partition }, value: null })
  if (group.type === 'consumer') group.writeTombstones(out)
  else {
    group.pending.clear()
    group.writeTombstone(out)
  }
  out.respond(groupId, reply, { error: ErrorCode.NONE })
}
