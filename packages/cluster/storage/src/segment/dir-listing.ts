import { allSteps, type DirEntry, type Steps } from '@millrace/base'
import {
  baseOffsetOfMark,
  baseOffsetOfName,
  CLEANED_FILE,
  DELETED_FILE,
  EARLIER_PRODUCERS,
  isLogFile,
  PARTITION_METADATA,
  PROVISIONAL_FILE,
  PURGE_MARK,
  QUARANTINED,
  type RescuedName,
  rescuedOfName,
  segmentFileName,
  type SnapshotName,
  snapshotOfName,
} from '../disk/file-names.ts'
import { Segment, type SegmentFiles } from './segment.ts'

export type RescuedFile = RescuedName & { readonly size: number }

const UNFINISHED = [PROVISIONAL_FILE, CLEANED_FILE, '.tmp']

/** The contents of a partition directory. */
export interface DirListing {
  /** By base offset. */
  readonly segments: readonly SegmentFiles[]
  readonly snapshots: readonly SnapshotName[]
  /** Names of deleted files that an earlier process left. */
  readonly leftovers: readonly string[]
  /** Names of files that never became part of the log. They are renamed before removal, because the same names may be used again. */
  readonly provisional: readonly string[]
  /** Base offsets of compacted segments that were replacing others when the process exited. */
  readonly swaps: readonly number[]
  /** An earlier process found damage in the log. */
  readonly quarantined: boolean
  /** The file with what the journal had of the quarantined log; null if there is none. */
  readonly rescued: RescuedFile | null
  /** The file with the topic id exists. */
  readonly hasMetadata: boolean
  readonly hasPurgeMark: boolean
  readonly hasEarlierProducers: boolean
  /** Names of files and directories that no log writes. */
  readonly foreign: readonly string[]
}

/** Classifies the files of a partition directory. */
export function readListing(dir: string, entries: readonly DirEntry[]): DirListing {
  return allSteps(listingOf(dir, entries))
}

/** The same in steps, because a directory can have hundreds of thousands of files. */
export function* listingOf(dir: string, entries: readonly DirEntry[]): Steps<DirListing> {
  const files = new Map<string, DirEntry>()
  const foreign: string[] = []
  for (const entry of entries) {
    if (isOwn(entry)) files.set(entry.name, entry)
    else foreign.push(entry.name)
    yield
  }
  const segments: SegmentFiles[] = []
  let rescued: RescuedFile | null = null
  const [snapshots, swaps]: [SnapshotName[], number[]] = [[], []]
  const [leftovers, provisional]: [string[], string[]] = [[], []]
  for (const { name, size, modifiedMs } of files.values()) {
    const [baseOffset, snapshot, swap] = [baseOffsetOfName(name), snapshotOfName(name), baseOffsetOfMark(name)]
    const named = rescuedOfName(name)
    if (named !== null) rescued = { ...named, size }
    else if (baseOffset !== null) {
      const indexBytes = files.get(segmentFileName(baseOffset, 'index'))?.size ?? null
      const timeIndexBytes = files.get(segmentFileName(baseOffset, 'timeindex'))?.size ?? null
      segments.push({ baseOffset, dir, size, indexBytes, timeIndexBytes, modifiedMs })
    } else if (snapshot !== null) snapshots.push(snapshot)
    else if (swap !== null) swaps.push(swap)
    else if (name.endsWith(DELETED_FILE)) leftovers.push(name)
    else if (UNFINISHED.some((suffix) => name.endsWith(suffix)) || isIndexWithoutLog(name, files))
      provisional.push(name)
    yield
  }
  segments.sort((a, b) => a.baseOffset - b.baseOffset)
  // Only a repair restores rescued records, so the log must not be used without one.
  const quarantined = files.has(QUARANTINED) || rescued !== null
  const marks = { quarantined, hasMetadata: files.has(PARTITION_METADATA), hasPurgeMark: files.has(PURGE_MARK) }
  const hasEarlierProducers = files.has(EARLIER_PRODUCERS)
  return { segments, snapshots, hasEarlierProducers, leftovers, provisional, swaps, rescued, foreign, ...marks }
}

export function* segmentsOf(listing: DirListing): Steps<Segment[]> {
  const segments: Segment[] = []
  for (const files of listing.segments) {
    segments.push(new Segment(files))
    yield
  }
  return segments
}

/** Whether an entry of a partition directory is a file of its log. */
export function isOwn({ name, kind }: DirEntry): boolean {
  return kind === 'file' && isLogFile(name)
}

/** Whether a directory has neither records nor foreign files, as after a creation that was not finished. */
export function holdsNothing(entries: readonly DirEntry[]): boolean {
  return entries.every(
    (entry) => isOwn(entry) && (entry.size === 0 || !/^[\d.]+\.(log(\.damaged)?|journal)$/.test(entry.name)),
  )
}

/** A power loss may remove the name of a segment's log file and keep those of its indexes. */
function isIndexWithoutLog(name: string, files: ReadonlyMap<string, DirEntry>): boolean {
  const log = /^(\d{20}\.)(?:index|timeindex)$/.exec(name)?.[1]
  return log !== undefined && !files.has(`${log}log`)
}
