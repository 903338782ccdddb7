interface LogEnd {
  /** The first and the last time at which the log was seen to end here. */
  readonly sinceUs: number
  atUs: number
  readonly endOffset: number
}

const ENTRIES_PER_WINDOW = 64

/**
 * The history of the leader's log end offset, used to tell when a follower was last caught up. An idle log needs one
 * entry, and a busy log slightly more than {@link ENTRIES_PER_WINDOW}.
 */
export class LogEndHistory {
  private readonly entries: LogEnd[] = []
  private readonly windowUs: number

  constructor(windowUs: number) {
    this.windowUs = windowUs
  }

  record(nowUs: number, endOffset: number): void {
    const last = this.entries.at(-1)
    if (last !== undefined && last.endOffset === endOffset) {
      last.atUs = nowUs
      return
    }
    if (last !== undefined && nowUs - last.atUs < this.windowUs / ENTRIES_PER_WINDOW) return
    this.entries.push({ sinceUs: nowUs, atUs: nowUs, endOffset })
    // Drop entries older than twice the maximum replica lag (`windowUs`). A follower that far behind is out of sync
    // anyway.
    while (this.entries.length > 1 && (this.entries[0] as LogEnd).atUs < nowUs - 2 * this.windowUs) this.entries.shift()
  }

  /**
   * Returns when the log was first seen to end above `durableEnd`: Infinity if it has not been, and -Infinity if that
   * was before the history begins. Unlike `caughtUpUs`, this does not depend on how long the log was idle before.
   */
  exceededUs(durableEnd: number): number {
    const at = this.entries.findLastIndex(({ endOffset }) => endOffset <= durableEnd)
    return at === -1 ? -Infinity : (this.entries[at + 1]?.sinceUs ?? Infinity)
  }

  /** Returns the latest known time at which the log end was at or below `durableEnd`, or -Infinity. */
  caughtUpUs(durableEnd: number): number {
    for (let at = this.entries.length - 1; at >= 0; at--) {
      const entry = this.entries[at] as LogEnd
      if (entry.endOffset <= durableEnd) return entry.atUs
    }
    return -Infinity
  }
}
