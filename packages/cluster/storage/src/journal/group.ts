import { type Done, LIMITS } from '@millrace/base'
import type { Generation } from '../types.ts'
import type { Slab } from '../segment/tail-cache.ts'
import { encodeGroupHeader, type GroupHead, headerBytes, type JournalEntry, paddedBytes } from './format.ts'

/** The parts of a log that the journal uses. */
export interface JournaledLog {
  readonly journalKey: Uint8Array
  readonly endOffset: number
  readonly generation: Generation
  readonly closed: boolean
  /** Tries to sync its appends in their segment; see `AppendSync`. */
  readonly sync: { readonly appends: { run(bytes: number, done: (isSynced: boolean) => void): void } }
  /** Everything below `end` is on disk. */
  becameDurable(end: number): void
}

/** A queued entry. */
export interface Pending extends JournalEntry {
  readonly log: JournaledLog | null
  readonly generation: Generation
  /** Its batches: `bytes` bytes of a pinned slab from `at` on, or the buffers of the append. */
  readonly slab: Slab | null
  readonly at: number
  readonly batches: readonly Uint8Array[]
  readonly done: Done<void> | null
}

/** The entries of one write. */
export interface Group {
  readonly entries: readonly Pending[]
  readonly number: number
  readonly firstNeeded: number
  /** Size in the file, with the padding. */
  readonly bytes: number
  /** The header and the batches, in order. */
  readonly parts: readonly Uint8Array[]
}

/** The number of waiting entries that go into the next group: at least one, and at most `max`. */
export function groupCount(pending: readonly Pending[], max: number): number {
  const limit = Math.min(max, LIMITS.journalGroupEntries)
  let count = 0
  let total = 0
  for (const { bytes } of pending) {
    if (count === limit || (count > 0 && total + bytes > LIMITS.journalGroupBytes)) break
    count++
    total += bytes
  }
  return count
}

/** Encodes the header into `into`, which must not change until the group is on disk. */
export function groupOf(head: GroupHead, entries: readonly Pending[], into: Uint8Array): Group {
  const payload = payloadOf(entries)
  const header = into.subarray(0, headerBytes(entries.length))
  encodeGroupHeader(header, head, entries, payload)
  const { number, firstNeeded } = head
  let bytes = header.length
  for (const entry of entries) bytes += entry.bytes
  return { entries, number, firstNeeded, bytes: paddedBytes(bytes), parts: [header, ...payload] }
}

/** The batches of the entries. Batches that are adjacent in memory become one part. */
function payloadOf(entries: readonly Pending[]): Uint8Array[] {
  const parts: Uint8Array[] = []
  let open: { readonly slab: Slab; readonly from: number; to: number } | null = null
  const close = (): void => {
    if (open !== null) parts.push(open.slab.bytes.subarray(open.from, open.to))
    open = null
  }
  for (const { slab, at, bytes, batches } of entries) {
    if (bytes === 0) continue
    if (slab === null) {
      close()
      parts.push(...batches)
    } else if (open !== null && open.slab === slab && open.to === at) open.to += bytes
    else {
      close()
      open = { slab, from: at, to: at + bytes }
    }
  }
  close()
  return parts
}
