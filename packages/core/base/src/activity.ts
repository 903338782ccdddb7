/** What a produce request waits for, in this order. The throttle time of a quota delays the client's next request. */
export const PRODUCE_PHASES = ['event_loop', 'transaction', 'disk', 'followers', 'quota'] as const
export type ProducePhase = (typeof PRODUCE_PHASES)[number]

/** A longer wait counts as slow. It is a bucket bound of the histograms. */
export const SLOW_WAIT_MS = 50

/** A summary of some waits. */
export interface Waits {
  readonly count: number
  /** How many of them took longer than {@link SLOW_WAIT_MS}. */
  readonly slow: number
  readonly meanMs: number
}

/** The clients of one user with one client id. */
export interface ClientName {
  readonly user: string
  readonly clientId: string
}

export interface ClientActivity extends ClientName {
  readonly requests: number
  /** The time for which at least one connection of the client was throttled. */
  readonly throttledMs: number
}

/** A quota that has throttled clients. A null name means that all users or all client ids share it. */
export interface ExceededQuota {
  readonly quota: string
  readonly user: string | null
  readonly clientId: string | null
  readonly limit: number
}

export interface ClientTopicActivity extends ClientName {
  readonly topic: string
  readonly bytesIn: number
  readonly bytesOut: number
  /** The part of `bytesOut` that came from files, because the records were too old for the tail cache. */
  readonly fileBytesOut: number
}

export interface RejectedWrites extends ClientName {
  readonly topic: string
  /** Kafka's name of the error code. */
  readonly error: string
  readonly batches: number
}

/** How a node's event loop has spent its time. */
export interface EventLoopActivity {
  /** The time in which it did not wait for events. */
  readonly busyMs: number
  /** The CPU time of all threads of the process. */
  readonly cpuMs: number
  /** How often a periodic timer was at least 20 ms late, and by how much in total. */
  readonly stalls: number
  readonly stalledMs: number
}

/** What a broker has done in about the last 30 seconds: the response of `/activity`. */
export interface BrokerActivity {
  readonly broker: number
  /** The time that the figures cover. */
  readonly spanMs: number
  /** Null if the node has no process of its own, as in a test cluster. */
  readonly eventLoop: EventLoopActivity | null
  /** The highest utilization of the event loop in any period of about five seconds, from 0 to 1. */
  readonly peakUtilization: number
  /** Every produce request counts in each phase. */
  readonly phases: Readonly<Record<ProducePhase, Waits>>
  /** The phase `followers`, by the broker that acknowledged last. */
  readonly followers: readonly (Waits & { readonly follower: number })[]
  readonly fsyncs: readonly (Waits & { readonly directory: string })[]
  readonly clients: readonly ClientActivity[]
  readonly quotas: readonly ExceededQuota[]
  readonly traffic: readonly ClientTopicActivity[]
  readonly rejected: readonly RejectedWrites[]
}
