import { ErrorCode } from '@millrace/base'
import type { SharePartitionKey, ShareStates } from '../share/types.ts'

/**
 * The maximum number of summary reads that one caller has in flight. More reads could delay acknowledgements, which use
 * the same connections to the share coordinators.
 */
const MAX_IN_FLIGHT = 500

export interface Summary {
  readonly startOffset: number
  /** The number of finished records at or above the start offset. */
  readonly deliveryCompleteCount: number
  readonly leaderEpoch: number
}

export interface SummaryQuery {
  readonly keys: readonly SharePartitionKey[]
  /** Decides when the next chunk is read. By default, it follows at once. */
  readonly pause?: (next: () => void) => void
}

/**
 * Reads the summaries of share partitions in chunks, and passes them to `done` in the order of `keys`. If `keys` is
 * empty, `done` is called immediately. If a whole chunk fails because the coordinators are unavailable, the remaining
 * keys fail without a request, so that timeouts do not add up.
 */
export function summarize(
  states: Pick<ShareStates, 'summary'>,
  { keys, pause = (next) => next() }: SummaryQuery,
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
        if (--open > 0) return
        const next = first + MAX_IN_FLIGHT
        if (isAvailable && next < keys.length) pause(() => requestFrom(next))
        else done(summaries)
      })
  }
  requestFrom(0)
}
