import {
  baseOffset,
  crcMatches,
  isControl,
  isTransactional,
  leaderEpoch,
  maxTimestamp,
  nextOffset,
  producerId,
  readControl,
  storedCrc,
} from '@millrace/records'
import { openBatch } from '../../workload/fetched.ts'
import type { Batch, BatchList } from '../batch-list.ts'

const WRONG_CLOCK_MS = 3_600_000
/** The longest expected delay from a batch's timestamp until it appears in the files. */
const OBSERVED_WITHIN_MS = 1000

export interface LoggedRecord {
  readonly offset: number
  readonly timestamp: number
  /** The value without its padding. It is unique in a run. */
  readonly name: string
}

export interface LoggedBatch extends Batch {
  readonly bytes: number
  readonly maxTimestamp: number
  /**
   * When the batch's retention period starts: its timestamp, or the true write time if a wrong clock set the timestamp.
   */
  readonly retainedSinceMs: number
  readonly producer: number
  readonly kind: 'plain' | 'transactional' | 'commit' | 'abort'
  /** The batch's records. Empty for a transaction marker. */
  readonly records: readonly LoggedRecord[]
}

/** The content of every batch seen in a partition's replicas. Nothing is ever removed from this model. */
export class LogContent {
  private readonly committed: BatchList
  private readonly written = new Map<string, LoggedBatch>()

  constructor(committed: BatchList) {
    this.committed = committed
  }

  /** Records a batch that a replica has written. */
  add(bytes: Uint8Array, nowMs: number): void {
    const batch = identify(bytes)
    if (this.written.has(batchKey(batch)) || !crcMatches(bytes, 0)) return
    const records: LoggedRecord[] = []
    const reader = isControl(bytes, 0) ? 'a marker' : openBatch(bytes)
    if (typeof reader !== 'string')
      while (reader.next()) {
        const name = Buffer.from(reader.value ?? [])
          .toString()
          .trimEnd()
        records.push({ offset: reader.offset, timestamp: reader.timestamp, name })
      }
    const header = { maxTimestamp: maxTimestamp(bytes, 0), producer: producerId(bytes, 0), kind: batchKind(bytes) }
    const isMisdated = Math.abs(header.maxTimestamp - nowMs) > WRONG_CLOCK_MS
    const retainedSinceMs = isMisdated ? nowMs - OBSERVED_WITHIN_MS : header.maxTimestamp
    this.written.set(batchKey(batch), { ...batch, ...header, retainedSinceMs, bytes: bytes.length, records })
  }

  /** The committed batches that have offsets in [from, to). */
  *between(from: number, to = Infinity): Generator<LoggedBatch> {
    const { committed } = this
    if (from >= to) return
    for (let at = committed.above(from); (committed.bases[at] ?? Infinity) < to; at++)
      yield this.written.get(batchKey(committed.at(at))) as LoggedBatch
  }

  /** The committed records in [from, to). */
  *records(from: number, to = Infinity): Generator<LoggedRecord> {
    for (const { records } of this.between(from, to))
      yield* records.filter(({ offset }) => offset >= from && offset < to)
  }

  /** Returns the outcome of a batch's transaction. Non-transactional batches count as committed. */
  findOutcome({ kind, producer, next }: LoggedBatch): 'commit' | 'abort' | 'open' {
    if (kind !== 'transactional') return 'commit'
    for (const later of this.between(next))
      if (later.producer === producer && (later.kind === 'commit' || later.kind === 'abort')) return later.kind
    return 'open'
  }

  /**
   * Returns all batches that end after `offset`. Includes every batch that any replica has ever written, committed or
   * not.
   */
  writtenFrom(offset: number): readonly LoggedBatch[] {
    return [...this.written.values()].filter(({ next }) => next > offset)
  }

  /** Returns an upper bound on the bytes that any replica has held from `offset` on. */
  maxBytesFrom(offset: number): number {
    return this.writtenFrom(offset).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Compares batches with the committed log starting at `from`. Returns a description of the difference, or null. */
  difference(batches: readonly Uint8Array[], from: number): string | null {
    const expected = this.between(from)
    for (const bytes of batches) {
      const due = expected.next()
      const [found, wanted] = [batchKey(identify(bytes)), due.done === true ? 'nothing' : batchKey(due.value)]
      if (found !== wanted) return `${found} where ${wanted} is committed`
      if (!crcMatches(bytes, 0)) return `${found}, which is damaged`
    }
    return null
  }
}

function identify(bytes: Uint8Array): Batch {
  return {
    base: baseOffset(bytes, 0),
    next: nextOffset(bytes, 0),
    epoch: leaderEpoch(bytes, 0),
    crc: storedCrc(bytes, 0),
  }
}

function batchKey({ base, next, epoch, crc }: Batch): string {
  return `[${base},${next}) of epoch ${epoch} with CRC ${crc}`
}

function batchKind(bytes: Uint8Array): LoggedBatch['kind'] {
  if (isControl(bytes, 0)) return readControl(bytes, 0).type === 'abort' ? 'abort' : 'commit'
  return isTransactional(bytes, 0) ? 'transactional' : 'plain'
}
