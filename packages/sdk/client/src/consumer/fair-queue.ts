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

  get members(): readonly Member<T>[] {
    return this.order
  }

  add(member: Member<T>): void {
    if (member.isQueued) return
    member.usedMs = Math.max(member.usedMs, this.servedMs - IDLE_CREDIT_MS)
    this.insert(member)
  }

  remove(member: Member<T>): void {
    const { order } = this
    // A member is near the front when its call starts, and near the back when it ends.
    if (order[0] === member) order.shift()
    else if (order.at(-1) === member) order.pop()
    else order.splice(order.lastIndexOf(member), 1)
    member.isQueued = false
  }

  start(member: Member<T>): void {
    member.running++
    this.servedMs = Math.max(this.servedMs, member.usedMs)
    this.reorder(member)
  }

  /** A single stall counts only in part, or the member would wait as long again. */
  end(member: Member<T>, durationMs: number): void {
    member.running--
    if (this.order.length < 2) return
    const chargedMs = Math.min(durationMs, Math.max(MIN_STALL_MS, member.peakMs))
    const usedMs = Math.max(member.usedMs, this.servedMs - MAX_LEAD_MS) + chargedMs
    member.peakMs = Math.max(durationMs, PEAK_DECAY * member.peakMs)
    member.usedMs = Math.min(usedMs, this.servedMs + MAX_LEAD_MS)
    this.reorder(member)
  }

  /** Counts a batch that took all records of its partition. After `perTurn` of them, the member gives up its credit. */
  countCompleteBatch(member: Member<T>, perTurn: number): void {
    if (++member.completeBatches < perTurn) return
    member.completeBatches = 0
    for (const { usedMs } of this.order) member.usedMs = Math.max(member.usedMs, usedMs)
    this.reorder(member)
  }

  private reorder(member: Member<T>): void {
    if (!member.isQueued || this.order.length === 1) return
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
