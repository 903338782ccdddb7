import {
  type Done,
  type Entry,
  LIMITS,
  type RaftStore,
  type RaftStoreFactory,
  type RaftStoreState,
  type RaftWrite,
} from '@millrace/base'
import { EntryTail, type TermStart } from '@millrace/raft'

/** The result of reading the whole log once. */
export interface LogContents {
  readonly state: RaftStoreState
  readonly terms: readonly TermStart[]
  readonly voterEntries: readonly Entry[]
}

/** The Raft log on disk, with the newest entries in memory as well, so that applying them rarely needs a read. */
export class MemberLog {
  readonly #store: RaftStore
  readonly #maxTailBytes: number
  readonly #tail = new EntryTail()
  #writes = 0

  private constructor(store: RaftStore, maxTailBytes: number) {
    this.#store = store
    this.#maxTailBytes = maxTailBytes
  }

  static open(stores: RaftStoreFactory, path: string, maxTailBytes: number, done: Done<MemberLog>): void {
    stores.open(path, (error, store) => done(error, new MemberLog(store, maxTailBytes)))
  }

  /** Reads the whole log once, because the Raft machine needs the first entry of each term and the voter sets. */
  load(done: Done<LogContents>): void {
    this.#store.load((error, state) => {
      const contents = { state, terms: [], voterEntries: [] }
      this.#tail.clear()
      if (error !== null) return done(error, contents)
      this.#scan(contents, state.firstIndex, done)
    })
  }

  /** Writes are atomic, complete in order, and are synced before `done` is called. */
  write(change: Omit<RaftWrite, 'token'>, done: Done<void>): void {
    if (change.restartAt !== undefined) this.#tail.clear()
    if (change.truncateFrom !== undefined) this.#tail.truncateFrom(change.truncateFrom)
    for (const entry of change.append ?? []) this.#tail.push(entry)
    this.#writes++
    this.#store.write({ ...change, token: this.#writes }, done)
  }

  /** Whether writes are waiting for disk space, file handles or memory. */
  get waitsForSpace(): boolean {
    return this.#store.waitsForSpace
  }

  /** Allows the in-memory copies of applied entries to be freed. */
  forget(appliedIndex: number): void {
    this.#tail.shrinkTo(this.#maxTailBytes, appliedIndex)
  }

  /** Entries from memory; null if they must be read with `read`. */
  recent(from: number, to: number, maxBytes: number): readonly Entry[] | null {
    return this.#tail.slice(from, to, maxBytes)
  }

  /** Reads entries from disk. The result is empty if they have been removed from the log. */
  read(from: number, to: number, maxBytes: number, done: Done<readonly Entry[]>): void {
    this.#store.read(from, to, maxBytes, (error, entries) => {
      if (error?.code === 'ENOENT') return done(null, [])
      done(error, entries)
    })
  }

  close(done: Done<void>): void {
    this.#store.close(done)
  }

  #scan(
    contents: { state: RaftStoreState; terms: TermStart[]; voterEntries: Entry[] },
    from: number,
    done: Done<LogContents>,
  ): void {
    const { lastIndex } = contents.state
    if (from > lastIndex) return done(null, contents)
    this.#store.read(from, lastIndex, LIMITS.raftReadBytes, (error, entries) => {
      if (error !== null) return done(error, contents)
      for (const entry of entries) {
        if (contents.terms.at(-1)?.term !== entry.term) contents.terms.push({ index: entry.index, term: entry.term })
        if (entry.kind === 'voters') contents.voterEntries.push(entry)
        this.#tail.push(entry)
      }
      this.#tail.shrinkTo(this.#maxTailBytes, lastIndex)
      this.#scan(contents, from + entries.length, done)
    })
  }
}
