import { durationText, namedCommand, pluralize } from '@millrace/base'
import type { BackupStatus, ConfigEntry } from '@millrace/client'
import type { Finding } from '../finding.ts'

/** How long a restore point may be overdue, as in the alert MillraceBackupOld. */
const MAX_DELAY_MS = 15 * 60_000

/**
 * Reads the backup status from broker settings, or returns null if there is no bucket. The broker with the lowest ID is
 * preferred, because it takes the restore points.
 */
export function parseBackupStatus(settings: ReadonlyMap<number, readonly ConfigEntry[]>): BackupStatus | null {
  const entries = [...settings].toSorted(([a], [b]) => a - b).flatMap(([, ofBroker]) => ofBroker)
  return JSON.parse(entries.find(({ name }) => name === 'backup.status')?.value ?? 'null') as BackupStatus | null
}

/** Describes how much data a restore would lose now. */
export function backupText({ pointAt, ageMs, uncoveredTopics, incompletePartitions = 0 }: BackupStatus): string {
  if (pointAt === null) return `The cluster has taken no restore point in ${durationText(ageMs)}.`
  const uncovered = uncoveredTopics === 0 ? '' : `, and does not cover ${pluralize(uncoveredTopics, 'topic')}`
  const lacking =
    incompletePartitions === 0 ? '' : ` It lacks records of ${pluralize(incompletePartitions, 'partition')}.`
  return `The newest restore point has the state of ${durationText(ageMs)} ago${uncovered}.${lacking}`
}

/** A finding if the next restore point is long overdue, or the newest one lacks records; otherwise null. */
export function diagnoseBackups(status: BackupStatus | null): Finding | null {
  if (status === null) return null
  if (status.ageMs <= status.intervalMs + MAX_DELAY_MS) return diagnoseIncomplete(status)
  const failure = status.failure === null ? '' : ` The last attempt failed: ${status.failure.replace(/\.$/, '')}.`
  return {
    kind: 'backup-old',
    severity: 'warning',
    message: backupText(status) + failure,
    brief: 'restore points are overdue',
    fix: 'Run millrace backup now, which shows the progress of the upload or what prevents it.',
    subject: null,
    sinceMs: null,
    dueMs: null,
  }
}

function diagnoseIncomplete(status: BackupStatus): Finding | null {
  if ((status.incompletePartitions ?? 0) === 0) return null
  return {
    kind: 'backup-incomplete',
    severity: 'warning',
    message: backupText(status),
    brief: 'restore points lack records',
    fix: 'Run millrace backup now, which names the partitions that are damaged or unavailable.',
    subject: null,
    sinceMs: null,
    dueMs: null,
  }
}

/** One finding for each topic whose deletion, undelete or copy is running or was interrupted. */
export function diagnoseClosedTopics(status: BackupStatus | null): readonly Finding[] {
  return (status?.closedTopics ?? []).map(({ name, state }) => {
    const { work, fix } = {
      deleting: {
        work: 'deletion',
        fix: 'Wait. If its broker has failed, the topic opens again as soon as there is an active controller.',
      },
      undeleting: {
        work: 'undelete',
        fix: `Wait for it. If it was interrupted, run: ${namedCommand('topic undelete', name)}`,
      },
      restoring: {
        work: 'restore',
        fix: 'Wait for it. If it was interrupted, repeat "millrace restore --topic" without --at, or delete the topic.',
      },
    }[state]
    return {
      kind: 'topic-closed',
      severity: state === 'undeleting' ? 'problem' : 'warning',
      message: `Topic ${name} cannot be ${state === 'restoring' ? 'written' : 'written or read'}, because its ${work} has not ended.`,
      brief: `its ${work} has not ended`,
      fix,
      subject: { type: 'topic', name },
      sinceMs: null,
      dueMs: null,
    }
  })
}
