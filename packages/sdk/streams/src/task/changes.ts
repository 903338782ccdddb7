import type { StoreEntry } from './store.ts'

/** A change of a table, with the key's previous value. */
export interface Change extends StoreEntry<unknown> {
  readonly store: string
  readonly key: unknown
}

/**
 * A log of the table changes that the current record or timer has caused. It is for steps that both look up a table and
 * receive its changes, such as table joins. They use it to find previous values, and to avoid emitting a change twice.
 */
export class Changes {
  private changes: Change[] = []
  private depth = 0
  private readonly keyId: (key: unknown) => string

  constructor(keyId: (key: unknown) => string) {
    this.keyId = keyId
  }

  /**
   * The changes that the current record or timer has caused so far. Each record or timer gets a new array, so callers
   * can tell from the array's identity whether they are still handling the same one.
   */
  get all(): readonly Change[] {
    return this.depth === 0 ? [] : this.changes
  }

  during(change: Change, run: () => void): void {
    if (this.depth === 0) this.changes = [change]
    else this.changes.push(change)
    this.depth++
    try {
      run()
    } finally {
      this.depth--
    }
  }

  /**
   * Finds the first change to a key at or after the index `since`. That entry holds the key's previous value. Returns
   * undefined if the key has not changed since then.
   */
  before(store: string, { key, since }: { readonly key: unknown; readonly since: number }): Change | undefined {
    if (this.depth === 0) return undefined
    const id = this.keyId(key)
    for (let at = since; at < this.changes.length; at++) {
      const change = this.changes[at] as Change
      if (change.store === store && this.keyId(change.key) === id) return change
    }
    return undefined
  }
}
