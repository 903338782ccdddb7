import {
  type Disk,
  type Done,
  batchSteps,
  runInTurns,
  type IoError,
  LIMITS,
  replaceSmallFile,
  type Steps,
  type Timers,
  type World,
} from '@millrace/base'
import type { EpochStart } from '../types.ts'
import { SETTLED_LOGS } from '../disk/file-names.ts'
import { coalesce } from '../disk/flow.ts'
import type { DirListing } from '../segment/dir-listing.ts'
import { encodeSettledLogs, type SegmentSizes, type SettledLog } from '../journal/settled-file.ts'
import type { SegmentedLog } from '../log/partition-log.ts'

/**
 * Writes the file that lists the fully synced ("settled") logs of a log directory.
 *
 * Crash recovery can skip a listed log if the journal has no entries for it and its files have the listed sizes.
 * Comparing sizes is enough, because any change that bypasses the journal grows a file or adds one. A truncation could
 * shrink the files back to the listed sizes, but such a truncation is always journaled first.
 *
 * The list is valid for only one journal ID. Each checkpoint rewrites the list before the journal discards any entries.
 */
export class SettledLogs {
  private readonly disk: Disk
  private readonly timers: Timers
  private readonly path: string
  private readonly journalId: Uint8Array
  private readonly logs: () => Iterable<SegmentedLog>
  private readonly lines = new WeakMap<SegmentedLog, CachedEntry>()
  private firstNeeded = 1
  private ended: IoError | null = null
  /** The partitions that may appear in the file on disk. */
  private mentioned = new Set<string>()
  private readonly writeNext = coalesce((done) => {
    runInTurns(this.timers, batchSteps(LIMITS.settledLogsPerTurn, this.prepare()), () => this.writeNow(done))
  })

  constructor({ disk, timers }: World, path: string, journalId: Uint8Array, logs: () => Iterable<SegmentedLog>) {
    this.disk = disk
    this.timers = timers
    this.path = path
    this.journalId = journalId
    this.logs = logs
  }

  /** Whether this partition may appear in the file on disk, even if its log has since been removed. */
  mentions(name: string): boolean {
    return this.mentioned.has(name)
  }

  /** Writes the file. The last checkpoint covers all journal writes numbered below `covered`. */
  write(done: Done<void>, covered = this.firstNeeded): void {
    this.firstNeeded = covered
    this.writeNext(done)
  }

  /** Call this when the directory fails or closes. Writes that have not reached the disk yet fail with `error`. */
  end(error: IoError): void {
    this.ended ??= error
  }

  /**
   * Formats and caches the entries ahead of time, in small steps. The final write must capture all logs at one instant,
   * so it cannot yield. With a warm cache, it has to format only the entries that have changed.
   */
  private *prepare(): Steps {
    let bytes = 0
    for (const log of Array.from(this.logs())) {
      if (this.ended !== null || bytes >= LIMITS.settledFileBytes) return
      if (!log.closed) bytes += this.formatEntry(log)?.length ?? 0
      yield
    }
  }

  private writeNow(done: Done<void>): void {
    if (this.ended !== null) return done(this.ended)
    const names = new Set<string>()
    const lines: string[] = []
    let bytes = 0
    for (const log of this.logs()) {
      const text = bytes < LIMITS.settledFileBytes ? this.formatEntry(log) : null
      if (text === null) continue
      bytes += text.length
      names.add(log.name)
      lines.push(text)
    }
    for (const name of names) this.mentioned.add(name)
    const parts = encodeSettledLogs(this.journalId, this.firstNeeded, lines)
    const write = replaceSmallFile(this.disk, this.path, SETTLED_LOGS, parts)
    write((error) => {
      if (error === null) this.mentioned = names
      done(error)
    })
  }

  /** Formats a log's entry, or returns null if the log is not fully synced. */
  private formatEntry(log: SegmentedLog): string | null {
    const segment = syncedSegmentSizes(log)
    if (segment === null) return null
    const { generation, endOffset, epochs } = log
    const known = this.lines.get(log)
    const isSame =
      known?.generation === generation && known.endOffset === endOffset && known.epochs === epochs.checkpointed
    if (isSame && known.segment.every((size, at) => size === segment[at])) return known.text
    const state = encodeState(log)
    const { name, topicId, incarnation } = log
    const identity = { name, topicId, ...(incarnation > 0 && { incarnation }) }
    const text = JSON.stringify({ ...identity, endOffset, segment, epochs: epochs.checkpointed, state })
    this.lines.set(log, { generation, endOffset, segment, epochs: epochs.checkpointed, text })
    return text
  }
}

/** A formatted entry, with the log state that it was built from. */
interface CachedEntry {
  readonly generation: number
  readonly endOffset: number
  readonly segment: SegmentSizes
  readonly epochs: readonly EpochStart[]
  readonly text: string
}

/**
 * Returns the file sizes of the last segment if the log is fully synced and its checkpoints are up to date. Returns
 * null otherwise.
 */
function syncedSegmentSizes(log: SegmentedLog): SegmentSizes | null {
  const { active, endOffset, epochs } = log
  const { index, size, baseOffset } = active
  const isOnDisk =
    log.sync.isFullySynced && log.recoveryPoint === endOffset && log.offsets.highestRecoveryPoint === endOffset
  const isWhole = active.bufferedBytes === 0 && !log.truncation.isDelayed && index.dirtyFiles.length === 0
  if (
    !isOnDisk ||
    !isWhole ||
    log.snapshots?.outdated === true ||
    log.quarantined !== null ||
    epochs.isOutdated(endOffset)
  )
    return null
  const { offsets, times } = index
  return offsets.fileBytes === null || times.fileBytes === null
    ? null
    : [baseOffset, size, offsets.fileBytes, times.fileBytes]
}

function encodeState({ snapshots, endOffset }: SegmentedLog): string | null {
  if (snapshots === null) return null
  const state = snapshots.smallState(LIMITS.settledStateBytes)
  if (state !== null) return Buffer.from(state).toString('base64')
  snapshots.take(endOffset)
  return null
}

/** Whether a log's files still match its entry in the list of settled logs. */
export function isUnchanged({ segment, endOffset }: SettledLog, listing: DirListing): boolean {
  const { segments, snapshots, leftovers, provisional, swaps, quarantined, hasMetadata } = listing
  const last = segments.at(-1)
  if (last === undefined || quarantined || !hasMetadata) return false
  if (leftovers.length + provisional.length + swaps.length > 0) return false
  if (snapshots.some((snapshot) => snapshot.endOffset > endOffset)) return false
  // An empty segment before the last one means that the log is damaged.
  if (segments.some((other) => other.size === 0 && other !== last)) return false
  const found = [last.baseOffset, last.size, last.indexBytes, last.timeIndexBytes]
  return segment.every((size, at) => size === found[at])
}
