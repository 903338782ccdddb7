import { namedCommand, pluralize, roundedDurationText } from '@millrace/base'
import type { Finding } from '../finding.ts'
import type { GroupState, LostMember, TopicLag } from '../snapshot.ts'
import { diagnoseUnsubscribed, type MarkedOffset } from './stopped-groups.ts'

const MINUTE_MS = 60_000
/** A group that has lag but commits nothing for this long is stuck. */
const STUCK_MS = 5 * MINUTE_MS
const BEHIND_MS = 10 * MINUTE_MS
/** How long a group may be without members before that is reported. This gives its application time to restart. */
const RESTART_MS = 2 * MINUTE_MS

/** The position of a group in a partition. */
export interface Position {
  readonly topic: string
  readonly partition: number
  /** The offset of the next record that the group will read. */
  readonly offset: number
  readonly unread: number
  /**
   * The time since which the group has had lag but made no progress, in epoch milliseconds. Null if the group is
   * progressing or caught up.
   */
  readonly stillSinceMs: number | null
}

export interface GroupFacts extends Pick<GroupState, 'name' | 'members' | 'unread' | 'behindMs'> {
  /**
   * Whether this is a share group. A share group's offset stays at the oldest unfinished record, even while later
   * records are processed.
   */
  readonly isShare?: boolean
  readonly positions: readonly Position[]
  /** The unread records in topics for which the group has offsets, but to which no member subscribes. */
  readonly unsubscribed?: readonly TopicLag[]
  /** The committed offsets that have a stop mark. */
  readonly marked?: readonly MarkedOffset[]
  /** The recent growth of the lag in records, negative if the group is catching up. Null if unknown. */
  readonly unreadGrowth: number | null
  /**
   * The time at which the group lost its last member. Null if the group has members, or has had no members since
   * monitoring began.
   */
  readonly emptySinceMs: number | null
  /** When the group last had a member, as far as was seen. */
  readonly lastMemberMs?: number | null
  /** When the group was last seen to commit a new offset. */
  readonly lastCommitMs?: number | null
  readonly lostMember?: LostMember | null
  /** The finding about the error that has stopped it, if one is known. */
  readonly failure?: Finding | null
  /** Whether the last member left because it had reached its end, as a batch job does. */
  readonly hasFinished?: boolean
  /** How many members timed out in the last hour, by reason; null if unknown. */
  readonly timeouts: Timeouts | null
}

export interface Timeouts {
  /** The number of members that sent no heartbeat within `session.timeout.ms`. */
  readonly session: number
  /** The number of members that did not poll within `max.poll.interval.ms`. */
  readonly rebalance: number
}

export interface Diagnosis {
  readonly finding: Finding | null
  /** A short reason for the lag, or null if the group is not behind. */
  readonly because: string | null
}

/** Whether a group falls behind, and why. */
export function diagnoseGroup(group: GroupFacts, nowMs: number): Diagnosis {
  const { name, unsubscribed = [], marked = [] } = group
  const { finding, because } = diagnoseLag(group, nowMs)
  const waiting = unsubscribed.filter(
    ({ topic, behindMs }) => behindMs >= RESTART_MS || marked.some((offset) => offset.topic === topic),
  )
  return { finding: finding ?? diagnoseUnsubscribed(name, waiting, marked), because }
}

function diagnoseLag(group: GroupFacts, nowMs: number): Diagnosis {
  if (group.failure) return { finding: group.failure, because: group.failure.brief }
  if (group.unread === null || group.unread === 0) return { finding: timeoutFinding(group), because: null }
  // A group whose consumer is killed and restarted again and again is empty most of the time, but still stuck.
  const triedMs = group.members === 0 ? (group.lastMemberMs ?? 0) : nowMs
  const stalled = group.positions.filter(({ stillSinceMs }) => triedMs - (stillSinceMs ?? triedMs) >= STUCK_MS)
  if (group.members === 0 && (stalled.length === 0 || nowMs - triedMs > STUCK_MS))
    return emptyGroupFinding(group, nowMs)
  if (stalled.length > 0) return (group.isShare === true ? unfinishedFinding : stuckFinding)(group, stalled, nowMs)
  const timeouts = timeoutFinding(group)
  if (timeouts !== null) return { finding: timeouts, because: 'members time out' }
  const because =
    group.unreadGrowth === null
      ? null
      : group.unreadGrowth > 0
        ? 'consumes more slowly than records are produced'
        : 'is catching up'
  if (group.behindMs === null || group.behindMs < BEHIND_MS) return { finding: null, because }
  return { because, finding: lagFinding(group, because) }
}

function emptyGroupFinding(group: GroupFacts, nowMs: number): Diagnosis {
  if (group.hasFinished === true) return { finding: null, because: 'has finished its last run' }
  const because = 'has no members'
  const { name, unread, emptySinceMs } = group
  if (emptySinceMs === null) return { finding: abandonedFinding(group, nowMs), because }
  if (nowMs - emptySinceMs < RESTART_MS) return { finding: null, because }
  const finding: Finding = {
    ...baseFinding(group, 'group-behind'),
    severity: 'problem',
    message: `Group ${name} has had no members for ${roundedDurationText(nowMs - emptySinceMs)}, and ${formatLag(unread)}.`,
    brief: because,
    fix: 'Start its consumers, and check their logs.',
    sinceMs: emptySinceMs,
  }
  return { finding, because }
}

/**
 * Reports a group whose members have left before monitoring began. It may have been retired, so this is a warning. A
 * consumer that assigns its partitions itself is no member, but commits.
 */
function abandonedFinding(group: GroupFacts, nowMs: number): Finding | null {
  const { name, unread, behindMs, lastCommitMs } = group
  if ((behindMs ?? 0) < RESTART_MS || nowMs - (lastCommitMs ?? -Infinity) < STUCK_MS) return null
  return {
    ...baseFinding(group, 'group-behind'),
    message: `Group ${name} has no members, and ${formatLag(unread)}.`,
    brief: 'has no members',
    fix: 'Start its consumers, and check their logs. Delete a group that is no longer used.',
  }
}

function stuckFinding(group: GroupFacts, stalled: readonly Position[], nowMs: number): Diagnosis {
  const { topic, partition, offset, stillSinceMs } = longestStalled(stalled)
  const sinceMs = stillSinceMs ?? nowMs
  const location = `partition ${partition} of topic ${topic}`
  const start = `Group ${group.name} is ${roundedDurationText(Math.max(group.behindMs ?? 0, nowMs - sinceMs))} behind`
  const others = stalled.length === 1 ? '' : ` It is stuck in ${pluralize(stalled.length, 'partition')}.`
  const finding: Finding = {
    ...baseFinding(group, 'group-stands-still'),
    severity: 'problem',
    message: `${start}: the consumer of ${location} has committed nothing past offset ${offset}.${others}`,
    brief: 'is stuck',
    fix: `Inspect the application log, and the records from there on: ${namedCommand('consume', topic, `--partition ${partition} --from offset:${offset} --count 10`)}`,
    subject: { type: 'group', name: group.name, topic, partition, offset },
    sinceMs,
  }
  return { finding, because: 'is stuck' }
}

/**
 * Reports a record that a share group has left unfinished for a long time. This is only a warning, because some jobs
 * are legitimately slow.
 */
function unfinishedFinding(group: GroupFacts, stalled: readonly Position[], nowMs: number): Diagnosis {
  const { topic, partition, offset, stillSinceMs } = longestStalled(stalled)
  const because = 'has an unfinished record'
  const finding: Finding = {
    ...(stuckFinding(group, stalled, nowMs).finding as Finding),
    severity: 'warning',
    message: `Share group ${group.name} has not finished offset ${offset} of partition ${partition} of topic ${topic} for ${roundedDurationText(nowMs - (stillSinceMs ?? nowMs))}.`,
    brief: because,
  }
  return { finding, because }
}

function longestStalled(stalled: readonly Position[]): Position {
  return stalled.toSorted((a, b) => (a.stillSinceMs ?? 0) - (b.stillSinceMs ?? 0))[0] as Position
}

function timeoutFinding(group: GroupFacts): Finding | null {
  const { name, timeouts, lostMember } = group
  if (timeouts === null || timeouts.session + timeouts.rebalance === 0) return null
  const isSlow = timeouts.rebalance > timeouts.session
  return {
    ...baseFinding(group, 'members-time-out'),
    message: `Members of group ${name} time out: ${pluralize(timeouts.session + timeouts.rebalance, 'time')} in the last hour. Each timeout causes a rebalance.${lostMember ? ` The last one was client ${lostMember.clientId}.` : ''}`,
    brief: 'members time out',
    fix: isSlow
      ? 'Process fewer records per poll (max.poll.records), or raise max.poll.interval.ms.'
      : 'Check whether its processes were killed, or had pauses longer than session.timeout.ms, for example in garbage collection.',
  }
}

function lagFinding(group: GroupFacts, because: string | null): Finding {
  const { name, behindMs, unread } = group
  const more = group.isShare === true ? 'Add consumers' : 'Add consumers, up to one per partition'
  return {
    ...baseFinding(group, 'group-behind'),
    message: `Group ${name} is ${roundedDurationText(behindMs ?? 0)} behind: ${formatLag(unread)}${because === null ? '' : `, and it ${because}`}.`,
    brief: `${roundedDurationText(behindMs ?? 0)} behind`,
    fix: because === 'is catching up' ? null : `${more}, or speed up processing.`,
  }
}

function formatLag(unread: number | null): string {
  return `${pluralize(unread ?? 0, 'record')} ${unread === 1 ? 'is' : 'are'} unread`
}

function baseFinding(
  { name }: GroupFacts,
  kind: Finding['kind'],
): Pick<Finding, 'kind' | 'severity' | 'subject' | 'sinceMs' | 'dueMs'> {
  return { kind, severity: 'warning', subject: { type: 'group', name }, sinceMs: null, dueMs: null }
}
