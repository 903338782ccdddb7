import { assert, DETACHED_OVERHEAD_BYTES, detachedBytes, type Entry, LIMITS, trackRetained } from '@millrace/base'

/**
 * An in-memory cache of the newest log entries, which tracks its size in bytes. `push` and `truncateFrom` change its
 * end, and `shrinkTo` evicts the oldest entries.
 */
export class EntryTail {
  #entries: (Entry | null)[] = []
  /** The array position of the first entry. Earlier slots are null, and are dropped once they exceed half the array. */
  #head = 0
  #bytes = 0
  /** Entries above this index are kept even if they exceed the size limit. Set by `shrinkTo`. */
  #neededAbove = 0

  constructor() {
    trackRetained('the Raft entries', () => ({
      views: this.#entries.flatMap((entry) =>
        entry !== null && entry.index <= this.#neededAbove ? [entry.payload] : [],
      ),
      limitBytes: LIMITS.raftTailBytes,
      spareBuffers: 0,
    }))
  }

  get bytes(): number {
    return this.#bytes
  }

  /** The index of the first entry; 0 if there is none. */
  get firstIndex(): number {
    return this.#entries[this.#head]?.index ?? 0
  }

  get length(): number {
    return this.#entries.length - this.#head
  }

  push(entry: Entry): void {
    const last = this.#entries.at(-1)
    assert(
      this.length === 0 || last?.index === entry.index - 1,
      `entry ${entry.index} cannot follow entry ${last?.index}`,
    )
    const payload = detachedBytes(entry.payload)
    this.#entries.push(payload === entry.payload ? entry : { ...entry, payload })
    this.#bytes += memoryBytes(entry)
  }

  get(index: number): Entry | null {
    if (this.length === 0) return null
    return this.#entries[this.#head + index - this.firstIndex] ?? null
  }

  /**
   * Returns the entries from `from` to `to`, limited to `maxBytes` but always at least one. Returns null if `from` is
   * not in memory.
   */
  slice(from: number, to: number, maxBytes: number): readonly Entry[] | null {
    if (this.length === 0 || from < this.firstIndex) return null
    const found: Entry[] = []
    let bytes = 0
    for (let index = from; index <= to; index++) {
      const entry = this.get(index)
      if (entry === null) break
      bytes += entryBytes(entry)
      if (found.length > 0 && bytes > maxBytes) break
      found.push(entry)
    }
    return found.length > 0 ? found : null
  }

  /** Removes the entries from this index on. */
  truncateFrom(index: number): void {
    this.#neededAbove = Math.min(this.#neededAbove, index - 1)
    while (this.length > 0 && (this.#entries.at(-1) as Entry).index >= index)
      this.#bytes -= memoryBytes(this.#entries.pop() as Entry)
    if (this.length === 0) this.clear()
  }

  /** Evicts the oldest entries until at most `maxBytes` remain. Entries after `index` are never evicted. */
  shrinkTo(maxBytes: number, index: number): void {
    this.#neededAbove = index
    while (this.length > 0 && this.#bytes > maxBytes && this.firstIndex <= index) {
      this.#bytes -= memoryBytes(this.#entries[this.#head] as Entry)
      this.#entries[this.#head++] = null
    }
    if (this.length === 0) this.clear()
    else if (this.#head > 64 && this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head)
      this.#head = 0
    }
  }

  clear(): void {
    this.#neededAbove = 0
    this.#entries = []
    this.#head = 0
    this.#bytes = 0
  }
}

function memoryBytes(entry: Entry): number {
  return entry.payload.length + DETACHED_OVERHEAD_BYTES
}

/** The size of an entry for message limits. It includes a fixed overhead, so that empty entries count too. */
export function entryBytes(entry: Entry): number {
  return entry.payload.length + 32
}
