export { MALFORMED, recordsSection, splitBatches, wholeBatchBytes } from './batches.ts'
export { checkProducedBatch, checkProducedRecords } from './check.ts'
export type { BatchVerdict, ProduceLimits, RecordError } from './check.ts'
export { compress, compressAsync } from './compression/compress.ts'
export {
  exceedsLimit,
  inflate,
  inflateAsync,
  inflateLimit,
  inflateStored,
  MAX_INFLATED_BYTES,
} from './compression/inflate.ts'
export { framingProblem } from './compression/zstd-frames.ts'
export { isPortable } from './compression/portability.ts'
export { inflateBorrowed } from './compression/inflate-borrowed.ts'
export { coordinatorEpoch, encodeMarker, readControl } from './control.ts'
export { continueCrc32c, crc32c } from './crc.ts'
export { assembleBatch, encodeBatch, recordBytes } from './encode.ts'
export type { BatchOptions, NewRecord } from './encode.ts'
export { InvalidBatch } from './errors.ts'
export { encodeGap, isGap, restOfGap } from './gap.ts'
export type { Gap } from './gap.ts'
export {
  attributes,
  baseOffset,
  baseSequence,
  baseTimestamp,
  BATCH_HEADER_BYTES,
  batchBytes,
  clearDeleteHorizon,
  isScheduledDelivery,
  toggleScheduledDelivery,
  clearLogAppendTime,
  clearProducer,
  codec,
  computeCrc,
  crcMatches,
  hasDeleteHorizon,
  isControl,
  isLogAppendTime,
  isTransactional,
  lastOffset,
  lastOffsetDelta,
  lastSequence,
  leaderEpoch,
  magic,
  maxTimestamp,
  nextOffset,
  NONE,
  producerEpoch,
  producerId,
  recordCount,
  setBaseOffset,
  setLeaderEpoch,
  setMaxTimestamp,
  setProducer,
  setLogAppendTime,
  storedCrc,
  writeBatchHeader,
} from './header.ts'
export { readInt16, readInt32, readInt64, readUint32, writeInt16, writeInt32, writeInt64 } from './integers.ts'
export { repairCompacted } from './repair.ts'
export { readBatchOptions, RecordFilter } from './record-filter.ts'
export { readRecords, RecordReader } from './record-reader.ts'
export type { BatchRecord } from './record-reader.ts'
export {
  DELIVERY_HEADER_PREFIX,
  DELIVERY_HEADERS,
  MAX_DELAY_MS,
  MAX_SCHEDULE_ID_BYTES,
  readScheduled,
  deliveryProblem,
  type DeliveryLimits,
  scheduleProblem,
} from './scheduled.ts'
export type { ScheduledRecord } from './scheduled.ts'
export { BatchCheck, CRC_MISMATCH, headerProblem, type KnownEpochs } from './stored-check.ts'
export { findRecord, hasUnknownMaximum, batchMaxTimestamp } from './time-search.ts'
export type { TimestampHit, RecordPredicate } from './time-search.ts'
export { varintBytes, varlongBytes, writeVarint, writeVarlong } from './varint.ts'
export { plainConstructor } from './plain-constructor.ts'
