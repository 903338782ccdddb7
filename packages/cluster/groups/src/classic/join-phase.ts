/** The phase of a rebalance in which members may join. */
export class JoinPhase {
  dueMs: number
  /** True for the first rebalance of an empty group, which waits for more members to join. */
  readonly isInitial: boolean
  /** Whether a member has joined since the phase was last extended. */
  hasNewMembers = false
  private delayMs: number
  /** The time left for further extensions of the phase. */
  private remainingMs: number

  private constructor(dueMs: number, isInitial: boolean, delayMs: number, remainingMs: number) {
    this.dueMs = dueMs
    this.isInitial = isInitial
    this.delayMs = delayMs
    this.remainingMs = remainingMs
  }

  /** Creates a phase that ends when all members have joined, or at `dueMs` at the latest. */
  static untilMs(dueMs: number): JoinPhase {
    return new JoinPhase(dueMs, false, 0, 0)
  }

  /**
   * Creates a group's first join phase. It lasts `delayMs`, and is extended by `delayMs` as long as new members keep
   * joining, up to a total of `timeoutMs`.
   */
  static initial(nowMs: number, delayMs: number, timeoutMs: number): JoinPhase {
    return new JoinPhase(nowMs + delayMs, true, delayMs, Math.max(timeoutMs - delayMs, 0))
  }

  /** Extends the phase if new members have joined. Call this at `dueMs`. Returns false if the phase is over. */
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
