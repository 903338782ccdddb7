/** Finds names that are no longer in use. A client may run for years while topics and groups are created and deleted. */
export class IdleNames {
  private readonly idleMs: number
  private readonly forget: (name: string) => void
  private readonly usedAt = new Map<string, number>()
  private sweptAt = Number.NEGATIVE_INFINITY

  /** `forget` is called for a name that was not used for `idleMs`, when another one is used. */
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
