import { isRetryTopic, namedCommand, optionText, restoreCount } from '@millrace/base'
import type { Admin, StartPosition } from '@millrace/client'
import { planOffsets } from '@millrace/operations'
import type { PageRequest } from '../page.ts'
import { firstUnreadOffset, type GroupDetails, type GroupPartition, partitionLabel } from './group-reading.ts'
import { type Move, type ResetPartition, planReset, type Target, parseTarget } from './reset-plan.ts'

/** Resets of more partitions than this require the CLI. */
export const MAX_PARTITIONS = 1_000

/** The offset reset that the URL requests, and its effect. */
export interface OffsetReset {
  /** The target as the user typed it, or empty if no reset was requested. */
  readonly given: string
  readonly target: Target | null
  /** The scope of the reset: a topic (`orders`), a partition (`orders:9`), or empty for all partitions. */
  readonly of: string
  readonly keepsUnread: boolean
  readonly plan: readonly Move[]
  /** The ids of the topics for which the plan was made. */
  readonly topicIds: readonly string[]
  /** The number of partitions that cannot be reset, because they have no leader or no committed offset. */
  readonly left: number
  /** Whether more than `MAX_PARTITIONS` partitions were selected. */
  readonly isTooLarge: boolean
}

/** Computes the new offset of each partition, as a dry run. */
export async function readReset(
  { query, visitor, nowMs }: Pick<PageRequest, 'query' | 'visitor' | 'nowMs'>,
  group: GroupDetails,
): Promise<OffsetReset> {
  const { rewind: given = '', of = '', unread } = query
  const target = parseTarget(given, nowMs)
  const chosen = group.partitions.filter(
    ({ topic, partition }) => of === '' || of === topic || of === partitionLabel({ topic, partition }),
  )
  const movable = chosen.filter(isMovable)
  const isTooLarge = movable.length > MAX_PARTITIONS
  const keepsUnread = unread !== 'skip'
  const isPlanned = target !== null && !isTooLarge && movable.length > 0
  const names = [...new Set(movable.map(({ topic }) => topic))]
  const topics = isPlanned ? await visitor.client.admin.describeTopics(names) : []
  const resolved = isPlanned ? await resolveOffsets(visitor.client.admin, movable, target) : []
  // A reset of the whole group does not rewind a retry topic, which would repeat the retries that are already done.
  const topicPartitions = resolved.map((entry) =>
    of === '' && isRetryTopic(entry.topic) ? { ...entry, offset: Math.max(entry.offset, entry.from) } : entry,
  )
  // In a share group, the first unfinished record cannot be derived from the lag, so use the group's current offset.
  const known = group.isShare
    ? topicPartitions.map((topicPartition) => ({ ...topicPartition, firstUnread: topicPartition.from }))
    : topicPartitions
  const restores = new Map(topics.map((topic) => [topic.name, restoreCount(topic)]))
  return {
    given,
    target,
    of,
    keepsUnread,
    plan: planReset(
      known.map((entry) => ({ ...entry, restores: restores.get(entry.topic) ?? 0 })),
      keepsUnread,
    ),
    topicIds: topics.map(({ topicId }) => topicId),
    left: chosen.length - (isPlanned ? topicPartitions : movable).length,
    isTooLarge,
  }
}

type Movable = GroupPartition & { readonly offset: number; readonly end: number }

function isMovable(partition: GroupPartition): partition is Movable {
  return partition.offset !== null && partition.end !== null
}

async function resolveOffsets(
  admin: Admin,
  partitions: readonly Movable[],
  target: Target,
): Promise<readonly ResetPartition[]> {
  const planned = await planOffsets(admin, partitions, toStartPosition(target))
  return partitions.flatMap((entry, at) => {
    const topicPartition = planned[at] ?? null
    // Skip a partition that has lost its leader in the meantime.
    return topicPartition === null
      ? []
      : { ...topicPartition, from: entry.offset, firstUnread: firstUnreadOffset(entry) ?? entry.offset }
  })
}

function toStartPosition(target: Target): StartPosition {
  if (target.kind === 'offset') return { offset: target.offset }
  if (target.kind === 'time') return { timestamp: target.ms }
  return target.kind === 'start' ? 'earliest' : 'latest'
}

/** Returns the equivalent CLI command. */
export function formatCommand({ name, partitions }: GroupDetails, { target, plan, of }: OffsetReset): string {
  const moved = plan.filter(({ stays }) => !stays)
  const committed = partitions.filter(({ offset }) => offset !== null)
  const scope =
    (moved.length === committed.length && !isRetryTopic(of)) || (plan.length === 0 && of === '')
      ? ['--all-topics']
      : plan.length === 0
        ? [optionText('topic', of)]
        : Array.from(
            Map.groupBy(moved, ({ topic }) => topic),
            ([topic, topicPartitions]) =>
              optionText('topic', `${topic}:${topicPartitions.map(({ partition }) => partition).join()}`),
          )
  return namedCommand('group reset-offsets', name, ...scope, target === null ? '' : toCliOption(target))
}

function toCliOption(target: Target): string {
  if (target.kind === 'offset') return `--to-offset ${target.offset}`
  if (target.kind === 'time') return `--to-datetime ${new Date(target.ms).toISOString().replace('.000', '')}`
  return target.kind === 'start' ? '--to-earliest' : '--to-latest'
}
