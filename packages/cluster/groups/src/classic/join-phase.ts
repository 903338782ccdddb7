/** The phase of a rebalance in which members may join. */
export class JoinPhase {
  dueMs: number
  /** The first rebalance of an empty group, which waits for more members. */
  readonly isInitial: boolean
  /** A member joined since the phase was last extended. */
  hasNewMembers = false
  private delayMs: number
  /** By how much the phase can still be extended. */
  private remainingMs: number

  private constructor(dueMs: number, isInitial: boolean, delayMs: number, remainingMs: number) {
    this.dueMs = dueMs
    this.isInitial = isInitial
    this.delayMs = delayMs
    this.remainingMs = remainingMs
  }

  /** Lasts until all members have joined, at most until `dueMs`. */
  static untilMs(dueMs: number): JoinPhase {
    return new JoinPhase(dueMs, false, 0, 0)
  }

  /** Lasts `delayMs`, and is extended by as much while new members join, up to `timeoutMs` in total. */
  static initial(nowMs: number, delayMs: number, timeoutMs: number): JoinPhase {
    return new JoinPhase(nowMs + delayMs, true, delayMs, Math.max(timeoutMs - delayMs, 0))
  }

  /** Call this at `dueMs`. Returns false when the phase is over. */
  extend(nowMs: number): boolean {
    if (!this.hasNewMembers || this.remainingMs === 0) return false
    const delayMs = Math.min(this.delayMs, this.remainingMs)
    this.hasNewMembers = false
    this.remainingMs -= delayMs
    this.delayMs = delayMs
    this.dueMs = nowMs + delayMs
    return true
  }
}
