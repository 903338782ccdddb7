import type { StateCreator } from './memory/state-creators.ts'
import type { StateReport } from './memory/state-ledger.ts'

/**
 * The phases in which a produce request waits, in order. The `quota` phase is throttle time, which delays the client's
 * next request.
 */
export const PRODUCE_PHASES = ['event_loop', 'transaction', 'disk', 'followers', 'quota'] as const
export type ProducePhase = (typeof PRODUCE_PHASES)[number]

/** Waits longer than this count as slow. The value is one of the histogram's bucket bounds. */
export const SLOW_WAIT_MS = 50

/** Summary statistics for a set of wait times. */
export interface Waits {
  readonly count: number
  /** How many waits took longer than {@link SLOW_WAIT_MS}. */
  readonly slow: number
  readonly meanMs: number
}

/** Identifies a group of clients by user and client ID. */
export interface ClientName {
  readonly user: string
  readonly clientId: string
}

export interface ClientActivity extends ClientName {
  readonly requests: number
  /** The time for which at least one connection of the client was throttled. */
  readonly throttledMs: number
}

/**
 * A quota that has throttled clients. If `user` is null, all users share the quota. If `clientId` is null, all client
 * IDs share it.
 */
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
  /**
   * The part of `bytesOut` that was read from files, because the records were no longer in the cache of recent appends.
   */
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
  /** The time that the event loop spent working rather than waiting for events. */
  readonly busyMs: number
  /** The CPU time of all threads of the process. */
  readonly cpuMs: number
  /** How many times a periodic timer fired at least 20 ms late, and the total delay. */
  readonly stalls: number
  readonly stalledMs: number
}

/** What a broker has done in about the last 30 seconds: the response of `/activity`. */
export interface BrokerActivity {
  readonly broker: number
  /** The time that the figures cover. */
  readonly spanMs: number
  /** The event loop statistics. Null if the node shares its process, as in a test cluster. */
  readonly eventLoop: EventLoopActivity | null
  /** The highest utilization of the event loop in any period of about five seconds, from 0 to 1. */
  readonly peakUtilization: number
  /** The wait times of each produce phase. Every request is counted in every phase. */
  readonly phases: Readonly<Record<ProducePhase, Waits>>
  /** The waits of the `followers` phase, grouped by the follower that acknowledged last. */
  readonly followers: readonly (Waits & { readonly follower: number })[]
  readonly fsyncs: readonly (Waits & { readonly directory: string })[]
  readonly clients: readonly ClientActivity[]
  readonly quotas: readonly ExceededQuota[]
  readonly traffic: readonly ClientTopicActivity[]
  readonly rejected: readonly RejectedWrites[]
  /** The budgets for the state that clients create. */
  readonly budgets?: readonly StateReport[] | undefined
}

/**
 * Returns the clients that are worth naming for a budget, with the user's name as `principal`. Short-lived clients are
 * left out, so that random client IDs do not become metric series.
 */
export function heavyCreators({ top }: StateReport): readonly StateCreator[] {
  return top
    .filter(({ created, perSecond }) => created >= 50 || perSecond >= 5)
    .map((creator) => ({ ...creator, principal: creator.principal.replace(/^User:/, '') }))
}
