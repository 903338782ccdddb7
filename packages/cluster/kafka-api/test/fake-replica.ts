import { ErrorCode } from '@millrace/base'
import type { Done, Timer, Uuid, World } from '@millrace/base'
import type {
  AbortedTransaction,
  AppendCallback,
  CoordinatedTransactions,
  FetchState,
  InSyncFollower,
  OffsetResult,
  OffsetLimits,
  ProducedTransaction,
  ReadLimits,
  Replica,
  ReplicaSelector,
  ReplicaTransactions,
} from '@millrace/broker'
import type { TopicImage } from '@millrace/metadata'
import {
  baseOffset,
  batchBytes,
  encodeMarker,
  lastOffsetDelta,
  maxTimestamp,
  nextOffset,
  setBaseOffset,
  setLeaderEpoch,
  setLogAppendTime,
} from '@millrace/records'
import type { EpochEnd, LogSlice, TimestampHit } from '@millrace/storage'
import type { ProducerView } from '@millrace/transactions'

const NOTHING = { availableBytes: 0, diverging: null, preferredReplica: -1 } as const
let revisions = 0

/**
 * A replica whose log is an array of batches. `replicate` does what followers would do: it raises the high watermark.
 */
export class FakeReplica implements Replica {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly knownProducers = {
    id: 0,
    isKnown: (): boolean => true,
    hasOpenTransaction: (): boolean => false,
    isRetry: (): boolean => false,
    delayed: (): void => undefined,
  }
  readonly produced: this = this
  readonly batches: Uint8Array[] = []
  copied: Replica['copied'] = {
    isLoading: false,
    closure: null,
    committedEnd: null,
    isBlank: false,
    isStateReplicated: true,
    inheritProducers: () => false,
    load: () => ErrorCode.POLICY_VIOLATION,
    source: null,
    endOffset: 0,
    isCompacted: false,
    deleteRetentionMs: 0,
    writtenMs: 0,
    openTransactions: () => [],
    append: () => ErrorCode.POLICY_VIOLATION,
  }
  inSync: InSyncFollower[] = []
  diverging: EpochEnd | null = null
  highWatermark = 0
  logStart = 0
  leaderEpoch = 5
  error: ErrorCode = ErrorCode.NONE
  appendError: ErrorCode = ErrorCode.NONE
  latestError: ErrorCode = ErrorCode.NONE
  /** If true, appends are committed without waiting for followers. */
  hasNoFollowers = true
  /** The record deletions that are waiting for followers. */
  readonly deletions = new Set<object>()
  /** If true, reads complete asynchronously, as disk reads do. */
  readsFromDisk = false
  readErrors = 0
  producers: ProducerView[] = []
  aborted: AbortedTransaction[] = []
  /** The transaction of each produced batch, in append order. */
  readonly producedTransactions: ProducedTransaction[] = []
  /** Where the oldest open transaction begins. */
  firstOpenOffset = Infinity
  lag = 0
  /** Whether to behave like a topic with message.timestamp.type=LogAppendTime. */
  logAppendTime = false
  registrations = 0
  readonly watchers = new Set<() => void>()
  /** Callbacks waiting for a slow disk, or null while the disk keeps up. */
  behind: (() => void)[] | null = null
  private known = { state: '', revision: 0 }
  private readonly world: World
  private readonly waiting: { end: number; run: () => void }[] = []

  constructor(world: World, topic: TopicImage, partition: number) {
    this.world = world
    this.topicId = topic.id
    this.topic = topic.name
    this.partition = partition
  }

  /** Appends transactional batches without asking a coordinator for confirmation. */
  readonly transactions: ReplicaTransactions & CoordinatedTransactions = {
    append: (batch, acks, answer, transaction) => {
      this.producedTransactions.push(transaction)
      this.append(batch, acks, answer)
    },
    confirm: (_producer, _transaction, done) => done(ErrorCode.NONE),
    appendOffsets: (batch, answer) => this.append(batch, -1, answer),
    markerError: () => this.error,
    end: (marker, done) => {
      const type = marker.commit ? 'commit' : 'abort'
      const batch = encodeMarker({ ...marker, type, offset: 0, leaderEpoch: 0, timestamp: 0 })
      this.append(batch, -1, (error) => done(error))
    },
  }

  /**
   * True by default, so that the produce handler recycles a request buffer only after `awaitDrain` calls back. Until
   * then, this fake stores views into that buffer instead of copies.
   */
  hasStaged = true

  /**
   * A number that changes whenever the replica's state does. Tests assign the fields directly, so changes are detected
   * by comparing the fields with their previous values.
   */
  get revision(): number {
    const { error, leaderEpoch, logStart, highWatermark, endOffset, firstOpenOffset, diverging } = this
    const state = JSON.stringify([error, leaderEpoch, logStart, highWatermark, endOffset, firstOpenOffset, diverging])
    if (state !== this.known.state) this.known = { state, revision: ++revisions }
    return this.known.revision
  }

  get endOffset(): number {
    const last = this.batches.at(-1)
    return last === undefined ? this.logStart : nextOffset(last, 0)
  }

  get sizeBytes(): number {
    return this.batches.reduce((sum, { length }) => sum + length, 0)
  }

  awaitDrain(done: () => void): boolean {
    this.behind?.push(() => {
      // Copy the batches as a real log does, because the caller may now recycle its request buffer.
      for (const [at, batch] of this.batches.entries()) this.batches[at] = Buffer.from(batch)
      done()
    })
    return this.behind !== null
  }

  append(batch: Uint8Array, acks: 0 | 1 | -1, answer: AppendCallback): void {
    const error = this.error === ErrorCode.NONE ? this.appendError : this.error
    if (error !== ErrorCode.NONE) {
      this.world.timers.endOfTurn(() => answer(error, -1, -1, -1))
      return
    }
    setBaseOffset(batch, 0, this.endOffset)
    setLeaderEpoch(batch, 0, this.leaderEpoch)
    const stampMs = this.logAppendTime ? this.world.clock.wallMs() : -1
    if (this.logAppendTime) setLogAppendTime(batch, 0, stampMs)
    this.batches.push(batch)
    const base = baseOffset(batch, 0)
    const end = nextOffset(batch, 0)
    const notify = (): void => answer(ErrorCode.NONE, base, this.logStart, stampMs)
    this.world.timers.endOfTurn(() => {
      if (acks === 1 || (acks === -1 && this.hasNoFollowers)) notify()
      else if (acks === -1) this.waiting.push({ end, run: notify })
      if (this.hasNoFollowers) this.replicate()
    })
  }

  /** Advances the high watermark to the log end, as if the followers had copied everything. */
  replicate(): void {
    this.highWatermark = this.endOffset
    const ready = this.waiting.filter(({ end }) => end <= this.highWatermark)
    this.waiting.splice(0, this.waiting.length, ...this.waiting.filter(({ end }) => end > this.highWatermark))
    for (const { run } of ready) run()
    this.notifyWatchers()
  }

  notifyWatchers(): void {
    for (const moved of this.watchers) moved()
  }

  appendRejection(): ErrorCode {
    return this.error
  }

  fetchState(offset: number, { currentLeaderEpoch, selector }: ReadLimits): FetchState {
    const error = this.stateError(offset, currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return { error, highWatermark: -1, lastStableOffset: -1, logStart: -1, ...NOTHING }
    const available = this.from(offset).reduce((sum, { length }) => sum + length, 0)
    const preferredReplica = this.preferred(offset, selector ?? null)
    return {
      error,
      highWatermark: this.highWatermark,
      lastStableOffset: Math.min(this.highWatermark, this.firstOpenOffset),
      logStart: this.logStart,
      diverging: this.diverging,
      preferredReplica,
      availableBytes: this.diverging === null && preferredReplica < 0 ? available : 0,
    }
  }

  read(offset: number, limits: ReadLimits, done: Done<LogSlice>): LogSlice | null {
    const [first] = this.from(offset)
    if (!this.readsFromDisk || first === undefined || first.length <= limits.maxBytes || !limits.memory?.admit)
      return this.readBatches(offset, limits, done)
    limits.memory.admit(first.length, (isAdmitted) => {
      if (isAdmitted) this.readBatches(offset, limits, done)
      else this.world.timers.after(0, () => done(null, { parts: [], bytes: 0, nextOffset: offset }))
    })
    return null
  }

  private readBatches(offset: number, { maxBytes, memory }: ReadLimits, done: Done<LogSlice>): LogSlice | null {
    const parts: Uint8Array[] = []
    let bytes = 0
    for (const batch of this.from(offset)) {
      if (parts.length > 0 && bytes + batch.length > maxBytes) break
      parts.push(batch)
      bytes += batch.length
    }
    const last = parts.at(-1)
    // Like a real log, allocate the buffer immediately and fill it only when the disk read completes.
    const into = bytes === 0 ? [] : [memory?.take(bytes) ?? new Uint8Array(bytes)]
    const next = last === undefined ? offset : nextOffset(last, 0)
    const aborted = this.aborted.filter(({ firstOffset, lastOffset }) => lastOffset >= offset && firstOffset < next)
    const slice = { parts: into, bytes, nextOffset: next, aborted }
    const fill = (): void => {
      if (into[0] !== undefined) into[0].set(Buffer.concat(parts))
    }
    if (this.readErrors > 0) {
      this.readErrors--
      this.world.timers.after(1000, () => done({ message: 'EIO' } as never, slice))
      return null
    }
    if (!this.readsFromDisk) {
      fill()
      return slice
    }
    this.world.timers.after(1000, () => {
      fill()
      done(null, slice)
    })
    return null
  }

  latestOffset(currentLeaderEpoch: number): OffsetResult {
    const error = this.latestError === ErrorCode.NONE ? this.epochError(currentLeaderEpoch) : this.latestError
    return { error, offset: this.highWatermark, leaderEpoch: this.leaderEpoch }
  }

  earliestOffset(currentLeaderEpoch: number): OffsetResult {
    return { error: this.epochError(currentLeaderEpoch), offset: this.logStart, leaderEpoch: this.leaderEpoch }
  }

  offsetForTimestamp(
    timestamp: number,
    { currentLeaderEpoch }: OffsetLimits,
    done: (error: ErrorCode, hit: TimestampHit | null) => void,
  ): void {
    const found = this.batches.find((batch) => maxTimestamp(batch, 0) >= timestamp)
    const hit =
      found === undefined
        ? null
        : { offset: baseOffset(found, 0), timestamp: maxTimestamp(found, 0), leaderEpoch: this.leaderEpoch }
    this.world.timers.after(0, () => done(this.epochError(currentLeaderEpoch), hit))
  }

  maxTimestamp({ currentLeaderEpoch }: OffsetLimits, done: (error: ErrorCode, hit: TimestampHit | null) => void): void {
    const newest = [...this.batches].sort((a, b) => maxTimestamp(b, 0) - maxTimestamp(a, 0))[0]
    const hit =
      newest === undefined
        ? null
        : {
            offset: baseOffset(newest, 0) + lastOffsetDelta(newest, 0),
            timestamp: maxTimestamp(newest, 0),
            leaderEpoch: this.leaderEpoch,
          }
    this.world.timers.after(0, () => done(this.epochError(currentLeaderEpoch), hit))
  }

  readonly logBoundary: Replica['logBoundary'] = (boundary, currentLeaderEpoch) => ({
    ...this.earliestOffset(currentLeaderEpoch),
    offset: boundary === 'start' ? this.logStart : this.endOffset,
  })

  readonly tierOffset: Replica['tierOffset'] = (boundary, currentLeaderEpoch) => {
    const earliest = this.earliestOffset(currentLeaderEpoch)
    return boundary === 'earliestLocal' ? earliest : { ...earliest, offset: -1, leaderEpoch: -1 }
  }

  readonly epochEnd: Replica['epochEnd'] = (epoch, currentLeaderEpoch, done) => {
    const error = this.epochError(currentLeaderEpoch)
    if (epoch < this.leaderEpoch) done({ error, epoch: -1, endOffset: -1 })
    else done({ error, epoch: this.leaderEpoch, endOffset: this.endOffset })
  }

  activeProducers(): readonly ProducerView[] | ErrorCode {
    return this.error === ErrorCode.NONE ? this.producers : this.error
  }

  deleteRecords(offset: number, done: (error: ErrorCode, lowWatermark: number) => void): Timer {
    const target = offset === -1 ? this.highWatermark : offset
    if (target > this.highWatermark) return this.world.timers.after(0, () => done(ErrorCode.OFFSET_OUT_OF_RANGE, -1))
    this.logStart = Math.max(this.logStart, target)
    if (this.hasNoFollowers) return this.world.timers.after(0, () => done(ErrorCode.NONE, this.logStart))
    const waiter = {}
    this.deletions.add(waiter)
    return { cancel: () => void this.deletions.delete(waiter) }
  }

  private preferred(offset: number, selector: ReplicaSelector | null): number {
    return selector?.choose(this.inSync.filter(({ durableEnd }) => durableEnd >= offset)) ?? -1
  }

  watch(moved: () => void): () => void {
    this.registrations++
    this.watchers.add(moved)
    return () => void this.watchers.delete(moved)
  }

  private from(offset: number): Uint8Array[] {
    return this.batches.filter(
      (batch) =>
        nextOffset(batch, 0) > offset && nextOffset(batch, 0) <= this.highWatermark && batchBytes(batch, 0) > 0,
    )
  }

  private epochError(currentLeaderEpoch: number): ErrorCode {
    if (this.error !== ErrorCode.NONE) return this.error
    if (currentLeaderEpoch === -1 || currentLeaderEpoch === this.leaderEpoch) return ErrorCode.NONE
    return currentLeaderEpoch < this.leaderEpoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
  }

  private stateError(offset: number, currentLeaderEpoch: number): ErrorCode {
    const error = this.epochError(currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return error
    return offset < this.logStart || offset > this.endOffset ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NONE
  }
}
