import { ErrorCode, partitionKey } from '@millrace/base'
import {
  DeleteGroupsApi,
  DescribeGroupsApi,
  LeaveGroupApi,
  type LeaveGroupRequest,
  ListGroupsApi,
  OffsetDeleteApi,
} from '@millrace/protocol'
import { checkResponse, checkPartitionResponse } from '../cluster/check-response.ts'
import {
  commitRequest,
  type CommittedOffset,
  epochOfCopy,
  fetchCommittedOffsets,
  type MarkedOffset,
  markedOffsetsOfGroups,
  type NewOffset,
  OffsetCommitByNameApi,
  type OffsetCopy,
  offsetsOfGroups,
} from '../cluster/committed-offsets.ts'
import type { Connection } from '../cluster/connection.ts'
import { Coordinators, type Query } from '../cluster/coordinators.ts'
import { ConnectionError, KafkaError, TimeoutError } from '../errors.ts'
import { check } from '../options.ts'
import { byTopic, indexResults, sortPartitions, type TopicPartition } from '../records/topic-partition.ts'
import { needing, rethrowNeeding } from '../security/authorization-error.ts'
import { GROUPS } from './arguments.ts'
import { formatPartition } from './partitions.ts'
import { deleteRetryTopic, withRetryTopic } from './retry-topic-deletion.ts'
import { describableGroups } from './authorized.ts'
import type { AdminCall, AdminCalls, CallOptions } from './calls.ts'
import { queryCoordinators, describeGroups, describeShareGroups, missingStates } from './describe-groups.ts'
import type {
  CommittedOffsetsOptions,
  DescribeGroupsOptions,
  GroupDescription,
  GroupListing,
  GroupListOptions,
  GroupOffsetsOptions,
  MemberRef,
} from './group-descriptions.ts'
import { type GroupLag, computeLag, type OffsetReset, resetTargets, type ShareOffset } from './group-lag.ts'
import { unwrapAll, toChangeOutcome, unwrapOne, type Outcome } from './outcomes.ts'
import { alterShareOffsets, shareOffsets } from './share-groups.ts'

/**
 * Lists, describes, changes and deletes consumer groups and share groups. Calls find the coordinators of the groups,
 * and are retried while a coordinator changes or loads. They reject with `KafkaError` if a broker returns an error.
 */
export class GroupAdmin {
  private readonly calls: AdminCalls
  private readonly coordinators: Coordinators

  constructor(calls: AdminCalls) {
    this.calls = calls
    this.coordinators = new Coordinators(calls.cluster, calls.pool, { kind: 'group', operation: 'describe' })
  }

  /** The groups of all brokers, sorted by name. */
  async list(options: GroupListOptions = {}): Promise<readonly GroupListing[]> {
    check('admin.groups.list', GROUPS.list, { options })
    const found = await this.calls.run(options, async (call) => {
      const listed = await call.retry('list of groups', async () => {
        await call.cluster.refreshBrokers()
        return (await Promise.all(call.cluster.brokerIds.map((id) => this.listGroupsAt(call, id)))).flat()
      })
      return options.describableOnly === true ? describableGroups(call, listed) : listed
    })
    // Remove duplicates, because two brokers can list the same group while its coordinator is moving.
    const groups = new Map(found.map((group) => [group.groupId, group]))
    return [...groups.values()]
      .filter(
        ({ state, type }) =>
          matchesFilter(options.states, state) && matchesFilter(options.types, type === '' ? 'classic' : type),
      )
      .toSorted((a, b) => (a.groupId < b.groupId ? -1 : 1))
  }

  /**
   * Describes groups with their members, in the order of `groupIds`. A group that does not exist has the state `Dead`.
   * If one of several groups fails, rejects with `BatchError`.
   */
  async describe(
    groupIds: readonly string[],
    options: DescribeGroupsOptions = {},
  ): Promise<readonly GroupDescription[]> {
    check('admin.groups.describe', GROUPS.describe, { groupIds, options })
    const outcomes = await this.calls.run(options, (call) => describeGroups(call, this.coordinators, groupIds, options))
    return groupIds.length === 1 ? [unwrapOne(outcomes)] : unwrapAll('groups', outcomes)
  }

  /**
   * Returns the raw metadata of each member of a classic group, by member ID. For example, the metadata of a Kafka
   * Connect worker contains the URL of its REST API. The map is empty for other group types, and during a rebalance.
   */
  async memberMetadata(groupId: string, options: CallOptions = {}): Promise<ReadonlyMap<string, Uint8Array>> {
    check('admin.groups.memberMetadata', GROUPS.memberMetadata, { groupId, options })
    const ask = async (connection: Connection): Promise<ReadonlyMap<string, Uint8Array>> => {
      const { groups } = await connection.send(DescribeGroupsApi, {
        groups: [groupId],
        includeAuthorizedOperations: false,
      })
      const [group] = groups
      if (group?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return new Map()
      checkResponse(group, `group ${groupId}`)
      const known = (group?.members ?? []).filter(({ memberMetadata }) => memberMetadata.length > 0)
      return new Map(known.map((member) => [member.memberId, member.memberMetadata.slice()]))
    }
    return this.calls.run(options, ({ retryPolicy }) => this.coordinators.queryOne(groupId, ask, retryPolicy))
  }

  /**
   * The committed offsets of a group, sorted; empty if the group does not exist. For a share group, use
   * `admin.shareGroups`.
   */
  async offsets(groupId: string, options: CommittedOffsetsOptions = {}): Promise<readonly CommittedOffset[]> {
    check('admin.groups.offsets', GROUPS.offsets, { groupId, options })
    return this.calls.run(options, (call) => this.committed(call, groupId, options))
  }

  /** `offsets` for several groups, in input order. Rejects with `BatchError` if any group fails. */
  async offsetsOfAll(
    groupIds: readonly string[],
    options: CallOptions = {},
  ): Promise<readonly (readonly CommittedOffset[])[]> {
    check('admin.groups.offsetsOfAll', GROUPS.offsetsOfAll, { groupIds, options })
    const requested = { what: 'offsets of groups', groupIds, query: offsetsOfGroups }
    const found = unwrapAll(
      'groups',
      await this.calls.run(options, (call) => queryCoordinators(call, this.coordinators, requested)),
    )
    return found.map((offsets) => sortPartitions(offsets.filter(({ offset }) => offset >= 0)))
  }

  /**
   * Returns a group's lag, per partition and in total. It covers the partitions that have a committed offset or are
   * assigned to a member. Rejects with GROUP_ID_NOT_FOUND if the group does not exist.
   */
  async lag(groupId: string, options: CallOptions = {}): Promise<GroupLag> {
    check('admin.groups.lag', GROUPS.lag, { groupId, options })
    return this.calls.run(options, async (call) => {
      const group = unwrapOne(await describeGroups(call, this.coordinators, [groupId]))
      if (group.state === 'Dead') throw new KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, `group ${groupId}`)
      return computeLag(call, group, await this.positions(call, groupId, group.type))
    })
  }

  /**
   * Commits offsets for a group without members, creating the group if it does not exist. Resolves when the offsets are
   * replicated. Rejects with UNKNOWN_MEMBER_ID if the group has members. If the call fails, some of the offsets may
   * still have been committed.
   */
  async alterOffsets(groupId: string, offsets: readonly NewOffset[], options: GroupOffsetsOptions = {}): Promise<void> {
    const validator = options?.raw === true ? GROUPS.alterRawOffsets : GROUPS.alterOffsets
    check('admin.groups.alterOffsets', validator, { groupId, offsets, options })
    await this.calls.run(options, (call) => this.commit(call, groupId, offsets)).catch(rethrowNeeding('read'))
  }

  /**
   * Like `offsetsOfAll`, but for tools that mirror offsets between clusters. For each offset, it also reports whether
   * the offset was copied from another cluster, and whether an open transaction may still change it.
   */
  async markedOffsets(
    groupIds: readonly string[],
    options: CallOptions = {},
  ): Promise<readonly (readonly MarkedOffset[])[]> {
    check('admin.groups.markedOffsets', GROUPS.offsetsOfAll, { groupIds, options })
    const requested = { what: 'offsets of groups', groupIds, query: markedOffsetsOfGroups }
    const found = unwrapAll(
      'groups',
      await this.calls.run(options, (call) => queryCoordinators(call, this.coordinators, requested)),
    )
    return found.map((offsets) => sortPartitions(offsets.filter(({ offset, isPending }) => offset >= 0 || isPending)))
  }

  /**
   * Like `alterOffsets`, but for offsets mirrored from another cluster. An offset is silently skipped if another client
   * has committed for that partition since the offset was last mirrored. Rejects with GROUP_SUBSCRIBED_TO_TOPIC if a
   * member is subscribed to the topic. Only Millrace brokers support this call.
   */
  async copyOffsets(groupId: string, offsets: readonly OffsetCopy[], options: CallOptions = {}): Promise<void> {
    check('admin.groups.copyOffsets', GROUPS.copyOffsets, { groupId, offsets, options })
    await this.calls
      .run(options, (call) => this.commit(call, groupId, offsets, epochOfCopy))
      .catch(rethrowNeeding('read'))
  }

  /**
   * Resets an empty group to the earliest offset, the latest offset or a timestamp, and returns the new offsets.
   * Without `topics`, it resets the partitions that have a committed offset. A partition with no record at or after the
   * timestamp is reset to its end. For a share group, it sets the start offsets.
   */
  async resetOffsets(groupId: string, reset: OffsetReset, options: CallOptions = {}): Promise<readonly NewOffset[]> {
    check('admin.groups.resetOffsets', GROUPS.resetOffsets, { groupId, reset, options })
    return this.calls
      .run(options, async (call) => {
        const type = (await this.isShareGroup(call, groupId)) ? 'share' : 'consumer'
        const committed = reset.topics === undefined ? await this.positions(call, groupId, type) : []
        const offsets = await resetTargets(call, reset, committed)
        if (offsets.length === 0) return offsets
        const alter = (connection: Connection): Promise<void> => alterShareOffsets(connection, groupId, offsets)
        await (type === 'share'
          ? this.coordinators.queryOne(groupId, alter, call.retryPolicy)
          : this.commit(call, groupId, offsets))
        return offsets
      })
      .catch(rethrowNeeding('read'))
  }

  /**
   * Deletes committed offsets of a group. Rejects with GROUP_SUBSCRIBED_TO_TOPIC if a member is subscribed to the
   * topic.
   */
  async deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
    options: CallOptions = {},
  ): Promise<void> {
    check('admin.groups.deleteOffsets', GROUPS.deleteOffsets, { groupId, partitions, options })
    const topics = byTopic(partitions).map(([name, named]) => ({
      name,
      partitions: named.map(({ partition }) => ({ partitionIndex: partition })),
    }))
    const ask = async (connection: Connection): Promise<void> => {
      const response = await connection.send(OffsetDeleteApi, { groupId, topics })
      checkResponse(response, `group ${groupId}`)
      checkEach(response.topics, partitions, `offset of group ${groupId}`)
    }
    await this.calls
      .run(options, ({ retryPolicy }) => this.coordinators.queryOne(groupId, ask, retryPolicy))
      .catch(rethrowNeeding('delete'))
  }

  /**
   * Removes some or all members of a classic group. A member that is still running rejoins. Rejects with `BatchError`
   * if any removal fails.
   */
  async removeMembers(
    groupId: string,
    members?: readonly MemberRef[],
    options: CallOptions & {
      /** Why the members are removed. The text is sent to the group's coordinator. */
      readonly reason?: string
    } = {},
  ): Promise<void> {
    check('admin.groups.removeMembers', GROUPS.removeMembers, { groupId, members, options })
    const outcomes = await this.calls.run(options, async (call) => {
      const removed = members ?? unwrapOne(await describeGroups(call, this.coordinators, [groupId])).members
      return removed.length === 0 ? [] : this.removeEach(call, groupId, removed.map(toLeavingMember(options.reason)))
    })
    unwrapAll('members', outcomes)
  }

  /** Deletes a group with its committed offsets and its retry topic. Rejects with NON_EMPTY_GROUP if it has members. */
  async delete(groupId: string, options: CallOptions = {}): Promise<void> {
    check('admin.groups.delete', GROUPS.delete, { groupId, options })
    await this.calls.run(options, (call) => this.deleteOne(call, groupId))
  }

  /** Deletes several groups, as `delete` does. Rejects with `BatchError` if any group fails. */
  async deleteAll(groupIds: readonly string[], options: CallOptions = {}): Promise<void> {
    check('admin.groups.deleteAll', GROUPS.deleteAll, { groupIds, options })
    const outcomes = await this.calls.run(options, (call) => {
      const deleted = (groupId: string) =>
        this.deleteOne(call, groupId).catch((error: Error) => call.toItemError(error))
      return Promise.all(groupIds.map(deleted))
    })
    unwrapAll('groups', outcomes)
  }

  private async deleteOne(call: AdminCall, groupId: string): Promise<void> {
    await this.change(call, groupId, async (connection, uncertain) => {
      const { results } = await connection.send(DeleteGroupsApi, { groupsNames: [groupId] })
      const result = results.find((entry) => entry.groupId === groupId)
      if (!(uncertain && result?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND)) checkResponse(result, `group ${groupId}`)
    }).catch((error: unknown) => {
      throw needing('delete', withRetryTopic(error, groupId))
    })
    await deleteRetryTopic(call, groupId)
  }

  private async isShareGroup(call: AdminCall, groupId: string): Promise<boolean> {
    const query: Query<Outcome<boolean>> = async (...requested) => {
      const group = (await describeShareGroups(...requested)).get(groupId)
      return new Map([[groupId, group instanceof Error ? group : group !== undefined]])
    }
    return unwrapOne(
      await queryCoordinators(call, this.coordinators, { what: `group ${groupId}`, groupIds: [groupId], query }),
    )
  }

  private async positions(
    call: AdminCall,
    groupId: string,
    type: GroupDescription['type'],
  ): Promise<readonly (CommittedOffset | ShareOffset)[]> {
    return type === 'share'
      ? unwrapOne(await shareOffsets(call, this.coordinators, [groupId]))
      : this.committed(call, groupId)
  }

  private async committed(
    { retryPolicy }: AdminCall,
    groupId: string,
    { raw = false, partitions }: CommittedOffsetsOptions = {},
  ): Promise<readonly CommittedOffset[]> {
    const wanted = { partitions: partitions ?? null, requireStable: false }
    const ask = (connection: Connection) => fetchCommittedOffsets(connection, groupId, wanted)
    return sortPartitions(
      (await this.coordinators.queryOne(groupId, ask, retryPolicy)).filter(({ offset }) => raw || offset >= 0),
    )
  }

  // oxlint-disable-next-line max-params -- a call, and what it commits.
  private commit(
    { retryPolicy }: AdminCall,
    groupId: string,
    offsets: readonly NewOffset[],
    epochOf: (offset: NewOffset) => number = () => -1,
  ): Promise<void> {
    const withEpochs = offsets.map((offset) => ({ ...offset, batchEpoch: epochOf(offset) }))
    const request = commitRequest(groupId, { memberId: '', epoch: -1, instanceId: null }, withEpochs)
    const ask = async (connection: Connection): Promise<void> => {
      const response = await connection.send(OffsetCommitByNameApi, request)
      checkEach(response.topics, offsets, `offset of group ${groupId}`)
    }
    return this.coordinators.queryOne(groupId, ask, retryPolicy)
  }

  private removeEach(
    call: AdminCall,
    groupId: string,
    members: LeaveGroupRequest['members'],
  ): Promise<readonly Outcome<void>[]> {
    return this.change(call, groupId, async (connection, uncertain) => {
      const response = await connection.send(LeaveGroupApi, { groupId, memberId: '', members })
      checkResponse(response, `group ${groupId}`)
      return members.map(({ memberId, groupInstanceId }, at) => {
        const result = response.members[at]
        if (uncertain && result?.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) return
        return toChangeOutcome(result, `member ${groupInstanceId ?? memberId} of group ${groupId}`)
      })
    })
  }

  /**
   * Sends a change to a group's coordinator, with retries. `uncertain` is true if an earlier response was lost, so the
   * change may already be applied.
   */
  private change<T>(
    { retryPolicy }: AdminCall,
    groupId: string,
    attempt: (connection: Connection, uncertain: boolean) => Promise<T>,
  ): Promise<T> {
    let uncertain = false
    const ask = async (connection: Connection): Promise<T> => {
      try {
        return await attempt(connection, uncertain)
      } catch (error) {
        uncertain ||= error instanceof ConnectionError || error instanceof TimeoutError
        throw error
      }
    }
    return this.coordinators.queryOne(groupId, ask, retryPolicy)
  }

  private async listGroupsAt(call: AdminCall, broker: number): Promise<readonly GroupListing[]> {
    const connection = await call.cluster.broker(call.pool, broker)
    const response = await connection.send(ListGroupsApi, { statesFilter: [], typesFilter: [] })
    checkResponse(response, `groups of broker ${broker}`)
    const states = await missingStates(connection, response.groups)
    return response.groups.map(({ groupId, protocolType, groupState, groupType }) => {
      this.coordinators.cache(groupId, { id: broker, ...connection.address })
      return { groupId, protocolType, state: states.get(groupId) ?? groupState, type: groupType.toLowerCase() }
    })
  }
}

/**
 * Returns a function that builds a member's entry in a LeaveGroup request. A static member is identified by its
 * instance ID alone, so that it is removed even if it has just restarted with a new member ID.
 */
function toLeavingMember(
  reason = 'removed by an administrator',
): (member: MemberRef) => LeaveGroupRequest['members'][number] {
  return ({ memberId = '', instanceId = null }) => ({
    memberId: instanceId === null ? memberId : '',
    groupInstanceId: instanceId,
    reason,
  })
}

function matchesFilter(wanted: readonly string[] | undefined, value: string): boolean {
  return wanted === undefined || wanted.some((allowed) => allowed.toLowerCase() === value.toLowerCase())
}

interface TopicResult {
  readonly name: string
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[]
}

/** Throws the error of the first partition that failed or is missing from the response. */
function checkEach(topics: readonly TopicResult[], requested: readonly TopicPartition[], what: string): void {
  const responses = indexResults(topics)
  for (const one of requested)
    checkPartitionResponse(responses.get(partitionKey(one)), `${what} for ${formatPartition(one)}`)
}
