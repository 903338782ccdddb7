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
/** A source that has no new records responds twice a second. */
const SILENT_MS = 5_000
/** The maximum of unreplicated data before copying waits for the followers. */
const MAX_UNCOMMITTED_BYTES = 32 * 1024 * 1024
/** After this many responses without batches below the high watermark there are none: compaction has removed them. */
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
  /** The source has shown that it has what was copied. */
  private isValidated = false
  /** The leader epoch that the next batch of the source may have without another proof; null for any. */
  private sourceEpoch: number | null = null
  /** The leader epoch of the batch that waits for the proof. */
  private nextEpoch: number | null = null
  /** The last batch of the source that this leader has copied. */
  private lastTaken: CopiedEnd = { endOffset: 0, sourceEpoch: null }
  private sourceStart = 0
  private sourceEnd: number | null = null
  private caughtUpMs: number
  /** The same as far as the log can tell, so also before this node led it. */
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
        // The source may have been replaced meanwhile.
        this.isValidated = false
        this.backlog.failed(this.deps.clock.now())
        await this.pause(jitteredBackoff(PAUSE, this.failures++, () => this.deps.clock.random()))
      }
    }
  }

  private async step(): Promise<void> {
    const { local, deps } = this
    const requestedMs = deps.clock.now()
    // What follows in the response that proves the copy belongs to it, whatever happens at the source later.
    const validation = this.isValidated ? null : await this.validateEnd()
    // The source may have deleted what comes next. Then its first batch shows how large the hole is.
    const from = validation === null ? Math.max(local.endOffset, this.sourceStart) : local.endOffset
    const response = validation ?? (await this.read(from))
    const respondedMs = deps.clock.now()
    // Others have their turn between the responses for two partitions.
    await new Promise<void>((resolve) => void deps.clock.afterReading(resolve))
    if (response === null || this.isOver) return
    const { endOffset } = local
    // Another leader of the source may still have what the last one had deleted.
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
    // A large batch may leave no room for the next one in the validation response. That one is known by its epoch.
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

  /** Null if the source has no such offset. */
  private async read(offset: number): Promise<StoredBatches | null> {
    const { reader, limit } = this.deps
    // A response would only sit in memory while the copy is throttled.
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

  /** Compares the last batch with the source, which may have lost it in an election, or may be another cluster. */
  private async validateEnd(): Promise<StoredBatches | null> {
    const { local } = this
    // What a new leader has above its high watermark may still be replaced.
    await this.awaitReplication(local.endOffset)
    const copied = await this.lateRecords()
    const response = copied === null ? null : await this.batchesFrom(lastOffset(copied, 0))
    if (copied !== null && response !== null) {
      if (!hasSameRecords(copied, response.bytes) || isRewritten(response.bytes, this.lastTaken))
        throw otherRecordsAt(local.endOffset - 1)
      if (response.highWatermark < local.endOffset) await this.checkRange()
    }
    // A batch that compaction has removed proves nothing.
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

  /** The last batch of the copy, or an earlier one if that only fills a hole. Null if there are no records. */
  private async lateRecords(): Promise<Uint8Array | null> {
    const { local } = this
    for (let back = 1, offset = local.endOffset; offset > local.logStart && !this.isOver; back *= 2) {
      offset = Math.max(local.logStart, local.endOffset - back)
      const batch = await local.batchAt(offset)
      if (batch !== null && !isFiller(batch)) return batch
    }
    return null
  }

  /** What the source has from a copied offset on; null if it has deleted that, or has no batch from there on. */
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

  /** Whether the replica that responded still has any of the records that the copy has of a transaction. */
  private async hasRecordsOf(transaction: OpenTransaction, { leaderEpoch }: StoredBatches): Promise<boolean> {
    const { endOffset } = this.local
    const isOfIt = (batch: Uint8Array): boolean =>
      copiedId(producerId(batch, 0)) === transaction.producerId &&
      baseOffset(batch, 0) < endOffset &&
      recordCount(batch, 0) > 0 &&
      !isControl(batch, 0)
    for (let offset = transaction.txnStartOffset; offset < endOffset;) {
      const response = await this.batchesFrom(offset)
      // Another replica may have records and their marker where the first one has a gap.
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
    // A log usually waits for one sync, which takes a few milliseconds.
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

  /** Null if the batches are written; a pause if the disk does not keep up. */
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

  /** The source may have deleted or compacted its last batches, and the copy must not stay behind for ever. Returns the gaps for them. */
  private async holeAtEnd(response: StoredBatches): Promise<readonly Uint8Array[]> {
    const { endOffset } = this.local
    const { bytes, logStart, highWatermark } = response
    if (bytes.length > 0 || highWatermark <= endOffset) return []
    // A source that still has records may begin within a batch, so a copy must not end at its log start offset.
    const isHole = logStart >= highWatermark || (await this.hasNothingFrom(endOffset, response))
    return isHole ? gaps(endOffset, highWatermark) : []
  }

  /**
   * Whether there are no records from an offset on, after a response without batches. Only compaction removes records at the end, and a source that is slow may
   * respond without batches, too: so it must do so several times with the same end, and know of no record there.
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

  /** Begins where the source begins, and remembers how far that is. */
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

  /** The source has no such offset. Records that it has deleted are missing here, too; but a log that has become shorter has lost some. */
  private async onOffsetOutOfRange(error: unknown): Promise<null> {
    if (!(error instanceof KafkaError)) throw error
    // A broker that has just started may not know its topics yet. Another topic with this name is never read, so it can be asked again.
    if (error.code === ErrorCode.UNKNOWN_TOPIC_ID)
      throw new Error(`the source does not know topic ${this.local.source.topic}: ${UNKNOWN_TOPIC}`, { cause: error })
    if (error.code !== ErrorCode.OFFSET_OUT_OF_RANGE) throw error
    // It may have grown again before it reports its end.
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
