import type { BrokerActivity, ProducePhase } from '@millrace/base'
import type { ClusterSnapshot } from './snapshot.ts'

/** Values at even intervals, the oldest first; NaN where unknown. */
export interface Series {
  /** The time of the first value, in epoch milliseconds. */
  readonly startMs: number
  readonly stepMs: number
  readonly values: Float64Array | readonly number[]
}

/** The last hour's samples. An unknown name or ID yields an empty series. */
export interface History {
  /** Bytes per second that producers write to the cluster. */
  readonly written: Series
  /** Bytes per second that consumers read from the cluster. */
  readonly read: Series
  /** Bytes in use on the disks of a broker. */
  diskUsage(broker: number): Series
  /** The mean milliseconds that a write to a broker spends in a phase. */
  produceMs(broker: number, phase: ProducePhase): Series
  /** Returns a broker's last activity report, or null. The report is not filtered by ACLs, so it can name any topic. */
  activity(broker: number): BrokerActivity | null
  /** A group's lag in records. */
  offsetLag(group: string): Series
  /** A group's lag in milliseconds. */
  timeLag(group: string): Series
  /** The bytes per second produced to a topic. The series starts over if the topic is recreated. */
  writtenTo(topic: string): Series
}

/** The cached cluster state that pages read. Accessing it never waits for the cluster. */
export interface ClusterView {
  /** The latest snapshot, even while the cluster is unreachable; null before the first. */
  readonly snapshot: ClusterSnapshot | null
  /** The reason why refreshes are failing, or null if the snapshot is current. */
  readonly problem: { readonly sinceMs: number; readonly message: string } | null
  readonly history: History
  /**
   * Signals that a page is being viewed. Without viewers, the snapshot is refreshed less often. Returns whether there
   * were viewers before.
   */
  markViewed(): boolean
  /**
   * Reads everything again, as after a change. Resolves when a snapshot that began after the call is there, or has
   * failed.
   */
  refreshAll(): Promise<void>
}
