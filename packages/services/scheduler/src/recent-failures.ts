import { RETRY_PREFIX } from '@millrace/base'
import { type ConsumedRecord, retryTopic } from '@millrace/client'
import { readRetried, readRetryCause, type WaitingRetries } from '@millrace/client/internal'
import type { ScheduleIndex } from './schedule-index.ts'

/** The original position of a record that has failed, and the time of its next attempt. */
interface Failure {
  readonly topicPartition: string
  readonly offset: number
  readonly dueMs: number
}

const MAX_FAILURES = 1_000
/**
 * How long a failure still counts as recent after its retry was due. With short retry delays, failures would otherwise
 * be forgotten too quickly to reveal an outage.
 */
const KEPT_MS = 60_000
/**
 * The thresholds for reporting an outage. Up to 50 recent failures are examined. At least 80% of them, and no fewer
 * than 10, must have another failure at an adjacent offset.
 */
const OUTAGE = { newest: 50, min: 10, share: 0.8 }
/** The offset distances that count as adjacent. A transaction marker can lie between consecutive records. */
const NEIGHBORS = [-2, -1, 1, 2]

/**
 * Tracks a retry topic's recent failures to detect an outage, which shows as failures at consecutive offsets. The
 * number of waiting retries would be a poor signal, because it also grows with traffic and with longer retry delays.
 */
export class RecentFailures {
  private readonly topic: string
  /** The failures by their original position, the oldest first. */
  private readonly failures = new Map<string, Failure>()
  private group: string
  private last: WaitingRetries['last'] = null

  constructor(topic: string) {
    this.topic = topic
    this.group = topic.slice(RETRY_PREFIX.length)
  }

  /** Adds a record of the schedule topic. */
  add(scheduled: ConsumedRecord, dueMs: number): void {
    const { record, failures } = readRetried({ ...scheduled, topic: this.topic })
    if (failures === 0) return
    const { timestamp: atMs, offset, headers } = scheduled
    this.remember({ topicPartition: `${record.topic}:${record.partition}`, offset: record.offset, dueMs }, atMs)
    // A record that is due immediately is not a new failure. It is an existing retry that `release` has brought
    // forward.
    if (dueMs <= atMs && this.last !== null) return
    const { group, ...cause } = readRetryCause(headers)
    if (group !== null && group !== this.group && retryTopic(group) === this.topic) this.group = group
    this.last = { ...cause, atMs, offset }
  }

  summary({ size: waiting, nextDueMs }: Pick<ScheduleIndex, 'size' | 'nextDueMs'>, nowMs: number): WaitingRetries {
    const { group, topic, last } = this
    const isOutage = waiting > 0 && this.areConsecutive(nowMs)
    return { group, topic, waiting, nextDueMs: waiting === 0 ? null : nextDueMs, isOutage, last }
  }

  private remember(failure: Failure, atMs: number): void {
    const key = keyOf(failure)
    this.failures.delete(key)
    this.failures.set(key, failure)
    for (const [oldest, { dueMs }] of this.failures) {
      if (this.failures.size <= MAX_FAILURES && dueMs > atMs - KEPT_MS) return
      this.failures.delete(oldest)
    }
  }

  private areConsecutive(nowMs: number): boolean {
    const newest = [...this.failures.values()].filter(({ dueMs }) => dueMs > nowMs - KEPT_MS).slice(-OUTAGE.newest)
    const adjacent = newest.filter((failure) => NEIGHBORS.some((by) => this.failures.has(keyOf(failure, by))))
    return adjacent.length >= Math.max(OUTAGE.min, OUTAGE.share * newest.length)
  }
}

function keyOf({ topicPartition, offset }: Failure, distance = 0): string {
  return `${topicPartition}:${offset + distance}`
}
