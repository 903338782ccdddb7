import type { DirEntry } from '@millrace/base'
import {
  baseOffsetOfMark,
  baseOffsetOfName,
  CLEANED_FILE,
  DELETED_FILE,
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
import type { SegmentFiles } from './segment.ts'

export type RescuedFile = RescuedName & { readonly size: number }

/** What a partition's folder holds. */
export interface FolderListing {
  /** By base offset. */
  readonly segments: readonly SegmentFiles[]
  readonly snapshots: readonly SnapshotName[]
  /** Names of deleted and temporary files that an earlier process left. */
  readonly leftovers: readonly string[]
  /** Names of files that never became part of the log. They are renamed before removal, because the same names may be used again. */
  readonly provisional: readonly string[]
  /** Base offsets of compacted segments that were replacing others when the process ended. */
  readonly swaps: readonly number[]
  /** An earlier process found damage in the log. */
  readonly quarantined: boolean
  /** The file with what the journal had of the quarantined log; null if there is none. */
  readonly rescued: RescuedFile | null
  /** The file with the topic id exists. */
  readonly hasMetadata: boolean
  readonly hasPurgeMark: boolean
  /** Names of files and folders that no log writes. */
  readonly foreign: readonly string[]
}

/** Sorts the files of a partition's folder. */
export function readListing(folder: string, entries: readonly DirEntry[]): FolderListing {
  const sizes = new Map(entries.filter(isOwn).map((entry) => [entry.name, entry]))
  const segments: SegmentFiles[] = []
  let rescued: RescuedFile | null = null
  for (const { name, size, modifiedMs } of sizes.values()) {
    const named = rescuedOfName(name)
    if (named !== null) rescued = { ...named, size }
    const baseOffset = baseOffsetOfName(name)
    if (baseOffset === null) continue
    const indexBytes = sizes.get(segmentFileName(baseOffset, 'index'))?.size ?? null
    const timeIndexBytes = sizes.get(segmentFileName(baseOffset, 'timeindex'))?.size ?? null
    segments.push({ baseOffset, folder, size, indexBytes, timeIndexBytes, modifiedMs })
  }
  segments.sort((a, b) => a.baseOffset - b.baseOffset)
  const leftovers = [...sizes.keys()].filter((name) => name.endsWith(DELETED_FILE) || name.endsWith('.tmp'))
  const provisional = [...sizes.keys()].filter(
    (name) =>
      (name.endsWith(PROVISIONAL_FILE) && snapshotOfName(name) === null) ||
      name.endsWith(CLEANED_FILE) ||
      isIndexWithoutLog(name, sizes),
  )
  const swaps = [...sizes.keys()].map(baseOffsetOfMark).filter((base) => base !== null)
  const snapshots = [...sizes.keys()].map(snapshotOfName).filter((snapshot) => snapshot !== null)
  const [quarantined, hasMetadata, hasPurgeMark] = [
    // Only a repair puts rescued records back, so the log must not be used without one.
    sizes.has(QUARANTINED) || rescued !== null,
    sizes.has(PARTITION_METADATA),
    sizes.has(PURGE_MARK),
  ]
  const foreign = entries.filter((entry) => !isOwn(entry)).map(({ name }) => name)
  return {
    segments,
    snapshots,
    leftovers,
    provisional,
    swaps,
    quarantined,
    rescued,
    hasMetadata,
    hasPurgeMark,
    foreign,
  }
}

/** Whether an entry of a partition's folder is a file of its log. */
export function isOwn({ name, kind }: DirEntry): boolean {
  return kind === 'file' && isLogFile(name)
}

/** Whether a folder has neither records nor foreign files, as after a creation that was not finished. */
export function holdsNothing(entries: readonly DirEntry[]): boolean {
  return entries.every(
    (entry) => isOwn(entry) && (entry.size === 0 || !/^[\d.]+\.(log(\.damaged)?|journal)$/.test(entry.name)),
  )
}

/** A power cut may remove the name of a segment's log file and keep those of its indexes. */
function isIndexWithoutLog(name: string, files: ReadonlyMap<string, DirEntry>): boolean {
  const log = /^(\d{20}\.)(?:index|timeindex)$/.exec(name)?.[1]
  return log !== undefined && !files.has(`${log}log`)
}
