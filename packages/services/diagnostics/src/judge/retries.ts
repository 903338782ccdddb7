import { namedCommand, pluralize, roundedDurationText } from '@millrace/base'
import type { WaitingRetries } from '@millrace/client/internal'
import type { Finding } from '../finding.ts'

/**
 * Returns a finding if an outage is making a group's retries pile up. Occasional retries are normal, and yield null.
 */
export function diagnoseRetries(retries: WaitingRetries | undefined, nowMs: number): Finding | null {
  if (retries?.isOutage !== true) return null
  const { group, topic } = retries
  return {
    kind: 'retries-waiting',
    severity: 'warning',
    message: `Group ${group} ${waitingRetriesText(retries)}, because consecutive records have failed. ${lastErrorText(retries, nowMs)}`,
    brief: waitingRetriesText(retries),
    fix: `Check the service that its handler calls. When it works again, retry them at once: ${releaseCommand(topic)}`,
    subject: { type: 'group', name: group },
    sinceMs: null,
    dueMs: null,
  }
}

/** Describes a group's waiting retries, as a phrase that follows the group's name. */
export function waitingRetriesText({ waiting }: WaitingRetries): string {
  return `has ${pluralize(waiting, 'record')} waiting for a retry`
}

/** Formats the last error, such as `Last error, 3 s ago: TypeError: fetch failed.` */
export function lastErrorText({ last }: WaitingRetries, nowMs: number): string {
  if (last === null || last.error === null) return 'Its workers have not recorded the error.'
  const error = last.message === null ? last.error : `${last.error}: ${last.message}`
  const age = roundedDurationText(Math.max(1_000, nowMs - last.atMs))
  return `Last error, ${age} ago: ${error.replaceAll(/\s+/g, ' ').replace(/\.? ?$/, '')}.`
}

/** The command that makes all waiting retries of a retry topic due. */
export function releaseCommand(topic: string): string {
  return namedCommand('scheduled release', topic, '--all')
}
