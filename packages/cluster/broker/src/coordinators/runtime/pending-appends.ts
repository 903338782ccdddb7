import type { CoordinatorResponse } from '@millrace/base'

/** The records of one decision, which are not committed yet, and the responses that wait for them. */
export class PendingAppend {
  /** Increases with every append of a shard. */
  readonly sequence: number
  /** The group or transactional id that all records belong to; null when they may belong to any. */
  readonly id: string | null
  /** In the order of the decisions. */
  readonly responses = new Set<CoordinatorResponse>()
  /** The number of batches that are not committed. */
  batches: number

  constructor(sequence: number, id: string | null, batches: number) {
    this.sequence = sequence
    this.id = id
    this.batches = batches
  }
}

/** Finds the last uncommitted append of each id, which its responses must wait for. Appends are committed in order. */
export class PendingAppends {
  private readonly byId = new Map<string, PendingAppend>()
  private ofAnyId: PendingAppend | null = null
  private sequence = 0

  add(id: string | null, batches: number): PendingAppend {
    const append = new PendingAppend(++this.sequence, id, batches)
    if (id === null) this.ofAnyId = append
    else this.byId.set(id, append)
    return append
  }

  /** The append that a response must wait for; null when all records of the id are committed. */
  lastOf(id: string): PendingAppend | null {
    const own = this.byId.get(id) ?? null
    const { ofAnyId } = this
    if (own === null || ofAnyId === null) return own ?? ofAnyId
    return own.sequence > ofAnyId.sequence ? own : ofAnyId
  }

  committed(append: PendingAppend): void {
    if (append.id === null) {
      if (this.ofAnyId === append) this.ofAnyId = null
    } else if (this.byId.get(append.id) === append) this.byId.delete(append.id)
  }

  clear(): void {
    this.byId.clear()
    this.ofAnyId = null
  }
}
