import { type Done, LIMITS } from '@millrace/base'
import type { Generation } from '../types.ts'
import type { Slab } from '../segment/tail-cache.ts'
import {
  encodeGroupHeader,
  type GroupHeader,
  headerBytes,
  type JournalEntry,
  type JournalOp,
  paddedBytes,
} from './format.ts'

/** The parts of a log that the journal uses. */
export interface JournaledLog {
  readonly journalKey: Uint8Array
  readonly logStart: number
  readonly endOffset: number
  readonly generation: Generation
  readonly closed: boolean
  /** Tries to sync the log's appends directly in their segment. See `AppendSync`. */
  readonly sync: { readonly appends: { run(bytes: number, done: (isSynced: boolean) => void): boolean } }
  /** Reports that all records below `end` are on disk. */
  markDurable(end: number): void
}

export interface PendingEntry extends JournalEntry {
  readonly log: JournaledLog | null
  readonly generation: Generation
  /**
   * The block of the tail cache that holds the entry's batches, or null if they are in `batches`. The block is pinned.
   * `at` and `bytes` give the position and size of the batches in it.
   */
  readonly slab: Slab | null
  readonly at: number
  readonly batches: readonly Uint8Array[]
  readonly done: Done<void> | null
  /**
   * Whether the log end offset is temporarily below the log start offset after this entry. It stays there until a later
   * entry appends the batch that contains the log start.
   */
  readonly isIncomplete?: boolean
}

export const NO_PAYLOAD = { bytes: 0, slab: null, at: 0, batches: [] } as const

/** The entries of one write. */
export interface Group {
  readonly entries: readonly PendingEntry[]
  readonly number: number
  readonly firstNeeded: number
  /** Size in the file, with the padding. */
  readonly bytes: number
  /** The header and the batches, in order. */
  readonly parts: readonly Uint8Array[]
}

/**
 * How many entries a journal write may take beyond its limit. A `restart` entry can be followed by a `trim` and an
 * `append` entry, and all three must be written together.
 */
export const COMPLETING_ENTRIES = 2

/**
 * Returns how many entries from the front of the queue go into the next group: as many as fit the limits, and at least
 * one. If the last entry is marked `isIncomplete`, the entries that complete it are included too. If they were written
 * separately, a crash between the two writes would lower the log start offset.
 */
export function groupCount(
  waiting: readonly { readonly entry: PendingEntry }[],
  max: { readonly entries: number; readonly bytes: number },
): number {
  let count = 0
  let total = 0
  for (const { entry } of waiting) {
    if (count === max.entries || (count > 0 && total + entry.bytes > max.bytes)) break
    count++
    total += entry.bytes
  }
  const extended = Math.min(waiting.length, count + COMPLETING_ENTRIES)
  while (count < extended && waiting[count - 1]?.entry.isIncomplete === true) count++
  return count
}

/** A change of a log other than an append. */
export type LogChange =
  | { readonly op: 'trim'; readonly from: number }
  | {
      readonly op: Exclude<JournalOp, 'append' | 'make' | 'trim'>
      readonly from: number
      readonly removedEpoch: number
    }

/** Whether an entry is a small append. Small appends need low latency, while large ones need bandwidth. */
export function isSmallAppend({ bytes }: PendingEntry): boolean {
  return bytes > 0 && bytes < LIMITS.largeAppendBytes
}

/** Encodes the header into `into`, which must not change until the group is on disk. */
export function encodeGroup(head: GroupHeader, entries: readonly PendingEntry[], into: Uint8Array): Group {
  const payload = buildPayload(entries)
  const header = into.subarray(0, headerBytes(entries.length))
  encodeGroupHeader(header, head, entries, payload)
  const { number, firstNeeded } = head
  let bytes = header.length
  for (const entry of entries) bytes += entry.bytes
  return { entries, number, firstNeeded, bytes: paddedBytes(bytes), parts: [header, ...payload] }
}

/** The batches of the entries. Batches that are adjacent in memory become one part. */
function buildPayload(entries: readonly PendingEntry[]): Uint8Array[] {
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
