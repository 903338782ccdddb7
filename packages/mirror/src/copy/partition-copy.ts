import { ErrorCode, growingPause } from '@millrace/base'
import {
  type BatchReader,
  type ClientWorld,
  KafkaError,
  type StoredBatches,
  type TopicPartition,
} from '@millrace/client'
import type { MirrorSource } from '@millrace/settings'
import { wholeBatchBytes } from '@millrace/records'
import { Losses } from './losses.ts'
import { CopyStopped } from './problems.ts'
import { hasSameRecords } from './same-records.ts'
import type { SourceOffsets } from './source-offsets.ts'
import type { SpeedLimit } from './speed-limit.ts'
import { gaps, takeBatches } from './take-batches.ts'

/** A partition of this cluster that copies another one, on the broker that leads it. */
export interface CopiedPartition extends TopicPartition {
  readonly source: MirrorSource
  readonly logStart: number
  /** Where the log ends. */
  readonly endOffset: number
  /** Where it ends for readers. */
  readonly highWatermark: number
  /** Compaction removes records of the source, also its last ones. */
  readonly isCompacted: boolean
  /** For how long compaction keeps tombstones. */
  readonly deleteRetentionMs: number
  /** The last batch; null if the log is empty. */
  lastBatch(): Promise<Uint8Array | null>
  /** Writes batches that continue the log. See `Replica.copied`. */
  append(batches: readonly Uint8Array[]): ErrorCode
  /** Deletes the records before this offset, which must not be above the high watermark. */
  deleteBefore(offset: number): void
}

/** What a node says about a copy. */
export interface CopyStatus extends TopicPartition {
  readonly source: string
  readonly state: 'copying' | 'in step' | 'stopped'
  /** The end of the copy, and of the source when it last answered; null before. */
  readonly endOffset: number
  readonly sourceEnd: number | null
  /** How long ago the copy had all that the source had, but not longer than this node leads it. What the source got since then may be missing. */
  readonly behindMs: number
  /** Why it stopped, or what fails at the moment; null if nothing does. */
  readonly problem: string | null
  /** What the source removed before this leader could copy it; null if nothing. The copy goes on. */
  readonly warning: string | null
}

export interface CopyParts {
  readonly local: CopiedPartition
  readonly reader: Pick<BatchReader, 'read'>
  readonly clock: ClientWorld
  readonly offsets: Pick<SourceOffsets, 'range' | 'newestRecord'>
  readonly limit: SpeedLimit
  readonly warn: (warning: string) => void
}

const PAUSE = { first: 100, longest: 5_000 }
const BUSY_MS = 20
/** A source that has no new records answers twice a second. */
const SILENT_MS = 5_000
/** So much may wait for the followers before more is copied. */
const MOST_UNCOMMITTED_BYTES = 32 * 1024 * 1024
/** After so many answers without batches below the high watermark there are none: compaction has removed them. */
const EMPTY_ANSWERS = 3
const FEW_REPLICAS = 'too few replicas here have what was copied: look for brokers that are down'
const UNKNOWN_TOPIC =
  'if it was deleted, or if migration.source.config names another cluster than --from did, delete the copy'

/** Copies one partition as long as this node leads it. */
export class PartitionCopy {
  readonly local: CopiedPartition
  private readonly parts: CopyParts
  private readonly losses: Losses
  private isOver = false
  private isStopped = false
  private problem: string | null = null
  private failures = 0
  /** The source has shown that it has what was copied. */
  private isProven = false
  /** The leader epoch that the next batch of the source may have without another proof; null for any. */
  private sourceEpoch: number | null = null
  /** The leader epoch of the batch that waits for the proof. */
  private nextEpoch: number | null = null
  private sourceStart = 0
  private sourceEnd: number | null = null
  private inStepMs: number
  private uncommitted = { bytes: 0, end: 0 }
  private emptyAnswers = { count: 0, highWatermark: -1 }

  constructor(parts: CopyParts) {
    this.parts = parts
    this.local = parts.local
    this.losses = new Losses(parts.local.endOffset, parts.warn)
    this.inStepMs = parts.clock.now()
  }

  get status(): CopyStatus {
    const { topic, partition, source, endOffset } = this.local
    const { sourceEnd, problem } = this
    const behindMs = Math.round(this.parts.clock.now() - this.inStepMs)
    const isInStep = sourceEnd !== null && endOffset >= sourceEnd && behindMs < SILENT_MS
    const state = this.isStopped ? 'stopped' : isInStep ? 'in step' : 'copying'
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
        if (error instanceof CopyStopped) {
          this.isStopped = true
          return
        }
        // Meanwhile the source may have become another one.
        this.isProven = false
        await this.pause(growingPause(PAUSE, this.failures++, () => this.parts.clock.random()))
      }
    }
  }

  private async step(): Promise<void> {
    const { local, parts } = this
    // What follows in the answer that proves the copy belongs to it, whatever happens at the source later.
    const proof = this.isProven ? null : await this.prove()
    // The source may have deleted what comes next. Then its first batch tells how large the hole is.
    const from = proof === null ? Math.max(local.endOffset, this.sourceStart) : local.endOffset
    const answer = proof ?? (await this.read(from))
    const answeredMs = parts.clock.now()
    // Others have their turn between the answers for two partitions.
    await new Promise<void>((resolve) => void parts.clock.afterReading(resolve))
    if (answer === null || this.isOver) return
    const { endOffset } = local
    // Another leader of the source may still have what the last one had deleted.
    if (from > endOffset && answer.logStart < from) return void (this.isProven = false)
    const { batches, sourceEpoch, nextEpoch } = takeBatches(answer.bytes, { endOffset, sourceEpoch: this.sourceEpoch })
    const taken = batches.length > 0 ? batches : await this.holeAtEnd(answer)
    this.noteLateness(taken)
    await this.write(taken)
    this.losses.passedDeleted(endOffset, Math.min(answer.logStart, local.endOffset))
    // A large batch may leave no room for the next one in the answer with the proof. That one is known by its epoch.
    this.sourceEpoch = (batches.length === 0 ? this.nextEpoch : null) ?? sourceEpoch
    this.nextEpoch = nextEpoch
    if (nextEpoch !== null || answer.highWatermark < endOffset) this.isProven = false
    this.follow(answer, answeredMs)
  }

  /** Null if the source has no such offset. */
  private async read(offset: number): Promise<StoredBatches | null> {
    const { reader, limit } = this.parts
    for (let pause = limit.wait(); pause !== null && !this.isOver; pause = limit.wait()) await pause
    if (this.isOver) return null
    const answer = await reader
      .read({ ...this.local.source, partition: this.local.partition, offset })
      .catch((error: unknown) => this.outside(error))
    if (answer === null) return null
    limit.count(answer.bytes.length)
    this.sourceBeginsAt(answer.logStart)
    return answer
  }

  /** Compares the last batch with the source, which may have lost it in an election, or may be another cluster. */
  private async prove(): Promise<StoredBatches | null> {
    const { local } = this
    // What a new leader has above its high watermark may still be replaced.
    await this.replicated(local.endOffset)
    const copied = this.isOver ? null : await local.lastBatch()
    const answer = copied === null ? null : await this.lastOfSource()
    if (copied !== null && answer !== null && !hasSameRecords(copied, answer.bytes))
      throw new CopyStopped(`the source has other records at offset ${local.endOffset - 1} than were copied`)
    this.sourceEpoch = null
    this.isProven = true
    return answer
  }

  /** What the source has from the last copied offset on; null if it has deleted that. */
  private async lastOfSource(): Promise<StoredBatches | null> {
    const last = this.local.endOffset - 1
    while (!this.isOver) {
      const answer = await this.read(last)
      if (answer === null && this.sourceStart > last) break
      if (answer !== null) {
        if (wholeBatchBytes(answer.bytes, 0) !== 0) return answer
        if (answer.highWatermark <= last) await this.checkRange()
        else if (await this.hasNothingFrom(last, answer)) break
      }
      await this.pause(BUSY_MS)
    }
    return null
  }

  private async write(batches: readonly Uint8Array[]): Promise<void> {
    const { local, uncommitted } = this
    if (batches.length === 0) return
    this.emptyAnswers.count = 0
    while (!this.isOver) {
      const error = local.append(batches)
      if (error === ErrorCode.NONE) break
      // The disk does not keep up.
      if (error !== ErrorCode.REQUEST_TIMED_OUT) throw new KafkaError(error, 'writing the copy')
      await this.pause(BUSY_MS)
    }
    uncommitted.bytes += batches.reduce((sum, { length }) => sum + length, 0)
    if (uncommitted.bytes < MOST_UNCOMMITTED_BYTES) return
    await this.replicated(uncommitted.end)
    this.uncommitted = { bytes: 0, end: local.endOffset }
  }

  /** Waits until the followers have the log up to this offset. */
  private async replicated(offset: number): Promise<void> {
    const { clock } = this.parts
    const beganMs = clock.now()
    while (this.local.highWatermark < offset && !this.isOver) {
      const isLong = clock.now() - beganMs >= SILENT_MS
      if (isLong) this.problem = FEW_REPLICAS
      await this.pause(isLong ? PAUSE.first : BUSY_MS)
    }
  }

  /** The source may have deleted or compacted its last batches, and the copy must not stay behind for ever. Returns the gaps for them. */
  private async holeAtEnd(answer: StoredBatches): Promise<readonly Uint8Array[]> {
    const { endOffset } = this.local
    const { bytes, logStart, highWatermark } = answer
    if (bytes.length > 0 || highWatermark <= endOffset) return []
    // A source that still has records may begin within a batch, so its start is no place for a copy to end.
    const isHole = logStart >= highWatermark || (await this.hasNothingFrom(endOffset, answer))
    return isHole ? gaps(endOffset, highWatermark) : []
  }

  /**
   * Whether there are no records from an offset on, after an answer without batches. Only compaction removes records at the end, and a source that is slow may
   * answer without batches, too: so it must do so several times with the same end, and know of no record there.
   */
  private async hasNothingFrom(offset: number, { wasFirst, highWatermark }: StoredBatches): Promise<boolean> {
    if (!this.local.isCompacted) return false
    if (this.emptyAnswers.highWatermark !== highWatermark) this.emptyAnswers = { count: 0, highWatermark }
    if (!wasFirst || ++this.emptyAnswers.count < EMPTY_ANSWERS) return false
    this.emptyAnswers.count = 0
    return ((await this.parts.offsets.newestRecord(this.sourcePlace)) ?? -1) < offset
  }

  private noteLateness(batches: readonly Uint8Array[]): void {
    const { isCompacted, deleteRetentionMs, logStart, endOffset } = this.local
    const isLate = this.parts.clock.now() - this.inStepMs > deleteRetentionMs
    if (isCompacted && isLate && endOffset > logStart) this.losses.cameLate(batches)
  }

  /** Begins where the source begins, and remembers how far that is. */
  private follow({ highWatermark, logStart }: StoredBatches, answeredMs: number): void {
    const { local } = this
    const start = Math.min(logStart, local.highWatermark)
    if (start > local.logStart) local.deleteBefore(start)
    this.sourceEnd = highWatermark
    if (local.endOffset >= highWatermark) this.inStepMs = answeredMs
  }

  /** The source has no such offset. Records that it has deleted are missing here, too; but a log that has become shorter has lost some. */
  private async outside(error: unknown): Promise<null> {
    if (!(error instanceof KafkaError)) throw error
    // A broker that has just started may not know its topics yet. Another topic with this name is never read, so it can be asked again.
    if (error.code === ErrorCode.UNKNOWN_TOPIC_ID)
      throw new Error(`the source does not know topic ${this.local.source.topic}: ${UNKNOWN_TOPIC}`, { cause: error })
    if (error.code !== ErrorCode.OFFSET_OUT_OF_RANGE) throw error
    // It may have grown again before it tells its end.
    this.isProven = false
    await this.checkRange()
    return null
  }

  private async checkRange(): Promise<void> {
    const { endOffset } = this.local
    const { earliest, latest } = await this.parts.offsets.range(this.sourcePlace)
    if (latest < endOffset)
      throw new CopyStopped(
        `the source ends at offset ${latest}, but was copied up to ${endOffset}: it has lost records`,
      )
    this.sourceBeginsAt(earliest)
  }

  private sourceBeginsAt(offset: number): void {
    this.sourceStart = offset
    this.losses.sourceBeginsAt(offset)
  }

  private get sourcePlace(): TopicPartition {
    return { topic: this.local.source.topic, partition: this.local.partition }
  }

  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.parts.clock.after(ms, resolve).unref())
  }
}
