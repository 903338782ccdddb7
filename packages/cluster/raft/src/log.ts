import { assert, type Entry, type HardState, type RaftWrite } from '@millrace/base'
import { EntryTail } from './entry-tail.ts'
import type { RaftStart, TermStart } from './types.ts'

/**
 * The state machine's view of the log. It holds the newest entries, tracks what is on disk, and remembers where each
 * term starts, so that any entry's term is known without a disk read. Every entry passes through three states:
 *
 * in the log (`lastIndex`) → given to the store (`#writtenTo`) → on disk (`durableIndex`)
 *
 * A truncation lowers all three indexes. It also applies to writes in progress, so that their completion does not mark
 * truncated entries as durable.
 */
export class RaftLog {
  firstIndex: number
  lastIndex: number
  durableIndex: number
  snapshotIndex: number
  snapshotTerm: number

  readonly #maxTailBytes: number
  readonly #tail = new EntryTail()
  #terms: TermStart[]
  /**
   * The term of the entry at `firstIndex - 1`, or null if unknown. It can be unknown only if that index is below the
   * snapshot's index.
   */
  #baseTerm: number | null
  #writtenTo: number
  #truncateFrom: number | null = null
  #trimTo: number | null = null
  #restartAt: number | null = null
  /** The writes in progress, with the last index that each of them makes durable. */
  #inProgress: { readonly token: number; index: number }[] = []

  constructor(start: RaftStart, maxTailBytes: number) {
    assert(start.lastIndex >= start.snapshotIndex, 'the log ends before the snapshot')
    assert(start.firstIndex - 1 <= start.snapshotIndex, 'there is a gap between the snapshot and the log')
    this.firstIndex = start.firstIndex
    this.lastIndex = start.lastIndex
    this.durableIndex = start.lastIndex
    this.snapshotIndex = start.snapshotIndex
    this.snapshotTerm = start.snapshotTerm
    this.#terms = [...start.terms]
    this.#baseTerm = start.firstIndex === 1 ? 0 : null
    if (start.firstIndex - 1 === start.snapshotIndex) this.#baseTerm = start.snapshotTerm
    this.#writtenTo = start.lastIndex
    this.#maxTailBytes = maxTailBytes
  }

  get lastTerm(): number {
    return this.term(this.lastIndex) as number
  }

  /** The term of the entry at `index`; null if the log does not have it. */
  term(index: number): number | null {
    if (index === this.snapshotIndex) return this.snapshotTerm
    if (index === this.firstIndex - 1) return this.#baseTerm
    if (index < this.firstIndex || index > this.lastIndex) return null
    return (this.#terms[this.#run(index)] as TermStart).term
  }

  /**
   * Returns the last position at which another log may match this one: the highest index at or below `index` whose term
   * is at most `term`.
   */
  findConflictByTerm(index: number, term: number): { readonly index: number; readonly term: number } {
    let at = Math.min(index, this.lastIndex)
    while (at >= this.firstIndex) {
      const run = this.#terms[this.#run(at)] as TermStart
      if (run.term <= term) return { index: at, term: run.term }
      at = run.index - 1
    }
    const base = Math.min(at, this.firstIndex - 1)
    return { index: Math.max(base, 0), term: this.term(base) ?? 0 }
  }

  append(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1, `entry ${entry.index} cannot follow entry ${this.lastIndex}`)
    assert(entry.term >= this.lastTerm, `an entry of term ${entry.term} cannot follow term ${this.lastTerm}`)
    if (this.#terms.at(-1)?.term !== entry.term) this.#terms.push({ index: entry.index, term: entry.term })
    this.#tail.push(entry)
    this.lastIndex = entry.index
  }

  /** Removes the entries from this index on. They must not be committed. */
  truncate(from: number): void {
    assert(
      from > this.snapshotIndex && from >= this.firstIndex,
      `a truncation at ${from} would remove entries of the snapshot`,
    )
    if (from > this.lastIndex) return
    this.#tail.truncateFrom(from)
    while (this.#terms.length > 0 && (this.#terms.at(-1) as TermStart).index >= from) this.#terms.pop()
    this.lastIndex = from - 1
    if (from <= this.#writtenTo) {
      this.#truncateFrom = Math.min(this.#truncateFrom ?? from, from)
      this.#writtenTo = from - 1
    }
    this.durableIndex = Math.min(this.durableIndex, from - 1)
    for (const write of this.#inProgress) write.index = Math.min(write.index, from - 1)
  }

  /** Records that a snapshot at the committed entry `index` is on disk, and removes the entries up to `trimTo`. */
  snapshotTaken(index: number, term: number, trimTo: number): void {
    if (index <= this.snapshotIndex) return
    assert(
      this.term(index) === term,
      `the snapshot at ${index} is of term ${term}, but the entry is of term ${this.term(index)}`,
    )
    assert(trimTo <= index, 'only entries in the snapshot may be removed')
    const base = this.term(trimTo)
    this.snapshotIndex = index
    this.snapshotTerm = term
    this.durableIndex = Math.max(this.durableIndex, index)
    const trim = Math.min(trimTo, this.#writtenTo)
    if (trim < this.firstIndex || base === null) return
    const kept = this.#terms.filter((_, at) => (this.#terms[at + 1]?.index ?? this.lastIndex + 1) > trim + 1)
    this.#baseTerm = trim === trimTo ? base : this.term(trim)
    this.firstIndex = trim + 1
    this.#terms = kept.map((run) => (run.index > trim ? run : { index: trim + 1, term: run.term }))
    if (this.firstIndex > this.lastIndex) this.#terms = []
    this.#tail.shrinkTo(0, trim)
    this.#trimTo = trim
  }

  /** Discards all entries and restarts the log after a snapshot. Used when the log does not match the snapshot. */
  restart(index: number, term: number): void {
    this.#tail.clear()
    this.#terms = []
    this.#baseTerm = term
    this.firstIndex = index + 1
    this.lastIndex = index
    this.durableIndex = index
    this.snapshotIndex = index
    this.snapshotTerm = term
    this.#writtenTo = index
    this.#restartAt = index + 1
    this.#truncateFrom = null
    this.#trimTo = null
    for (const write of this.#inProgress) write.index = 0
  }

  /** The entries from `from` on that are in memory, up to `maxBytes`; null if they must be read from the store. */
  recent(from: number, maxBytes: number): readonly Entry[] | null {
    return this.#tail.slice(from, this.lastIndex, maxBytes)
  }

  /** Returns all changes since the last call as one write; null if there are none. */
  takeWrite(token: number, hardState: HardState | null): RaftWrite | null {
    const append = this.#unwritten()
    const nothing = hardState === null && append.length === 0 && !this.#restructured()
    if (nothing) return null
    const write: RaftWrite = {
      token,
      ...(hardState === null ? {} : { hardState }),
      ...(this.#truncateFrom === null ? {} : { truncateFrom: this.#truncateFrom }),
      ...(this.#trimTo === null ? {} : { trimTo: this.#trimTo }),
      ...(this.#restartAt === null ? {} : { restartAt: this.#restartAt }),
      ...(append.length === 0 ? {} : { append }),
    }
    this.#truncateFrom = null
    this.#trimTo = null
    this.#restartAt = null
    this.#writtenTo = this.lastIndex
    this.#inProgress.push({ token, index: this.lastIndex })
    return write
  }

  persisted(token: number): void {
    while (this.#inProgress.length > 0 && (this.#inProgress[0] as { token: number }).token <= token) {
      const { index } = this.#inProgress.shift() as { index: number }
      this.durableIndex = Math.max(this.durableIndex, index)
    }
    this.#tail.shrinkTo(this.#maxTailBytes, this.durableIndex)
  }

  /**
   * Returns the token of the pending write that makes `index` durable. Returns 0 if the entry is already durable, and
   * null if no pending write covers it.
   */
  writeToken(index: number): number | null {
    if (index <= this.durableIndex) return 0
    return this.#inProgress.find((write) => write.index >= index)?.token ?? null
  }

  #restructured(): boolean {
    return this.#truncateFrom !== null || this.#trimTo !== null || this.#restartAt !== null
  }

  #unwritten(): readonly Entry[] {
    if (this.#writtenTo === this.lastIndex) return []
    return this.#tail.slice(this.#writtenTo + 1, this.lastIndex, Number.POSITIVE_INFINITY) ?? []
  }

  /** Returns the position in `#terms` of the term that contains `index`. The index must be in the log. */
  #run(index: number): number {
    let low = 0
    let high = this.#terms.length - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if ((this.#terms[middle] as TermStart).index <= index) low = middle
      else high = middle - 1
    }
    return low
  }
}
