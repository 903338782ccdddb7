import { assert, type ErrorCode } from '@millrace/base'
import { AbortedTransactions } from './aborted-transactions.ts'
import type {
  AbortedTransaction,
  AppendedBatch,
  BatchOrigin,
  MarkerBatch,
  ProducerBatch,
  ProducerVerdict,
  ProducerView,
} from './batch.ts'
import type { FirstBatches } from './first-batches.ts'
import {
  COORDINATOR_EPOCH,
  EPOCH,
  ID,
  LAST_TIMESTAMP,
  LAST_WRITE_MS,
  NO_EPOCH,
  TXN_START_OFFSET,
  type ProducerRows,
} from './producer-rows.ts'
import { decodeSnapshot, encodeSnapshot, type Checksum } from './producer-snapshot.ts'
import { ProducerTable } from './producer-table.ts'
import { lastSequence } from './sequence.ts'
import { UndoLog } from './undo-log.ts'
import {
  ACCEPTED,
  checkKnownMarker,
  checkKnownProducer,
  checkNewProducer,
  hasValidProducer,
  invalidHeader,
  NOT_APPENDED,
} from './verdict.ts'

/** The approximate size of a producer in the index. */
const INDEX_BYTES = 40
/** The time of a write until the next `expire` dates it by its own clock. The wall clock can be wrong at any moment. */
const NOT_DATED = Number.POSITIVE_INFINITY

/**
 * The producers of one partition, as one replica knows them. The state depends only on the log, so it is the same on
 * the leader, on followers and after a restart. (Only the time at which a producer expires can differ. A replica that
 * keeps it longer detects more duplicates.)
 *
 * The leader calls `check` for each batch, appends the accepted ones in the same order, and then calls `appended` for
 * each of them, or `dropStaged` if the write failed. In between, `check` treats accepted batches as if they were in the
 * log. A follower only calls `appended`.
 */
export class ProducerStates {
  private readonly table = new ProducerTable()
  /** The future state of producers with accepted batches that are not appended yet. */
  private readonly stagedTable = new ProducerTable()
  /** The number of accepted batches that are not appended yet. */
  private staged = 0
  private undoLog: UndoLog
  private readonly open = new OpenTransactions()
  private readonly aborted = new AbortedTransactions()
  /** Since the last `expire` producers were read from a snapshot or from the log, or have lost their latest batches. */
  private isRestored = false

  /** Starts without producers; the log begins at `startOffset`. */
  constructor(startOffset = 0) {
    this.undoLog = new UndoLog(startOffset)
  }

  /**
   * Loads a snapshot. `endOffset` was the end of the log when it was taken (the number in the file name). Call `replay`
   * for all batches from there on. Throws `DecodeError` if the file is damaged.
   */
  static load(bytes: Uint8Array, endOffset: number, checksum: Checksum): ProducerStates {
    const states = new ProducerStates(endOffset)
    decodeSnapshot(bytes, checksum, { table: states.table, aborted: states.aborted })
    states.findOpenTransactions()
    states.isRestored = true
    return states
  }

  /** The number of producers. */
  get size(): number {
    return this.table.size
  }

  /**
   * The approximate memory in bytes: 168 per producer, up to twice that while the table grows, and its entry in the
   * index.
   */
  get bytes(): number {
    return this.table.bytes + this.stagedTable.bytes + this.undoLog.bytes + this.size * INDEX_BYTES
  }

  /** The first offset of the oldest open transaction; Infinity when there is none. Readers of committed records stop there. */
  get firstOpenOffset(): number {
    return this.open.firstOffset
  }

  /**
   * Checks a batch on the leader. An accepted batch counts for the following checks. Allocates no memory for accepted
   * batches. `first` decides where an unknown producer may begin.
   */
  check(batch: ProducerBatch, origin: BatchOrigin, first: FirstBatches | null = null): ProducerVerdict {
    const { producerId } = batch
    if (producerId === -1) return ACCEPTED
    const refusal = invalidHeader(batch, origin)
    if (refusal !== null) return refusal
    let row = this.stagedTable.rowOf(producerId)
    if (row >= 0) {
      const verdict = checkKnownProducer(this.stagedTable, row, batch, origin, first)
      if (verdict !== ACCEPTED) return verdict
    } else {
      const known = this.table.rowOf(producerId)
      const verdict =
        known < 0 ? checkNewProducer(batch, origin, first) : checkKnownProducer(this.table, known, batch, origin, first)
      if (verdict !== ACCEPTED) return verdict
      row = known < 0 ? this.stagedTable.addBlank(producerId) : this.stagedTable.addCopy(this.table, known)
    }
    stage(this.stagedTable, row, batch)
    this.staged++
    return ACCEPTED
  }

  /** Whether the log has a batch of the producer that is not forgotten. A marker does not count. */
  knows(producerId: number): boolean {
    return this.lastOffset(producerId) !== null
  }

  /** The aborted transactions with records or markers in `[from, below)`, in the order of their markers. */
  abortedWithin(from: number, below: number): readonly AbortedTransaction[] {
    return this.aborted.within(from, below)
  }

  /** The log begins at `offset` now, so earlier aborted transactions are not needed. */
  logStartMoved(offset: number): void {
    this.aborted.forgetBelow(offset)
  }

  /** Why a marker must not be written; NONE if it may. Then `check` it as a batch. */
  checkMarker(marker: MarkerBatch): ErrorCode {
    const staged = this.stagedTable.rowOf(marker.producerId)
    if (staged >= 0) return checkKnownMarker(this.stagedTable, staged, marker)
    return checkKnownMarker(this.table, this.table.rowOf(marker.producerId), marker)
  }

  /** Whether the producer has an open transaction in this epoch, so that a further batch needs no question to the coordinator. */
  isInTransaction({ producerId, producerEpoch }: Pick<ProducerBatch, 'producerId' | 'producerEpoch'>): boolean {
    const table = this.stagedTable.rowOf(producerId) >= 0 ? this.stagedTable : this.table
    const row = table.rowOf(producerId)
    return row >= 0 && table.integer(row, EPOCH) === producerEpoch && table.double(row, TXN_START_OFFSET) >= 0
  }

  /**
   * Records a batch that was appended to the log. Followers call it without `check`. `writtenMs` is the time of the
   * write; without it the next `expire` dates it.
   */
  appended(batch: AppendedBatch, writtenMs = NOT_DATED): void {
    const { producerId } = batch
    if (!hasValidProducer(batch)) return
    assert(
      this.staged === 0 || this.stagedTable.rowOf(producerId) >= 0,
      `appended a batch of producer ${producerId} that was not checked`,
    )
    let row = this.table.rowOf(producerId)
    if (row < 0) row = this.table.addBlank(producerId)
    this.undoLog.push(this.table, row, batch.baseOffset + batch.lastOffsetDelta + 1)
    const firstOffset = this.table.double(row, TXN_START_OFFSET)
    append(this.table, row, batch)
    this.table.setDouble(row, LAST_WRITE_MS, writtenMs)
    if (this.staged > 0 && --this.staged === 0) this.stagedTable.clear()
    if (batch.control) this.ended(batch, firstOffset)
    else if (batch.transactional && firstOffset < 0) this.open.begin(producerId, batch.baseOffset)
  }

  /**
   * Like `appended`, for a batch that is read from the log. The producer's age is taken from the timestamp of the
   * batch.
   */
  replay(batch: AppendedBatch): void {
    assert(this.staged === 0, 'the log must be replayed before the first append')
    this.appended(batch, batch.maxTimestamp)
    this.isRestored = true
  }

  /** Drops the accepted batches that were not appended. */
  dropStaged(): void {
    this.staged = 0
    if (this.stagedTable.size > 0) this.stagedTable.clear()
  }

  /**
   * The high watermark has reached `offset`, so no truncation goes below it. Calling this is optional and saves memory.
   */
  committedUpTo(offset: number): void {
    this.undoLog.committedUpTo(offset)
  }

  /**
   * The log was truncated to `endOffset`. Returns true when the state is correct afterwards. Otherwise it is empty and
   * the caller must rebuild it: `load` the last snapshot at or below `endOffset`, or start empty, and `replay` the log
   * from there.
   */
  truncate(endOffset: number): boolean {
    this.dropStaged()
    this.aborted.truncate(endOffset)
    if (endOffset < this.undoLog.floor) {
      // If there are no producers now, there were none below `endOffset` either, or they have expired. Reading a long
      // log again would find nothing.
      const unknown = this.table.size === 0
      this.table.clear()
      this.open.clear()
      if (!unknown) this.aborted.clear()
      this.undoLog = new UndoLog(endOffset)
      return unknown
    }
    this.undoLog.undo(endOffset, (rows, row) => this.restore(rows, row))
    this.findOpenTransactions()
    this.isRestored = true
    return true
  }

  /**
   * Removes producers without an open transaction that have written nothing for `expirationMs`
   * (producer.id.expiration.ms). Returns their number. It visits every producer, so call it only every few minutes.
   * `nowMs` must never jump.
   *
   * The timestamps of replayed batches can be wrong, because a producer chose them or a clock was wrong. So a time in the
   * future counts as now, and a producer that seems to have expired before the restart has the full time once more.
   */
  expire(nowMs: number, expirationMs: number, first: FirstBatches | null = null): number {
    const { table } = this
    const before = table.size
    for (let row = before - 1; row >= 0; row--) {
      const ageMs = nowMs - table.double(row, LAST_WRITE_MS)
      if (ageMs < 0 || (this.isRestored && ageMs >= expirationMs)) table.setDouble(row, LAST_WRITE_MS, nowMs)
      else if (ageMs >= expirationMs && this.isIdle(row)) {
        first?.expired(table.double(row, ID))
        table.remove(row)
      }
    }
    this.isRestored = false
    return before - table.size
  }

  /** Whether the producer has no open transaction and no batch that is being appended. */
  private isIdle(row: number): boolean {
    const { table, stagedTable } = this
    return table.double(row, TXN_START_OFFSET) < 0 && stagedTable.rowOf(table.double(row, ID)) < 0
  }

  /**
   * Encodes the state as a file that Apache Kafka can read too. The file name must be the end offset of the log.
   * Accepted batches that are not appended are left out.
   */
  snapshot(checksum: Checksum): Uint8Array {
    return encodeSnapshot(this.table, this.aborted, checksum)
  }

  /** The state of a producer; null when it is unknown. */
  producer(producerId: number): ProducerView | null {
    const row = this.table.rowOf(producerId)
    return row < 0 ? null : this.table.view(row)
  }

  /** The last offset of the producer's newest batch in its current epoch; null when there is none. */
  lastOffset(producerId: number): number | null {
    const { table } = this
    const row = table.rowOf(producerId)
    return row < 0 || table.count(row) === 0 ? null : table.offsetAt(row, table.slot(row, 0))
  }

  /** All producers, in any order. Do not remove producers during the iteration. */
  *producers(): Generator<ProducerView, void> {
    for (let row = 0; row < this.table.size; row++) yield this.table.view(row)
  }

  /** The producer has no open transaction any more. */
  private ended({ producerId, baseOffset, aborts }: AppendedBatch, firstOffset: number): void {
    if (firstOffset < 0) return
    this.open.end(producerId)
    if (!aborts) return
    const lastStableOffset = Math.min(this.firstOpenOffset, baseOffset + 1)
    this.aborted.add({ producerId, firstOffset, lastOffset: baseOffset, lastStableOffset })
  }

  private findOpenTransactions(): void {
    const { open, table } = this
    open.clear()
    const found: { readonly producerId: number; readonly firstOffset: number }[] = []
    for (let row = 0; row < table.size; row++) {
      const firstOffset = table.double(row, TXN_START_OFFSET)
      if (firstOffset >= 0) found.push({ producerId: table.double(row, ID), firstOffset })
    }
    found.sort((a, b) => a.firstOffset - b.firstOffset)
    for (const { producerId, firstOffset } of found) open.begin(producerId, firstOffset)
  }

  private restore(rows: ProducerRows, row: number): void {
    const { table } = this
    const now = table.rowOf(rows.double(row, ID))
    if (rows.integer(row, EPOCH) === NO_EPOCH) {
      if (now >= 0) table.remove(now)
    } else if (now < 0) table.addCopy(rows, row)
    else table.copy(now, rows, row)
  }
}

/** Applies an accepted batch as far as the next check needs it. */
function stage(rows: ProducerRows, row: number, batch: ProducerBatch): void {
  rows.setEpoch(row, batch.producerEpoch)
  if (batch.control) rows.setDouble(row, TXN_START_OFFSET, -1)
  else {
    const last = lastSequence(batch.baseSequence, batch.lastOffsetDelta)
    rows.push(row, last, batch.lastOffsetDelta, NOT_APPENDED, -1)
    if (batch.transactional) rows.setDouble(row, TXN_START_OFFSET, 0)
  }
}

function append(rows: ProducerRows, row: number, batch: AppendedBatch): void {
  const { baseOffset, lastOffsetDelta } = batch
  // A timestamp that a snapshot cannot store must not differ after a restart.
  const timestamp = Number.isSafeInteger(batch.maxTimestamp) ? batch.maxTimestamp : -1
  rows.setEpoch(row, batch.producerEpoch)
  rows.setDouble(row, LAST_TIMESTAMP, timestamp)
  if (batch.control) {
    rows.setDouble(row, TXN_START_OFFSET, -1)
    rows.setInteger(row, COORDINATOR_EPOCH, batch.coordinatorEpoch)
    return
  }
  const last = lastSequence(batch.baseSequence, lastOffsetDelta)
  rows.push(row, last, lastOffsetDelta, baseOffset + lastOffsetDelta, timestamp)
  if (batch.transactional && rows.double(row, TXN_START_OFFSET) < 0) rows.setDouble(row, TXN_START_OFFSET, baseOffset)
}

/** The open transactions of a partition: their producers, and where the first records are. */
class OpenTransactions {
  /** In the order of the offsets. */
  private readonly firstOffsets = new Map<number, number>()

  /** The first offset of the oldest one; Infinity when there is none. */
  get firstOffset(): number {
    for (const offset of this.firstOffsets.values()) return offset
    return Infinity
  }

  /** Offsets must increase from call to call. */
  begin(producerId: number, firstOffset: number): void {
    this.firstOffsets.set(producerId, firstOffset)
  }

  end(producerId: number): void {
    this.firstOffsets.delete(producerId)
  }

  clear(): void {
    this.firstOffsets.clear()
  }
}
