import type { StepContext } from './step-context.ts'
import type { StoreEntry } from './store.ts'

/** A change of a table, with what the key had before. */
export interface Change extends StoreEntry<unknown> {
  readonly store: string
  readonly key: unknown
}

/**
 * The changes of tables that follow from one record or timer. A step that reads a table of which it also gets the changes must know what that was before, and which changes it has
 * told already.
 */
export class Changes {
  private changes: Change[] = []
  private depth = 0
  private readonly keyId: StepContext['keyId']

  constructor(keyId: StepContext['keyId']) {
    this.keyId = keyId
  }

  /** This object is another one for each record or timer. */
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

  /** What a store had for a key before the changes from this index on; undefined if they do not concern it. */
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
