import type { Uuid } from '@millrace/base'
import { LagWindow } from '@millrace/groups'
import { RebalanceCounter } from './rebalance-counter.ts'
import type { Position } from './types.ts'

/** A group's lag state for one topic. It is reset if the topic is recreated. */
interface WatchedTopic {
  readonly id: Uuid | null
  readonly windows: Map<number, LagWindow>
}

/**
 * What is known about a group that this broker coordinates: its latest commits by partition, and the number of its
 * rebalances.
 */
export class WatchedGroup {
  readonly sinceMs: number
  readonly rebalances = new RebalanceCounter()
  /** The last scan in which the group existed. */
  scan: number
  private topics = new Map<string, WatchedTopic>()
  /** The topics and partitions seen in the current scan. Any others are dropped when the scan ends. */
  private seen = new Map<string, WatchedTopic>()

  constructor(nowMs: number, scan: number) {
    this.sinceMs = nowMs
    this.scan = scan
  }

  window(topic: string, partition: number): LagWindow | null {
    return this.topics.get(topic)?.windows.get(partition) ?? this.seen.get(topic)?.windows.get(partition) ?? null
  }

  /** Records a commit, unless the log end is unknown (`logEnd` is null). `id` is null if the topic does not exist. */
  addCommit(
    { topic, partition, offset, commitMs }: Position,
    { id, logEnd, nowMs }: { readonly id: Uuid | null; readonly logEnd: number | null; readonly nowMs: number },
  ): void {
    if (this.topics.get(topic)?.id !== id) this.topics.delete(topic)
    const window = this.window(topic, partition) ?? new LagWindow()
    if (logEnd !== null) window.addMeasurement({ offset, commitMs, logEnd, nowMs })
    const seen = this.seen.get(topic)
    if (seen?.id === id) seen.windows.set(partition, window)
    else this.seen.set(topic, { id, windows: new Map([[partition, window]]) })
  }

  /** Called when the scan has processed all of the group's commits. */
  endScan(scan: number): void {
    this.scan = scan
    this.topics = this.seen
    this.seen = new Map()
  }
}
