import { ErrorCode } from '@millrace/base'
import type { SharePartitionKey, ShareStates } from '../share/types.ts'

/** How many summaries one caller has in flight. Acknowledgements share the connections to the coordinators. */
const MAX_IN_FLIGHT = 500

export interface Summary {
  readonly startOffset: number
  /** How many records from the start offset on are finished. */
  readonly deliveryCompleteCount: number
  readonly leaderEpoch: number
}

/**
 * Reads the summaries of share partitions, in the order of `keys`. Calls `done` at once if there are none. When a whole portion fails because the
 * coordinators are unavailable, the rest fails too, so that their timeouts do not add up.
 */
export function summarize(
  states: Pick<ShareStates, 'summary'>,
  keys: readonly SharePartitionKey[],
  done: (summaries: readonly (Summary | ErrorCode)[]) => void,
): void {
  const summaries = keys.map((): Summary | ErrorCode => ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const requestFrom = (first: number): void => {
    const batch = keys.slice(first, first + MAX_IN_FLIGHT)
    let open = batch.length
    let isAvailable = false
    if (open === 0) return done(summaries)
    for (const [at, key] of batch.entries())
      states.summary(key, (error, summary) => {
        summaries[first + at] = summary ?? error
        isAvailable ||= error !== ErrorCode.COORDINATOR_NOT_AVAILABLE
        if (--open === 0) requestFrom(isAvailable ? first + MAX_IN_FLIGHT : keys.length)
      })
  }
  requestFrom(0)
}
