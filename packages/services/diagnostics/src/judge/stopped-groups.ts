import { commandText, FINISHED_REASON, pluralize, roundedDurationText } from '@millrace/base'
import type { CommittedOffset } from '@millrace/client'
import { type FailedRecords, readStopMark } from '@millrace/client/internal'
import type { Finding } from '../finding.ts'
import type { GroupSummary, RebalanceCause } from '../node-groups.ts'

const DEPARTURES: Readonly<Record<string, string>> = {
  removed: 'was removed',
  'session-timeout': 'sent no more heartbeats',
  'rebalance-timeout': 'did not rejoin in time',
}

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
  offsets: readonly Pick<CommittedOffset, 'topic' | 'partition' | 'metadata'>[],
): Finding | null {
  const failures = offsets.flatMap(({ topic, partition, metadata }): Failure | [] => {
    const mark = readStopMark(metadata)
    if (mark === null) return []
    const { error, times, offsets: span, atMs: sinceMs } = mark
    // A single exit from a loop may be a `break`. An error that is about no record is over once members are running.
    if (error === null ? times < 2 : span === null && members !== 0) return []
    const records = span && { topic, partition, offset: span.first, lastOffset: span.last }
    return { error, records, times, sinceMs, member: 'a member' }
  })
  const [last] = failures.toSorted((a, b) => (b.sinceMs ?? 0) - (a.sinceMs ?? 0))
  return last === undefined ? null : failureFinding(group, last)
}

function failureFinding(group: string, { error, records, times, sinceMs, member }: Failure): Finding {
  const what = error === null ? 'left its loop' : `failed with ${error}`
  const again = times === 1 ? '' : ` That has happened ${times} times in a row.`
  const why = error === null ? ' The loop ended with an exception or a break before it had finished.' : ''
  const { lastOffset = records?.offset, ...position } = records ?? {}
  return {
    kind: 'group-failed',
    severity: 'problem',
    message: `Group ${group} has stopped: ${member} ${what}${recordsText(records)}.${again}${why}`,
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
  const empty =
    sinceMs === null ? 'no members' : `had no members for ${roundedDurationText(Math.max(0, nowMs - sinceMs))}`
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
  return `Inspect ${what}: millrace consume ${commandText(topic)} --partition ${partition} --from offset:${offset} --count ${lastOffset - offset + 1}`
}

function departureText(cause: RebalanceCause | null): string {
  if (cause === null) return ' Its current coordinator did not see the members leave.'
  return ` In the end, ${memberText(cause)} ${DEPARTURES[cause.reason] ?? 'left'}${cause.detail === '' ? '' : ` (${cause.detail})`}.`
}
