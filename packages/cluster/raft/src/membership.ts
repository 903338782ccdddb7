import { assert, type Entry, type VoterId } from '@millrace/base'
import type { VoterSet, VotersCodec } from './types.ts'
import { includesVoter } from './voters.ts'

interface LoggedSet extends VoterSet {
  /** The index of the log entry that holds this voter set, or the snapshot's index for the oldest set. */
  readonly index: number
}

/**
 * The voter sets in the log, oldest first. The newest set takes effect as soon as its entry is appended, even before it
 * is committed. If that entry is truncated, the previous set applies again. Consecutive sets differ by one voter, so
 * their majorities overlap.
 */
export class Membership {
  readonly #codec: VotersCodec
  #sets: LoggedSet[]

  constructor(codec: VotersCodec, base: LoggedSet, entries: readonly Entry[]) {
    this.#codec = codec
    this.#sets = [base]
    for (const entry of entries) this.append(entry)
  }

  get voters(): readonly VoterId[] {
    return this.#newest.voters
  }

  get addresses(): VoterSet['addresses'] {
    return this.#newest.addresses
  }

  get isStatic(): boolean {
    return this.addresses.length === 0 || this.#newest.isStatic === true
  }

  get index(): number {
    return this.#newest.index
  }

  /** Whether a voter change may still be uncommitted, and there was only one voter before that change. */
  get followsSoleVoter(): boolean {
    return this.#sets.at(-2)?.voters.length === 1
  }

  has(voter: VoterId): boolean {
    return includesVoter(this.voters, voter)
  }

  /** Whether this voter is in the last committed voter set or in any later set. */
  mayHave(voter: VoterId): boolean {
    return this.#sets.some(({ voters }) => includesVoter(voters, voter))
  }

  /** Encodes a voter set as the payload of a `voters` entry. */
  encode(set: VoterSet): Uint8Array {
    return this.#codec.encode(set)
  }

  append(entry: Entry): void {
    assert(
      entry.kind === 'voters' && entry.index > this.index,
      `entry ${entry.index} is not a voter set after entry ${this.index}`,
    )
    this.#sets.push({ index: entry.index, ...this.#codec.decode(entry.payload) })
  }

  truncate(from: number): void {
    while (this.#sets.length > 1 && this.#newest.index >= from) this.#sets.pop()
  }

  /** Drops the sets that a truncation can no longer restore. */
  committed(index: number): void {
    while (this.#sets.length > 1 && (this.#sets[1] as LoggedSet).index <= index) this.#sets.shift()
  }

  restart(index: number, set: VoterSet): void {
    this.#sets = [{ ...set, index }]
  }

  get #newest(): LoggedSet {
    return this.#sets.at(-1) as LoggedSet
  }
}
