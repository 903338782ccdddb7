interface Entry {
  readonly dueMs: number
  readonly groupId: string
}

/** How many stale entries the heap may have in addition to one for each group. */
const SPARE = 100

/**
 * The groups ordered by the time at which they are due: a binary heap. A group that becomes due earlier gets a second
 * entry; an entry that does not match the last recorded time is skipped when it reaches the top. When most entries are like
 * that, the heap is rebuilt: clients can create and abandon groups much faster than they become due.
 */
export class DueGroups {
  private heap: Entry[] = []
  private readonly noted = new Map<string, number>()

  /** The time at which the first group may be due; Infinity when there is none. */
  get earliestMs(): number {
    this.dropStale()
    return this.heap[0]?.dueMs ?? Number.POSITIVE_INFINITY
  }

  /**
   * Records an earlier time. A later time is ignored: the group is then woken at the recorded time and finds nothing to do.
   */
  note(groupId: string, dueMs: number): void {
    if (dueMs >= (this.noted.get(groupId) ?? Number.POSITIVE_INFINITY)) return
    if (this.heap.length > 2 * this.noted.size + SPARE) this.rebuild()
    this.noted.set(groupId, dueMs)
    this.heap.push({ dueMs, groupId })
    this.rise(this.heap.length - 1)
  }

  forget(groupId: string): void {
    this.noted.delete(groupId)
  }

  /** Removes and returns a group that is due; null when there is none. */
  take(nowMs: number): string | null {
    if (this.earliestMs > nowMs) return null
    const { groupId } = this.pop()
    this.noted.delete(groupId)
    return groupId
  }

  /** The entries that are kept, stale ones included. */
  get size(): number {
    return this.heap.length
  }

  /** A sorted list is a heap. */
  private rebuild(): void {
    const entries = Array.from(this.noted, ([groupId, dueMs]) => ({ dueMs, groupId }))
    this.heap = entries.sort((a, b) => a.dueMs - b.dueMs)
  }

  private dropStale(): void {
    for (let top = this.heap[0]; top !== undefined && this.noted.get(top.groupId) !== top.dueMs; top = this.heap[0])
      this.pop()
  }

  private pop(): Entry {
    const top = this.heap[0] as Entry
    const last = this.heap.pop() as Entry
    if (this.heap.length > 0) {
      this.heap[0] = last
      this.sink(0)
    }
    return top
  }

  private rise(from: number): void {
    let at = from
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (this.dueAt(parent) <= this.dueAt(at)) return
      this.swap(parent, at)
      at = parent
    }
  }

  private sink(from: number): void {
    for (let at = from; ;) {
      const left = 2 * at + 1
      const child = this.dueAt(left + 1) < this.dueAt(left) ? left + 1 : left
      if (this.dueAt(child) >= this.dueAt(at)) return
      this.swap(child, at)
      at = child
    }
  }

  private dueAt(at: number): number {
    return this.heap[at]?.dueMs ?? Number.POSITIVE_INFINITY
  }

  private swap(a: number, b: number): void {
    const one = this.heap[a] as Entry
    this.heap[a] = this.heap[b] as Entry
    this.heap[b] = one
  }
}
