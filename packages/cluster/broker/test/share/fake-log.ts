import { type Done, ErrorCode, IoError, type Timers } from '@millrace/base'
import { baseOffset, encodeBatch, encodeGap, encodeMarker, maxTimestamp, nextOffset } from '@millrace/records'
import type { LogSlice } from '@millrace/storage'
import type { AbortedTransaction } from '@millrace/transactions'
import type { OffsetResult, ReadLimits, Replica } from '../../src/types.ts'

/** The committed records of one partition, which all its replicas share. */
export class FakeLog {
  batches: Uint8Array[] = []
  logStart = 0
  endOffset = 0
  /** Where each leader epoch begins. */
  readonly epochStarts = [0]
  readonly aborted: AbortedTransaction[] = []
  reads = 0
  disk: 'cached' | 'slow' | 'failing' = 'cached'
  /** The first offsets of open transactions, by producer. */
  private readonly open = new Map<number, number>()

  get lastStableOffset(): number {
    return Math.min(this.endOffset, ...this.open.values())
  }

  produce(count: number, timestamp: number, producerId?: number): void {
    const records = Array.from({ length: count }, () => ({ timestamp, key: null, value: new Uint8Array(10) }))
    if (producerId !== undefined && !this.open.has(producerId)) this.open.set(producerId, this.endOffset)
    const producer = producerId === undefined ? {} : { producerId, producerEpoch: 0, transactional: true }
    this.add(encodeBatch(records, { baseOffset: this.endOffset, ...producer }))
  }

  endTransaction(producerId: number, type: 'commit' | 'abort'): void {
    const { endOffset: offset } = this
    const firstOffset = this.open.get(producerId) ?? offset
    this.open.delete(producerId)
    if (type === 'abort') this.aborted.push({ producerId, firstOffset, lastOffset: offset, lastStableOffset: offset })
    this.add(
      encodeMarker({ type, offset, leaderEpoch: 0, producerId, producerEpoch: 0, coordinatorEpoch: 0, timestamp: 0 }),
    )
  }

  /** Appends the gap batch that compaction would leave for `count` records. */
  gap(count: number): void {
    this.add(encodeGap({ baseOffset: this.endOffset, lastOffset: this.endOffset + count - 1, leaderEpoch: 0 }))
  }

  truncate(endOffset: number): void {
    this.batches = this.batches.filter((batch) => baseOffset(batch, 0) < endOffset)
    this.endOffset = endOffset
  }

  slice(from: number, { maxBytes, isolation }: ReadLimits): LogSlice {
    const below = isolation === 1 ? this.lastStableOffset : this.endOffset
    const slice = { parts: [] as Uint8Array[], bytes: 0, nextOffset: from }
    this.reads++
    for (const batch of this.batches) {
      if (nextOffset(batch, 0) <= from) continue
      if (baseOffset(batch, 0) >= below || (slice.bytes > 0 && slice.bytes + batch.length > maxBytes)) break
      slice.parts.push(batch)
      slice.bytes += batch.length
      slice.nextOffset = nextOffset(batch, 0)
    }
    return slice
  }

  private add(batch: Uint8Array): void {
    this.batches.push(batch)
    this.endOffset = nextOffset(batch, 0)
  }
}

/** A fake replica with the methods that share partitions use. Tests set its leadership state directly. */
export class FakeReplica {
  readonly topic = 'jobs'
  revision = 0
  leaderEpoch = 0
  /** The epoch of the last unclean election. */
  lastNonIsrElectionEpoch = 0
  isLeader = false
  readonly watchers = new Set<() => void>()
  private readonly log: FakeLog
  private readonly timers: Timers

  constructor(log: FakeLog, timers: Timers) {
    this.log = log
    this.timers = timers
  }

  changed(): void {
    this.revision++
    this.timers.endOfTurn(() => Array.from(this.watchers).forEach((moved) => moved()))
  }

  readonly watch: Replica['watch'] = (moved) => {
    this.watchers.add(moved)
    return () => this.watchers.delete(moved)
  }

  readonly earliestOffset: Replica['earliestOffset'] = (epoch) => this.offset(epoch, this.log.logStart)

  readonly latestOffset: Replica['latestOffset'] = (epoch, isolation) =>
    this.offset(epoch, isolation === 1 ? this.log.lastStableOffset : this.log.endOffset)

  readonly offsetForTimestamp: Replica['offsetForTimestamp'] = (timestamp, _, done) => {
    const batch = this.log.batches.find((each) => maxTimestamp(each, 0) >= timestamp)
    const hit = batch === undefined ? null : { offset: baseOffset(batch, 0), timestamp, leaderEpoch: 0 }
    this.timers.after(0, () => done(ErrorCode.NONE, hit))
  }

  readonly epochEnd: Replica['epochEnd'] = (epoch, current, done) => {
    const endOffset = (epoch < this.leaderEpoch ? this.log.epochStarts[epoch + 1] : undefined) ?? this.log.endOffset
    done({ error: this.offset(current, 0).error, epoch, endOffset })
  }

  fetchState(_: number, { isolation }: ReadLimits): { readableEnd: number } {
    return { readableEnd: isolation === 1 ? this.log.lastStableOffset : this.log.endOffset }
  }

  read(from: number, limits: ReadLimits, done: Done<LogSlice>): LogSlice | null {
    const { log } = this
    const slice = { ...log.slice(from, limits), aborted: log.aborted }
    if (log.disk === 'cached') return slice
    this.timers.after(50_000, () => {
      const hasFailed = log.disk === 'failing' || from < log.logStart
      done(hasFailed ? new IoError('EIO', '/data', 'the read failed') : null, slice)
    })
    return null
  }

  private offset(leaderEpoch: number, offset: number): OffsetResult {
    if (!this.isLeader) return { error: ErrorCode.NOT_LEADER_OR_FOLLOWER, offset: -1, leaderEpoch }
    return {
      error: leaderEpoch === this.leaderEpoch ? ErrorCode.NONE : ErrorCode.FENCED_LEADER_EPOCH,
      offset,
      leaderEpoch,
    }
  }
}
