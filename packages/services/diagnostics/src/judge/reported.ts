import { dateText } from '@millrace/base'
import type { Finding } from '../finding.ts'

const DAY_MS = 86_400_000

/** A connector or one of its tasks that has ended with an error. */
export interface FailedTask {
  readonly connector: string
  /** As Kafka Connect counts: from 0. Null if the connector itself has failed. */
  readonly task: number | null
  /** The first line of its error. */
  readonly error: string
  readonly sinceMs?: number
}

/** For `ClusterWatch.report`: brokers know nothing of connectors. */
export function taskFailed({ connector, task, error, sinceMs }: FailedTask): Finding {
  const what = task === null ? `Connector ${connector}` : `Task ${task} of connector ${connector}`
  return {
    kind: 'task-failed',
    severity: 'problem',
    message: `${what} has failed: ${error.replace(/\.$/, '')}.`,
    brief: task === null ? 'has failed' : `task ${task} has failed`,
    fix: 'Correct what the error says, and start the task again.',
    subject: { type: 'connector', name: connector },
    sinceMs: sinceMs ?? null,
    dueMs: null,
  }
}

/** Something that ends on a date, such as a certificate, a password or a rule. */
export interface Expiry {
  /** As the beginning of a sentence: `The certificate of broker 2`. */
  readonly what: string
  readonly subject: Finding['subject']
  readonly endsMs: number
  /** What is so afterwards: `Clients refuse broker 2`. */
  readonly afterwards: string
  readonly fix: string
}

/** For `ClusterWatch.report`. */
export function expiring({ what, subject, endsMs, afterwards, fix }: Expiry, nowMs: number): Finding {
  const hasEnded = endsMs <= nowMs
  const days = Math.floor((endsMs - nowMs) / DAY_MS)
  const left = days === 0 ? 'within a day' : days === 1 ? 'in 1 day' : `in ${days} days`
  return {
    kind: 'expires',
    severity: hasEnded ? 'problem' : 'warning',
    message: hasEnded
      ? `${what} ended on ${dateText(endsMs)}. ${afterwards}.`
      : `${what} ends ${left}, on ${dateText(endsMs)}. ${afterwards} afterwards.`,
    brief: hasEnded ? 'has ended' : `ends ${left}`,
    fix,
    subject,
    sinceMs: hasEnded ? endsMs : null,
    dueMs: hasEnded ? null : endsMs,
  }
}
