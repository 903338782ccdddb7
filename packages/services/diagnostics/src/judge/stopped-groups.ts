import { commandText, FINISHED_REASON, type MemberFailure, pluralize, roundedDurationText } from '@millrace/base'
import type { Finding } from '../finding.ts'
import type { GroupSummary, RebalanceCause } from '../node-groups.ts'

const DEPARTURES: Readonly<Record<string, string>> = {
  removed: 'was removed',
  'session-timeout': 'sent no more heartbeats',
  'rebalance-timeout': 'did not rejoin in time',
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
  const common = { subject: { type: 'group', name: group }, sinceMs, dueMs: null } as const
  const { failure, cause } = stop
  if (failure !== null)
    return {
      ...common,
      kind: 'group-failed',
      severity: 'problem',
      message: `Group ${group} has stopped: ${memberText(cause)} failed with ${failure.error}${recordText(failure)}.`,
      brief: 'has stopped after an error',
      fix: failureFix(failure),
      subject: { ...common.subject, ...failure.record },
    }
  const empty =
    sinceMs === null ? 'no members' : `had no members for ${roundedDurationText(Math.max(0, nowMs - sinceMs))}`
  return {
    ...common,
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

function recordText({ record }: MemberFailure): string {
  return record === null ? '' : ` at offset ${record.offset} of partition ${record.partition} of topic ${record.topic}`
}

function failureFix({ record }: MemberFailure): string {
  if (record === null) return 'Read the application log, and start the consumers again.'
  const { topic, partition, offset } = record
  return `Inspect the record and the application log: millrace consume ${commandText(topic)} --partition ${partition} --from offset:${offset} --count 1`
}

function departureText(cause: RebalanceCause | null): string {
  if (cause === null) return ' Its current coordinator did not see the members leave.'
  return ` In the end, ${memberText(cause)} ${DEPARTURES[cause.reason] ?? 'left'}${cause.detail === '' ? '' : ` (${cause.detail})`}.`
}
