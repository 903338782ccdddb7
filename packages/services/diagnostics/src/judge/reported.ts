import { dateText } from '@millrace/base'
import type { Finding } from '../finding.ts'

const DAY_MS = 86_400_000

/** A connector or task that has failed. */
export interface FailedTask {
  readonly connector: string
  /** The task number, from 0 as in Kafka Connect, or null if the connector itself has failed. */
  readonly task: number | null
  /** The first line of the error. */
  readonly error: string
  readonly sinceMs?: number
}

/**
 * Builds the finding for a failed connector or task. Brokers know nothing about connectors, so the caller must add the
 * finding with `ClusterWatch.report`.
 */
export function taskFailed({ connector, task, error, sinceMs }: FailedTask): Finding {
  const what = task === null ? `Connector ${connector}` : `Task ${task} of connector ${connector}`
  return {
    kind: 'task-failed',
    severity: 'problem',
    message: `${what} has failed: ${error.replace(/\.$/, '')}.`,
    brief: task === null ? 'has failed' : `task ${task} has failed`,
    fix: 'Fix the cause of the error, and restart the task.',
    subject: { type: 'connector', name: connector },
    sinceMs: sinceMs ?? null,
    dueMs: null,
  }
}

/** Something that expires, such as a certificate or a password. */
export interface Expiry {
  /** What expires, worded as the start of a sentence, such as `The certificate of broker 2`. */
  readonly what: string
  readonly subject: Finding['subject']
  readonly endsMs: number
  /** The consequence of expiry: `Clients reject broker 2`. */
  readonly afterwards: string
  readonly fix: string
}

/** Builds the finding for an expiry, to be passed to `ClusterWatch.report`. */
export function expiryFinding({ what, subject, endsMs, afterwards, fix }: Expiry, nowMs: number): Finding {
  const hasExpired = endsMs <= nowMs
  const days = Math.floor((endsMs - nowMs) / DAY_MS)
  const left = days === 0 ? 'within a day' : days === 1 ? 'in 1 day' : `in ${days} days`
  return {
    kind: 'expires',
    severity: hasExpired ? 'problem' : 'warning',
    message: hasExpired
      ? `${what} expired on ${dateText(endsMs)}. ${afterwards}.`
      : `${what} expires ${left}, on ${dateText(endsMs)}. ${afterwards} afterwards.`,
    brief: hasExpired ? 'has expired' : `expires ${left}`,
    fix,
    subject,
    sinceMs: hasExpired ? endsMs : null,
    dueMs: hasExpired ? null : endsMs,
  }
}

/** Builds the finding for a Connect worker that its group has removed because it sent no more heartbeats. */
export function workerLost({
  group,
  worker,
  atMs,
}: {
  readonly group: string
  readonly worker: string
  readonly atMs: number
}): Finding {
  return {
    kind: 'worker-lost',
    severity: 'warning',
    message: `The Connect worker ${worker} of group ${group} has died or hangs: it stopped sending heartbeats.`,
    brief: 'has lost a worker',
    fix: 'Start it again, and check its log. Other workers take over its tasks, if there are any.',
    subject: null,
    sinceMs: atMs,
    dueMs: null,
  }
}
