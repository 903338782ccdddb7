/**
 * The queue tracks how much handler time each topic or partition has used (`usedMs`). That figure is kept within this
 * distance of the queue's own clock (`servedMs`), which limits how long any of them has to wait for its turn.
 */
const MAX_LEAD_MS = 1_000
/** The head start, in handler time, that an idle topic or partition gets over busy ones. */
const IDLE_CREDIT_MS = 20
/**
 * Limits how much handler time a one-off stall adds to `usedMs`. A call counts for at most this long, or for as long as
 * the slowest recent call of the same topic or partition, whichever is greater.
 */
const MIN_STALL_MS = 100
const PEAK_DECAY = 0.99

/** The handler usage of one topic or partition. Only its `FairQueue` updates the fields. */
export class Member<T> {
  value: T
  isQueued = false
  running = 0
  usedMs = 0
  /** The duration of the member's longest recent call. The value decays with each further call. */
  peakMs = 0
  /** The number of `countCompleteBatch` calls for this member during its current turn. */
  completeBatches = 0

  constructor(value: T) {
    this.value = value
  }
}

/**
 * Divides handler time equally among its members, which are topics or partitions (start-time fair queuing). The member
 * with the fewest running calls goes first. Ties go to the member that has used the least time, and members that are
 * still tied take turns.
 */
export class FairQueue<T> {
  private readonly order: Member<T>[] = []
  /** The queue's virtual time: the highest `usedMs` that a member had when it started a call. */
  private servedMs = 0
  /**
   * The member whose usage changed last, which is the only one that may be misplaced in `order`. It is re-sorted
   * lazily, rather than after each call.
   */
  private changed: Member<T> | null = null

  get size(): number {
    return this.order.length
  }

  get members(): readonly Member<T>[] {
    this.reorderExcept(null)
    return this.order
  }

  add(member: Member<T>): void {
    if (member.isQueued) return
    this.reorderExcept(null)
    member.usedMs = Math.max(member.usedMs, this.servedMs - IDLE_CREDIT_MS)
    this.insert(member)
  }

  remove(member: Member<T>): void {
    const { order } = this
    if (order[0] === member) order.shift()
    else order.splice(order.indexOf(member), 1)
    member.isQueued = false
  }

  start(member: Member<T>): void {
    this.reorderExcept(member)
    member.running++
    this.servedMs = Math.max(this.servedMs, member.usedMs)
  }

  /**
   * Adds the duration of a finished handler call to the time that its member has used. An unusually slow call counts
   * only in part, so that one stall does not cost the member a long wait for its next turn.
   */
  end(member: Member<T>, durationMs: number): void {
    this.reorderExcept(member)
    member.running--
    if (this.order.length < 2) return
    const chargedMs = Math.min(durationMs, Math.max(MIN_STALL_MS, member.peakMs))
    const usedMs = Math.max(member.usedMs, this.servedMs - MAX_LEAD_MS) + chargedMs
    member.peakMs = Math.max(durationMs, PEAK_DECAY * member.peakMs)
    member.usedMs = Math.min(usedMs, this.servedMs + MAX_LEAD_MS)
  }

  /**
   * Counts a batch that emptied its partition's buffer. After `perTurn` such batches, the member's turn ends: its
   * `usedMs` is raised to the highest of any member, so that the others go first.
   */
  countCompleteBatch(member: Member<T>, perTurn: number): void {
    if (++member.completeBatches < perTurn) return
    this.reorderExcept(member)
    member.completeBatches = 0
    for (const { usedMs } of this.order) member.usedMs = Math.max(member.usedMs, usedMs)
  }

  /** Restores the sort order of all members except `next`, whose counters the caller may then change. */
  private reorderExcept(next: Member<T> | null): void {
    const member = this.changed
    this.changed = next
    if (member === null || member === next || !member.isQueued || this.order.length === 1) return
    this.remove(member)
    this.insert(member)
  }

  /** Inserts a member in sort order, after its equals. Uses binary search because it runs for every record. */
  private insert(member: Member<T>): void {
    const { order } = this
    let low = 0
    for (let high = order.length; low < high;) {
      const middle = (low + high) >> 1
      if (precedes(member, order[middle] as Member<T>)) high = middle
      else low = middle + 1
    }
    if (low === order.length) order.push(member)
    else order.splice(low, 0, member)
    member.isQueued = true
  }
}

function precedes<T>(a: Member<T>, b: Member<T>): boolean {
  return a.running === b.running ? a.usedMs < b.usedMs : a.running < b.running
}
