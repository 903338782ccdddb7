import { type Done, LIMITS } from '@millrace/base'
import type { Generation } from '../types.ts'
import type { Slab } from '../segment/tail-cache.ts'
import { encodeGroupHeader, type GroupHeader, headerBytes, type JournalEntry, paddedBytes } from './format.ts'
import { eachLimited } from '../disk/flow.ts'

/** The parts of a log that the journal uses. */
export interface JournaledLog {
  readonly journalKey: Uint8Array
  readonly logStart: number
  readonly endOffset: number
  readonly generation: Generation
  readonly closed: boolean
  /** Tries to sync its appends in their segment; see `AppendSync`. */
  readonly sync: { readonly appends: { run(bytes: number, done: (isSynced: boolean) => void): void } }
  /** Everything below `end` is on disk. */
  markDurable(end: number): void
}

/** A queued entry. */
export interface PendingEntry extends JournalEntry {
  readonly log: JournaledLog | null
  readonly generation: Generation
  /** Its batches: `bytes` bytes of a pinned slab from `at` on, or the buffers of the append. */
  readonly slab: Slab | null
  readonly at: number
  readonly batches: readonly Uint8Array[]
  readonly done: Done<void> | null
  /** It leaves the end of the log below its start, until the next entries add the batch that contains the start. */
  readonly isIncomplete?: boolean
}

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

/** A full group takes up to this many more entries to complete a change: the log start and the append that follow a restart. */
export const COMPLETING_ENTRIES = 2

/**
 * The number of waiting entries that go into the next group: at least one, and at most `max`. A full group does not end with an incomplete
 * entry, because a crash would then lower the log start.
 */
export function groupCount(pending: readonly PendingEntry[], max: number): number {
  const limit = Math.min(max, LIMITS.journalGroupEntries)
  let count = 0
  let total = 0
  for (const { bytes } of pending) {
    if (count === limit || (count > 0 && total + bytes > LIMITS.journalGroupBytes)) break
    count++
    total += bytes
  }
  const extended = Math.min(max, count + COMPLETING_ENTRIES)
  while (count < extended && pending[count - 1]?.isIncomplete === true) count++
  return count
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

/** The logs that have `largeAppendBytes` or more in these entries, with their bytes; null if there are none. */
export function findLargeAppends(entries: readonly PendingEntry[]): ReadonlyMap<JournaledLog, number> | null {
  let total = 0
  for (const { bytes } of entries) total += bytes
  if (total < LIMITS.largeAppendBytes) return null
  const logs = new Map<JournaledLog, number>()
  for (const { log, bytes } of entries) if (log !== null) logs.set(log, (logs.get(log) ?? 0) + bytes)
  for (const [log, bytes] of logs) if (bytes < LIMITS.largeAppendBytes) logs.delete(log)
  return logs.size > 0 ? logs : null
}

/** Syncs the appends of these logs in their segments. `done` gets the logs that were synced, and may be called synchronously. */
export function syncLargeAppends(
  logs: ReadonlyMap<JournaledLog, number>,
  done: (synced: ReadonlySet<JournaledLog | null>) => void,
): void {
  const synced = new Set<JournaledLog>()
  eachLimited(
    [...logs],
    LIMITS.parallelAppendSyncs,
    ([log, bytes], ended) =>
      log.sync.appends.run(bytes, (isSynced) => {
        if (isSynced) synced.add(log)
        ended(null)
      }),
    () => done(synced),
  )
}
