// Hand-written codecs for the hot replication messages: append, ack and progress. They need no lookup tables and
// allocate no objects for 64-bit integers. Other messages and unexpected bytes fall back to the declarations in
// `replication.ts`.
import { assert, totalLength } from '@millrace/base'
import type { TypeOf } from './proto-message.ts'
import { type Ack, type AppendMessage, FollowerFrame, LeaderFrame, type ProgressMessage } from './replication.ts'

type Append = TypeOf<typeof AppendMessage>
type Progress = TypeOf<typeof ProgressMessage>

// Protobuf field keys, each combining a tag and a wire type.
const ACK = (3 << 3) | 2
const APPEND = (4 << 3) | 2
const PROGRESS = (5 << 3) | 2
const BATCHES = (5 << 3) | 2
const numberKey = (tag: number): number => tag << 3
const MORE_TAG = 6

/**
 * Encodes a frame as a list of buffers, without copying the batches. `LeaderFrame.decode` can decode the concatenated
 * buffers, and returns all batches of an append as a single byte array.
 */
export function encodeLeaderFrame({ refused, diverging, accepted, append, progress }: LeaderFrame): Uint8Array[] {
  const pieces: Uint8Array[] = []
  if (refused.length + diverging.length + accepted.length > 0)
    pieces.push(LeaderFrame.encode({ refused, diverging, accepted, append: [], progress: [] }))
  for (const message of append) {
    pieces.push(appendHead(message))
    for (const part of message.batches) pieces.push(part)
  }
  if (progress.length > 0) pieces.push(encodeAll(PROGRESS, progress, ({ highWatermark }) => highWatermark))
  return pieces
}

/** A faster `FollowerFrame.encode` that produces the same bytes. */
export function encodeFollowerFrame(frame: FollowerFrame): Uint8Array {
  if (frame.unfollow.length + frame.follow.length > 0) return FollowerFrame.encode(frame)
  return encodeAll(ACK, frame.ack, ({ durableEnd }) => durableEnd)
}

/** A faster `LeaderFrame.decode` with the same results and errors. */
export function decodeLeaderFrame(bytes: Uint8Array): LeaderFrame {
  const from = new FieldReader(bytes)
  const append: Append[] = []
  const progress: Progress[] = []
  while (from.enter(APPEND))
    append.push({
      session: from.number(1),
      baseOffset: from.number(2),
      highWatermark: from.number(3),
      logStart: from.number(4),
      more: from.number(MORE_TAG) !== 0,
      batches: from.slices(BATCHES),
    })
  while (from.enter(PROGRESS))
    progress.push({ session: from.number(1), highWatermark: from.number(2), logStart: from.number(3) })
  return from.hasReadAll ? { refused: [], diverging: [], accepted: [], append, progress } : LeaderFrame.decode(bytes)
}

/** A faster `FollowerFrame.decode` with the same results and errors. */
export function decodeFollowerFrame(bytes: Uint8Array): FollowerFrame {
  const from = new FieldReader(bytes)
  const ack: TypeOf<typeof Ack>[] = []
  while (from.enter(ACK)) ack.push({ session: from.number(1), durableEnd: from.number(2), logStart: from.number(3) })
  return from.hasReadAll ? { unfollow: [], follow: [], ack } : FollowerFrame.decode(bytes)
}

/** Encodes an append up to the first byte of its batches, which come last. */
function appendHead({ session, baseOffset, highWatermark, logStart, more, batches }: Append): Uint8Array {
  const batchBytes = totalLength(batches)
  const offsets = numberBytes(baseOffset) + numberBytes(highWatermark) + numberBytes(logStart)
  const head = numberBytes(session) + offsets + numberBytes(Number(more)) + 1 + varintBytes(batchBytes)
  const to = new FieldWriter(1 + varintBytes(head + batchBytes) + head)
  to.field(APPEND, head + batchBytes)
  to.number(1, session)
  to.number(2, baseOffset)
  to.number(3, highWatermark)
  to.number(4, logStart)
  to.number(MORE_TAG, Number(more))
  to.field(BATCHES, batchBytes)
  return to.bytes
}

/**
 * Encodes a list of ack or progress messages. The two types have the same layout: a session, an offset and the log
 * start. Each message is short enough for a one-byte length prefix.
 */
function encodeAll<M extends { readonly session: number; readonly logStart: number }>(
  key: number,
  messages: readonly M[],
  offsetOf: (message: M) => number,
): Uint8Array {
  const lengthOf = (item: M): number =>
    numberBytes(item.session) + numberBytes(offsetOf(item)) + numberBytes(item.logStart)
  let bytes = 0
  for (const item of messages) bytes += 2 + lengthOf(item)
  const to = new FieldWriter(bytes)
  for (const item of messages) {
    to.field(key, lengthOf(item))
    to.number(1, item.session)
    to.number(2, offsetOf(item))
    to.number(3, item.logStart)
  }
  return to.bytes
}

function numberBytes(value: number): number {
  return value === 0 ? 0 : 1 + varintBytes(value)
}

function varintBytes(value: number): number {
  assert(value >= 0, 'a session or an offset in a replication message is negative')
  let bytes = 1
  for (let limit = 0x80; value >= limit; limit *= 0x80) bytes++
  return bytes
}

/** Fills a buffer whose exact size is known. */
class FieldWriter {
  readonly bytes: Uint8Array
  private at = 0

  constructor(size: number) {
    this.bytes = Buffer.allocUnsafe(size)
  }

  /** Writes a numeric field, unless it has the default value of zero. */
  number(tag: number, value: number): void {
    if (value !== 0) this.field(numberKey(tag), value)
  }

  /** Writes a field key followed by a varint, which is either the field's value or the length of its data. */
  field(key: number, value: number): void {
    const { bytes } = this
    bytes[this.at++] = key
    let rest = value
    for (; rest > 0x7f; rest = Math.floor(rest / 0x80)) bytes[this.at++] = (rest & 0x7f) | 0x80
    bytes[this.at++] = rest
  }
}

/** Reads a frame's messages and fields in the order that the caller expects, and stops at anything unexpected. */
class FieldReader {
  private readonly bytes: Uint8Array
  private at = 0
  /** The end of the current message. */
  private end = 0
  private isStopped = false

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  /** Whether the whole frame was consumed. If not, the values that were read are invalid. */
  get hasReadAll(): boolean {
    return !this.isStopped && this.at === this.end && this.at === this.bytes.length
  }

  /** Starts reading the next message. Returns false unless it has this key and the previous message was fully read. */
  enter(key: number): boolean {
    if (this.at !== this.end || !this.take(key, this.bytes.length)) return false
    const length = this.varint()
    this.end = this.at + length
    return true
  }

  number(tag: number): number {
    return this.take(numberKey(tag), this.end) ? this.varint() : 0
  }

  /** Reads a repeated bytes field that has at most one value, without copying it. */
  slices(key: number): Uint8Array[] {
    if (!this.take(key, this.end)) return []
    const length = this.varint()
    return [this.bytes.subarray(this.at, (this.at += length))]
  }

  private take(key: number, end: number): boolean {
    if (this.isStopped || this.at >= end || this.bytes[this.at] !== key) return false
    this.at++
    return true
  }

  private varint(): number {
    const { bytes } = this
    let value = 0
    for (let factor = 1; factor <= Number.MAX_SAFE_INTEGER && this.at < bytes.length; factor *= 0x80) {
      const byte = bytes[this.at++] as number
      value += (byte & 0x7f) * factor
      if (byte < 0x80 && value <= Number.MAX_SAFE_INTEGER) return value
    }
    this.isStopped = true
    return 0
  }
}
