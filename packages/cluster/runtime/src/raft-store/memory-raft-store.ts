import { assert, getOrInsert, IoError } from '@millrace/base'
import type { Damage, Done, Entry, RaftStore, RaftStoreFactory, RaftStoreState, RaftWrite } from '@millrace/base'
import { completeWith, closedError } from '../io-error.ts'
import { DeferredTurns, type Turns } from '../turns.ts'
import { LogExtent } from './log-extent.ts'

/** The content of a store, which is kept when the store is closed. */
interface Durable {
  hardState: RaftStoreState['hardState']
  extent: LogExtent
  readonly entries: Map<number, Entry>
  damage: Damage | null
}

/** Raft stores in memory, by path. A store that is opened again has all writes that were reported as done. */
export class MemoryRaftStores implements RaftStoreFactory {
  private readonly turns: Turns
  private readonly stores = new Map<string, Durable>()

  constructor(turns: Turns = new DeferredTurns()) {
    this.turns = turns
  }

  open(path: string, done: Done<RaftStore>): void {
    const durable = getOrInsert(this.stores, path, () => blank(null))
    const store = new MemoryRaftStore(path, durable, this.turns)
    this.turns.later(() => done(null, store))
  }

  /** Simulates damage: the store is empty when it is opened again, and reports this reason. */
  damage(path: string, reason: string): void {
    const hardState = this.stores.get(path)?.hardState ?? null
    this.stores.set(path, { ...blank({ reason }), hardState })
  }
}

class MemoryRaftStore implements RaftStore {
  readonly waitsForSpace = false
  private readonly path: string
  private readonly durable: Durable
  private readonly turns: Turns
  /** The extent of the log, including writes that are still pending. */
  private readonly extent: LogExtent
  private term: number
  private closed = false

  constructor(path: string, durable: Durable, turns: Turns) {
    this.path = path
    this.durable = durable
    this.turns = turns
    this.extent = durable.extent.copy()
    this.term = durable.hardState?.term ?? 0
  }

  load(done: Done<RaftStoreState>): void {
    this.later(done, () => {
      const { firstIndex, lastIndex, lastTerm } = this.durable.extent
      return { hardState: this.durable.hardState, firstIndex, lastIndex, lastTerm, damage: this.durable.damage }
    })
  }

  write(change: RaftWrite, done: Done<void>): void {
    if (!this.closed) this.check(change)
    const append = change.append?.map((entry) => ({ ...entry, payload: new Uint8Array(entry.payload) })) ?? []
    this.later(done, () => this.apply({ ...change, append }))
  }

  read(from: number, to: number, maxBytes: number, done: Done<readonly Entry[]>): void {
    const last = Math.min(to, this.extent.lastIndex)
    this.later(done, () => {
      const { firstIndex } = this.durable.extent
      if (from < firstIndex || from > last)
        throw new IoError('ENOENT', this.path, `the log does not have entry ${from}`)
      return this.entries(from, last, maxBytes)
    })
  }

  close(done: Done<void>): void {
    this.later(done, () => {})
    this.closed = true
  }

  private later<T>(done: Done<T>, work: () => T): void {
    if (this.closed) return this.turns.later(() => done(closedError(this.path), undefined as T))
    this.turns.later(() => completeWith(done, work))
  }

  private check(change: RaftWrite): void {
    const term = change.hardState?.term ?? this.term
    assert(term >= this.term, `the term decreased from ${this.term} to ${term}`)
    this.term = term
    this.extent.cut(change)
    for (const entry of change.append ?? []) this.extent.add(entry.index, entry.term)
  }

  private apply(change: RaftWrite): void {
    const { durable } = this
    if (change.hardState !== undefined) durable.hardState = change.hardState
    if (change.healed === true) durable.damage = null
    const first = durable.extent.firstIndex
    const removed = durable.extent.cut(change)
    for (let index = removed.from; index <= removed.to; index++) durable.entries.delete(index)
    if (durable.extent.firstIndex > first) this.forgetBelow(durable.extent.firstIndex)
    for (const entry of change.append ?? []) {
      durable.extent.add(entry.index, entry.term)
      durable.entries.set(entry.index, entry)
    }
  }

  private forgetBelow(first: number): void {
    for (const index of this.durable.entries.keys()) if (index < first) this.durable.entries.delete(index)
  }

  private entries(from: number, to: number, maxBytes: number): Entry[] {
    const found: Entry[] = []
    let bytes = 0
    for (let index = from; index <= to; index++) {
      const entry = this.durable.entries.get(index)
      if (entry === undefined) break
      bytes += entry.payload.length
      if (bytes > maxBytes && found.length > 0) break
      found.push({ ...entry, payload: new Uint8Array(entry.payload) })
    }
    return found
  }
}

function blank(damage: Damage | null): Durable {
  return { hardState: null, extent: new LogExtent(), entries: new Map(), damage }
}
