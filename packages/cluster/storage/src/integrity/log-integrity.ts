import type { Disk, Done } from '@millrace/base'
import { BatchCheck } from '@millrace/records'
import { hasMaxLag } from '../compaction/plan.ts'
import { eachLimited, tryIo } from '../disk/flow.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { type Segment, segmentAt } from '../segment/segment.ts'
import type { LogSlice } from '../types.ts'
import type { Finding } from './findings.ts'
import { IndexCheck } from './index-check.ts'
import { SegmentRepair } from './segment-repair.ts'
import { changedError, findBatchAfter, type ScanEnd, type ScanRequest, scanSegment } from './segment-scan.ts'
import { compactionState } from './splice.ts'
import type { Damage, Donor, LogIntegrity, RepairFailure, Scrubbed, ScrubOptions } from './types.ts'

const NOT_SCRUBBED: Scrubbed = { baseOffset: -1, endOffset: -1, isDamaged: false, hasRebuiltIndex: false }

/** See {@link LogIntegrity}. All state is in the log's `findings`. */
export class SegmentedLogIntegrity implements LogIntegrity {
  readonly #log: SegmentedLog

  constructor(log: SegmentedLog) {
    this.#log = log
  }

  get damage(): readonly Damage[] {
    const { findings } = this.#log
    const found = findings.segments.flatMap((segment) => findings.of(segment) ?? [])
    return found.map(({ offset, below, reason }) => ({ offset, below, reason }))
  }

  get unrepaired(): readonly Omit<Damage, 'reason'>[] {
    const { findings } = this.#log
    return findings.segments.flatMap((segment) => {
      const finding = findings.of(segment)
      if (finding?.missing === undefined) return []
      // A repair replaces a whole segment or nothing, so the first damage remains even if a donor has its records.
      return [{ offset: finding.offset, below: Math.max(finding.below, finding.missing.below) }]
    })
  }

  get suspects(): readonly number[] {
    return this.#log.findings.segments.map(({ baseOffset }) => baseOffset)
  }

  suspect(offset: number): void {
    this.#log.findings.suspect(segmentAt(this.#log.segments, offset))
  }

  batchCheck(first: number): BatchCheck {
    return new BatchCheck(first, this.#log.epochs)
  }

  evictCached(): void {
    this.#log.tail.clear()
  }

  findResumption(offset: number, done: (offset: number) => void): void {
    const log = this.#log
    const segment = segmentAt(log.segments, offset)
    log.deps.indexes.load(segment, log.config.indexIntervalBytes, () => {
      const unreadableTo = segment.index.lookup(segment.relative(offset))?.position ?? 0
      findBatchAfter(log, segment, { offset, unreadableTo }, (next) => done(Math.max(next.offset, offset + 1)))
    })
  }

  quarantine(reason: string): void {
    this.#log.quarantine(reason)
  }

  scrub(offset: number, options: ScrubOptions, done: Done<Scrubbed>): void {
    const log = this.#log
    const segment = segmentAt(log.segments, offset)
    const error = segment === log.active && log.isUsable ? tryIo(() => log.store.writeBuffered()) : null
    if (error !== null) return void log.deps.world.timers.after(0, () => done(error, NOT_SCRUBBED))
    const removed = { ...NOT_SCRUBBED, endOffset: log.writtenEndOf(segment) }
    this.#check(segment, log.deps.disks.scrub, options, (failed, scrubbed) =>
      done(failed, failed !== null && segment.removed && log.isUsable ? removed : scrubbed),
    )
  }

  confirm(done: Done<void>): void {
    const log = this.#log
    const one = (segment: Segment, ended: Done<void>): void => {
      const known = log.findings.of(segment)
      const checkAll = (): void =>
        this.#check(segment, log.deps.disks.moves, {}, (error, { isDamaged }) => {
          if (error === null && !isDamaged) this.#dismiss(segment)
          ended(error)
        })
      if (known === null) return checkAll()
      const request: ScanRequest = {
        disk: known.disk,
        segment,
        from: known,
        onBatch: () => {},
        onChunk: (_, next) => next(null),
      }
      scanSegment(log, request, (error, { problem }) =>
        error === null && problem === null ? checkAll() : ended(error),
      )
    }
    eachLimited(log.findings.segments, 1, one, done)
  }

  repair(damage: Damage, donors: readonly Donor[], done: (failure: RepairFailure | null) => void): void {
    const log = this.#log
    const { compactor, remover } = log.deps
    const segment = log.findings.segments.find((each) => log.findings.of(each)?.reason === damage.reason)
    if (segment === undefined) return done({ kind: 'busy', reason: 'the segment has changed' })
    const finding = log.findings.of(segment) as Finding
    const resumeCompaction = compactor.pause(log)
    log.findings.isRepairing = true
    new SegmentRepair(log, segment, donors, (failure) => {
      log.findings.isRepairing = false
      finding.missing = failure?.missing ?? finding.missing
      resumeCompaction()
      if (hasMaxLag(log)) remover.eraseSoon()
      done(failure)
    }).run(finding.missing ?? finding)
  }

  readonly donate: Donor = ({ from, below, maxBytes }, done) => {
    const log = this.#log
    // Compaction may advance during the read. The earlier `cleanedEnd` and the later marks hold in either case.
    const { cleanedEnd } = log
    const wasRead: Done<LogSlice> = (error, { bytes, parts }) =>
      done(
        error !== null || bytes === 0
          ? null
          : {
              ...compactionState(log),
              cleanedEnd: Math.min(cleanedEnd, log.cleanedEnd),
              batches: Buffer.concat(parts),
            },
      )
    const cached = log.readForCopy(from, maxBytes, below, wasRead)
    if (cached !== null) wasRead(null, cached)
  }

  #check(segment: Segment, disk: Disk, options: ScrubOptions, done: Done<Scrubbed>): void {
    const log = this.#log
    const index = new IndexCheck(segment)
    const request: ScanRequest = {
      disk,
      segment,
      from: { position: 0, offset: segment.baseOffset },
      onBatch: (bytes, at, position) => {
        index.add(bytes, at, position)
        options.onBatch?.(bytes, at)
      },
      needsRecords: options.needsRecords,
      onChunk: ({ length }, next) =>
        options.pace === undefined
          ? next(null)
          : options.pace(length, (isWanted) => next(isWanted ? null : changedError(segment))),
    }
    const scanned: Done<ScanEnd> = (error, end) => {
      if (error !== null) return done(error, NOT_SCRUBBED)
      if (end.problem !== null) return this.#record(request, { ...end, problem: end.problem }, done)
      const { problem: reason } = index
      const result = {
        baseOffset: segment.baseOffset,
        endOffset: end.offset,
        isDamaged: false,
        hasRebuiltIndex: reason !== null,
      }
      if (reason === null) return done(null, result)
      log.deps.world.log.warn({ path: segment.logPath, reason }, 'an index does not match its segment, and is rebuilt')
      log.deps.indexes.rebuild(segment, log.config.indexIntervalBytes, (failed) => done(failed, result))
    }
    index.load(disk, (error) => (error === null ? scanSegment(log, request, scanned) : done(error, NOT_SCRUBBED)))
  }

  #record({ segment, disk }: ScanRequest, end: ScanEnd & { readonly problem: string }, done: Done<Scrubbed>): void {
    const log = this.#log
    const { truncations } = segment
    const endOffset = log.writtenEndOf(segment)
    findBatchAfter(log, segment, end, ({ offset: below }) => {
      if (segment.removed) return done(changedError(segment), NOT_SCRUBBED)
      const { position, offset, problem: reason } = end
      if (log.findings.of(segment) === null)
        log.deps.world.log.error(
          { path: segment.logPath, reason },
          'a segment is damaged: its damaged records are not served until it is repaired',
        )
      log.findings.confirm(segment, { position, offset, below, reason, disk, truncations })
      log.events.damaged?.()
      done(null, { baseOffset: segment.baseOffset, endOffset, isDamaged: true, hasRebuiltIndex: false })
    })
  }

  /** An operator may have replaced the file, so readers must open it again. */
  #dismiss(segment: Segment): void {
    this.#log.findings.dismiss(segment)
    if (!segment.unsynced) this.#log.deps.files.close(segment)
  }
}
