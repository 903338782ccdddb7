import { crc32 } from 'node:zlib'
import { LIMITS, type Steps, type Uuid } from '@millrace/base'
import type { VoterSet } from '@millrace/raft'
import { RaftSnapshotHeader, RpcDecodeError } from '@millrace/rpc'
import { flatAddresses, nestedAddresses } from './voters-codec.ts'

/**
 * A metadata snapshot. Its file has these parts, with big-endian numbers:
 *
 * 1. "mrsnap", the format version (u16), and a CRC-32 of both (u32)
 * 2. the header's length (u32), and the header (`RaftSnapshotHeader`)
 * 3. the content
 * 4. a CRC-32 of everything before it (u32)
 *
 * The file is sent to other nodes unchanged, so the receiver also detects corruption on the sender's disk. The version
 * has its own checksum because later versions may change the rest of the layout. That checksum lets us tell a newer
 * format from a damaged file.
 */
export interface Snapshot extends VoterSet {
  readonly index: number
  readonly term: number
  readonly clusterId: Uuid
  readonly content: Uint8Array
}

/** A snapshot without its content. */
export type SnapshotHeader = Omit<Snapshot, 'content'>

export function snapshotHeader(snapshot: Snapshot): SnapshotHeader {
  const { content: _, ...header } = snapshot
  return header
}

/** The voter set of a snapshot, without its content. */
export function snapshotVoterSet(snapshot: SnapshotHeader | null): VoterSet {
  return { voters: snapshot?.voters ?? [], addresses: snapshot?.addresses ?? [], isStatic: snapshot?.isStatic ?? false }
}

export type SnapshotDecodeResult =
  | { readonly kind: 'valid'; readonly snapshot: Snapshot }
  | { readonly kind: 'damaged'; readonly reason: string }
  | { readonly kind: 'future'; readonly version: number }

const MAGIC = new TextEncoder().encode('mrsnap')
const VERSION = 1
const CHECKSUM_BYTES = 4
const VERSION_BYTES = MAGIC.length + 2
const PROLOGUE_BYTES = VERSION_BYTES + CHECKSUM_BYTES
const FIXED_BYTES = PROLOGUE_BYTES + 4

/** Yields the snapshot file in parts, computing the checksum along the way. */
export function* encodeSnapshot(
  { addresses, isStatic = false, ...rest }: SnapshotHeader,
  content: readonly Uint8Array[],
): Iterable<Uint8Array> {
  const contentBytes = content.reduce((sum, { length }) => sum + length, 0)
  const header = RaftSnapshotHeader.encode({ ...rest, addresses: flatAddresses(addresses), isStatic, contentBytes })
  const head = new Uint8Array(FIXED_BYTES + header.length)
  const view = new DataView(head.buffer)
  head.set(MAGIC)
  view.setUint16(MAGIC.length, VERSION)
  view.setUint32(VERSION_BYTES, crc32(head.subarray(0, VERSION_BYTES)))
  view.setUint32(PROLOGUE_BYTES, header.length)
  head.set(header, FIXED_BYTES)
  let checksum = 0
  for (const part of [head, ...content]) {
    if (part.length === 0) continue
    checksum = crc32(part, checksum)
    yield part
  }
  const tail = new Uint8Array(CHECKSUM_BYTES)
  new DataView(tail.buffer).setUint32(0, checksum)
  yield tail
}

/** Checks a snapshot file that is read in chunks, from its beginning. */
export class SnapshotVerifier {
  readonly #stored = Buffer.alloc(CHECKSUM_BYTES)
  readonly #end: number
  #computed = 0
  #position = 0

  constructor(fileBytes: number) {
    this.#end = fileBytes - CHECKSUM_BYTES
  }

  /** Whether the whole file was read and its checksum matches. */
  get isIntact(): boolean {
    const isWhole = this.#end >= FIXED_BYTES && this.#position === this.#end + CHECKSUM_BYTES
    return isWhole && this.#computed === this.#stored.readUInt32BE()
  }

  add(piece: Uint8Array): void {
    const checked = piece.subarray(0, Math.max(0, this.#end - this.#position))
    if (checked.length > 0) this.#computed = crc32(checked, this.#computed)
    this.#stored.set(piece.subarray(checked.length), Math.max(0, this.#position - this.#end))
    this.#position += piece.length
  }
}

export function* decodeSnapshot(file: Uint8Array): Steps<SnapshotDecodeResult> {
  if (file.length < FIXED_BYTES + CHECKSUM_BYTES) return { kind: 'damaged', reason: 'it is too short' }
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength)
  const prologue = file.subarray(0, VERSION_BYTES)
  if (MAGIC.some((byte, at) => file[at] !== byte) || crc32(prologue) !== view.getUint32(VERSION_BYTES))
    return { kind: 'damaged', reason: 'it does not start with a snapshot header' }
  const version = view.getUint16(MAGIC.length)
  if (version > VERSION) return { kind: 'future', version }
  const end = file.length - CHECKSUM_BYTES
  const check = new SnapshotVerifier(file.length)
  for (let at = 0; at < file.length; at += LIMITS.snapshotTurnBytes) {
    if (at > 0) yield
    check.add(file.subarray(at, at + LIMITS.snapshotTurnBytes))
  }
  if (!check.isIntact) return { kind: 'damaged', reason: 'its checksum is wrong' }
  const headerBytes = view.getUint32(PROLOGUE_BYTES)
  try {
    const { contentBytes, addresses, isStatic, ...header } = RaftSnapshotHeader.decode(
      file.subarray(FIXED_BYTES, Math.min(FIXED_BYTES + headerBytes, end)),
    )
    const content = file.subarray(FIXED_BYTES + headerBytes, end)
    if (content.length !== contentBytes) return { kind: 'damaged', reason: 'its length is wrong' }
    return {
      kind: 'valid',
      snapshot: { ...header, addresses: nestedAddresses(addresses), ...(isStatic && { isStatic }), content },
    }
  } catch (error) {
    if (!(error instanceof RpcDecodeError)) throw error
    return { kind: 'damaged', reason: error.message }
  }
}
