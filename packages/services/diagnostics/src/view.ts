import type { BrokerActivity, ProducePhase } from '@millrace/base'
import type { ClusterSnapshot } from './snapshot.ts'

/** Values at even intervals, the oldest first; NaN where unknown. */
export interface Series {
  /** Epoch milliseconds of the first value. */
  readonly startMs: number
  readonly stepMs: number
  readonly values: Float64Array | readonly number[]
}

/** The samples of the last hour. A name or id that is not known has a series without values. */
export interface History {
  /** Bytes per second that producers write to the cluster. */
  readonly written: Series
  /** Bytes per second that consumers read from the cluster. */
  readonly read: Series
  /** Bytes in use on the disks of a broker. */
  diskUsage(broker: number): Series
  /** The mean milliseconds that a write to a broker spends in a phase. */
  produceMs(broker: number, phase: ProducePhase): Series
  /** A broker's last report, which names topics regardless of ACLs; null if it has none. */
  activity(broker: number): BrokerActivity | null
  /** Records that a group has not read. */
  offsetLag(group: string): Series
  /** Milliseconds that a group is behind. */
  timeLag(group: string): Series
  /** Bytes per second that producers write to a topic. It begins anew if the topic does. */
  writtenTo(topic: string): Series
}

/** A view of a cluster for pages. None of its members waits for the cluster. */
export interface ClusterView {
  /** The latest snapshot, even while the cluster is unreachable; null before the first. */
  readonly snapshot: ClusterSnapshot | null
  /** Why there is no newer snapshot; null if there is one. */
  readonly problem: { readonly sinceMs: number; readonly message: string } | null
  readonly history: History
  /** Signals that a page is being viewed. An idle view is refreshed less often. */
  markViewed(): void
}
