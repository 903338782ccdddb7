import type { Uuid } from '@millrace/base'

/** What a pass over the partitions looks for. */
export type Goal = 'replace' | 'replicas' | 'leaders'

/** A pass over all partitions. */
export interface Pass {
  readonly goal: Goal
  readonly order: {
    readonly length: number
    at(position: number): { readonly topicId: Uuid; readonly partition: number }
  }
  readonly position: number
  readonly sinceMs: number
  readonly hasChanged: boolean
  /** How many partitions needed a change that was not possible. */
  readonly stuck: number
}

/** What a controller has seen of a broker. */
export interface SeenBroker {
  /** A fingerprint of the broker's state, which changes with anything that matters for balancing. */
  readonly condition: string
  readonly downSinceMs: number | null
  /**
   * When the countdown to replacing the broker's replicas began. Null while the broker is up, and during an outage of
   * many brokers, so the countdown restarts after an outage.
   */
  readonly missedSinceMs: number | null
  readonly fullUntilMs: number
}

/**
 * The state that one balancer step passes to the next. It is not persisted, because its timestamps come from this
 * controller's monotonic clock and would mean nothing to another node. A new controller simply starts over.
 */
export interface BalancerProgress {
  readonly seen: ReadonlyMap<number, SeenBroker>
  /** The time of the last broker change or manual reassignment. */
  readonly calmSinceMs: number
  /** The current pass, or null between rounds. */
  readonly pass: Pass | null
  readonly restsUntilMs: number
  /** How many partitions of lost brokers the last search could not move. */
  readonly stuck: number
  /** Whether the last round found nothing to do. */
  readonly isEven: boolean
}

/** A change that the balancer made to a partition's replicas or preferred leader, with its reason. */
export interface BalancerChange {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
  readonly reason: string
}

/** The request for one step of the balancer, and its response. */
export interface BalancerStep {
  request: {
    /** The progress from the previous response, or null for a controller's first step. */
    readonly progress: BalancerProgress | null
    /** The current time on the monotonic clock. */
    readonly nowMs: number
    readonly wallMs: number
    /** The node id of the controller. */
    readonly controller: number
  }
  response: {
    readonly progress: BalancerProgress
    readonly changes: readonly BalancerChange[]
    /** Whether the next step should run immediately. */
    readonly hasMore: boolean
  }
}
