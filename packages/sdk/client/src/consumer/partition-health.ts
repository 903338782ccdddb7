import type { HealthSample } from '../health/monitor.ts'
import type { OwnedPartition } from './cursor.ts'

/** A fetch error counts for this long after its backoff. A partition that is no longer fetched then has no outage. */
export const RETRY_SLACK_MS = 2_000

/** Describes a consumer's partitions for its `HealthMonitor`. */
export function samplePartitions(
  owners: readonly OwnedPartition[],
  nowMs: number,
): Required<Pick<HealthSample, 'wait' | 'outage' | 'pending'>> {
  const waiting = owners.find(isWaiting)
  const blocked = owners.find(
    ({ isHeld, cursor }) =>
      isHeld && cursor.lastError !== null && (cursor.inFlight || nowMs < cursor.notBefore + RETRY_SLACK_MS),
  )
  return {
    wait: waiting === undefined ? null : `${describe(waiting)} waits: ${waiting.cursor.wait?.reason}`,
    outage: blocked === undefined ? null : `${describe(blocked)} cannot be read: ${blocked.cursor.lastError?.message}`,
    pending: owners.filter(awaitsApplication).map(describeWork),
  }
}

/**
 * Whether the application has begun work on the partition and not finished it: a record, a retry or a revocation.
 * Records that wait for their turn do not count, because the calls ahead of them do.
 */
function awaitsApplication(owner: OwnedPartition): boolean {
  const { state, isPaused, running, failedOffset } = owner
  const { queue } = owner.cursor
  if (isPaused) return false
  if (isWaiting(owner)) return running > 0
  return state !== 'reading' || running > 0 || queue.retries.length > 0 || failedOffset === queue.handled
}

/** Whether a record of the partition waits for a dependency. */
function isWaiting({ state, isPaused, cursor: { wait, queue } }: OwnedPartition): boolean {
  return wait !== null && queue.handled <= wait.offset && state === 'reading' && !isPaused
}

/** While a record waits, each call that ends is progress, so that only a hanging call is a stall. */
function describeWork(owner: OwnedPartition): string {
  return isWaiting(owner) ? `${describe(owner)} (wait ${owner.waits})` : describe(owner)
}

function describe({ topic, partition, cursor }: OwnedPartition): string {
  return `topic ${topic} partition ${partition} offset ${cursor.queue.handled}`
}
