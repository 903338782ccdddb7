/**
 * Finds topic and group names that are no longer in use, so that the caches of a long-running client do not grow
 * without bound.
 */
export class IdleNames {
  private readonly idleMs: number
  private readonly forget: (name: string) => void
  private readonly usedAt = new Map<string, number>()
  private sweptAt = Number.NEGATIVE_INFINITY

  /** `forget` is called for each name that has been unused for `idleMs`. The check runs when another name is used. */
  constructor(idleMs: number, forget: (name: string) => void) {
    this.idleMs = idleMs
    this.forget = forget
  }

  touch(name: string, nowMs: number): void {
    this.usedAt.set(name, nowMs)
    if (nowMs - this.sweptAt < this.idleMs / 4) return
    this.sweptAt = nowMs
    for (const [other, usedAt] of this.usedAt) {
      if (nowMs - usedAt < this.idleMs) continue
      this.usedAt.delete(other)
      this.forget(other)
    }
  }
}
