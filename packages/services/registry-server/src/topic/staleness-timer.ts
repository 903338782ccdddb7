import { MAX_TIMER_MS } from '@millrace/base'
import type { ClientClock, ClientTimer } from '@millrace/client/internal'

const SHORTEST_MS = 1_000

/**
 * Detects when a reader has lagged for so long that compaction may have removed tombstones before the reader saw them.
 */
export class StalenessTimer {
  isStale = false
  /** `delete.retention.ms` of the topic. */
  retentionMs = Infinity
  private readonly clock: ClientClock
  private timer: ClientTimer | null = null
  /**
   * The minimum time before the reader counts as stale and may have to replay the topic. The time doubles with each
   * replay, so that a replay can eventually finish even if tombstone retention is very short.
   */
  private shortestMs = SHORTEST_MS

  constructor(clock: ClientClock) {
    this.clock = clock
  }

  /** Called when the reader reaches the end of the log. */
  caughtUp(): void {
    this.shortestMs = SHORTEST_MS
    this.begin()
  }

  /** Called when the reader starts from the beginning of the log. */
  rewound(): void {
    this.begin()
    this.shortestMs *= 2
  }

  stop(): void {
    this.timer?.cancel()
  }

  private begin(): void {
    this.stop()
    this.isStale = false
    const ms = Math.min(Math.max(this.retentionMs / 2, this.shortestMs), MAX_TIMER_MS)
    this.timer = this.clock.after(ms, () => (this.isStale = true))
  }
}
