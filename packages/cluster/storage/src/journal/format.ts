// The journal's groups, all integers big endian. A group begins at a multiple of 4 KiB:
//
//   header   magic, CRC-32C of the rest of the header and the entries, header bytes, payload bytes, journal id,
//            number, the first group that a replay needs, entry count, digest of the payload; then the entries
//   payload  the batches of all appends, one after another
//   padding  up to the next multiple of 4 KiB, so that no write touches a sector of the group before it
import { type Uuid, uuidFromBytes, uuidToBytes } from '@millrace/base'
import {
  batchBytes,
  crc32c,
  crcMatches,
  readInt32,
  readInt64,
  readUint32,
  wholeBatchBytes,
  writeInt32,
  writeInt64,
} from '@millrace/records'

/** The alignment of journal groups. It is the largest block that a torn write can damage. */
export const BLOCK_BYTES = 4096
/** The size of the journal id. Each startup picks a random id, so that groups of an earlier journal are recognized. */
export const JOURNAL_ID_BYTES = 16

const MAGIC = 0x4d524a31
const HEADER_BYTES = 56
const ENTRY_BYTES = 44
const CRC_FROM = 8
/** The length of a batch header up to and including its CRC. The CRC does not cover these bytes. */
const BATCH_PREFIX_BYTES = 21
/** A scratch buffer for the batch prefixes of a typical group, so that computing its digest allocates nothing. */
const PREFIXES = new Uint8Array(1024 * BATCH_PREFIX_BYTES)
const MAX_HEADER_BYTES = 1024 * 1024

/**
 * The kinds of journal entries:
 *
 * - `append`: batches were appended. The entry omits them if they were synced directly in the segments.
 * - `truncate`: the log was truncated.
 * - `lower`: the log was truncated below its high watermark.
 * - `restart`: the log was emptied and starts at a new offset.
 * - `trim`: the log start was raised.
 * - `make`: a new log was created, so earlier entries belong to its predecessor.
 */
export type JournalOp = 'append' | 'truncate' | 'lower' | 'restart' | 'trim' | 'make'

const OPS: readonly JournalOp[] = ['append', 'truncate', 'lower', 'restart', 'trim', 'make']

/** The key of a log: its topic id and partition, encoded. */
export const KEY_BYTES = 20

export function journalKey(topicId: Uuid, partition: number): Uint8Array {
  const key = new Uint8Array(KEY_BYTES)
  uuidToBytes(topicId, key)
  writeInt32(key, 16, partition)
  return key
}

/** How many bytes of a file {@link hasJournalPrefix} needs. */
export const JOURNAL_PREFIX_BYTES = HEADER_BYTES

/**
 * Whether a file looks like a journal file. It must start with a group, or with zeros if its first write did not
 * complete.
 */
export function hasJournalPrefix(bytes: Uint8Array): boolean {
  return readUint32(bytes, 0) === MAGIC || bytes.every((byte) => byte === 0)
}

/** One change of a log in the journal. */
export interface JournalEntry {
  readonly key: Uint8Array
  readonly op: JournalOp
  /**
   * For an append, the log end offset before it. For a truncation, the offset truncated to. Otherwise, the new log
   * start offset.
   */
  readonly from: number
  /** The log's end after the change. */
  readonly end: number
  /** For a truncation or restart, the log's last leader epoch before the change. */
  readonly removedEpoch?: number | undefined
  /** Bytes of batches in the payload. */
  readonly bytes: number
}

/**
 * Returns the value to store in an entry's `end` field. A truncation or restart does not need the field, because its
 * end always equals `from`. Such entries use the field for `removedEpoch`, encoded as a negative number. This is
 * backward compatible, because older releases never read the field in these entries.
 */
function encodedEnd({ end, removedEpoch }: JournalEntry): number {
  return removedEpoch === undefined ? end : -2 - removedEpoch
}

function decodeRemovedEpoch(encodedEnd: number): number {
  return encodedEnd < 0 ? -2 - encodedEnd : Number.POSITIVE_INFINITY
}

export interface GroupHeader {
  readonly journalId: Uint8Array
  /** Number of the group in its journal, beginning with 1. */
  readonly number: number
  /** The first group that a replay needs, once this group is on disk. */
  readonly firstNeeded: number
}

export function headerBytes(entries: number): number {
  return HEADER_BYTES + entries * ENTRY_BYTES
}

export function paddedBytes(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES
}

/** Writes a group's header to the start of `into`; `payload` holds whole batches. */
export function encodeGroupHeader(
  into: Uint8Array,
  head: GroupHeader,
  entries: readonly JournalEntry[],
  payload: readonly Uint8Array[],
): void {
  let at = HEADER_BYTES
  let bytes = 0
  for (const entry of entries) {
    into.set(entry.key, at)
    writeInt32(into, at + 20, OPS.indexOf(entry.op))
    writeInt64(into, at + 24, entry.from)
    writeInt64(into, at + 32, encodedEnd(entry))
    writeInt32(into, at + 40, entry.bytes)
    at += ENTRY_BYTES
    bytes += entry.bytes
  }
  writeInt32(into, 0, MAGIC)
  writeInt32(into, 8, at)
  writeInt32(into, 12, bytes)
  into.set(head.journalId, 16)
  writeInt64(into, 32, head.number)
  writeInt64(into, 40, head.firstNeeded)
  writeInt32(into, 48, entries.length)
  writeInt32(into, 52, payloadDigest(payload))
  writeInt32(into, 4, crc32c(into, CRC_FROM, at))
}

/**
 * Computes a checksum of the payload from the batch headers alone. It covers the start of each batch, up to and
 * including the batch's own CRC. That CRC in turn covers the rest of the batch.
 */
function payloadDigest(payload: readonly Uint8Array[]): number {
  let bytes = 0
  for (const part of payload) for (let at = 0; at < part.length; at = batchEnd(part, at)) bytes += BATCH_PREFIX_BYTES
  const prefixes = bytes <= PREFIXES.length ? PREFIXES : new Uint8Array(bytes)
  let to = 0
  for (const part of payload)
    for (let at = 0; at < part.length; at = batchEnd(part, at))
      for (let i = 0; i < BATCH_PREFIX_BYTES; i++) prefixes[to++] = part[at + i] as number
  return crc32c(prefixes, 0, bytes)
}

/**
 * Returns the end position of the batch at `at`. The result is always greater than `at`, so a corrupt length causes a
 * digest mismatch instead of an endless loop.
 */
function batchEnd(bytes: Uint8Array, at: number): number {
  return at + Math.max(batchBytes(bytes, at), BATCH_PREFIX_BYTES)
}

/** One entry as it is read back. */
export interface DecodedEntry {
  readonly topicId: Uuid
  readonly partition: number
  readonly op: JournalOp
  readonly from: number
  readonly end: number
  /** The last leader epoch that a truncation or restart removed. Infinity if that is unknown. */
  readonly removedEpoch: number
  /** Position of its batches in the file, and their size. */
  readonly at: number
  readonly bytes: number
}

export interface DecodedGroup {
  readonly number: number
  readonly firstNeeded: number
  /** The size of the group, including padding. */
  readonly bytes: number
  readonly entries: readonly DecodedEntry[]
}

/** The number of the group at `at` if its header is intact, else null. Does not check the payload. */
export function groupNumberAt(bytes: Uint8Array, at: number, journalId: Uint8Array): number | null {
  if (bytes.length - at < HEADER_BYTES || readUint32(bytes, at) !== MAGIC) return null
  const header = readUint32(bytes, at + 8)
  if (header < HEADER_BYTES || header > Math.min(MAX_HEADER_BYTES, bytes.length - at)) return null
  if (header !== headerBytes(readUint32(bytes, at + 48))) return null
  for (let i = 0; i < JOURNAL_ID_BYTES; i++) if (bytes[at + 16 + i] !== journalId[i]) return null
  if (crc32c(bytes, at + CRC_FROM, at + header) !== readUint32(bytes, at + 4)) return null
  return readInt64(bytes, at + 32)
}

/** The group at `at`, or null if it is damaged or incomplete. */
export function decodeGroup(bytes: Uint8Array, at: number, journalId: Uint8Array): DecodedGroup | null {
  const number = groupNumberAt(bytes, at, journalId)
  if (number === null) return null
  const header = readUint32(bytes, at + 8)
  const payload = readUint32(bytes, at + 12)
  const from = at + header
  if (payload > bytes.length - from) return null
  if (!isPayloadIntact(bytes.subarray(from, from + payload), readUint32(bytes, at + 52))) return null
  return {
    number,
    firstNeeded: readInt64(bytes, at + 40),
    bytes: paddedBytes(header + payload),
    entries: decodeEntries(bytes, at, header),
  }
}

function isPayloadIntact(payload: Uint8Array, digest: number): boolean {
  for (let at = 0; at < payload.length; at += batchBytes(payload, at))
    if (wholeBatchBytes(payload, at) <= 0 || !crcMatches(payload, at)) return false
  return payloadDigest([payload]) === digest
}

function decodeEntries(bytes: Uint8Array, start: number, header: number): DecodedEntry[] {
  const entries: DecodedEntry[] = []
  let payload = start + header
  for (let at = start + HEADER_BYTES; at < start + header; at += ENTRY_BYTES) {
    const size = readUint32(bytes, at + 40)
    const from = readInt64(bytes, at + 24)
    const end = readInt64(bytes, at + 32)
    entries.push({
      topicId: uuidFromBytes(bytes, at),
      partition: readInt32(bytes, at + 16),
      op: OPS[readInt32(bytes, at + 20)] as JournalOp,
      from,
      end: end < 0 ? from : end,
      removedEpoch: decodeRemovedEpoch(end),
      at: payload,
      bytes: size,
    })
    payload += size
  }
  return entries
}
