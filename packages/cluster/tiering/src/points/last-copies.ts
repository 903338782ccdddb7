import { firstIndex, type Steps, type Uuid } from '@millrace/base'
import { partitionIdKey } from '@millrace/metadata'
import { baseOffset, isGap, nextOffset, splitBatches } from '@millrace/records'
import type { Owner } from '../ownership/owners.ts'
import { type Bucket, damageIn } from '../restore/bucket.ts'
import type { OffsetRange } from '../upload/task.ts'
import type { LogSummary, UnavailableLog } from './calls.ts'
import { dropExtents, type LogLosses, overlaps, staleLog } from './chain.ts'
import { intactExtents } from './extent-check.ts'
import { type Extent, type SavedLog, savedLog } from './format.ts'
import { dataKey } from './keys.ts'
import { readLogs } from './reader.ts'

/** An extent that has just been stored, and the summary from which it was planned. */
export interface StoredExtent {
  readonly note: LogSummary
  readonly extent: Extent
  readonly hasGaps: boolean
}

/** Whether erasures have turned a saved batch into a gap. */
export type IsErased = (log: Pick<SavedLog, 'topicId' | 'partition'>, batch: Uint8Array) => boolean

interface FoundLosses {
  /** The summary of the cut that was planned last. */
  note: LogSummary
  unreadable: OffsetRange[]
  replaced: OffsetRange[]
  /** Whether a loss has been found since the log was planned. */
  isNew: boolean
}

/**
 * Enforces that saved records leave the restore points only when their log deletes them.
 *
 * It holds each log's last saved state, which only a new restore point replaces. The writer may thus drop any extent
 * for any reason. What the leader then cannot supply comes from here:
 *
 * - A log without a leader falls back on its whole saved state.
 * - A range that the leader cannot read, or has gaps for, gets its saved extents back when the log is planned again.
 *
 * Losses are remembered only to save uploads. A new taker finds them again before it gives up any record.
 */
export class LastCopies {
  /** The packs that only a point before the newest one refers to. */
  readonly revivedPacks = new Set<string>()
  private readonly bucket: Bucket
  private readonly owner: Owner
  private readonly isErased: IsErased
  /** The last saved states, keyed by `partitionIdKey`, and the time of those that do not have their own. */
  private saved = new Map<string, SavedLog>()
  private savedMs = 0
  private readonly found = new Map<string, FoundLosses>()

  constructor(bucket: Bucket, owner: Owner, isErased: IsErased = () => false) {
    this.isErased = isErased
    this.bucket = bucket
    this.owner = owner
  }

  /** Replaces all saved states with those of the newest point. */
  adopt(logs: ReadonlyMap<string, SavedLog>, takenMs: number): void {
    this.saved = new Map(logs)
    this.savedMs = takenMs
    for (const key of this.found.keys()) if (!logs.has(key)) this.found.delete(key)
  }

  /** Takes a log's state from a point before the newest one. This makes the next point a revival. */
  recall(log: SavedLog, takenMs: number): void {
    this.saved.set(partitionIdKey(log), { ...log, staleSinceMs: log.staleSinceMs ?? takenMs })
    for (const { pack } of log.extents) this.revivedPacks.add(pack)
  }

  /** Forgets the extents that the bucket no longer has, and returns them. */
  drop(isGone: (extent: Extent) => boolean): Steps<Extent[]> {
    return dropExtents(this.saved, isGone)
  }

  /** Reduces corrupt extents to their intact batches, which may be the last copies of other records. */
  async salvage(isCorrupt: (extent: Extent) => boolean): Promise<void> {
    const corrupt = [...this.saved].flatMap(([key, { extents }]) =>
      extents.filter(isCorrupt).map((extent) => ({ key, extent })),
    )
    for (const [pack, entries] of Map.groupBy(corrupt, ({ extent }) => extent.pack)) {
      const bytes = await this.bucket.get(dataKey(this.owner, pack)).catch(damageIn)
      for (const { key, extent } of entries) {
        const log = this.saved.get(key) as SavedLog
        const intact =
          typeof bytes === 'string' ? [] : intactExtents(extent, bytes.subarray(extent.at, extent.at + extent.bytes))
        this.saved.set(key, savedLog(log, log.extents.toSpliced(log.extents.indexOf(extent), 1, ...intact)))
      }
    }
  }

  /** Returns the topics with saved records that a point with these logs leaves out. */
  *topicsMissingFrom(logs: ReadonlyMap<string, SavedLog>): Iterable<Uuid> {
    for (const [key, { topicId, bytes }] of this.saved) if (bytes > 0 && !logs.has(key)) yield topicId
  }

  fallback(log: UnavailableLog): SavedLog {
    return staleLog(log, this.saved.get(partitionIdKey(log)), this.savedMs)
  }

  /**
   * Called when a log is planned. Unreadable ranges are tried again once the log's leader or its damage has changed.
   */
  plan(note: LogSummary): { readonly saved: readonly Extent[]; readonly losses: LogLosses } {
    const key = partitionIdKey(note)
    const found = this.found.get(key)
    if (found !== undefined) {
      const { leaderEpoch, suspects } = found.note
      const isSame = suspects !== undefined && suspects === note.suspects && leaderEpoch === note.leaderEpoch
      if (found.note !== note && !isSame) found.unreadable = []
      found.replaced = found.replaced.filter(({ below }) => below > note.tailOffset)
      found.note = note
      found.isNew = false
    }
    return { saved: this.saved.get(key)?.extents ?? [], losses: this.lossesOf(note) }
  }

  lossesOf(note: LogSummary): LogLosses {
    const { unreadable = [], replaced = [] } = this.found.get(partitionIdKey(note)) ?? {}
    return { unreadable: [...(note.damage ?? []), ...unreadable], replaced }
  }

  hasNewLosses(note: LogSummary): boolean {
    return this.found.get(partitionIdKey(note))?.isNew === true
  }

  addUnreadable(note: LogSummary, { from, below }: OffsetRange): void {
    this.changed(note).unreadable.push({ from, below })
  }

  /** Makes uploads find the gaps again, because a replica that has the records may lead by now. */
  forgetReplaced(): void {
    for (const found of this.found.values()) found.replaced = []
  }

  /**
   * Returns the extents that may join their chains. One that has gaps in place of saved records may not, unless the log
   * was planned with that loss in mind, and the saved extent did not fit.
   */
  async admit(stored: readonly StoredExtent[]): Promise<readonly StoredExtent[]> {
    const losses = await this.findReplaced(stored.filter((entry) => entry.hasGaps && this.savedFor(entry).length > 0))
    for (const [{ note }, lost] of losses) {
      const known = this.lossesOf(note).replaced
      const added = lost.filter((range) => !known.some(({ from, below }) => from < range.below && range.from < below))
      if (added.length > 0) this.changed(note).replaced.push(...added)
    }
    return stored.filter((entry) => !losses.has(entry) || !this.hasNewLosses(entry.note))
  }

  /** Returns the saved extents that a new one takes the place of, except for those that compaction may have changed. */
  private savedFor({ note, extent }: StoredExtent): readonly Extent[] {
    const range = { from: extent.baseOffset, below: extent.endOffset }
    const saved = note.isCompacted ? [] : (this.saved.get(partitionIdKey(note))?.extents ?? [])
    return saved.filter((other) => other.baseOffset >= (note.compactedEnd ?? 0) && overlaps(other, range))
  }

  /** Reads new extents and the saved ones, and returns the last lost batch of each run of saved batches. */
  private async findReplaced(stored: readonly StoredExtent[]): Promise<Map<StoredExtent, OffsetRange[]>> {
    const gaps = new Map(stored.map((entry): [StoredExtent, OffsetRange[]] => [entry, []]))
    for await (const [entry, batches] of this.read(stored, ({ extent }) => [extent]))
      for (const batch of batches) if (isGap(batch, 0)) gaps.get(entry)?.push(rangeOf(batch))
    const losses = new Map<StoredExtent, OffsetRange[]>()
    for await (const [entry, batches] of this.read(stored, (one) => this.savedFor(one))) {
      const lost = batches.findLast(
        (batch) =>
          !isGap(batch, 0) && touches(gaps.get(entry) ?? [], rangeOf(batch)) && !this.isErased(entry.note, batch),
      )
      if (lost !== undefined) losses.set(entry, [...(losses.get(entry) ?? []), rangeOf(lost)])
    }
    return losses
  }

  /** Yields runs of intact batches. A damaged batch is no copy, so it is skipped. */
  private async *read(
    stored: readonly StoredExtent[],
    extentsOf: (entry: StoredExtent) => readonly Extent[],
  ): AsyncIterable<readonly [StoredExtent, readonly Uint8Array[]]> {
    const entries = new Map(stored.map((entry) => [savedLog(entry.note, extentsOf(entry)), entry]))
    const source = { owner: this.owner, onDamage: () => {} }
    for await (const { log, batches } of readLogs(this.bucket, source, [...entries.keys()]))
      yield [entries.get(log) as StoredExtent, splitBatches(batches)]
  }

  private changed(note: LogSummary): FoundLosses {
    const key = partitionIdKey(note)
    const found = this.found.get(key) ?? { note, unreadable: [], replaced: [], isNew: true }
    found.isNew = true
    this.found.set(key, found)
    return found
  }
}

function rangeOf(batch: Uint8Array): OffsetRange {
  return { from: baseOffset(batch, 0), below: nextOffset(batch, 0) }
}

/** Whether any of the ranges, which are in order, shares an offset with the other one. */
function touches(ranges: readonly OffsetRange[], { from, below }: OffsetRange): boolean {
  const first = ranges[firstIndex(ranges.length, (at) => (ranges[at] as OffsetRange).below > from)]
  return first !== undefined && first.from < below
}
