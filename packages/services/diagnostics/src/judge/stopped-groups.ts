import { FINISHED_REASON, namedCommand, optionText, pluralize, roundedDurationText } from '@millrace/base'
import type { CommittedOffset } from '@millrace/client'
import { type FailedRecords, readStopMark } from '@millrace/client/internal'
import type { Finding } from '../finding.ts'
import type { GroupSummary, RebalanceCause } from '../node-groups.ts'
import type { TopicLag } from '../snapshot.ts'

const DEPARTURES: Readonly<Record<string, string>> = {
  removed: 'was removed',
  'session-timeout': 'sent no more heartbeats',
  'rebalance-timeout': 'did not rejoin in time',
}

export type MarkedOffset = Pick<CommittedOffset, 'topic' | 'partition' | 'metadata'>

/** Why a group has stopped. */
interface Failure {
  /** The error's name, or null if the application has left its loop. */
  readonly error: string | null
  readonly records: FailedRecords | null
  /** How many times in a row that has happened. */
  readonly times: number
  readonly sinceMs: number | null
  readonly member: string
}

/**
 * Reports the failure that a member has recorded with the group's offsets. It lasts until the group commits again,
 * whatever happens to the coordinator or the console.
 */
export function diagnoseStopMarks(
  { group, members }: { readonly group: string; readonly members: number | null },
  offsets: readonly MarkedOffset[],
): Finding | null {
  const failure = lastFailure(offsets, members)
  return failure === undefined ? null : failureFinding(group, failure)
}

/**
 * Reports the topic with the most unread records among those to which no member subscribes. Its consumer may have died
 * while the group's other members read other topics, or may have been retired. Nothing records which, so this is a
 * warning that says only what is observed.
 */
export function diagnoseUnsubscribed(
  group: string,
  topics: readonly Pick<TopicLag, 'topic' | 'unread'>[],
  offsets: readonly MarkedOffset[],
): Finding | null {
  const [worst] = topics.toSorted((a, b) => b.unread - a.unread)
  if (worst === undefined || worst.unread === 0) return null
  const { topic, unread } = worst
  const failure = lastFailure(
    offsets.filter((offset) => offset.topic === topic),
    0,
  )
  const last = failure === undefined ? '' : ` Earlier, ${failureText(failure)}.`
  return {
    kind: 'topic-unread',
    severity: 'warning',
    message: `Group ${group} has no member that subscribes to topic ${topic}, in which ${pluralize(unread, 'record is', 'records are')} unread.${last}`,
    brief: 'has unread records in a topic without a subscriber',
    fix: `Start a consumer of that topic. If the group no longer needs it, delete its offsets: ${namedCommand('group delete-offsets', group, optionText('topic', topic))}`,
    subject: { type: 'group', name: group, topic },
    sinceMs: null,
    dueMs: null,
  }
}

function lastFailure(offsets: readonly MarkedOffset[], members: number | null): Failure | undefined {
  const failures = offsets.flatMap(({ topic, partition, metadata }): Failure | [] => {
    const mark = readStopMark(metadata)
    if (mark === null) return []
    const { error, times, offsets: span, atMs: sinceMs } = mark
    // A single exit from a loop may be a `break`. An error that is about no record is over once members are running.
    if (error === null ? times < 2 : span === null && members !== 0) return []
    const records = span && { topic, partition, offset: span.first, lastOffset: span.last }
    return { error, records, times, sinceMs, member: 'a member' }
  })
  return failures.toSorted((a, b) => (b.sinceMs ?? 0) - (a.sinceMs ?? 0))[0]
}

function failureText({ member, error, records }: Failure): string {
  return `${member} ${error === null ? 'left its loop' : `failed with ${error}`}${recordsText(records)}`
}

function failureFinding(group: string, failure: Failure): Finding {
  const { error, records, times, sinceMs } = failure
  const again = times === 1 ? '' : ` That has happened ${times} times in a row.`
  const why = error === null ? ' The loop ended with an exception or a break before it had finished.' : ''
  const { lastOffset = records?.offset, ...position } = records ?? {}
  return {
    kind: 'group-failed',
    severity: 'problem',
    message: `Group ${group} has stopped: ${failureText(failure)}.${again}${why}`,
    brief: error === null ? 'stops at the same offset again and again' : 'has stopped after an error',
    fix: records === null ? 'Read the application log, and start the consumers again.' : inspectFix(records),
    subject: {
      type: 'group',
      name: group,
      ...position,
      ...(records !== null && { isCause: lastOffset === records.offset }),
    },
    sinceMs,
    dueMs: null,
  }
}

/**
 * Chooses between what a group's offsets show and what its coordinator reports. The offsets win, unless the coordinator
 * knows of a failure in a topic for which they have no stop mark.
 */
export function chooseFinding(recorded: Finding | null, reported: Finding | null): Finding | null {
  if (recorded === null || reported?.kind !== 'group-failed') return recorded ?? reported
  const topic = recorded.subject?.topic
  const namesRecord = recorded.kind === 'group-failed' && topic !== undefined
  return namesRecord || reported.subject?.topic === topic ? recorded : reported
}

/** Whether the group is a batch job that ended normally, so that new records are expected to wait for its next run. */
export function hasFinished({ stop }: GroupSummary): boolean {
  return stop?.cause?.detail === FINISHED_REASON
}

/**
 * Explains a group that has lost its members while it has unread records, or whose members keep failing. It is a
 * problem if a member reported an error. Otherwise it is a warning, because it may have been stopped on purpose.
 */
export function diagnoseStop(summary: GroupSummary, nowMs: number): Finding | null {
  const { group, status, sumLag, stop } = summary
  if (stop === undefined || stop === null || status !== 'STOP') return null
  const sinceMs = stop.since === null ? null : Date.parse(stop.since)
  const { failure, cause } = stop
  if (failure !== null)
    return failureFinding(group, {
      error: failure.error,
      records: failure.record,
      times: 1,
      sinceMs,
      member: memberText(cause),
    })
  // A coordinator that did not see the members leave counts the time only from its own start.
  const empty =
    sinceMs === null || cause === null
      ? 'no members'
      : `had no members for ${roundedDurationText(Math.max(0, nowMs - sinceMs))}`
  return {
    subject: { type: 'group', name: group },
    sinceMs,
    dueMs: null,
    kind: 'group-behind',
    severity: 'warning',
    message: `Group ${group} has ${empty}, and ${pluralize(sumLag ?? 0, 'record is', 'records are')} unread.${departureText(cause)}`,
    brief: 'has no members',
    fix: hasFinished(summary)
      ? 'They wait for the next run of this batch job.'
      : 'Start its consumers, and check their logs. Delete a group that is no longer used.',
  }
}

function memberText(cause: RebalanceCause | null): string {
  return cause === null || cause.clientId === '' ? 'a member' : `client ${cause.clientId}`
}

function recordsText(records: FailedRecords | null): string {
  if (records === null) return ''
  const { topic, partition, offset, lastOffset = offset } = records
  const where = lastOffset === offset ? `at offset ${offset}` : `in the batch from offset ${offset} to ${lastOffset}`
  return ` ${where} of partition ${partition} of topic ${topic}`
}

function inspectFix({ topic, partition, offset, lastOffset = offset }: FailedRecords): string {
  const what = lastOffset === offset ? 'the record and the application log' : 'the application log to find the record'
  return `Inspect ${what}: ${namedCommand('consume', topic, `--partition ${partition} --from offset:${offset} --count ${lastOffset - offset + 1}`)}`
}

function departureText(cause: RebalanceCause | null): string {
  if (cause === null) return ' Its current coordinator did not see the members leave.'
  return ` In the end, ${memberText(cause)} ${DEPARTURES[cause.reason] ?? 'left'}${cause.detail === '' ? '' : ` (${cause.detail})`}.`
}
