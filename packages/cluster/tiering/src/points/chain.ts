// A chain is the extents of one log. Every decision here only drops extents; the holes are then uploaded from the leader's log.
import { LIMITS } from '@millrace/base'
import { totalSpanBytes } from '../format/manifest.ts'
import type { LogSummary, LogRange } from './calls.ts'
import type { Extent } from './format.ts'

const MERGED_EXTENTS = 8
/** A merge puts each byte into an extent that is at least this many times as large, which bounds how often it is uploaded. */
const MERGE_GROWTH = 4

/** The end of a log or of a part of it. */
export interface LogEnd {
  readonly endOffset: number
  readonly lastEpoch: number | undefined
}

/**
 * The extents that a new point takes over. `sparsePacks` have mostly garbage, so their extents are moved. `source` is the end of the log
 * from which an unfinished chain was uploaded: such a chain may end before all leader epochs of the note.
 */
export function keptExtents(
  chain: readonly Extent[],
  note: LogSummary,
  { sparsePacks, source }: { readonly sparsePacks: ReadonlySet<string>; readonly source: LogEnd | undefined },
): readonly Extent[] {
  const live = chain.filter(({ endOffset }) => endOffset > note.tailOffset)
  const isSameHistory = isPrefix(live.at(-1), note) || isPrefix(source, note)
  if (live.length > 0 && !isSameHistory) return []
  if (totalSpanBytes(live) > 2 * note.localBytes) return []
  // Moving an extent of the purged part moves all earlier ones, too.
  const isPurged = ({ baseOffset }: Extent): boolean => baseOffset < note.purgedEnd
  const hasSmallBase = totalSpanBytes(live.filter(isPurged)) <= LIMITS.packBytes
  const kept = live
    .slice(0, mergeStart(live, note))
    .filter((extent) => !sparsePacks.has(extent.pack) || (isPurged(extent) && !hasSmallBase))
  // An earlier extent may have a value whose tombstone the log no longer has, or a transaction whose marker it no longer has.
  const purgedHole = missingRanges(kept, note).findLast(({ from }) => from < note.purgedEnd)
  const result = purgedHole === undefined ? kept : kept.filter(({ baseOffset }) => baseOffset >= purgedHole.below)
  return result.length === chain.length ? chain : result
}

/** The holes of a chain, up to the cut. */
export function missingRanges(chain: readonly Extent[], note: LogSummary): LogRange[] {
  const { topicId, partition } = note
  const ranges: LogRange[] = []
  let from = note.tailOffset
  for (const { baseOffset, endOffset } of chain) {
    if (from < baseOffset) ranges.push({ topicId, partition, from, below: baseOffset })
    from = endOffset
  }
  if (from < note.endOffset) ranges.push({ topicId, partition, from, below: note.endOffset })
  return ranges
}

export function withExtent(chain: readonly Extent[], extent: Extent): readonly Extent[] {
  return chain.toSpliced(chain.findLastIndex(({ baseOffset }) => baseOffset < extent.baseOffset) + 1, 0, extent)
}

/** Its epoch is undefined if the note does not reach back that far. */
export function logEnd({ epochs }: LogSummary, endOffset: number): LogEnd {
  return { endOffset, lastEpoch: epochs.findLast(({ startOffset }) => startOffset < endOffset)?.epoch }
}

/** Two logs with a record of the same leader epoch at the same offset are equal below it (KIP-101). */
function isPrefix(end: LogEnd | undefined, note: LogSummary): boolean {
  if (end?.lastEpoch === undefined) return false
  return end.endOffset <= note.endOffset && logEnd(note, end.endOffset).lastEpoch === end.lastEpoch
}

/** The index from which small extents are uploaded again together with the new records. */
function mergeStart(chain: readonly Extent[], note: LogSummary): number {
  let start = chain.length
  if (chain.at(-1)?.endOffset === note.endOffset) return start
  // Logs that are written alike must not all merge at the same point.
  const minCount = MERGED_EXTENTS + ((note.topicId.charCodeAt(1) + note.partition) % MERGED_EXTENTS)
  for (let at = chain.length - 1, total = 0, largest = 0; at >= 0; at--) {
    const { bytes, baseOffset } = chain[at] as Extent
    if (bytes * MERGE_GROWTH >= LIMITS.packBytes || baseOffset < note.purgedEnd) break
    total += bytes
    largest = Math.max(largest, bytes)
    if (chain.length - at >= minCount && total >= MERGE_GROWTH * largest) start = at
  }
  return start
}
