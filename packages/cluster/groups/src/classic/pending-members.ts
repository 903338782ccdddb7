/** The limit on pending member ids, far above the number of members that normally start at once. */
const MAX_PENDING = 10_000

/** Member ids that the coordinator has handed out, but that the clients have not yet used in a JoinGroup. */
export class PendingMembers {
  private readonly dueMs = new Map<string, number>()

  get size(): number {
    return this.dueMs.size
  }

  has(memberId: string): boolean {
    return this.dueMs.has(memberId)
  }

  /**
   * Remembers a member id until the client joins or `untilMs` passes. Drops the oldest ids to stay within
   * `MAX_PENDING`.
   */
  add(memberId: string, untilMs: number): void {
    for (const oldest of this.dueMs.keys()) {
      if (this.dueMs.size < MAX_PENDING) break
      this.dueMs.delete(oldest)
    }
    this.dueMs.set(memberId, untilMs)
  }

  /** Removes a pending member id. Returns false if the id is unknown. */
  remove(memberId: string): boolean {
    return this.dueMs.delete(memberId)
  }

  clear(): void {
    this.dueMs.clear()
  }

  /** Drops the expired ids. Returns false when there were none. */
  expire(nowMs: number): boolean {
    const before = this.dueMs.size
    for (const [memberId, dueMs] of this.dueMs) if (dueMs <= nowMs) this.dueMs.delete(memberId)
    return this.dueMs.size < before
  }

  /** The time at which the next pending id expires, or Infinity if there are none. */
  get earliestDueMs(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (const dueMs of this.dueMs.values()) earliest = Math.min(earliest, dueMs)
    return earliest
  }
}
