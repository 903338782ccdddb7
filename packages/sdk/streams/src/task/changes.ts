import type { StoreEntry } from './store.ts'

/** A change of a table, with the key's previous value. */
export interface Change extends StoreEntry<unknown> {
  readonly store: string
  readonly key: unknown
}

/**
 * The table changes caused by one record or timer. A step that both reads a table and receives its changes must know
 * the previous values, and which changes it has already emitted.
 */
export class Changes {
  private changes: Change[] = []
  private depth = 0
  private readonly keyId: (key: unknown) => string

  constructor(keyId: (key: unknown) => string) {
    this.keyId = keyId
  }

  /** The changes so far. Each record or timer has its own array, so callers can compare it by identity. */
  get all(): readonly Change[] {
    return this.depth === 0 ? [] : this.changes
  }

  during(change: Change, run: () => void): void {
    if (this.depth === 0) this.changes = []
    this.changes.push(change)
    this.depth++
    try {
      run()
    } finally {
      this.depth--
    }
  }

  /**
   * Returns a key's value from before the changes at index `since` and later, or undefined if they do not affect the
   * key.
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
