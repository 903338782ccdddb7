// Reads and changes the header of a batch (magic 2), the 61 bytes before its records, in place. Every function takes
// the bytes and the position of the batch in them. None checks that the batch is complete; use `wholeBatchBytes` first.
import type { Codec } from '@millrace/base'
import { crc32c } from './crc.ts'
import { readInt16, readInt32, readInt64, readUint32, writeInt16, writeInt32, writeInt64 } from './integers.ts'

/** The size of the base offset and length fields, which a batch's length does not count. */
export const LOG_OVERHEAD = 12
/** Bytes of a batch before its records. */
export const BATCH_HEADER_BYTES = 61
/** The only batch format in use since Kafka 0.11. */
export const MAGIC = 2
/**
 * The "unset" value for the producer ID, epoch and sequence of a non-idempotent batch, and for a leader epoch that is
 * not yet assigned.
 */
export const NONE = -1

const CRC_FROM = 21
const LOG_APPEND_BIT = 0x08
const TRANSACTIONAL_BIT = 0x10
const CONTROL_BIT = 0x20
const DELETE_HORIZON_BIT = 0x40
/** Millrace's own attribute. It is in the upper byte, which Kafka does not use and its clients ignore. */
const SCHEDULED_DELIVERY_BIT = 0x4000
const CODEC_BITS = 0x07
const CODECS: readonly Codec[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

/** The offset of the first record, even if compaction has removed it. */
export function baseOffset(bytes: Uint8Array, at: number): number {
  return readInt64(bytes, at)
}
/** The size of the whole batch in bytes, header included, according to its length field. */
export function batchBytes(bytes: Uint8Array, at: number): number {
  return LOG_OVERHEAD + readInt32(bytes, at + 8)
}
/** The epoch of the leader that appended the batch. */
export function leaderEpoch(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at + 12)
}
/** The format version, 2 for every batch that is stored. */
export function magic(bytes: Uint8Array, at: number): number {
  return ((bytes[at + 16] as number) << 24) >> 24
}
/** The stored CRC-32C, unsigned. */
export function storedCrc(bytes: Uint8Array, at: number): number {
  return readUint32(bytes, at + 17)
}
/** The attribute bits. */
export function attributes(bytes: Uint8Array, at: number): number {
  return readInt16(bytes, at + 21)
}
/** The codec of the records section; null if it is unknown. */
export function codec(bytes: Uint8Array, at: number): Codec | null {
  return CODECS[(bytes[at + 22] as number) & CODEC_BITS] ?? null
}
/** Whether the timestamp of every record is the broker's append time, which is `maxTimestamp`. */
export function isLogAppendTime(bytes: Uint8Array, at: number): boolean {
  return ((bytes[at + 22] as number) & LOG_APPEND_BIT) !== 0
}
/** Whether the batch belongs to a transaction. */
export function isTransactional(bytes: Uint8Array, at: number): boolean {
  return ((bytes[at + 22] as number) & TRANSACTIONAL_BIT) !== 0
}
/**
 * Whether the batch is a control batch, such as a transaction marker. It occupies an offset, but is never delivered to
 * applications.
 */
export function isControl(bytes: Uint8Array, at: number): boolean {
  return ((bytes[at + 22] as number) & CONTROL_BIT) !== 0
}
/** Whether `baseTimestamp` is the time from which tombstones may be removed (KIP-534). */
export function hasDeleteHorizon(bytes: Uint8Array, at: number): boolean {
  return ((bytes[at + 22] as number) & DELETE_HORIZON_BIT) !== 0
}
/** Whether the scheduler wrote the batch to its target, in a transaction. */
export function isScheduledDelivery(bytes: Uint8Array, at: number): boolean {
  return (attributes(bytes, at) & SCHEDULED_DELIVERY_BIT) !== 0 && isTransactional(bytes, at)
}

/** Offset of the last record (before compaction) minus the base offset. */
export function lastOffsetDelta(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at + 23)
}
/** The last offset that the batch occupies. */
export function lastOffset(bytes: Uint8Array, at: number): number {
  return baseOffset(bytes, at) + lastOffsetDelta(bytes, at)
}
/** The offset after the batch. */
export function nextOffset(bytes: Uint8Array, at: number): number {
  return lastOffset(bytes, at) + 1
}
/** The base of the records' timestamp deltas, in milliseconds. */
export function baseTimestamp(bytes: Uint8Array, at: number): number {
  return readInt64(bytes, at + 27)
}
/** The largest timestamp in the batch, in milliseconds, or -1 if there is none. */
export function maxTimestamp(bytes: Uint8Array, at: number): number {
  return readInt64(bytes, at + 35)
}
/** The producer ID, or -1 if the producer is not idempotent. */
export function producerId(bytes: Uint8Array, at: number): number {
  return readInt64(bytes, at + 43)
}
/** The producer epoch, or -1 if the producer is not idempotent. */
export function producerEpoch(bytes: Uint8Array, at: number): number {
  return readInt16(bytes, at + 51)
}
/** Sequence of the first record; -1 when the producer is not idempotent, and in markers. */
export function baseSequence(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at + 53)
}
/**
 * The last record's sequence number, or -1 if the batch has no base sequence. Sequence numbers wrap from 2^31-1 to 0.
 */
export function lastSequence(bytes: Uint8Array, at: number): number {
  const base = baseSequence(bytes, at)
  return base < 0 ? NONE : (base + lastOffsetDelta(bytes, at)) & 0x7fffffff
}
/** The number of records according to the header. */
export function recordCount(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at + 57)
}

/** Computes the batch's CRC-32C. The batch must be complete. */
export function computeCrc(bytes: Uint8Array, at: number): number {
  return crc32c(bytes, at + CRC_FROM, at + batchBytes(bytes, at))
}
/** Whether the stored CRC matches the content. The batch must be complete. */
export function crcMatches(bytes: Uint8Array, at: number): boolean {
  return computeCrc(bytes, at) === storedCrc(bytes, at)
}

/** Sets the base offset. The CRC does not cover it. */
export function setBaseOffset(bytes: Uint8Array, at: number, offset: number): void {
  writeInt64(bytes, at, offset)
}
/** Sets the leader epoch. The CRC does not cover it. */
export function setLeaderEpoch(bytes: Uint8Array, at: number, epoch: number): void {
  writeInt32(bytes, at + 12, epoch)
}
/** Switches the batch to LogAppendTime: sets the attribute bit and `maxTimestamp`, and updates the CRC. */
export function setLogAppendTime(bytes: Uint8Array, at: number, nowMs: number): void {
  writeInt16(bytes, at + 21, attributes(bytes, at) | LOG_APPEND_BIT)
  setMaxTimestamp(bytes, at, nowMs)
}
/**
 * Clears the LogAppendTime bit, and updates the CRC. Needed if a client sets the bit although the topic uses
 * CreateTime.
 */
export function clearLogAppendTime(bytes: Uint8Array, at: number): void {
  clearBit(bytes, at, LOG_APPEND_BIT)
}
/**
 * Clears the delete horizon flag, and updates the CRC. A delete horizon that a client has set could make compaction
 * remove tombstones too early.
 */
export function clearDeleteHorizon(bytes: Uint8Array, at: number): void {
  clearBit(bytes, at, DELETE_HORIZON_BIT)
}
/** Inverts `isScheduledDelivery` of a transactional batch, and updates the CRC. */
export function toggleScheduledDelivery(bytes: Uint8Array, at: number): void {
  writeInt16(bytes, at + 21, attributes(bytes, at) ^ SCHEDULED_DELIVERY_BIT)
  writeInt32(bytes, at + 17, computeCrc(bytes, at))
}

/** Marks the batch as uncompressed, and updates the CRC. Its records section must be empty. */
export function clearCodec(bytes: Uint8Array, at: number): void {
  clearBit(bytes, at, CODEC_BITS)
}
/** Replaces the delete horizon with an ordinary base timestamp, and updates the CRC. */
export function replaceDeleteHorizon(bytes: Uint8Array, at: number, timestamp: number): void {
  writeInt64(bytes, at + 27, timestamp)
  clearBit(bytes, at, DELETE_HORIZON_BIT)
}
function clearBit(bytes: Uint8Array, at: number, bit: number): void {
  writeInt16(bytes, at + 21, attributes(bytes, at) & ~bit)
  writeInt32(bytes, at + 17, computeCrc(bytes, at))
}
/** Sets `maxTimestamp`, and updates the CRC. */
export function setMaxTimestamp(bytes: Uint8Array, at: number, timestamp: number): void {
  writeInt64(bytes, at + 35, timestamp)
  writeInt32(bytes, at + 17, computeCrc(bytes, at))
}

/** Sets the producer, and updates the CRC. */
export function setProducer(
  bytes: Uint8Array,
  at: number,
  { producerId: id, producerEpoch: epoch, baseSequence: sequence }: ProducerFields,
): void {
  writeInt64(bytes, at + 43, id)
  writeInt16(bytes, at + 51, epoch)
  writeInt32(bytes, at + 53, sequence)
  writeInt32(bytes, at + 17, computeCrc(bytes, at))
}

/** Clears the batch's producer fields and transactional flag, and updates the CRC. */
export function clearProducer(bytes: Uint8Array, at: number): void {
  writeInt16(bytes, at + 21, attributes(bytes, at) & ~TRANSACTIONAL_BIT)
  setProducer(bytes, at, { producerId: NONE, producerEpoch: NONE, baseSequence: NONE })
}

/**
 * The header fields that identify a batch's producer. All of them are {@link NONE} if the producer is not idempotent.
 */
export interface ProducerFields {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
}

/** The fields that `writeBatchHeader` writes. The defaults are Kafka's values for "none". */
export interface BatchHeader {
  readonly baseOffset?: number
  readonly leaderEpoch?: number
  readonly codec?: Codec
  readonly logAppendTime?: boolean
  readonly transactional?: boolean
  readonly control?: boolean
  readonly deleteHorizon?: boolean
  readonly lastOffsetDelta: number
  readonly baseTimestamp: number
  readonly maxTimestamp: number
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly recordCount: number
}

/** Writes the header of a batch. The records section must already fill the rest of `batch`. */
export function writeBatchHeader(batch: Uint8Array, header: BatchHeader): void {
  writeInt64(batch, 0, header.baseOffset ?? 0)
  writeInt32(batch, 8, batch.length - LOG_OVERHEAD)
  writeInt32(batch, 12, header.leaderEpoch ?? NONE)
  batch[16] = MAGIC
  writeInt16(batch, 21, attributeBits(header))
  writeInt32(batch, 23, header.lastOffsetDelta)
  writeInt64(batch, 27, header.baseTimestamp)
  writeInt64(batch, 35, header.maxTimestamp)
  writeInt64(batch, 43, header.producerId ?? NONE)
  writeInt16(batch, 51, header.producerEpoch ?? NONE)
  writeInt32(batch, 53, header.baseSequence ?? NONE)
  writeInt32(batch, 57, header.recordCount)
  writeInt32(batch, 17, computeCrc(batch, 0))
}

function attributeBits(header: BatchHeader): number {
  return (
    CODECS.indexOf(header.codec ?? 'none') |
    (header.logAppendTime === true ? LOG_APPEND_BIT : 0) |
    (header.transactional === true ? TRANSACTIONAL_BIT : 0) |
    (header.control === true ? CONTROL_BIT : 0) |
    (header.deleteHorizon === true ? DELETE_HORIZON_BIT : 0)
  )
}
