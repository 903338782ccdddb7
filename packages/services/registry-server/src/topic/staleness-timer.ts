import { MAX_TIMER_MS } from '@millrace/base'
import type { Clock } from './clock.ts'

const SHORTEST_MS = 1_000

/** Detects whether a reader was last caught up so long ago that compaction may have removed tombstones which it has not read. */
export class StalenessTimer {
  isStale = false
  /** `delete.retention.ms` of the topic. */
  retentionMs = Infinity
  private readonly clock: Clock
  private timer: ReturnType<Clock['after']> | null = null
  /** Doubles with each read from the start, so that one of them completes however short the retention is. */
  private shortestMs = SHORTEST_MS

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** The reader is at the end of the log. */
  caughtUp(): void {
    this.shortestMs = SHORTEST_MS
    this.begin()
  }

  /** The reader begins at the start of the log. */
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
