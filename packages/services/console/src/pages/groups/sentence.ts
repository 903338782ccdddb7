import { pluralize, countText, durationText, html, type Markup, momentText } from '@millrace/base'
import { type Finding, type GroupState, skewText, waitingRetriesText } from '@millrace/diagnostics'
import { fixText } from '../overview/finding-line.ts'
import type { GroupDetails, GroupPartition } from './group-reading.ts'
import { isTimeout } from './rebalances.ts'

const BEHIND_MS = 10_000

/** What is known about a group from the last snapshot. */
export interface GroupDiagnosis {
  /** The most severe finding about the group. */
  readonly finding: Finding | null
  /** The group's state, or null if the group is newer than the snapshot. */
  readonly state: GroupState | null
}

/** Returns the page's headline: whether the group is behind, since when and why. */
export function headline(group: GroupDetails, { finding, state }: GroupDiagnosis): string {
  const { name, members, partitions, retries } = group
  const [read, notRead] = group.isShare ? ['finished', 'unfinished'] : ['read', 'unread']
  if (finding !== null) return finding.message.split(/(?<=[.!?]) (?=[A-Z])/)[0] ?? finding.message
  const behindMs = timeLag(group, state)
  const lost = partitions.filter(({ offset, end }) => offset !== null && end === null).length
  if (lost > 0 && (behindMs ?? 0) < BEHIND_MS)
    return `The lag of ${name} is unknown: ${pluralize(lost, 'partition')} ${lost === 1 ? 'is' : 'are'} deleted or without a leader.`
  const known = partitions.flatMap(({ lag }) => lag ?? [])
  const unread = known.reduce((sum, lag) => sum + lag, 0)
  if (unread === 0 && retries === 'unknown') return `${name} has no lag, but records may be waiting for a retry.`
  if (unread === 0 && typeof retries === 'object' && retries.waiting > 0)
    return `${name} ${members.length === 0 ? 'has no members, and ' : ''}${waitingRetriesText(retries)}.`
  if (known.length === 0)
    return members.length === 0
      ? `${name} has neither members nor offsets.`
      : `${name} has ${pluralize(members.length, 'member')}.`
  const unstarted = partitions.filter(({ offset, end }) => offset === null && (end ?? 0) > 0).length
  if (unread === 0 && unstarted > 0)
    return `The lag of ${name} is unknown: it has committed no offset in ${pluralize(unstarted, 'partition')}.`
  if (members.length === 0)
    return unread === 0
      ? `${name} has no members. It has ${read} all records.`
      : `${name} has no members, and ${pluralize(unread, 'record')} ${unread === 1 ? 'waits' : 'wait'} for it.`
  if (unread === 0) return `${name} has ${read} all records.`
  if (behindMs === null) return `${name} has not ${read} ${pluralize(unread, 'record')}.`
  return behindMs >= BEHIND_MS
    ? `${name} is ${durationText(behindMs)} behind: it has not ${read} ${pluralize(unread, 'record')}.`
    : `${name} is keeping up. ${pluralize(unread, 'record')} ${unread === 1 ? 'is' : 'are'} ${notRead}.`
}

/**
 * Returns the age of the oldest unread record, or null if it is unknown. Apache Kafka reports no ages, so the
 * snapshot's estimate stands in for the topics that it covers.
 */
function timeLag({ partitions }: GroupDetails, state: GroupState | null): number | null {
  const ages = partitions
    .filter(({ lag }) => (lag ?? 0) > 0)
    .map(({ topic, behindMs }) => behindMs ?? (state?.topics.includes(topic) === true ? state.behindMs : null))
  const oldest = ages.reduce<number>((max, age) => Math.max(max, age ?? 0), 0)
  return oldest < BEHIND_MS && ages.includes(null) ? null : oldest
}

/**
 * Renders the details below the headline: the rest of the finding, member timeouts, and the lag of the other
 * partitions.
 */
export function renderExplanation(group: GroupDetails, { finding, state }: GroupDiagnosis, nowMs: number): Markup {
  const more =
    finding?.message
      .split(/(?<=[.!?]) (?=[A-Z])/)
      .slice(1)
      .join(' ') ?? ''
  const parts = [
    more,
    timeoutsText(group, nowMs),
    group.skew ? skewText(group.skew) : '',
    othersText(group.partitions),
    finding?.fix ? fixText(finding.fix) : '',
    finding === null && group.members.length > 0 ? causeText(state?.because ?? '') : '',
  ]
  return html`${parts.filter((part) => part !== '').map((part) => html`${part} `)}`
}

function timeoutsText({ rebalances }: GroupDetails, nowMs: number): string {
  const late = (rebalances ?? []).filter(({ causes }) => causes.some(isTimeout))
  const oldest = late.at(-1)
  if (oldest === undefined) return ''
  const since = momentText(oldest.startedMs, nowMs)
  return late.length === 1
    ? `A member timed out at ${since}.`
    : `Since ${since} members have timed out ${countText(late.length)} times.`
}

/** Describes the lag of the other partitions when one is far behind. */
function othersText(partitions: readonly GroupPartition[]): string {
  const ages = partitions.flatMap(({ behindMs }) => behindMs ?? []).toSorted((a, b) => b - a)
  const [worst = 0, next = 0] = ages
  if (ages.length < 2 || ages.length < partitions.length || worst < BEHIND_MS || next >= BEHIND_MS) return ''
  return ages.length === 2
    ? `The other partition is ${durationText(next)} behind.`
    : `The other ${countText(ages.length - 1)} partitions are at most ${durationText(next)} behind.`
}

/** Turns a cause such as `is catching up` into a sentence. */
function causeText(because: string): string {
  if (because === '') return ''
  return /^(is|has|consumes) /.test(because)
    ? `It ${because}.`
    : `${because.charAt(0).toUpperCase()}${because.slice(1)}.`
}
