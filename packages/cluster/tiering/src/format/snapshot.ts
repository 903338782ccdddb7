// A cluster snapshot is a sequence of frames: CRC-32C of the rest of the frame (4 bytes), payload size (4), kind (1), payload. The first
// frame has the format version, and the last one the number of frames before it. Each frame is a few milliseconds of work.
import { IoError, MillraceError, type ObjectEntry, type Steps, type Uuid } from '@millrace/base'
import { type ClusterImage, createImage, MetadataDecodeError } from '@millrace/metadata'
import { crc32c } from '@millrace/records'
import type { Owner } from '../ownership/owners.ts'

/** The folder with the cluster's snapshots. They are listed from the oldest to the newest. */
export const SNAPSHOTS_FOLDER = 'snapshots/'

/** An offset in a partition, with the wall time at which it was read. */
export interface SavedOffset {
  readonly topicId: Uuid
  readonly partition: number
  readonly offset: number
  readonly readMs: number
}

/** The committed offset of a consumer group, or the start offset of a share group. */
export interface SavedGroupOffset extends SavedOffset {
  readonly group: string
  readonly isShare: boolean
  readonly metadata: string
}

/** A record of the schema registry's topic, in Base64. */
export interface SavedSchema {
  readonly key: string | null
  readonly value: string | null
}

/** What a snapshot has besides the metadata image. Times are wall times; 0 means that the part could never be read. */
export interface SavedState {
  readonly takenMs: number
  /** When the offsets of all groups were last read. */
  readonly groupsMs: number
  readonly schemasMs: number
  /** The retention of topics without settings of their own, which may come from the nodes' properties. */
  readonly retention: Readonly<Record<string, string>>
  readonly ends: readonly SavedOffset[]
  readonly offsets: readonly SavedGroupOffset[]
  readonly schemas: readonly SavedSchema[]
}

/** A decoded snapshot. */
export interface ClusterSnapshot extends SavedState {
  readonly image: ClusterImage
}

/** The state before the first snapshot. */
export const NOTHING_SAVED: SavedState = {
  takenMs: 0,
  groupsMs: 0,
  schemasMs: 0,
  retention: {},
  ends: [],
  offsets: [],
  schemas: [],
}

const FORMAT = 1
const KINDS = ['header', 'image', 'ends', 'offsets', 'schemas', 'end'] as const
const PREFIX_BYTES = 9
const FRAME_CHARACTERS = 256 * 1024
const KEY = /^snapshots\/(\d{10})-([\w-]{22})-(\d{12})-[\w-]{22}\.snapshot$/

type Kind = (typeof KINDS)[number]

/** `owner` comes first, so a late snapshot of a former owner is never the newest one. */
export function snapshotKey(owner: string, sequence: number, unique: Uuid): string {
  return `${SNAPSHOTS_FOLDER}${owner}-${String(sequence).padStart(12, '0')}-${unique}.snapshot`
}

/** A snapshot with what its key says. */
export interface ListedSnapshot extends ObjectEntry {
  readonly owner: Owner
  readonly sequence: number
}

/** The snapshots in a listing of `SNAPSHOTS_FOLDER`, the newest one last. */
export function snapshotsIn(objects: readonly ObjectEntry[]): readonly ListedSnapshot[] {
  return objects.flatMap((object) => {
    const [, counter, token, sequence] = KEY.exec(object.key) ?? []
    if (token === undefined) return []
    return [{ ...object, owner: { counter: Number(counter), token }, sequence: Number(sequence) }]
  })
}

/** Encodes one frame at a time. `image` has the parts of a metadata snapshot. */
export function* encodeSnapshot(state: SavedState, image: Iterable<Uint8Array>): Generator<Uint8Array, void> {
  let count = 0
  const frame = (kind: Kind, content: Uint8Array | string): Uint8Array => {
    count++
    return encodeFrame(kind, typeof content === 'string' ? new TextEncoder().encode(content) : content)
  }
  const { takenMs, groupsMs, schemasMs, retention } = state
  yield frame('header', JSON.stringify({ format: FORMAT, takenMs, groupsMs, schemasMs, retention }))
  for (const part of image) yield frame('image', part)
  for (const kind of ['ends', 'offsets', 'schemas'] as const)
    for (const rows of jsonArrays(state[kind])) yield frame(kind, rows)
  yield frame('end', String(count))
}

/** Throws `IoError` EIO if the snapshot is corrupt, and `MillraceError` if a newer release wrote it. */
export function* decodeSnapshot(bytes: Uint8Array, key: string): Steps<ClusterSnapshot> {
  try {
    return yield* decodeFrames(bytes, key)
  } catch (error) {
    throw error instanceof MetadataDecodeError ? tooNew(key, error.message) : error
  }
}

function* decodeFrames(bytes: Uint8Array, key: string): Steps<ClusterSnapshot> {
  const image = createImage()
  const loader = image.loader()
  const rows = { ends: [], offsets: [], schemas: [] }
  let header = NOTHING_SAVED
  for (let at = 0, count = 0; ; count++) {
    const { kind, payload } = frameAt(bytes, at, key)
    at += PREFIX_BYTES + payload.length
    if (kind === 'end') {
      if (parsed(payload) !== count) throw new IoError('EIO', key, 'a frame of the snapshot is missing')
      loader.finish(1)
      return { ...header, ...rows, image }
    }
    if (kind === 'header') header = headerIn(payload, key)
    else if (kind === 'image') loader.push(payload)
    else rows[kind].push(...(parsed(payload) as never[]))
    if (kind === 'image') while (loader.step()) yield
    yield
  }
}

function headerIn(payload: Uint8Array, key: string): SavedState {
  const { format, ...header } = parsed(payload) as SavedState & { readonly format: number }
  if (format !== FORMAT) throw tooNew(key, `it has format ${format}`)
  return header
}

function encodeFrame(kind: Kind, payload: Uint8Array): Uint8Array {
  const frame = new Uint8Array(PREFIX_BYTES + payload.length)
  const view = new DataView(frame.buffer)
  view.setUint32(4, payload.length)
  view.setUint8(8, KINDS.indexOf(kind))
  frame.set(payload, PREFIX_BYTES)
  view.setUint32(0, crc32c(frame, 4))
  return frame
}

function frameAt(bytes: Uint8Array, at: number, key: string): { kind: Kind; payload: Uint8Array } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const start = at + PREFIX_BYTES
  const end = start > bytes.length ? start : start + view.getUint32(at + 4)
  if (end > bytes.length) throw new IoError('EIO', key, 'the snapshot is truncated')
  const kind = KINDS[view.getUint8(at + 8)]
  if (kind === undefined || view.getUint32(at) !== crc32c(bytes, at + 4, end) >>> 0)
    throw new IoError('EIO', key, `the checksum of the snapshot does not match at byte ${at}`)
  return { kind, payload: bytes.subarray(start, end) }
}

function* jsonArrays(rows: readonly object[]): Iterable<string> {
  let text = ''
  for (const [at, row] of rows.entries()) {
    text += (text === '' ? '[' : ',') + JSON.stringify(row)
    if (text.length < FRAME_CHARACTERS && at < rows.length - 1) continue
    yield `${text}]`
    text = ''
  }
}

function parsed(payload: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(payload))
}

function tooNew(key: string, why: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `This release cannot read the snapshot ${key}: ${why}.`, {
    fix: 'Use the release that wrote it, or a later one.',
  })
}
