/** Statistics of all members. Latencies have a precision of a tenth of a millisecond. */
export class HeartbeatStats {
  /** The number of successful heartbeats since `reset`. */
  heartbeats = 0
  /** The number of errors and closed connections since `reset`, by description. */
  readonly errors = new Map<string, number>()
  /** The number of members that have a partition. */
  steady = 0
  private readonly tenths = new Map<number, number>()

  reset(): void {
    this.heartbeats = 0
    this.errors.clear()
    this.tenths.clear()
  }

  answered(latencyMs: number): void {
    this.heartbeats++
    const tenth = Math.ceil(latencyMs * 10)
    this.tenths.set(tenth, (this.tenths.get(tenth) ?? 0) + 1)
  }

  error(what: string): void {
    this.errors.set(what, (this.errors.get(what) ?? 0) + 1)
  }

  /** The latency percentile in milliseconds; 0 without heartbeats. */
  latencyMs(percent: number): number {
    let left = Math.ceil((this.heartbeats * percent) / 100)
    for (const [tenth, count] of [...this.tenths].toSorted(([a], [b]) => a - b)) {
      left -= count
      if (left <= 0) return tenth / 10
    }
    return 0
  }
}
