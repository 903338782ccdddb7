import type { HealthSample } from '../health/monitor.ts'
import type { OwnedPartition } from './cursor.ts'

/** A fetch error counts for this long after its backoff. A partition that is no longer fetched then has no outage. */
export const RETRY_SLACK_MS = 2_000

/** Describes a consumer's partitions for its `HealthMonitor`. */
export function samplePartitions(
  owners: readonly OwnedPartition[],
  nowMs: number,
): Required<Pick<HealthSample, 'outage' | 'pending'>> {
  const waiting = owners.find(({ outputWait }) => outputWait !== null && nowMs < outputWait.untilMs + RETRY_SLACK_MS)
  if (waiting !== undefined) return { outage: `${describe(waiting)} waits: ${waiting.outputWait?.reason}`, pending: [] }
  const blocked = owners.find(
    ({ isHeld, cursor }) =>
      isHeld && cursor.lastError !== null && (cursor.inFlight || nowMs < cursor.notBefore + RETRY_SLACK_MS),
  )
  return {
    outage: blocked === undefined ? null : `${describe(blocked)} cannot be read: ${blocked.cursor.lastError?.message}`,
    pending: owners.filter(awaitsApplication).map(describe),
  }
}

/**
 * Whether the application has begun work on the partition and not finished it: a record, a retry or a revocation.
 * Records that wait for their turn do not count, because the calls ahead of them do.
 */
function awaitsApplication({ state, isPaused, running, failedOffset, cursor: { queue } }: OwnedPartition): boolean {
  if (isPaused) return false
  return state !== 'reading' || running > 0 || queue.retries.length > 0 || failedOffset === queue.handled
}

function describe({ topic, partition, cursor }: OwnedPartition): string {
  return `topic ${topic} partition ${partition} offset ${cursor.queue.handled}`
}
