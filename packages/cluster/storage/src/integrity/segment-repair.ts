import { type Done, type File, IoError, sum } from '@millrace/base'
import { baseOffset, batchBytes, encodeGap, leaderEpoch, nextOffset } from '@millrace/records'
import { abortSwap, swapIn } from '../compaction/swap.ts'
import { CLEANED_SUFFIX } from '../disk/file-names.ts'
import { inOrder, type Step, tryIo } from '../disk/flow.ts'
import { scheduled } from '../disk/scheduled-file.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import type { BatchStart } from '../segment/batch-check.ts'
import { Segment } from '../segment/segment.ts'
import { findDonation, noCopyOf, Patch, type PatchRequest } from './patch.ts'
import { changedError, findBatchAfter, type ScanEnd, type ScanRequest, scanSegment } from './segment-scan.ts'
import { compactionState, mixedState, spliceProblem } from './splice.ts'
import type { CompactionState, Damage, Donor, RepairFailure } from './types.ts'

const BUSY: RepairFailure = { kind: 'busy', reason: 'the log is being truncated, rewritten or backed up' }

/**
 * Writes a new segment from the intact batches of a damaged one, and from other replicas' batches for the rest. The new
 * file replaces the old one as in a compaction, and only when all of it is checked and synced.
 */
export class SegmentRepair {
  readonly #log: SegmentedLog
  readonly #segment: Segment
  readonly #donors: readonly Donor[]
  readonly #done: (failure: RepairFailure | null) => void
  readonly #generation: number
  readonly #fresh: Segment
  #file: File | null = null
  /** The end offset and the last leader epoch of the new segment. */
  #next: number
  #epoch = 0
  /** The log's compaction state after the repair, or null if the repair does not change it. */
  #mixed: CompactionState | null = null

  constructor(
    log: SegmentedLog,
    segment: Segment,
    donors: readonly Donor[],
    done: (failure: RepairFailure | null) => void,
  ) {
    this.#log = log
    this.#segment = segment
    this.#donors = donors
    this.#done = done
    this.#generation = log.generation
    this.#fresh = Segment.empty(log.dir, segment.baseOffset, segment.modifiedMs)
    this.#next = segment.baseOffset
  }

  /** Begins to write only if a donor has the first batch of this range, so that a hopeless attempt costs little. */
  run({ offset, below }: Omit<Damage, 'reason'>): void {
    const from = Math.max(offset, this.#log.logStart)
    // New records must not go into a damaged file, even if no repair is possible. `#prepare` reports a failed roll.
    if (this.#segment.loaded && this.#alive() && !this.#isTruncating) this.#seal()
    if (from >= below) return this.#prepare()
    findDonation(this.#donors, { from, below, maxBytes: 1 }, (found) =>
      found === null ? this.#done(noCopyOf(from, below)) : this.#prepare(),
    )
  }

  readonly #alive = (): boolean =>
    this.#log.isUsable && !this.#log.deps.closing && !this.#segment.removed && this.#log.generation === this.#generation

  get #isTruncating(): boolean {
    return this.#log.truncation.isUnfinished || this.#log.hasUnsyncedTruncation
  }

  #seal(): IoError | null {
    const log = this.#log
    return this.#segment === log.active ? tryIo(() => log.rollEmpty(log.deps.world.clock.wallMs())) : null
  }

  /** Seals and syncs the segment, and takes its records out of the journal, whose replay expects the old bytes. */
  #prepare(): void {
    const [log, segment] = [this.#log, this.#segment]
    const { journal, disks, compactor, erasure } = log.deps
    if (this.#isTruncating || compactor.isCompacting(log) || erasure.isRewriting(log)) return this.#done(BUSY)
    const steps: readonly Step[] = [
      (ended) => ended(this.#checkSpace(segment.size)),
      (ended) => ended(this.#seal()),
      (ended) => log.sync.flush(ended),
      (ended) =>
        journal !== null && log.offsets.mayReplayBelow(log.writtenEndOf(segment))
          ? journal.releaseRecords(log, ended)
          : ended(null),
      (ended) =>
        disks.moves.open(segment.path + CLEANED_SUFFIX, 'create', (error, file) => {
          if (error === null) this.#file = file
          ended(error)
        }),
    ]
    this.#inOrder(steps, () => this.#copyFrom({ position: 0, offset: segment.baseOffset }))
  }

  #copyFrom(from: BatchStart): void {
    const [log, segment] = [this.#log, this.#segment]
    const request: ScanRequest = {
      disk: log.deps.disks.moves,
      segment,
      from,
      onBatch: (bytes, at) => this.#track(bytes, at),
      onChunk: (chunk, done) => this.#append([chunk], done),
    }
    scanSegment(log, request, (error, end) => {
      // The last chunk may have brought damaged bytes into the new file.
      const failed = error ?? tryIo(() => this.#file?.truncateBlocking(this.#fresh.size))
      if (failed !== null) this.#fail({ kind: 'disk', reason: failed.message })
      else if (end.offset > log.writtenEndOf(segment)) this.#fail({ kind: 'mismatch', reason: 'two segments overlap' })
      else if (end.offset === log.writtenEndOf(segment)) this.#commit()
      else findBatchAfter(log, segment, end, (limit) => this.#patch(end, limit))
    })
  }

  #patch(damage: ScanEnd, limit: BatchStart): void {
    const log = this.#log
    const keptStart = Math.min(log.events.pinnedStart?.() ?? Infinity, log.formerStart ?? Infinity)
    if (damage.offset < log.logStart && keptStart < log.logStart) return this.#fail(BUSY)
    if (limit.offset <= log.logStart)
      return this.#inOrder([(ended) => this.#write(this.#gapTo(limit.offset), ended)], () => this.#copyFrom(limit))
    new Patch({
      log,
      segment: this.#segment,
      damage,
      limit,
      donors: this.#donors,
      write: (batches, done) =>
        this.#write([...this.#gapTo(baseOffset(batches[0] as Uint8Array, 0)), ...batches], done),
      failed: (failure) => this.#fail(failure),
      completed: this.#patched,
    }).fetch()
  }

  readonly #patched: PatchRequest['completed'] = (next, changed) => {
    if (!this.#fresh.canHold(next.offset - 1, this.#segment.size - next.position))
      return this.#fail({ kind: 'mismatch', reason: 'the records do not fit into one segment' })
    for (const { splice, state: donor } of changed) {
      const own = this.#mixed ?? compactionState(this.#log)
      const problem = spliceProblem(splice, own, donor)
      if (problem !== null) return this.#fail({ kind: 'mismatch', reason: problem })
      if (donor.compactedEnd > this.#log.endOffset)
        return this.#fail({ kind: 'busy', reason: 'this replica must first copy what the other one has compacted' })
      const cleanedEnd = splice.hasRecords ? Math.max(donor.cleanedEnd, splice.from) : Infinity
      this.#mixed = mixedState(own, { ...donor, cleanedEnd, purgedEnd: Math.min(donor.purgedEnd, splice.below) })
    }
    this.#copyFrom(next)
  }

  /** Covers damaged records below the log start, which no replica serves any more. */
  #gapTo(offset: number): Uint8Array[] {
    // The epoch history reaches below the log start if a startup has rebuilt it.
    const epoch = Math.max(this.#epoch, this.#log.epochs.epochAt(offset - 1))
    return offset > this.#next
      ? [encodeGap({ baseOffset: this.#next, lastOffset: offset - 1, leaderEpoch: epoch })]
      : []
  }

  #write(batches: readonly Uint8Array[], done: Done<void>): void {
    for (const batch of batches) this.#track(batch, 0)
    this.#append(batches, done)
  }

  #track(bytes: Uint8Array, at: number): void {
    this.#fresh.trackBatch(bytes, at, batchBytes(bytes, at), this.#log.config.indexIntervalBytes)
    this.#next = nextOffset(bytes, at)
    this.#epoch = leaderEpoch(bytes, at)
  }

  #append(parts: readonly Uint8Array[], done: Done<void>): void {
    if (!this.#alive()) return done(changedError(this.#segment))
    const file = scheduled(this.#file as File)
    const bytes = sum(parts.map(({ length }) => length))
    const error = this.#checkSpace(bytes) ?? tryIo(() => file.appendBlocking(parts))
    if (error !== null) return done(error)
    this.#log.deps.space.wrote(bytes)
    if (file.syncs.isFull('copy')) file.sync(done)
    else done(null)
  }

  #checkSpace(bytes: number): IoError | null {
    const { deps, dir } = this.#log
    return deps.space.hasSpaceFor(bytes)
      ? null
      : new IoError('ENOSPC', dir, 'the disk has no room for a copy of the segment')
  }

  #commit(): void {
    const [log, fresh, mixed] = [this.#log, this.#fresh, this.#mixed]
    const purgedEnd = mixed !== null && mixed.purgedEnd > log.purgedEnd ? mixed.purgedEnd : 0
    fresh.index.finish()
    const steps: readonly Step[] = [
      (ended) => (this.#file as File).sync(ended),
      (ended) => this.#close(ended),
      ...(mixed === null || mixed.compactedEnd === 0 ? [] : this.#adoptSteps(mixed)),
    ]
    this.#inOrder(steps, () =>
      swapIn({ log, sources: [this.#segment], fresh, purgedEnd, alive: this.#alive }, (error, isSwapped) => {
        if (error !== null) this.#done({ kind: 'disk', reason: error.message })
        else this.#done(isSwapped ? null : BUSY)
      }),
    )
  }

  /** The donor's batches may bring superseded values back, so compaction must read their successors again. */
  #adoptSteps({ compactedEnd, purgedEnd, cleanedEnd }: CompactionState): readonly Step[] {
    const { marks, offsets, deps } = this.#log
    return [
      (ended) => marks.raiseCompaction(compactedEnd, ended),
      (ended) => marks.raisePurge(purgedEnd, ended),
      (ended) => {
        offsets.markCleaned(cleanedEnd)
        deps.checkpoint(ended)
      },
    ]
  }

  #inOrder(steps: readonly Step[], then: () => void): void {
    const guarded = steps.map(
      (step): Step =>
        (ended) =>
          this.#alive() ? step(ended) : ended(changedError(this.#segment)),
    )
    inOrder(guarded, (error) =>
      error === null && this.#alive() ? then() : this.#fail({ kind: 'disk', reason: error?.message ?? '' }),
    )
  }

  #close(done: Done<void>): void {
    const file = this.#file
    this.#file = null
    if (file === null) done(null)
    else file.close(done)
  }

  #fail(failure: RepairFailure): void {
    const log = this.#log
    const report = (): void => this.#done(this.#alive() ? failure : BUSY)
    this.#close(() => (log.closed ? report() : abortSwap({ log, fresh: this.#fresh }, report)))
  }
}
