import { argument, ErrorCode, partitionKey } from '@millrace/base'
import {
  AlterShareGroupOffsetsApi,
  type Api,
  DeleteShareGroupOffsetsApi,
  DescribeShareGroupOffsetsApi,
  type DescribeShareGroupOffsetsResponse,
} from '@millrace/protocol'
import { checkPartitionResponse, checkResponse, checkTopicResponse } from '../cluster/check-response.ts'
import type { NewOffset } from '../cluster/committed-offsets.ts'
import type { Connection } from '../cluster/connection.ts'
import { Coordinators } from '../cluster/coordinators.ts'
import { KafkaError } from '../errors.ts'
import { check } from '../options.ts'
import { byTopic, indexResults, sortPartitions } from '../records/topic-partition.ts'
import { namedArguments, GROUPS, options as limits } from './arguments.ts'
import type { AdminCall, AdminCalls, CallOptions } from './calls.ts'
import { queryCoordinators } from './describe-groups.ts'
import type { ShareOffset } from './group-lag.ts'
import { unwrapAll, unwrapOne, type Outcome, captureOutcome } from './outcomes.ts'

const { listOf, text } = argument

/**
 * Reads and changes the start offsets of share groups, which have no committed offsets. `admin.groups` lists, describes
 * and deletes share groups like any other. Calls reject with UNSUPPORTED_VERSION if the cluster has no share groups.
 */
export class ShareGroupAdmin {
  private readonly calls: AdminCalls
  private readonly coordinators: Coordinators

  constructor(calls: AdminCalls) {
    this.calls = calls
    this.coordinators = new Coordinators(calls.cluster, calls.pool, { kind: 'group', operation: 'describe' })
  }

  /**
   * Returns a share group's start offset and lag in each partition, sorted. Partitions that the group has never fetched
   * are left out. The list is empty if the group does not exist.
   */
  async offsets(groupId: string, options: CallOptions = {}): Promise<readonly ShareOffset[]> {
    check('admin.shareGroups.offsets', GROUPS.shareOffsets, { groupId, options })
    return unwrapOne(await this.calls.run(options, (call) => shareOffsets(call, this.coordinators, [groupId])))
  }

  /** `offsets` for several groups, in input order. Rejects with `BatchError` if any group fails. */
  async offsetsOfAll(
    groupIds: readonly string[],
    options: CallOptions = {},
  ): Promise<readonly (readonly ShareOffset[])[]> {
    check('admin.shareGroups.offsetsOfAll', GROUPS.offsetsOfAll, { groupIds, options })
    return unwrapAll('groups', await this.calls.run(options, (call) => shareOffsets(call, this.coordinators, groupIds)))
  }

  /**
   * Sets the start offsets of a group without members, creating the group if needed. All records from those offsets on
   * are delivered again, even finished ones, and their delivery counts restart at 0. Rejects with NON_EMPTY_GROUP if
   * the group has members. After an error, some of the offsets may have been set.
   */
  async alterOffsets(groupId: string, offsets: readonly NewOffset[], options: CallOptions = {}): Promise<void> {
    check('admin.shareGroups.alterOffsets', GROUPS.alterOffsets, { groupId, offsets, options })
    await this.calls.run(options, ({ retryPolicy }) =>
      this.coordinators.queryOne(groupId, (connection) => alterShareOffsets(connection, groupId, offsets), retryPolicy),
    )
  }

  /** Deletes an empty share group's state for these topics. The group then starts over at `share.auto.offset.reset`. */
  async deleteOffsets(groupId: string, topics: readonly string[], options: CallOptions = {}): Promise<void> {
    check('admin.shareGroups.deleteOffsets', DELETE_OFFSETS, { groupId, topics, options })
    const request = { groupId, topics: [...new Set(topics)].map((topicName) => ({ topicName })) }
    const ask = async (connection: Connection): Promise<void> => {
      const response = await send(connection, DeleteShareGroupOffsetsApi, request)
      checkResponse(response, `group ${groupId}`)
      const results = new Map(response.responses.map((entry) => [entry.topicName, entry]))
      for (const topic of topics)
        checkTopicResponse(results.get(topic), `offsets of group ${groupId} for topic ${topic}`)
    }
    await this.calls.run(options, ({ retryPolicy }) => this.coordinators.queryOne(groupId, ask, retryPolicy))
  }
}

const DELETE_OFFSETS = namedArguments({ groupId: text, topics: listOf(text, 'a list of topic names'), options: limits })

/** Fetches the start offsets of each share group, in input order. */
export function shareOffsets(
  call: AdminCall,
  coordinators: Coordinators,
  groupIds: readonly string[],
): Promise<readonly Outcome<readonly ShareOffset[]>[]> {
  return queryCoordinators(call, coordinators, { what: 'offsets of share groups', groupIds, query: offsetsOfGroups })
}

export async function alterShareOffsets(
  connection: Connection,
  groupId: string,
  offsets: readonly NewOffset[],
): Promise<void> {
  const topics = byTopic(offsets).map(([topicName, ofTopic]) => ({
    topicName,
    partitions: ofTopic.map(({ partition, offset }) => ({ partitionIndex: partition, startOffset: offset })),
  }))
  const response = await send(connection, AlterShareGroupOffsetsApi, { groupId, topics })
  checkResponse(response, `group ${groupId}`)
  const results = indexResults(response.responses)
  for (const { topic, partition } of offsets)
    checkPartitionResponse(results.get(partitionKey({ topic, partition })), offsetText(groupId, topic, partition))
}

async function offsetsOfGroups(
  connection: Connection,
  groupIds: readonly string[],
): Promise<ReadonlyMap<string, Outcome<readonly ShareOffset[]>>> {
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: null })) }
  const { groups } = await send(connection, DescribeShareGroupOffsetsApi, request)
  const byId = new Map(groups.map((group) => [group.groupId, group]))
  return new Map(groupIds.map((groupId) => [groupId, captureOutcome(() => readOffsets(groupId, byId.get(groupId)))]))
}

/** The errors that mean that a topic was deleted while the broker was collecting the offsets. */
const DELETED: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID])

function readOffsets(
  groupId: string,
  group: DescribeShareGroupOffsetsResponse['groups'][number] | undefined,
): readonly ShareOffset[] {
  if (group?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return []
  checkResponse(group, `offsets of group ${groupId}`)
  const offsets = (group?.topics ?? []).flatMap(({ topicName: topic, partitions }) =>
    partitions.flatMap((entry) => {
      const { partitionIndex: partition, startOffset: offset, leaderEpoch, lag } = entry
      if (DELETED.has(entry.errorCode)) return []
      checkResponse(entry, offsetText(groupId, topic, partition))
      return offset < 0 ? [] : [{ topic, partition, offset, leaderEpoch, lag: lag < 0 ? null : lag }]
    }),
  )
  return sortPartitions(offsets)
}

function offsetText(groupId: string, topic: string, partition: number): string {
  return `offset of group ${groupId} for topic ${topic} partition ${partition}`
}

function send<Q, R>(connection: Connection, api: Api<Q, R>, request: Q): Promise<R> {
  if (connection.supports(api)) return connection.send(api, request)
  throw new KafkaError(
    ErrorCode.UNSUPPORTED_VERSION,
    api.name,
    'the brokers of this cluster do not support share groups',
  )
}
