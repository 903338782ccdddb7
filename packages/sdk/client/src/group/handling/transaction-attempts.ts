import type { OwnedPartition } from '../../consumer/cursor.ts'

/** The offsets that a handler call has received, from `first` up to and including `last`. */
export interface Call {
  readonly owner: OwnedPartition
  readonly first: number
  readonly last: number
}

interface AbortedCall extends Call {
  /** How often a call with these offsets was aborted. */
  aborts: number
}

/**
 * Counts the attempts of `runInTransactions` per offset, because aborted records may be batched differently when
 * redelivered.
 */
export class TransactionAttempts {
  private readonly calls = new WeakMap<OwnedPartition, readonly AbortedCall[]>()

  /** The number of the next attempt at a record, starting at 1. */
  next(owner: OwnedPartition, offset: number): number {
    const calls = this.of(owner).filter(({ first, last }) => first <= offset && offset <= last)
    return calls.reduce((sum, { aborts }) => sum + aborts, 1)
  }

  aborted(call: Call): void {
    const calls = this.of(call.owner)
    const same = calls.find(({ first, last }) => first === call.first && last === call.last)
    if (same === undefined) this.calls.set(call.owner, [...calls, { ...call, aborts: 1 }])
    else same.aborts++
  }

  committed({ owner, last }: Call): void {
    const remaining = this.of(owner).filter((call) => call.last > last)
    this.calls.set(owner, remaining)
  }

  private of(owner: OwnedPartition): readonly AbortedCall[] {
    return this.calls.get(owner) ?? []
  }
}
