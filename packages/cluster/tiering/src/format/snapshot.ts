import { type ObjectEntry, sortedByKey, type Steps, type Uuid } from '@millrace/base'
import { type ClusterImage, createImage, MetadataDecodeError } from '@millrace/metadata'
import type { Owner } from '../ownership/owners.ts'
import { type Frame, FrameFormat, jsonArrays, parseJson } from './frames.ts'

/** The key prefix of the cluster's snapshots. Their keys sort from the oldest to the newest. */
export const SNAPSHOTS_PREFIX = 'snapshots/'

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

/**
 * The content of a snapshot, apart from the metadata image. Each part has the wall time at which it was read, or 0 if
 * it was never read successfully.
 */
export interface SavedState {
  readonly takenMs: number
  /** When the offsets of all groups were last read. */
  readonly groupsMs: number
  readonly schemasMs: number
  /**
   * The cluster's default retention settings for topics. They are saved separately, because defaults from the nodes'
   * properties are not in the metadata image.
   */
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
const KINDS = ['header', 'image', 'ends', 'offsets', 'schemas'] as const
const FRAMES = new FrameFormat('snapshot', KINDS)
const KEY = /^snapshots\/(\d{10})-([\w-]{22})-(\d{12})-[\w-]{22}\.snapshot$/

type Kind = (typeof KINDS)[number]

/**
 * Returns a snapshot's key. `owner` identifies the cluster that owns the bucket, and begins with a counter that
 * increases when a restored cluster takes over. Keys sort by `owner` first, so a late write from a former owner never
 * becomes the newest snapshot.
 */
export function snapshotKey(owner: string, sequence: number, unique: Uuid): string {
  return `${SNAPSHOTS_PREFIX}${owner}-${String(sequence).padStart(12, '0')}-${unique}.snapshot`
}

/** A listed snapshot, with the fields parsed from its key. */
export interface ListedSnapshot extends ObjectEntry {
  readonly owner: Owner
  readonly sequence: number
}

/** The snapshots in a listing of `SNAPSHOTS_PREFIX`, the newest one last. */
export function snapshotsIn(objects: readonly ObjectEntry[]): readonly ListedSnapshot[] {
  return sortedByKey(objects).flatMap((object) => {
    const [, counter, token, sequence] = KEY.exec(object.key) ?? []
    if (token === undefined) return []
    return [{ ...object, owner: { counter: Number(counter), token }, sequence: Number(sequence) }]
  })
}

/** Encodes one frame at a time. `image` has the parts of a metadata snapshot. */
export function encodeSnapshot(state: SavedState, image: Iterable<Uint8Array>): Generator<Uint8Array, void> {
  const { takenMs, groupsMs, schemasMs, retention } = state
  function* frames(): Iterable<Frame<Kind>> {
    yield ['header', JSON.stringify({ format: FORMAT, takenMs, groupsMs, schemasMs, retention })]
    for (const part of image) yield ['image', part]
    for (const kind of ['ends', 'offsets', 'schemas'] as const)
      for (const rows of jsonArrays(state[kind])) yield [kind, rows]
  }
  return FRAMES.encode(frames())
}

/**
 * Decodes a snapshot in steps. Throws `IoError` EIO if it is corrupt, and `MillraceError` if a newer release wrote it.
 */
export function* decodeSnapshot(bytes: Uint8Array, key: string): Steps<ClusterSnapshot> {
  try {
    return yield* decodeFrames(bytes, key)
  } catch (error) {
    throw error instanceof MetadataDecodeError ? FRAMES.tooNew(key, error.message) : error
  }
}

function* decodeFrames(bytes: Uint8Array, key: string): Steps<ClusterSnapshot> {
  const image = createImage()
  const loader = image.loader()
  const rows = { ends: [], offsets: [], schemas: [] }
  let header = NOTHING_SAVED
  for (const [kind, payload] of FRAMES.decode(bytes, key)) {
    if (kind === 'header') header = parseHeader(payload, key)
    else if (kind === 'image') loader.push(payload)
    else rows[kind].push(...(parseJson(payload) as never[]))
    if (kind === 'image') while (loader.step()) yield
    yield
  }
  loader.finish(1)
  return { ...header, ...rows, image }
}

function parseHeader(payload: Uint8Array, key: string): SavedState {
  const { format, ...header } = parseJson(payload) as SavedState & { readonly format: number }
  if (format !== FORMAT) throw FRAMES.tooNew(key, `it has format ${format}`)
  return header
}
