// Checks the record batches of a produce request, with the error codes of Kafka's brokers. Cheap checks come first.
import { type Codec, ErrorCode, errorName } from '@millrace/base'
import { wholeBatchBytes } from './batches.ts'
import { InvalidBatch } from './errors.ts'
import * as header from './header.ts'
import { RecordReader } from './record-reader.ts'

/** The limits that apply to a produced batch, in milliseconds and bytes. `LONG_MAX` or `Infinity` means no limit. */
export interface ProduceLimits {
  readonly maxMessageBytes: number
  /** The size limit for each record of a compressed batch, or undefined for no limit. */
  readonly maxDecompressedMessageBytes?: number | undefined
  readonly segmentBytes: number
  /** Whether the topic is compacted, in which case every record needs a key. */
  readonly compacted: boolean
  readonly timestampType: 'CreateTime' | 'LogAppendTime'
  readonly timestampBeforeMaxMs: number
  readonly timestampAfterMaxMs: number
  /** Whether the request's version allows zstd (Produce 7 and later). */
  readonly zstdAllowed: boolean
}

/** An error in one record; `index` is its position in the batch. */
export interface RecordError {
  readonly index: number
  readonly message: string
}

/** The result of checking a client's batch before it is appended. */
export type BatchVerdict =
  | { readonly error: typeof ErrorCode.NONE }
  | { readonly error: ErrorCode; readonly message: string; readonly recordErrors?: readonly RecordError[] }

/** The result of checking the records; `maxTimestamp` is the correct value for the batch header. */
export type RecordsVerdict =
  | { readonly error: typeof ErrorCode.NONE; readonly maxTimestamp: number }
  | { readonly error: ErrorCode; readonly message: string; readonly recordErrors?: readonly RecordError[] }

const ACCEPTED: BatchVerdict = Object.freeze({ error: ErrorCode.NONE })
/** The maximum number of record errors in one response. */
const MAX_RECORD_ERRORS = 100
const NO_TIMESTAMP = -1

/**
 * Validates one partition's bytes in a produce request, without reading the individual records. The bytes must hold
 * exactly one complete batch of format 2, with a valid size, CRC, counts, attributes, producer fields and timestamp
 * type. Never throws.
 *
 * If the result is NONE, the batch is `records.subarray(0, batchBytes(records, 0))`, and the caller must drop any bytes
 * after it.
 */
export function checkProducedBatch(records: Uint8Array | null, limits: ProduceLimits): BatchVerdict {
  return (
    checkShape(records ?? new Uint8Array(0), limits) ??
    checkHeader(records as Uint8Array, limits) ??
    checkProducer(records as Uint8Array) ??
    checkTimestampType(records as Uint8Array, limits) ??
    ACCEPTED
  )
}

function checkShape(records: Uint8Array, limits: ProduceLimits): BatchVerdict | null {
  if (records.length < 17) return invalid('the request has no record batch for this partition')
  const magic = header.magic(records, 0)
  if (magic === 0 || magic === 1) return invalid(`message format ${magic} is not supported; use format 2`)
  if (magic !== header.MAGIC) return refuse(ErrorCode.CORRUPT_MESSAGE, `message format ${magic} does not exist`)
  const size = header.batchBytes(records, 0)
  if (size < header.BATCH_HEADER_BYTES)
    return invalid(`the batch has a length of ${size} bytes, less than a batch header`)
  if (size > limits.maxMessageBytes)
    return refuse(
      ErrorCode.MESSAGE_TOO_LARGE,
      `the batch has ${size} bytes, max.message.bytes of the topic is ${limits.maxMessageBytes}`,
    )
  if (size > limits.segmentBytes)
    return refuse(
      ErrorCode.RECORD_LIST_TOO_LARGE,
      `the batch has ${size} bytes, segment.bytes of the topic is ${limits.segmentBytes}`,
    )
  if (size > records.length)
    return invalid(`the batch has a length of ${size} bytes, but only ${records.length} were sent`)
  if (wholeBatchBytes(records, size) > 0)
    return invalid('the request has more than one record batch for this partition')
  return header.crcMatches(records, 0)
    ? null
    : refuse(ErrorCode.CORRUPT_MESSAGE, "the batch's CRC does not match its bytes")
}

function checkHeader(records: Uint8Array, limits: ProduceLimits): BatchVerdict | null {
  if (header.baseOffset(records, 0) !== 0)
    return invalid(`the batch has base offset ${header.baseOffset(records, 0)}; a producer must send 0`)
  const count = header.recordCount(records, 0)
  if (count <= 0) return invalid(`the batch has a record count of ${count}`)
  if (header.lastOffsetDelta(records, 0) + 1 !== count)
    return invalid(
      `the batch has a record count of ${count}, but a last offset delta of ${header.lastOffsetDelta(records, 0)}`,
    )
  if (header.isControl(records, 0)) return invalid('a producer must not send control batches')
  const codec: Codec | null = header.codec(records, 0)
  if (codec === null) return invalid('the batch has an unknown compression type')
  if (codec === 'zstd' && !limits.zstdAllowed)
    return refuse(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, 'zstd needs version 7 or later of the produce request')
  return null
}

function checkProducer(records: Uint8Array): BatchVerdict | null {
  const id = header.producerId(records, 0)
  if (id < header.NONE || !Number.isSafeInteger(id)) return invalid(`producer id ${id} is not valid`)
  const transactional = header.isTransactional(records, 0)
  if (id === header.NONE) return transactional ? invalid('a transactional batch has no producer id') : null
  if (header.baseSequence(records, 0) < 0) return invalid('a batch with a producer id has no sequence number')
  return header.producerEpoch(records, 0) < 0 ? invalid('a batch with a producer id has no producer epoch') : null
}

/**
 * Checks the batch's timestamp type. As in Kafka, a CreateTime topic accepts a batch marked LogAppendTime if its
 * `maxTimestamp` is set. Any `maxTimestamp` will do, because the broker overwrites it with the largest record timestamp
 * or the append time.
 */
function checkTimestampType(records: Uint8Array, limits: ProduceLimits): BatchVerdict | null {
  if (!header.isLogAppendTime(records, 0)) return null
  if (limits.timestampType === 'LogAppendTime')
    return refuse(ErrorCode.INVALID_TIMESTAMP, 'a producer must not set the timestamp type to LogAppendTime')
  return header.maxTimestamp(records, 0) === NO_TIMESTAMP
    ? refuse(ErrorCode.INVALID_TIMESTAMP, 'the batch has timestamp type LogAppendTime and no timestamp')
    : null
}

function isTimestamp(value: number): boolean {
  return value >= NO_TIMESTAMP && Number.isSafeInteger(value)
}

function timestampProblem(timestamp: number, limits: ProduceLimits, nowMs: number): string | null {
  if (timestamp === NO_TIMESTAMP) return null
  if (timestamp < nowMs - limits.timestampBeforeMaxMs)
    return `timestamp ${timestamp} is more than message.timestamp.before.max.ms=${limits.timestampBeforeMaxMs} before ${nowMs}`
  if (timestamp > nowMs + limits.timestampAfterMaxMs)
    return `timestamp ${timestamp} is more than message.timestamp.after.max.ms=${limits.timestampAfterMaxMs} after ${nowMs}`
  return null
}

/**
 * Checks the records of a batch that `checkProducedBatch` accepted: their count, sizes, offset deltas and timestamps,
 * and their keys if the topic is compacted. `section` is the decompressed records section. Never throws.
 */
export function checkProducedRecords(
  batch: Uint8Array,
  section: Uint8Array,
  limits: ProduceLimits,
  nowMs: number,
): RecordsVerdict {
  try {
    return walkRecords(batch, section, limits, nowMs)
  } catch (error) {
    if (error instanceof InvalidBatch) return { error: error.code, message: error.message }
    throw error
  }
}

function walkRecords(batch: Uint8Array, section: Uint8Array, limits: ProduceLimits, nowMs: number): RecordsVerdict {
  const reader = new RecordReader(batch, 0, section)
  const maxBytes = header.codec(batch, 0) === 'none' ? Infinity : (limits.maxDecompressedMessageBytes ?? Infinity)
  const problems = new RecordProblems()
  let maxTimestamp = NO_TIMESTAMP
  for (let index = 0; reader.next(); index++) {
    if (reader.offsetDelta !== index)
      return { error: ErrorCode.INVALID_RECORD, message: `record ${index} has offset delta ${reader.offsetDelta}` }
    if (reader.bodyBytes > maxBytes)
      problems.add(
        ErrorCode.INVALID_RECORD,
        index,
        `the record has ${reader.bodyBytes} bytes, max.decompressed.message.bytes of the topic is ${maxBytes}`,
      )
    if (limits.compacted && !reader.hasKey)
      problems.add(ErrorCode.INVALID_RECORD, index, 'the topic is compacted, and the record has no key')
    const problem = isTimestamp(reader.timestamp)
      ? limits.timestampType === 'CreateTime' && timestampProblem(reader.timestamp, limits, nowMs)
      : `timestamp ${reader.timestamp} is not valid`
    if (typeof problem === 'string') problems.add(ErrorCode.INVALID_TIMESTAMP, index, problem)
    maxTimestamp = Math.max(maxTimestamp, reader.timestamp)
  }
  return problems.verdict() ?? { error: ErrorCode.NONE, maxTimestamp }
}

/**
 * Collects the errors of individual records. A response has only one error code per batch, so only errors with the same
 * code as the first error are kept.
 */
class RecordProblems {
  private error: ErrorCode = ErrorCode.NONE
  private readonly found: RecordError[] = []

  add(error: ErrorCode, index: number, message: string): void {
    if (this.error === ErrorCode.NONE) this.error = error
    if (error === this.error && this.found.length < MAX_RECORD_ERRORS) this.found.push({ index, message })
  }

  verdict(): RecordsVerdict | null {
    const first = this.found[0]
    if (first === undefined) return null
    return {
      error: this.error,
      message: `${errorName(this.error)}: record ${first.index}: ${first.message}`,
      recordErrors: this.found,
    }
  }
}

function invalid(message: string): BatchVerdict {
  return refuse(ErrorCode.INVALID_RECORD, message)
}

function refuse(error: ErrorCode, message: string): BatchVerdict {
  return { error, message }
}
