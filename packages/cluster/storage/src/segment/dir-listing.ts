import { runSteps, type DirEntry, type Steps } from '@millrace/base'
import {
  parseSwapMarkerName,
  parseSegmentName,
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  EARLIER_PRODUCERS,
  isLogFile,
  PARTITION_METADATA,
  PROVISIONAL_SUFFIX,
  PURGE_MARK,
  QUARANTINED,
  type RescuedName,
  parseRescuedName,
  type SnapshotName,
  parseSnapshotName,
} from '../disk/file-names.ts'
import { Segment, type SegmentFiles } from './segment.ts'

export type RescuedFile = RescuedName & { readonly size: number }

const UNFINISHED = [PROVISIONAL_SUFFIX, CLEANED_SUFFIX, '.tmp']

/** The contents of a partition directory. */
export interface DirListing {
  /** The segments, sorted by base offset. */
  readonly segments: readonly SegmentFiles[]
  readonly snapshots: readonly SnapshotName[]
  /** Names of files that an earlier process renamed for deletion but did not remove. */
  readonly leftovers: readonly string[]
  /**
   * Names of files that never became part of the log. They are renamed before removal, because the same names may be
   * used again.
   */
  readonly provisional: readonly string[]
  /** Base offsets of compacted segments that were replacing others when the process exited. */
  readonly swaps: readonly number[]
  /** An earlier process found damage in the log. */
  readonly quarantined: boolean
  /** The file of batches rescued from the journal for a quarantined log, or null if there is none. */
  readonly rescued: RescuedFile | null
  /** Whether `partition.metadata`, which holds the topic ID, exists. */
  readonly hasMetadata: boolean
  readonly hasPurgeMark: boolean
  readonly hasEarlierProducers: boolean
  /** The names of unrecognized files and directories. */
  readonly foreign: readonly string[]
}

/** Classifies the files of a partition directory. */
export function readListing(dir: string, entries: readonly DirEntry[]): DirListing {
  return runSteps(readListingInSteps(dir, entries))
}

/** Like `readListing`, but in small steps, because a directory can have hundreds of thousands of files. */
export function* readListingInSteps(dir: string, entries: readonly DirEntry[]): Steps<DirListing> {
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
    // Only the log's own files get here, so the last suffix is enough to choose the parser.
    const stem = name.slice(0, name.lastIndexOf('.') + 1)
    const suffix = name.slice(stem.length)
    const baseOffset = suffix === 'log' ? parseSegmentName(name) : null
    const snapshot = suffix === 'snapshot' || suffix === 'new' ? parseSnapshotName(name) : null
    const swap = suffix === 'swapping' ? parseSwapMarkerName(name) : null
    const named = suffix === 'journal' ? parseRescuedName(name) : null
    if (named !== null) rescued = { ...named, size }
    else if (baseOffset !== null) {
      const indexBytes = files.get(`${stem}index`)?.size ?? null
      const timeIndexBytes = files.get(`${stem}timeindex`)?.size ?? null
      segments.push({ baseOffset, dir, size, indexBytes, timeIndexBytes, modifiedMs })
    } else if (snapshot !== null) snapshots.push(snapshot)
    else if (swap !== null) swaps.push(swap)
    else if (suffix === 'index' || suffix === 'timeindex') {
      // Discard an index whose `.log` file is missing. This can happen if a power loss preserves only some new
      // directory entries.
      if (!files.has(`${stem}log`) && /^\d+\.$/.test(stem)) provisional.push(name)
    } else if (name.endsWith(DELETED_SUFFIX)) leftovers.push(name)
    else if (UNFINISHED.some((unfinished) => name.endsWith(unfinished))) provisional.push(name)
    yield
  }
  segments.sort((a, b) => a.baseOffset - b.baseOffset)
  // Keep a log quarantined while it has a file of records rescued from the journal, because only a repair puts those
  // records back into the log.
  const quarantined = files.has(QUARANTINED) || rescued !== null
  const marks = { quarantined, hasMetadata: files.has(PARTITION_METADATA), hasPurgeMark: files.has(PURGE_MARK) }
  const hasEarlierProducers = files.has(EARLIER_PRODUCERS)
  return { segments, snapshots, hasEarlierProducers, leftovers, provisional, swaps, rescued, foreign, ...marks }
}

export function* createSegments(listing: DirListing): Steps<Segment[]> {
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
export function hasNoData(entries: readonly DirEntry[]): boolean {
  return entries.every(
    (entry) => isOwn(entry) && (entry.size === 0 || !/^[\d.]+\.(log(\.damaged)?|journal)$/.test(entry.name)),
  )
}
