import { ErrorCode, jitteredBackoff } from '@millrace/base'
import { type BatchReader, isAccessError, KafkaError, type StoredBatches, type TopicPartition } from '@millrace/client'
import type { ClientWorld } from '@millrace/client/internal'
import {
  isControl,
  lastOffset,
  baseOffset,
  nextOffset,
  producerId,
  recordCount,
  wholeBatchBytes,
} from '@millrace/records'
import type { CopiedPartition, CopyStatus, OpenTransaction } from './copied-partition.ts'
import { Backlog, type BacklogThrottle } from './backlog-throttle.ts'
import { differingOffset } from './last-records.ts'
import { isFiller, LostMarkers } from './lost-markers.ts'
import { Losses } from './losses.ts'
import { MarkerAges } from './marker-ages.ts'
import { CopyStopped, otherRecordsAt } from './problems.ts'
import { hasRecordsBefore, hasSameRecords, isRewritten, wholeBatches } from './same-records.ts'
import type { SourceOffsets } from './source-offsets.ts'
import type { RateLimiter } from './rate-limiter.ts'
import { type CopiedEnd, copiedId, gaps, takeBatches } from './take-batches.ts'

export interface CopyDeps {
  readonly local: CopiedPartition
  readonly reader: Pick<BatchReader, 'read'>
  readonly clock: ClientWorld
  readonly offsets: Pick<SourceOffsets, 'range' | 'newestRecord'>
  readonly limit: RateLimiter
  readonly backlogThrottle: BacklogThrottle
  readonly warn: (warning: string) => void
  /** Called each time the source denies a request or rejects the credentials. The copy retries. */
  readonly denied: (problem: string) => void
}

const PAUSE = { first: 100, max: 5_000 }
const BUSY_MS = 20
/**
 * How long the source may be silent before it counts as unresponsive. A healthy source responds twice a second, even
 * without new records.
 */
const SILENT_MS = 5_000
/** The maximum of unreplicated data before copying waits for the followers. */
const MAX_UNCOMMITTED_BYTES = 32 * 1024 * 1024
/**
 * After this many empty responses to fetches below the source's high watermark, the remaining batches are assumed to
 * have been compacted away.
 */
const MAX_EMPTY_RESPONSES = 3
const FEW_REPLICAS = 'too few replicas here have the copied records: check for brokers that are down'
const UNKNOWN_TOPIC =
  'if it was deleted, or if migration.source.config names another cluster than --from did, delete the copy'

/** Copies one partition as long as this node leads it. */
export class PartitionCopy {
  readonly local: CopiedPartition
  private readonly deps: CopyDeps
  private readonly losses: Losses
  private readonly lostMarkers: LostMarkers
  private readonly markerAges: MarkerAges
  private readonly backlog = new Backlog()
  private isOver = false
  private isStopped = false
  private problem: string | null = null
  private failures = 0
  /** Whether the source has been verified to still have the last copied records. */
  private isValidated = false
  /** The source leader epoch whose batches can be copied without validating again, or null for any epoch. */
  private sourceEpoch: number | null = null
  /** The leader epoch of the batch that is waiting for validation. */
  private nextEpoch: number | null = null
  /** The end offset and source leader epoch of the last batch that this leader copied. */
  private lastTaken: CopiedEnd = { endOffset: 0, sourceEpoch: null }
  private sourceStart = 0
  private sourceEnd: number | null = null
  private caughtUpMs: number
  /**
   * The time at which the mirror was last known to be caught up. Unlike `caughtUpMs`, this starts at the time of the
   * log's last append, so it can be earlier than this node's leadership.
   */
  private knownCaughtUpMs: number
  private uncommitted = { bytes: 0, end: 0 }
  private emptyResponses = { count: 0, highWatermark: -1 }

  constructor(deps: CopyDeps) {
    this.deps = deps
    this.local = deps.local
    this.losses = new Losses(deps.local.endOffset, deps.warn)
    this.lostMarkers = new LostMarkers(deps.local)
    this.markerAges = new MarkerAges(deps.local, deps.clock)
    this.caughtUpMs = deps.clock.now()
    const isEmpty = deps.local.endOffset === deps.local.logStart
    this.knownCaughtUpMs = this.caughtUpMs - (isEmpty ? 0 : Math.max(0, deps.clock.wallMs() - deps.local.writtenMs))
  }

  get status(): CopyStatus {
    const { topic, partition, source, endOffset } = this.local
    const { sourceEnd, problem } = this
    const behindMs = Math.round(this.deps.clock.now() - this.caughtUpMs)
    const isCaughtUp = sourceEnd !== null && endOffset >= sourceEnd && behindMs < SILENT_MS
    const state = this.isStopped ? 'stopped' : isCaughtUp ? 'in step' : 'copying'
    const { warning } = this.losses
    return { topic, partition, source: source.topic, state, endOffset, sourceEnd, behindMs, problem, warning }
  }

  end(): void {
    this.isOver = true
  }

  /** Resolves when the copy has ended or stopped. Never rejects. */
  async run(): Promise<void> {
    while (!this.isOver) {
      try {
        await this.step()
        this.problem = null
        this.failures = 0
      } catch (error) {
        const { message } = error as Error
        this.problem = message
        if (isAccessError(error)) this.deps.denied(message)
        if (error instanceof CopyStopped) {
          this.isStopped = true
          return
        }
        // Validate again after an error, because the source may have been replaced in the meantime.
        this.isValidated = false
        this.backlog.failed(this.deps.clock.now())
        await this.pause(jitteredBackoff(PAUSE, this.failures++, () => this.deps.clock.random()))
      }
    }
  }

  private async step(): Promise<void> {
    const { local, deps } = this
    const requestedMs = deps.clock.now()
    // If validation has fetched from the source, reuse its response for copying. Its batches are known to continue the
    // mirror's log, whereas the source could change before a second fetch.
    const validation = this.isValidated ? null : await this.validateEnd()
    // Do not fetch offsets that the source has deleted. The first batch in the response then shows where the gap ends.
    const from = validation === null ? Math.max(local.endOffset, this.sourceStart) : local.endOffset
    const response = validation ?? (await this.read(from))
    const respondedMs = deps.clock.now()
    // Yield to the event loop between the responses for different partitions.
    await new Promise<void>((resolve) => void deps.clock.afterReading(resolve))
    if (response === null || this.isOver) return
    const { endOffset } = local
    // The fetch skipped offsets that the source had deleted. If a new source leader still has those offsets, discard
    // the response and validate again.
    if (from > endOffset && response.logStart < from) return void (this.isValidated = false)
    const { batches, sourceEpoch, nextEpoch } = takeBatches(response.bytes, {
      endOffset,
      sourceEpoch: this.sourceEpoch,
    })
    const taken = batches.length > 0 ? batches : await this.holeAtEnd(response)
    this.noteLateness(taken)
    const whole = await this.withLostMarkers(taken, response, requestedMs)
    const last = whole.at(-1)
    const to = last === undefined ? endOffset : nextOffset(last, 0)
    this.backlog.advance({ from: endOffset, to, sourceEnd: response.highWatermark }, respondedMs)
    await this.write(whole)
    if (batches.length > 0) this.lastTaken = { endOffset: to, sourceEpoch }
    this.losses.recordDeleted(endOffset, Math.min(response.logStart, local.endOffset))
    // The source's leader epoch normally comes from the newly copied batches. There may be none, if one large, already
    // copied batch filled the whole validation response. In that case, use the epoch that triggered the validation.
    this.sourceEpoch = (batches.length === 0 ? this.nextEpoch : null) ?? sourceEpoch
    this.nextEpoch = nextEpoch
    if (nextEpoch !== null || response.highWatermark < endOffset) this.isValidated = false
    this.trackSource(response, respondedMs)
  }

  private withLostMarkers(
    batches: readonly Uint8Array[],
    response: StoredBatches,
    requestedMs: number,
  ): Promise<readonly Uint8Array[]> {
    this.markerAges.onResponse({ leaderEpoch: response.leaderEpoch, askedMs: requestedMs })
    return this.lostMarkers.restore(batches, {
      logStart: response.logStart,
      hasRecords: (open) => this.hasRecordsOf(open, response),
      keepsMarker: (open) => this.markerAges.isKept(open),
    })
  }

  /** Fetches from the source, or returns null if the offset is out of range. */
  private async read(offset: number): Promise<StoredBatches | null> {
    const { reader, limit } = this.deps
    // Wait before fetching, or the response would sit in memory while copying is throttled.
    const wait = (): Promise<void> | null => limit.wait() ?? this.backlogPause
    for (let pause = wait(); pause !== null && !this.isOver; pause = wait()) await pause
    if (this.isOver) return null
    const response = await reader
      .read({ ...this.local.source, partition: this.local.partition, offset })
      .catch((error: unknown) => this.onOffsetOutOfRange(error))
    if (response === null) return null
    limit.count(response.bytes.length)
    this.setSourceStart(response.logStart)
    return response
  }

  /**
   * Checks that the source still has the mirror's last batch. The source may have lost the batch in a leader election,
   * or may have been replaced by a different cluster.
   */
  private async validateEnd(): Promise<StoredBatches | null> {
    const { local } = this
    // Wait for replication first, because a new leader's records above the high watermark may still be replaced.
    await this.awaitReplication(local.endOffset)
    const copied = await this.lateRecords()
    const response = copied === null ? null : await this.batchesFrom(lastOffset(copied, 0))
    if (copied !== null && response !== null) {
      if (!hasSameRecords(copied, response.bytes) || isRewritten(response.bytes, this.lastTaken))
        throw otherRecordsAt(local.endOffset - 1)
      if (response.highWatermark < local.endOffset) await this.checkRange()
    }
    // If compaction has removed the mirror's last batch from the source, the comparison above proves nothing. Compare
    // earlier records instead.
    if (
      copied !== null &&
      local.isCompacted &&
      (response === null || !hasRecordsBefore(response.bytes, local.endOffset))
    ) {
      const range = { from: Math.max(local.logStart, this.sourceStart), to: baseOffset(copied, 0) }
      const differing = await differingOffset(local, range, (offset) => this.batchesFrom(offset))
      if (differing !== null) throw otherRecordsAt(differing)
    }
    this.sourceEpoch = null
    this.isValidated = true
    return response
  }

  /**
   * Returns a batch with records from the end of the mirror, searching backwards past batches that only fill gaps.
   * Returns null if no records are found.
   */
  private async lateRecords(): Promise<Uint8Array | null> {
    const { local } = this
    for (let back = 1, offset = local.endOffset; offset > local.logStart && !this.isOver; back *= 2) {
      offset = Math.max(local.logStart, local.endOffset - back)
      const batch = await local.batchAt(offset)
      if (batch !== null && !isFiller(batch)) return batch
    }
    return null
  }

  /**
   * Fetches the source's batches starting at an offset that was already copied. Returns null if the source has deleted
   * that offset, or has no batch at or after it.
   */
  private async batchesFrom(offset: number): Promise<StoredBatches | null> {
    while (!this.isOver) {
      const response = await this.read(offset)
      if (response === null && this.sourceStart > offset) break
      if (response !== null) {
        if (wholeBatchBytes(response.bytes, 0) !== 0) return response
        if (response.highWatermark <= offset) await this.checkRange()
        else if (await this.hasNothingFrom(offset, response)) break
      }
      await this.pause(BUSY_MS)
    }
    return null
  }

  /** Whether the source replica that responded still has any of the transaction's copied records. */
  private async hasRecordsOf(transaction: OpenTransaction, { leaderEpoch }: StoredBatches): Promise<boolean> {
    const { endOffset } = this.local
    const isOfIt = (batch: Uint8Array): boolean =>
      copiedId(producerId(batch, 0)) === transaction.producerId &&
      baseOffset(batch, 0) < endOffset &&
      recordCount(batch, 0) > 0 &&
      !isControl(batch, 0)
    for (let offset = transaction.txnStartOffset; offset < endOffset;) {
      const response = await this.batchesFrom(offset)
      // Fail if the source leader changes during the scan. Replicas compact independently, so one replica may still
      // have the transaction's records and marker where another has a gap.
      if (response !== null && response.leaderEpoch !== leaderEpoch) throw new Error('the source leader changed')
      const batches = response === null ? [] : wholeBatches(response.bytes)
      if (batches.some(isOfIt)) return true
      const last = batches.at(-1)
      if (last === undefined && this.sourceStart <= offset) break
      offset = last === undefined ? this.sourceStart : nextOffset(last, 0)
    }
    return false
  }

  private get backlogPause(): Promise<void> | null {
    return this.backlog.isAtWork ? this.deps.backlogThrottle.wait() : null
  }

  private async write(batches: readonly Uint8Array[]): Promise<void> {
    const { local, uncommitted } = this
    if (batches.length === 0) return
    this.emptyResponses.count = 0
    const bytes = batches.reduce((sum, { length }) => sum + length, 0)
    // Start with a short backoff, because a busy log usually waits for just one fsync.
    for (let busyMs = 2; !this.isOver; busyMs = Math.min(2 * busyMs, BUSY_MS)) {
      const pause = this.backlogPause ?? this.append(batches, bytes, busyMs)
      if (pause === null) break
      await pause
    }
    uncommitted.bytes += bytes
    if (uncommitted.bytes < MAX_UNCOMMITTED_BYTES) return
    await this.awaitReplication(uncommitted.end)
    this.uncommitted = { bytes: 0, end: local.endOffset }
  }

  /** Appends the batches and returns null, or returns a pause to wait for if the disk cannot keep up. */
  private append(batches: readonly Uint8Array[], bytes: number, busyMs: number): Promise<void> | null {
    const { local, deps } = this
    const beganMs = deps.clock.now()
    const error = local.append(batches)
    if (error === ErrorCode.REQUEST_TIMED_OUT) return this.pause(busyMs)
    if (error !== ErrorCode.NONE) throw new KafkaError(error, 'writing the copy')
    const { endOffset } = local
    if (this.backlog.isAtWork) deps.backlogThrottle.wrote(bytes, beganMs, () => local.highWatermark >= endOffset)
    return null
  }

  /** Waits until the followers have the log up to this offset. */
  private async awaitReplication(offset: number): Promise<void> {
    const { clock } = this.deps
    const beganMs = clock.now()
    while (this.local.highWatermark < offset && !this.isOver) {
      const isLong = clock.now() - beganMs >= SILENT_MS
      if (isLong) this.problem = FEW_REPLICAS
      await this.pause(isLong ? PAUSE.first : BUSY_MS)
    }
  }

  /**
   * Returns gap batches up to the source's high watermark if all the remaining records were deleted or compacted away.
   * Without these batches, the mirror would never reach the source's end offset.
   */
  private async holeAtEnd(response: StoredBatches): Promise<readonly Uint8Array[]> {
    const { endOffset } = this.local
    const { bytes, logStart, highWatermark } = response
    if (bytes.length > 0 || highWatermark <= endOffset) return []
    // Fill the gap all the way to the high watermark, or not at all. The source's log start offset is not a safe place
    // to stop, because it may lie in the middle of a batch.
    const isHole = logStart >= highWatermark || (await this.hasNothingFrom(endOffset, response))
    return isHole ? gaps(endOffset, highWatermark) : []
  }

  /**
   * Decides whether an empty response means that compaction has removed all records from `offset` on. One response is
   * not proof, because a slow source also returns empty responses. The source must return several empty responses with
   * the same high watermark, and must not report a record at or after `offset`.
   */
  private async hasNothingFrom(offset: number, { wasFirst, highWatermark }: StoredBatches): Promise<boolean> {
    if (!this.local.isCompacted) return false
    if (this.emptyResponses.highWatermark !== highWatermark) this.emptyResponses = { count: 0, highWatermark }
    if (!wasFirst || ++this.emptyResponses.count < MAX_EMPTY_RESPONSES) return false
    this.emptyResponses.count = 0
    return ((await this.deps.offsets.newestRecord(this.sourcePartition)) ?? -1) < offset
  }

  private noteLateness(batches: readonly Uint8Array[]): void {
    const { isCompacted, deleteRetentionMs, logStart, endOffset } = this.local
    const isLate = this.deps.clock.now() - this.knownCaughtUpMs > deleteRetentionMs
    if (isCompacted && isLate && endOffset > logStart) this.losses.recordLateBatches(batches)
  }

  /** Advances the mirror's log start offset to the source's, and records the source's end offset. */
  private trackSource({ highWatermark, lastStableOffset, logStart }: StoredBatches, respondedMs: number): void {
    const { local } = this
    const start = Math.min(logStart, local.highWatermark)
    if (start > local.logStart) local.deleteBefore(start)
    this.sourceEnd = highWatermark
    if (local.endOffset < highWatermark) return
    this.caughtUpMs = respondedMs
    this.knownCaughtUpMs = respondedMs
    const isOver = ({ txnStartOffset: first }: OpenTransaction): boolean =>
      first >= logStart && first < lastStableOffset
    this.losses.withoutMarker = local.openTransactions().find(isOver)?.txnStartOffset ?? null
  }

  /**
   * Handles a failed fetch. If the offset is below the source's log start offset, copying skips the deleted records. If
   * the source's log ends before the mirror's, the source has lost records and copying stops.
   */
  private async onOffsetOutOfRange(error: unknown): Promise<null> {
    if (!(error instanceof KafkaError)) throw error
    // Throw a retriable error, because a source broker that has just started may not know its topics yet. Retrying is
    // safe: the fetch uses the topic ID, so it never reads a different topic with the same name.
    if (error.code === ErrorCode.UNKNOWN_TOPIC_ID)
      throw new Error(`the source does not know topic ${this.local.source.topic}: ${UNKNOWN_TOPIC}`, { cause: error })
    if (error.code !== ErrorCode.OFFSET_OUT_OF_RANGE) throw error
    // Also compare the last records again. `checkRange` alone would miss a truncation if the source's log has already
    // grown back.
    this.isValidated = false
    await this.checkRange()
    return null
  }

  private async checkRange(): Promise<void> {
    const { endOffset } = this.local
    const { earliest, latest } = await this.deps.offsets.range(this.sourcePartition)
    if (latest < endOffset)
      throw new CopyStopped(
        `the source ends at offset ${latest}, but was copied up to ${endOffset}: it has lost records`,
      )
    this.setSourceStart(earliest)
  }

  private setSourceStart(offset: number): void {
    this.sourceStart = offset
    this.losses.setSourceStart(offset)
  }

  private get sourcePartition(): TopicPartition {
    return { topic: this.local.source.topic, partition: this.local.partition }
  }

  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.deps.clock.after(ms, resolve).unref())
  }
}
