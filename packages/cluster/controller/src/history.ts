import { DETACHED_OVERHEAD_BYTES, detachedBytes, firstIndex, trackRetained } from '@millrace/base'
import { compressMetadata } from '@millrace/rpc'

export interface CommittedEntry {
  readonly index: number
  readonly term: number
  readonly payload: Uint8Array
}

/** The most recent committed entries, which let a reconnecting broker catch up without a snapshot. */
export class History {
  private maxBytes: number
  private entries: CommittedEntry[] = []
  /** The compressed payloads of entries that have been sent, keyed by entry index. They count against `maxBytes`. */
  private readonly compressed = new Map<number, Uint8Array>()
  private bytes = 0
  /** The index of the entry before `entries[0]`. */
  private base = 0

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes
    trackRetained('the history of the metadata', () => ({
      views: this.entries.map(({ payload }) => payload),
      limitBytes: this.maxBytes,
      spareBuffers: 1,
    }))
  }

  /** Appends an entry. If given, `maxBytes` becomes the new size limit. */
  push({ index, term, payload }: CommittedEntry, maxBytes: number = this.maxBytes): void {
    this.maxBytes = maxBytes
    this.entries.push({ index, term, payload: detachedBytes(payload) })
    this.bytes += payload.length + DETACHED_OVERHEAD_BYTES
    if (this.bytes > this.maxBytes && this.entries.length > 1) this.trim()
  }

  /** Clears the history after a snapshot at `index` has been loaded. */
  reset(index: number): void {
    this.entries = []
    this.compressed.clear()
    this.bytes = 0
    this.base = index
  }

  /** Whether all entries after `index` are in the history. */
  continues(index: number): boolean {
    return index >= this.base
  }

  /** The entry at `index`; null if the history does not have it. */
  at(index: number): CommittedEntry | null {
    const [entry] = this.after(index - 1, 0)
    return entry?.index === index ? entry : null
  }

  /** The entries after `index`, up to `maxBytes` but at least one if there is any. */
  after(index: number, maxBytes: number): readonly CommittedEntry[] {
    const found: CommittedEntry[] = []
    let bytes = 0
    const first = firstIndex(this.entries.length, (at) => (this.entries[at] as CommittedEntry).index > index)
    for (let at = first; at < this.entries.length; at++) {
      const entry = this.entries[at] as CommittedEntry
      if (found.length > 0 && bytes + entry.payload.length > maxBytes) break
      found.push(entry)
      bytes += entry.payload.length
    }
    return found
  }

  /** Returns an entry in its wire form. It is compressed on first use and then cached. */
  toWire({ index, term, payload }: CommittedEntry): CommittedEntry & { readonly compressed: boolean } {
    const known = this.compressed.get(index)
    const compressed = known ?? compressMetadata(payload)
    if (known === undefined && compressed !== null) {
      this.compressed.set(index, compressed)
      this.bytes += compressed.length
    }
    return { index, term, payload: compressed ?? payload, compressed: compressed !== null }
  }

  /** Removes the oldest quarter at once, which costs less than removing one entry at a time. */
  private trim(): void {
    let dropped = 0
    while (this.bytes > this.maxBytes * 0.75 && dropped < this.entries.length - 1) {
      const entry = this.entries[dropped++] as CommittedEntry
      this.bytes -= entry.payload.length + DETACHED_OVERHEAD_BYTES + (this.compressed.get(entry.index)?.length ?? 0)
      this.compressed.delete(entry.index)
      this.base = entry.index
    }
    this.entries = this.entries.slice(dropped)
  }
}
