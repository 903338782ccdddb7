import { MAX_MUTE_MS } from '../quotas/quota-windows.ts'

/**
 * The kinds of requests that are counted separately. JoinGroup and SyncGroup have their own kind, because they wait for
 * other members and their duration says little about the node.
 */
export const REQUEST_KINDS = ['produce', 'fetch', 'rebalance', 'other'] as const
export type RequestKind = (typeof REQUEST_KINDS)[number]

/** How many requests of a kind were completed, and how long that took. */
export interface RequestTimes {
  count: number
  us: number
}

/** Traffic counters since the node started. Byte counts are the stored sizes of record batches. */
export class TrafficCounts {
  bytesIn = 0
  bytesOut = 0
  recordsIn = 0
  recordsOut = 0
  readonly produce: RequestTimes = { count: 0, us: 0 }
  readonly fetch: RequestTimes = { count: 0, us: 0 }
}

/** The traffic of a user's clients with the same client id. */
export class ClientTraffic extends TrafficCounts {
  /** The user and the client id are both empty for the aggregate of merged clients. */
  readonly user: string
  readonly clientId: string
  readonly rebalance: RequestTimes = { count: 0, us: 0 }
  readonly other: RequestTimes = { count: 0, us: 0 }
  /** The total throttle time of the client. */
  throttledMs = 0
  /** The client's request count, with older requests weighted less. */
  activity = 0
  /** Whether this client has been merged into the aggregate of quiet clients. */
  isMerged = false
  /**
   * The end of the latest throttle period. `coveredUs` below is the total throttled time, with overlapping periods
   * counted once.
   */
  private throttledUntilUs = 0
  private coveredUs = 0

  constructor(user: string, clientId: string) {
    super()
    this.user = user
    this.clientId = clientId
  }

  get requests(): number {
    return REQUEST_KINDS.reduce((sum, kind) => sum + this[kind].count, 0)
  }

  throttled(ms: number, nowUs: number): void {
    const untilUs = Math.max(this.throttledUntilUs, nowUs + Math.min(ms, MAX_MUTE_MS) * 1000)
    this.throttledMs += ms
    this.coveredUs += untilUs - Math.max(nowUs, this.throttledUntilUs)
    this.throttledUntilUs = untilUs
  }

  /** Returns the total time so far during which at least one of the client's connections was throttled. */
  elapsedThrottleMs(nowUs: number): number {
    return Math.round((this.coveredUs - Math.max(0, this.throttledUntilUs - nowUs)) / 1000)
  }

  merge(quiet: ClientTraffic): void {
    quiet.isMerged = true
    this.bytesIn += quiet.bytesIn
    this.bytesOut += quiet.bytesOut
    this.recordsIn += quiet.recordsIn
    this.recordsOut += quiet.recordsOut
    this.throttledMs += quiet.throttledMs
    for (const kind of REQUEST_KINDS) {
      this[kind].count += quiet[kind].count
      this[kind].us += quiet[kind].us
    }
  }
}
