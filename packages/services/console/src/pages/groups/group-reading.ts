import { type Client, type Coordinator, type GroupMember, KafkaError, type PartitionLag } from '@millrace/client'
import { ErrorCode, firstUnread } from '@millrace/base'
import type { WaitingRetries } from '@millrace/client/internal'
import {
  type GroupLag,
  groupPath,
  type GroupRebalances,
  type NodeEndpoints,
  type RebalanceCause,
  type Skew,
} from '@millrace/diagnostics'

export interface GroupDetails {
  readonly name: string
  /** Whether this is a share group. A share group's offset in a partition points to the oldest unfinished record. */
  readonly isShare: boolean
  readonly state: string
  readonly coordinator: Coordinator | null
  readonly members: readonly GroupMember[]
  /** The group's partitions, sorted by topic and partition number. */
  readonly partitions: readonly GroupPartition[]
  /** The recent rebalances, newest first, or null if the cluster does not report them. */
  readonly rebalances: readonly Rebalance[] | null
  readonly skew?: Skew | null
  /** The waiting retries, or undefined if the group uses no delayed retries. */
  readonly retries?: WaitingRetries | 'unknown' | undefined
}

export interface GroupPartition extends PartitionLag {
  /** The age of the oldest unread record, or null if unknown. */
  readonly behindMs: number | null
}

export interface Rebalance {
  readonly startedMs: number
  readonly durationMs: number
  readonly causes: readonly RebalanceCause[]
}

/** Reads a group with the permissions of `client`. Returns null if the group does not exist. */
export async function readGroup(
  client: Client,
  nodes: NodeEndpoints | null,
  name: string,
): Promise<GroupDetails | null> {
  const { groups } = client.admin
  const [group] = await groups.describe([name])
  if (group === undefined || group.state === 'Dead') return null
  const { coordinator, state, members } = group
  const request = (path: string): Promise<unknown> => requestNode(nodes, coordinator.id, groupPath(name) + path)
  const [lag, lags, history] = await Promise.all([
    groups.lag(name).catch(deletedMeanwhile),
    request('') as Promise<GroupLag | null>,
    request('/rebalances') as Promise<GroupRebalances | null>,
  ])
  if (lag === null) return null
  const reported = new Map(lags?.partitions.map((entry) => [partitionLabel(entry), entry]))
  return {
    name,
    isShare: group.type === 'share',
    state,
    coordinator,
    members,
    partitions: lag.partitions.map((entry) => withReported(entry, reported.get(partitionLabel(entry)))),
    rebalances: history === null ? null : history.rebalances.map(toRebalance).toReversed(),
  }
}

/** Formats a partition for a URL or form, such as `orders:9`. Topic names cannot contain a colon. */
export function partitionLabel({ topic, partition }: { readonly topic: string; readonly partition: number }): string {
  return `${topic}:${partition}`
}

/**
 * Returns the offset of the first record that the group has not read. This is higher than the committed offset if the
 * committed offset points to a transaction marker or an aborted record.
 */
export function firstUnreadOffset({ offset, end, lag }: PartitionLag): number | null {
  return offset === null || end === null || lag === null ? offset : firstUnread(offset, end, lag)
}

/**
 * Asks a Millrace node for details that the Kafka protocol does not provide. Returns null if the node does not respond,
 * so that the page is shown without those details.
 */
export async function requestNode(nodes: NodeEndpoints | null, node: number, path: string): Promise<unknown> {
  if (nodes === null) return null
  return nodes.get(node, path).then(
    (body) => JSON.parse(body) as unknown,
    () => null,
  )
}

/**
 * Completes a partition's lag with the age and offset of the first unread record. These values come from the
 * coordinator's report, so they are available even to users who may not read the topic.
 */
function withReported(
  partitionLag: PartitionLag,
  reported: GroupLag['partitions'][number] | undefined,
): GroupPartition {
  const isSame = reported?.offset === partitionLag.offset && reported.logEnd === partitionLag.end
  const lag =
    isSame && partitionLag.lag !== null
      ? Math.min(partitionLag.lag, reported.lag ?? partitionLag.lag)
      : partitionLag.lag
  const seconds = lag === 0 ? 0 : reported?.lagSeconds
  return { ...partitionLag, lag, behindMs: typeof seconds === 'number' ? seconds * 1_000 : null }
}

function toRebalance({ startedAt, durationMs, causes }: GroupRebalances['rebalances'][number]): Rebalance {
  return { startedMs: Date.parse(startedAt), durationMs, causes }
}

function deletedMeanwhile(error: unknown): null {
  if (error instanceof KafkaError && error.code === ErrorCode.GROUP_ID_NOT_FOUND) return null
  throw error
}
