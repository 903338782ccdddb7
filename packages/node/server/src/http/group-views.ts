import type { GroupLag, PartitionLag } from '@millrace/broker'
import type { Uuid } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { GroupMemberView, GroupView, Rebalance } from '@millrace/groups'

/** A time in ISO 8601; null if there is none. */
export function isoTime(ms: number | null): string | null {
  return ms === null ? null : new Date(ms).toISOString()
}

/**
 * Builds the JSON fields that say how soon retention will delete unread records. JSON has no infinity, so
 * `secondsToRetention` is null in two cases: the time is unknown (`losesRecords` is null), or no record will be lost
 * (`losesRecords` is false).
 */
function retention(seconds: number | null): { secondsToRetention: number | null; losesRecords: boolean | null } {
  const comes = seconds !== null && Number.isFinite(seconds)
  return { secondsToRetention: comes ? seconds : null, losesRecords: seconds === null ? null : comes }
}

/** The summary of a group in the list of all groups. */
export function groupSummary(group: GroupLag): object {
  const { groupId, type, state, generation, members, status, sumLag, maxLag, maxLagSeconds, rebalances, stop } = group
  return {
    group: groupId,
    type,
    state,
    generation,
    members,
    status,
    sumLag,
    maxLag,
    maxLagSeconds,
    ...retention(group.secondsToRetention),
    rebalances: rebalances.count,
    stop: stop && { since: isoTime(stop.sinceMs), cause: stop.cause, failure: stop.failure },
  }
}

/** A group with its partitions and members. */
export function groupDetail(group: GroupLag, members: Iterable<GroupMemberView>): object {
  return {
    ...groupSummary(group),
    watchedSince: isoTime(group.sinceMs),
    partitions: group.partitions
      .toSorted((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
      .map(partitionDetail),
    roster: Array.from(members, ({ memberId, groupInstanceId, clientId, clientHost, assigned }) => ({
      memberId,
      groupInstanceId,
      clientId,
      host: clientHost,
      assigned,
    })),
  }
}

function partitionDetail(lag: PartitionLag): object {
  const { topic, partition, status, offset, commitMs, logStart, logEnd, lagSeconds, member } = lag
  return {
    topic,
    partition,
    status,
    offset,
    committedAt: isoTime(commitMs),
    logStart,
    logEnd,
    lag: lag.lag,
    lagSeconds,
    ...retention(lag.secondsToRetention),
    memberId: member?.memberId ?? null,
    clientId: member?.clientId ?? null,
    host: member?.clientHost ?? null,
  }
}

/** The last rebalances of a group with their causes, oldest first, and the number of rebalances by reason. */
export function groupRebalances(
  view: GroupView,
  { sinceMs, rebalances: tally }: GroupLag,
  image: ClusterImage,
): object {
  return {
    group: view.groupId,
    state: view.state,
    watchedSince: isoTime(sinceMs),
    count: tally.count,
    totalMs: tally.totalMs,
    reasons: Object.fromEntries(tally.reasons),
    rebalances: view.rebalances.map((rebalance) => rebalanceDetail(rebalance, image)),
  }
}

function rebalanceDetail(
  { generation, startedMs, endedMs, members, moved, moves, causes }: Rebalance,
  image: ClusterImage,
): object {
  return {
    generation,
    startedAt: isoTime(startedMs),
    endedAt: isoTime(endedMs),
    durationMs: endedMs - startedMs,
    members,
    moved,
    moves: moves.map(({ topic, topicId, ...move }) => ({ topic: topic ?? topicName(topicId, image), ...move })),
    causes,
  }
}

/** The name of a topic; null if it was deleted. */
function topicName(topicId: Uuid | null, image: ClusterImage): string | null {
  return topicId === null ? null : (image.topics.get(topicId)?.name ?? null)
}
