/** No member is further ahead or behind than this, which limits how long one has to wait for another. */
const MAX_LEAD_MS = 1_000
/** A member that was idle may use this much time before those that were busy. */
const IDLE_CREDIT_MS = 20
/** A call that takes longer than this and than all recent ones of its member has stalled. */
const MIN_STALL_MS = 100
const PEAK_DECAY = 0.99

/** What a topic or partition has used of the handlers. Only its `FairQueue` changes the figures. */
export class Member<T> {
  value: T
  isQueued = false
  running = 0
  usedMs = 0
  /** The duration of its longest recent call. It decays with each further call. */
  peakMs = 0
  /** The number of its complete batches since its turn last ended. */
  completeBatches = 0

  constructor(value: T) {
    this.value = value
  }
}

/**
 * Shares the handlers equally (start-time fair queuing). The member with the fewest running calls comes first, and
 * among those the one that has used the least time. Equal members take turns.
 */
export class FairQueue<T> {
  private readonly order: Member<T>[] = []
  /** The highest used time at which a call has started. */
  private servedMs = 0
  /** The only member that may be out of order. It moves when the order is needed, not after each of its calls. */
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

  /** A single stall counts only in part, or the member would wait as long again. */
  end(member: Member<T>, durationMs: number): void {
    this.reorderExcept(member)
    member.running--
    if (this.order.length < 2) return
    const chargedMs = Math.min(durationMs, Math.max(MIN_STALL_MS, member.peakMs))
    const usedMs = Math.max(member.usedMs, this.servedMs - MAX_LEAD_MS) + chargedMs
    member.peakMs = Math.max(durationMs, PEAK_DECAY * member.peakMs)
    member.usedMs = Math.min(usedMs, this.servedMs + MAX_LEAD_MS)
  }

  /** Counts a batch that took all records of its partition. After `perTurn` of them, the member gives up its credit. */
  countCompleteBatch(member: Member<T>, perTurn: number): void {
    if (++member.completeBatches < perTurn) return
    this.reorderExcept(member)
    member.completeBatches = 0
    for (const { usedMs } of this.order) member.usedMs = Math.max(member.usedMs, usedMs)
  }

  /** Restores the order of all members but `next`, whose figures the caller may then change. */
  private reorderExcept(next: Member<T> | null): void {
    const member = this.changed
    this.changed = next
    if (member === null || member === next || !member.isQueued || this.order.length === 1) return
    this.remove(member)
    this.insert(member)
  }

  /** Puts a member behind all that it does not precede. The search is binary, because it runs for each record. */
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
