import { MAX_MUTE_MS } from '../quotas/quota-windows.ts'

/** The requests that are counted separately. Joins and syncs of groups wait for other members, so their time says little about the node. */
export const REQUEST_KINDS = ['produce', 'fetch', 'rebalance', 'other'] as const
export type RequestKind = (typeof REQUEST_KINDS)[number]

/** How many requests of a kind were completed, and how long that took. */
export interface RequestTimes {
  count: number
  us: number
}

/** What went through the node since its start. Bytes are those of record batches, as they are stored. */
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
  /** Both are empty for the clients that are aggregated. */
  readonly user: string
  readonly clientId: string
  readonly rebalance: RequestTimes = { count: 0, us: 0 }
  readonly other: RequestTimes = { count: 0, us: 0 }
  /** The total throttle time of the client. */
  throttledMs = 0
  /** Its number of requests, with less weight for older ones. */
  activity = 0
  /** It has been merged into the aggregate of the other clients. */
  isMerged = false
  /** The throttle times end at this time, and cover so much time if overlapping ones count once. */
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

  /** Returns for how long at least one of its connections has been throttled until now. */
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
