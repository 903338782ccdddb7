import { type BatchOptions, type EncodedRecords } from './encode.ts'
import {
  baseOffset,
  baseSequence,
  baseTimestamp,
  codec,
  hasDeleteHorizon,
  isControl,
  isLogAppendTime,
  isTransactional,
  lastOffsetDelta,
  leaderEpoch,
  maxTimestamp,
  producerEpoch,
  producerId,
} from './header.ts'
import { RecordReader } from './record-reader.ts'
import { varlongBytes, VarintReader, varintBytes, writeVarint, writeVarlong } from './varint.ts'

/**
 * Removes records from a batch. Read all records with `reader`, call `keep` for each one to retain, then call `encode`.
 * Records are copied without re-encoding, because their deltas stay valid as long as the base offset and base timestamp
 * do not change.
 */
export class RecordFilter {
  readonly reader: RecordReader
  private readonly batch: Uint8Array
  private readonly kept: Uint8Array[] = []
  private readonly times: number[] = []
  private bytes = 0
  private maxTimestamp = -1

  /** `batch` is one complete batch, and `section` is its decompressed records section. */
  constructor(batch: Uint8Array, section?: Uint8Array) {
    this.batch = batch
    this.reader = new RecordReader(batch, 0, section)
  }

  get count(): number {
    return this.kept.length
  }

  /** Keeps the reader's current record. */
  keep(): void {
    const { raw, timestamp } = this.reader
    this.kept.push(raw)
    this.times.push(timestamp)
    this.bytes += raw.length
    if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp
  }

  /** Encodes the kept records without compression. Pass `base` to use a different base timestamp. */
  encode(base = this.currentBase): EncodedRecords {
    const { batch } = this
    const rebased = base !== baseTimestamp(batch, 0) && !isLogAppendTime(batch, 0)
    const records = rebased
      ? this.kept.map((raw, i) => withTimestampDelta(raw, (this.times[i] as number) - base))
      : this.kept
    const section = new Uint8Array(rebased ? records.reduce((sum, raw) => sum + raw.length, 0) : this.bytes)
    let at = 0
    for (const raw of records) {
      section.set(raw, at)
      at += raw.length
    }
    return {
      section,
      recordCount: records.length,
      lastOffsetDelta: lastOffsetDelta(batch, 0),
      baseTimestamp: base,
      maxTimestamp: isLogAppendTime(batch, 0) ? maxTimestamp(batch, 0) : this.maxTimestamp,
    }
  }

  /**
   * The base timestamp of the filtered batch, or -1 if no remaining record has a timestamp. In that case the old base
   * timestamp must not stay, because a search by time would mistake it for the first record's timestamp.
   */
  private get currentBase(): number {
    const { batch } = this
    const isOther = isLogAppendTime(batch, 0) || hasDeleteHorizon(batch, 0)
    return this.maxTimestamp < 0 && !isOther ? -1 : baseTimestamp(batch, 0)
  }
}

/** The header fields of a stored batch that do not change when records are removed, as options for `assembleBatch`. */
export function readBatchOptions(batch: Uint8Array): BatchOptions {
  return {
    baseOffset: baseOffset(batch, 0),
    leaderEpoch: leaderEpoch(batch, 0),
    codec: codec(batch, 0) ?? 'none',
    logAppendTime: isLogAppendTime(batch, 0),
    transactional: isTransactional(batch, 0),
    control: isControl(batch, 0),
    deleteHorizon: hasDeleteHorizon(batch, 0),
    lastOffsetDelta: lastOffsetDelta(batch, 0),
    producerId: producerId(batch, 0),
    producerEpoch: producerEpoch(batch, 0),
    baseSequence: baseSequence(batch, 0),
  }
}

/** Copies a record with another timestamp delta. */
function withTimestampDelta(raw: Uint8Array, delta: number): Uint8Array {
  const reader = new VarintReader(raw)
  reader.varint()
  const attributes = raw[reader.skip(1)] as number
  reader.varlong()
  const rest = raw.subarray(reader.at)
  const body = 1 + varlongBytes(delta) + rest.length
  const record = new Uint8Array(varintBytes(body) + body)
  let at = writeVarint(record, 0, body)
  record[at++] = attributes
  at = writeVarlong(record, at, delta)
  record.set(rest, at)
  return record
}
