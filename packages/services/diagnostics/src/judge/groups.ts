import { commandText, countOf, roundedDurationText } from '@millrace/base'
import type { Finding } from '../finding.ts'
import type { GroupState } from '../snapshot.ts'

const MINUTE_MS = 60_000
/** A group that commits nothing for so long, although records wait, stands still. */
const STILL_MS = 5 * MINUTE_MS
const BEHIND_MS = 10 * MINUTE_MS
/** A program that is started again is away for a short time. */
const RESTART_MS = 2 * MINUTE_MS

/** The place of a group in a partition. */
export interface Position {
  readonly topic: string
  readonly partition: number
  /** The next record that it reads. */
  readonly offset: number
  readonly unread: number
  /** Since when it has not moved although records wait, in milliseconds since 1970; null if it moves, or has read all. */
  readonly stillSinceMs: number | null
}

export interface JudgedGroup extends Pick<GroupState, 'name' | 'members' | 'unread' | 'behindMs'> {
  readonly positions: readonly Position[]
  /** How many unread records were added in the last minutes; negative if it catches up. Null if unknown. */
  readonly unreadGrowth: number | null
  /** Since when it has no members, if it had some before; else null. */
  readonly emptySinceMs: number | null
  /** How many members were removed in the last hour because they did not answer in time, by reason; null if unknown. */
  readonly timeouts: Timeouts | null
}

export interface Timeouts {
  /** They sent no heartbeat for `session.timeout.ms`. */
  readonly session: number
  /** They did not ask for records for `max.poll.interval.ms`. */
  readonly rebalance: number
}

export interface JudgedAs {
  readonly finding: Finding | null
  /** A few words; null if the group is not behind. */
  readonly because: string | null
}

/** Whether a group falls behind, and why. */
export function judgeGroup(group: JudgedGroup, nowMs: number): JudgedAs {
  if (group.unread === null || group.unread === 0) return { finding: timingOut(group), because: null }
  if (group.members === 0) return withoutMembers(group, nowMs)
  const still = group.positions.filter(({ stillSinceMs }) => stillSinceMs !== null && nowMs - stillSinceMs >= STILL_MS)
  if (still.length > 0) return standingStill(group, still, nowMs)
  const timeouts = timingOut(group)
  if (timeouts !== null) return { finding: timeouts, because: 'members time out' }
  const because =
    group.unreadGrowth === null ? null : group.unreadGrowth > 0 ? 'more is written than it reads' : 'is catching up'
  if (group.behindMs === null || group.behindMs < BEHIND_MS) return { finding: null, because }
  return { because, finding: fallenBehind(group, because) }
}

function withoutMembers(group: JudgedGroup, nowMs: number): JudgedAs {
  const because = 'has no members'
  const { name, unread, emptySinceMs } = group
  if (emptySinceMs === null || nowMs - emptySinceMs < RESTART_MS) return { finding: null, because }
  const finding: Finding = {
    ...about(group, 'group-behind'),
    severity: 'problem',
    message: `Group ${name} has had no members for ${roundedDurationText(nowMs - emptySinceMs)}, and ${waiting(unread)}.`,
    brief: because,
    fix: 'Start its program, and see its log.',
    sinceMs: emptySinceMs,
  }
  return { finding, because }
}

function standingStill(group: JudgedGroup, still: readonly Position[], nowMs: number): JudgedAs {
  const first = still.toSorted((a, b) => (a.stillSinceMs ?? 0) - (b.stillSinceMs ?? 0))[0] as Position
  const { topic, partition, offset, stillSinceMs } = first
  const sinceMs = stillSinceMs ?? nowMs
  const place = `partition ${partition} of topic ${topic}`
  const start = `Group ${group.name} is ${roundedDurationText(Math.max(group.behindMs ?? 0, nowMs - sinceMs))} behind`
  const others = still.length === 1 ? '' : ` It stands still in ${countOf(still.length, 'partition')}.`
  const finding: Finding = {
    ...about(group, 'group-stands-still'),
    severity: 'problem',
    message: `${start}: whoever reads ${place} stops at the record with offset ${offset}.${others}`,
    brief: 'stops at one record',
    fix: `See the record, and the log of the program: millrace consume ${commandText(topic)} --partition ${partition} --from offset:${offset} --count 1`,
    subject: { type: 'group', name: group.name, topic, partition, offset },
    sinceMs,
  }
  return { finding, because: still.length === 1 ? 'stops at one record' : 'stands still' }
}

function timingOut(group: JudgedGroup): Finding | null {
  const { name, timeouts } = group
  if (timeouts === null || timeouts.session + timeouts.rebalance === 0) return null
  const isSlow = timeouts.rebalance > timeouts.session
  return {
    ...about(group, 'members-time-out'),
    message: `Members of group ${name} time out: ${countOf(timeouts.session + timeouts.rebalance, 'time')} in the last hour. Each time the group stops and divides its partitions anew.`,
    brief: 'members time out',
    fix: isSlow
      ? 'Handle fewer records at a time (max.poll.records), or raise max.poll.interval.ms.'
      : 'See whether their processes stand still for longer than session.timeout.ms, for example in garbage collection.',
  }
}

function fallenBehind(group: JudgedGroup, because: string | null): Finding {
  const { name, behindMs, unread } = group
  return {
    ...about(group, 'group-behind'),
    message: `Group ${name} is ${roundedDurationText(behindMs ?? 0)} behind: ${waiting(unread)}${because === null ? '' : `, and ${because === 'is catching up' ? 'it ' : ''}${because}`}.`,
    brief: `${roundedDurationText(behindMs ?? 0)} behind`,
    fix: because === 'is catching up' ? null : 'Start more members, up to one for each partition, or let them do less.',
  }
}

function waiting(unread: number | null): string {
  return `${countOf(unread ?? 0, 'record')} ${unread === 1 ? 'is' : 'are'} unread`
}

function about(
  { name }: JudgedGroup,
  kind: Finding['kind'],
): Pick<Finding, 'kind' | 'severity' | 'subject' | 'sinceMs' | 'dueMs'> {
  return { kind, severity: 'warning', subject: { type: 'group', name }, sinceMs: null, dueMs: null }
}
