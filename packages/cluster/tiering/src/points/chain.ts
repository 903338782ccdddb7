// An extent is an uploaded range of a log's batches, and a log's extents form its chain. These functions decide which
// extents to drop from a chain. The leader then uploads the missing ranges again.
import { LIMITS } from '@millrace/base'
import { totalSpanBytes } from '../format/manifest.ts'
import type { LogSummary, LogRange } from './calls.ts'
import type { Extent } from './format.ts'

const MERGED_EXTENTS = 8
/**
 * Extents are merged only if the merged extent is at least this many times the size of its largest part. Merging
 * uploads the data again, so this limits how often each byte is uploaded.
 */
const MERGE_GROWTH = 4

/** The end of a log or of a part of it. */
export interface LogEnd {
  readonly endOffset: number
  readonly lastEpoch: number | undefined
}

/**
 * Returns the uploaded extents that a new restore point can reuse. Extents in `sparsePacks` (packs that are mostly
 * garbage) are left out, so that they are uploaded again.
 *
 * Nothing is reused if the log has diverged since the upload. This is detected by comparing the last extent's end
 * offset and leader epoch with the log's recent epochs in `note`.
 *
 * After a partial upload, the last extent may be older than all of those epochs. It is therefore enough if `source`
 * matches instead. `source` is the log's end offset and epoch at the time the upload was planned.
 */
export function keptExtents(
  chain: readonly Extent[],
  note: LogSummary,
  { sparsePacks, source }: { readonly sparsePacks: ReadonlySet<string>; readonly source: LogEnd | undefined },
): readonly Extent[] {
  const live = chain.filter(({ endOffset }) => endOffset > note.tailOffset)
  const isSameHistory = isPrefix(live.at(-1), note) || isPrefix(source, note)
  if (live.length > 0 && !isSameHistory) return []
  // Do not give up an extent of a damaged log merely to save space. It may be the last copy of its records.
  const isDamaged = note.damage !== undefined
  if (!isDamaged && totalSpanBytes(live) > 2 * note.localBytes) return []
  // Dropping an extent below `purgedEnd` forces all earlier extents to be uploaded again (see below). So unless this
  // part of the log is small, keep its extents even if their packs are mostly garbage.
  const isPurged = ({ baseOffset }: Extent): boolean => baseOffset < note.purgedEnd
  const hasSmallBase = totalSpanBytes(live.filter(isPurged)) <= LIMITS.packBytes
  const kept = isDamaged
    ? live
    : live
        .slice(0, mergeStart(live, note))
        .filter((extent) => !sparsePacks.has(extent.pack) || (isPurged(extent) && !hasSmallBase))
  // If a range below `purgedEnd` must be uploaded again, drop all extents before it too. Compaction may have removed
  // tombstones and transaction markers from that range. The earlier extents would then bring back deleted values, or
  // leave transactions open.
  const purgedHole = missingRanges(kept, note).findLast(({ from }) => from < note.purgedEnd)
  const result = purgedHole === undefined ? kept : kept.filter(({ baseOffset }) => baseOffset >= purgedHole.below)
  return result.length === chain.length ? chain : result
}

/**
 * Returns the chain of a damaged log with the extents that the newest restore point has. An attempt may have dropped
 * them to upload their records again, before it met the damage.
 */
export function withSavedExtents(
  chain: readonly Extent[],
  saved: readonly Extent[],
  note: LogSummary,
): readonly Extent[] {
  const last = saved.at(-1)
  if (last === undefined || note.damage === undefined || !isPrefix(last, note)) return chain
  const fits = (extent: Extent): boolean =>
    saved.every(({ baseOffset, endOffset }) => endOffset <= extent.baseOffset || baseOffset >= extent.endOffset)
  const kept = new Set(saved)
  return [...saved, ...chain.filter((extent) => !kept.has(extent) && fits(extent))].sort(
    (one, other) => one.baseOffset - other.baseOffset,
  )
}

/** Returns the offset ranges that the restore point needs, the uploaded extents lack, and the log can supply. */
export function missingRanges(chain: readonly Extent[], note: LogSummary): LogRange[] {
  const { topicId, partition } = note
  const ranges: LogRange[] = []
  let from = note.tailOffset
  for (const { baseOffset, endOffset } of chain) {
    if (from < baseOffset) ranges.push({ topicId, partition, from, below: baseOffset })
    from = endOffset
  }
  if (from < note.endOffset) ranges.push({ topicId, partition, from, below: note.endOffset })
  return (note.damage ?? []).reduce((rest, damaged) => rest.flatMap((range) => without(range, damaged)), ranges)
}

function without(range: LogRange, damaged: Pick<LogRange, 'from' | 'below'>): LogRange[] {
  const before = { ...range, below: Math.min(range.below, damaged.from) }
  const after = { ...range, from: Math.max(range.from, damaged.below) }
  return [before, after].filter(({ from, below }) => from < below)
}

export function withExtent(chain: readonly Extent[], extent: Extent): readonly Extent[] {
  return chain.toSpliced(chain.findLastIndex(({ baseOffset }) => baseOffset < extent.baseOffset) + 1, 0, extent)
}

/**
 * Pairs an end offset with its leader epoch. The epoch is undefined if the summary's epochs do not go back that far.
 */
export function logEnd({ epochs }: LogSummary, endOffset: number): LogEnd {
  return { endOffset, lastEpoch: epochs.findLast(({ startOffset }) => startOffset < endOffset)?.epoch }
}

/**
 * Whether a log that ends at `end` is a prefix of the summarized log. Two logs with the same leader epoch at an offset
 * are equal below it (KIP-101).
 */
function isPrefix(end: LogEnd | undefined, note: LogSummary): boolean {
  if (end?.lastEpoch === undefined) return false
  return end.endOffset <= note.endOffset && logEnd(note, end.endOffset).lastEpoch === end.lastEpoch
}

/**
 * Returns the index of the first small extent to merge, or the chain's length if there is nothing to merge. The extents
 * from that index on are merged by uploading them again together with the new records.
 */
function mergeStart(chain: readonly Extent[], note: LogSummary): number {
  let start = chain.length
  if (chain.at(-1)?.endOffset === note.endOffset) return start
  // Vary the threshold by partition, so that logs with similar traffic do not all merge in the same restore point.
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
