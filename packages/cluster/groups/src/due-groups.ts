import { Heap } from '@millrace/base'

interface Entry {
  readonly dueMs: number
  readonly groupId: string
}

const byDueTime = (a: Entry, b: Entry): number => a.dueMs - b.dueMs

/** The heap is rebuilt when its stale entries outnumber its live entries by more than this. */
const SPARE = 100

/**
 * A binary heap of groups, ordered by due time. Scheduling a group for an earlier time adds a second entry, and the
 * stale entry is skipped when it reaches the top. The heap is rebuilt when most entries are stale, because clients can
 * create and abandon groups much faster than the entries expire.
 */
export class DueGroups {
  private heap = new Heap(byDueTime)
  private readonly scheduled = new Map<string, number>()

  /** The time at which the first group may be due; Infinity when there is none. */
  get earliestMs(): number {
    this.dropStale()
    return this.heap.peek()?.dueMs ?? Number.POSITIVE_INFINITY
  }

  /** Schedules a group unless it is already scheduled for an earlier time. Waking it too early is harmless. */
  schedule(groupId: string, dueMs: number): void {
    if (dueMs >= this.dueMs(groupId)) return
    if (this.heap.size > 2 * this.scheduled.size + SPARE) this.rebuild()
    this.scheduled.set(groupId, dueMs)
    this.heap.push({ dueMs, groupId })
  }

  /** Returns the group's scheduled time, or Infinity if it is not scheduled. */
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

  /** The number of heap entries, including stale ones. */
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
