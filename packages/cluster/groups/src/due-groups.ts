import { Heap } from '@millrace/base'

interface Entry {
  readonly dueMs: number
  readonly groupId: string
}

const byDueTime = (a: Entry, b: Entry): number => a.dueMs - b.dueMs

/** How many stale entries the heap may have in addition to one for each group. */
const SPARE = 100

/**
 * The groups ordered by the time at which they are due: a binary heap. A group that becomes due earlier gets a second
 * entry; an entry that does not match the last recorded time is skipped when it reaches the top. When most entries are like
 * that, the heap is rebuilt: clients can create and abandon groups much faster than they become due.
 */
export class DueGroups {
  private heap = new Heap(byDueTime)
  private readonly scheduled = new Map<string, number>()

  /** The time at which the first group may be due; Infinity when there is none. */
  get earliestMs(): number {
    this.dropStale()
    return this.heap.peek()?.dueMs ?? Number.POSITIVE_INFINITY
  }

  /**
   * Records an earlier time. A later time is ignored: the group is then woken at the recorded time and finds nothing to do.
   */
  schedule(groupId: string, dueMs: number): void {
    if (dueMs >= this.dueMs(groupId)) return
    if (this.heap.size > 2 * this.scheduled.size + SPARE) this.rebuild()
    this.scheduled.set(groupId, dueMs)
    this.heap.push({ dueMs, groupId })
  }

  /** Infinity for a group that is not scheduled. */
  dueMs(groupId: string): number {
    return this.scheduled.get(groupId) ?? Number.POSITIVE_INFINITY
  }

  forget(groupId: string): void {
    this.scheduled.delete(groupId)
  }

  /** Removes and returns a group that is due; null when there is none. */
  take(nowMs: number): string | null {
    if (this.earliestMs > nowMs) return null
    const { groupId } = this.heap.pop() as Entry
    this.scheduled.delete(groupId)
    return groupId
  }

  /** The entries that are kept, stale ones included. */
  get size(): number {
    return this.heap.size
  }

  private rebuild(): void {
    const entries = Array.from(this.scheduled, ([groupId, dueMs]) => ({ dueMs, groupId }))
    this.heap = new Heap(byDueTime)
    for (const entry of entries.sort(byDueTime)) this.heap.push(entry)
  }

  private dropStale(): void {
    const { heap, scheduled } = this
    for (let top = heap.peek(); top !== undefined && scheduled.get(top.groupId) !== top.dueMs; top = heap.peek())
      heap.pop()
  }
}
