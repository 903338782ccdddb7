import { type Client, type Coordinator, type GroupMember, KafkaError, type PartitionLag } from '@millrace/client'
import { ErrorCode } from '@millrace/base'
import type { WaitingRetries } from '@millrace/client/internal'
import type { GroupLag, GroupRebalances, NodeEndpoints, RebalanceCause } from '@millrace/diagnostics'

/** What is known about a group now. */
export interface GroupDetails {
  readonly name: string
  /** Its members share partitions, and its offsets are those of its oldest unfinished records. */
  readonly isShare: boolean
  readonly state: string
  readonly coordinator: Coordinator | null
  readonly members: readonly GroupMember[]
  /** Sorted by topic and partition. */
  readonly partitions: readonly GroupPartition[]
  /** The newest first; null if the cluster does not report them. */
  readonly rebalances: readonly Rebalance[] | null
  /** Absent if it uses no delayed retries. */
  readonly retries?: WaitingRetries | 'unknown' | undefined
}

export interface GroupPartition extends PartitionLag {
  /** The age of the oldest record that it has not read; null if unknown. */
  readonly behindMs: number | null
}

export interface Rebalance {
  readonly startedMs: number
  readonly durationMs: number
  readonly causes: readonly RebalanceCause[]
}

/** Reads a group with the permissions of `client`. Null if it does not exist. */
export async function readGroup(
  client: Client,
  nodes: NodeEndpoints | null,
  name: string,
): Promise<GroupDetails | null> {
  const { groups } = client.admin
  const [group] = await groups.describe([name])
  if (group === undefined || group.state === 'Dead') return null
  const { coordinator, state, members } = group
  const request = (path: string): Promise<unknown> =>
    requestNode(nodes, coordinator.id, `/groups/${encodeURIComponent(name)}${path}`)
  const [lag, lags, history] = await Promise.all([
    groups.lag(name).catch(deletedMeanwhile),
    request('') as Promise<GroupLag | null>,
    request('/rebalances') as Promise<GroupRebalances | null>,
  ])
  if (lag === null) return null
  const reported = new Map(lags?.partitions.map((one) => [partitionLabel(one), one]))
  return {
    name,
    isShare: group.type === 'share',
    state,
    coordinator,
    members,
    partitions: lag.partitions.map((one) => withReported(one, reported.get(partitionLabel(one)))),
    rebalances: history === null ? null : history.rebalances.map(toRebalance).toReversed(),
  }
}

/** `orders:9`: a partition in a URL or a form. Names of topics have no colon. */
export function partitionLabel({ topic, partition }: { readonly topic: string; readonly partition: number }): string {
  return `${topic}:${partition}`
}

/** The offset of the first unread record. It is past the committed offset if transaction markers or aborted records follow. */
export function firstUnreadOffset({ offset, end, lag }: PartitionLag): number | null {
  return end === null || lag === null ? offset : end - lag
}

/** Millrace nodes report more than the Kafka protocol can. Without a response, the page shows the rest. */
export async function requestNode(nodes: NodeEndpoints | null, node: number, path: string): Promise<unknown> {
  if (nodes === null) return null
  return nodes.get(node, path).then(
    (body) => JSON.parse(body) as unknown,
    () => null,
  )
}

/** The coordinator reports the age and offset of the first unread record, even to users who may not read the topic. */
function withReported(one: PartitionLag, reported: GroupLag['partitions'][number] | undefined): GroupPartition {
  const isSame = reported?.offset === one.offset && reported.logEnd === one.end
  const lag = isSame && one.lag !== null ? Math.min(one.lag, reported.lag ?? one.lag) : one.lag
  const seconds = lag === 0 ? 0 : reported?.lagSeconds
  return { ...one, lag, behindMs: typeof seconds === 'number' ? seconds * 1_000 : null }
}

function toRebalance({ startedAt, durationMs, causes }: GroupRebalances['rebalances'][number]): Rebalance {
  return { startedMs: Date.parse(startedAt), durationMs, causes }
}

function deletedMeanwhile(error: unknown): null {
  if (error instanceof KafkaError && error.code === ErrorCode.GROUP_ID_NOT_FOUND) return null
  throw error
}
