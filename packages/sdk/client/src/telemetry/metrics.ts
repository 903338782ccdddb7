import type { TopicPartition } from '../records/topic-partition.ts'

/** Counters of one client since it was created. */
export interface ClientCounts {
  connectionsOpened: number
  /** Connections that were lost, or that a broker closed. */
  connectionsLost: number
  bytesSent: number
  bytesReceived: number
  /** Records that were acknowledged, or sent with acks 0. */
  recordsProduced: number
  /** The size of the produced records before compression. */
  bytesProduced: number
  /** Records that failed permanently. */
  produceErrors: number
  /** The number of batch retries. */
  produceRetries: number
  /** Records that consumers have decoded. */
  recordsRead: number
  /** The size of the fetched batches, as they are in the log. */
  bytesRead: number
  /** Records that a group's members have handled. */
  recordsHandled: number
  /** Failed handler attempts. */
  handlerErrors: number
  /** Records that were put into a dead-letter topic. */
  deadLetters: number
  commits: number
  commitErrors: number
  /** Assignment changes of group members. */
  rebalances: number
}

/**
 * The request latency of one API. Requests that wait for records or members, such as Fetch and JoinGroup, take long by
 * design.
 */
export interface RequestMetrics {
  /** Kafka's name of the API, such as `Produce`. */
  readonly api: string
  readonly count: number
  /** Requests without a valid response. */
  readonly errors: number
  readonly sumMs: number
  /**
   * The cumulative request count for each upper bound in milliseconds, as in a Prometheus histogram. The last bound is
   * `Infinity`.
   */
  readonly buckets: readonly { readonly le: number; readonly count: number }[]
}

/** A member's lag in a partition. */
export interface ConsumerLag extends TopicPartition {
  /** The offset below which all records are handled. */
  readonly handled: number
  /** The offset after the last record that can be read. */
  readonly end: number
  /** `end` minus `handled`. */
  readonly lag: number
}

export interface MemberLag extends ConsumerLag {
  readonly group: string
}

/** What `client.metrics()` returns. */
export interface ClientMetrics extends Readonly<ClientCounts> {
  /** The bytes of records that producers have accepted and that are neither acknowledged nor failed yet. */
  readonly bufferedBytes: number
  /** The bytes of records that are fetched but not yet handled. `prefetchBytes` limits this per consumer. */
  readonly prefetchedBytes: number
  /** The number of blocked partitions. A partition is blocked when its unhandled records fill its share of memory. */
  readonly blockedPartitions: number
  readonly requests: readonly RequestMetrics[]
  /** The lag of each partition assigned to this client's group consumers, as of the last fetch. */
  readonly lag: readonly MemberLag[]
}

export function noCounts(): ClientCounts {
  return {
    connectionsOpened: 0,
    connectionsLost: 0,
    bytesSent: 0,
    bytesReceived: 0,
    recordsProduced: 0,
    bytesProduced: 0,
    produceErrors: 0,
    produceRetries: 0,
    recordsRead: 0,
    bytesRead: 0,
    recordsHandled: 0,
    handlerErrors: 0,
    deadLetters: 0,
    commits: 0,
    commitErrors: 0,
    rebalances: 0,
  }
}

const BOUNDS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, Number.POSITIVE_INFINITY]

/** The latency histogram for the requests of one API. */
export class RequestHistogram {
  private readonly api: string
  private readonly counts = BOUNDS_MS.map(() => 0)
  private sumMs = 0
  private errors = 0

  constructor(api: string) {
    this.api = api
  }

  add(durationMs: number, isError: boolean): void {
    const at = BOUNDS_MS.findIndex((bound) => durationMs <= bound)
    this.counts[at] = (this.counts[at] ?? 0) + 1
    this.sumMs += durationMs
    if (isError) this.errors++
  }

  get metrics(): RequestMetrics {
    let count = 0
    const buckets = BOUNDS_MS.map((le, at) => ({ le, count: (count += this.counts[at] ?? 0) }))
    return { api: this.api, count, errors: this.errors, sumMs: this.sumMs, buckets }
  }
}

/** How close the consumers of a client are to their memory limits. */
export type ConsumerMemory = Pick<ClientMetrics, 'prefetchedBytes' | 'blockedPartitions'>
