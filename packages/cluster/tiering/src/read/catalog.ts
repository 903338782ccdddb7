import { firstIndex, IoError, LIMITS, type ObjectStore } from '@millrace/base'
import { splitBatches } from '@millrace/records'
import { objectKey } from '../format/keys.ts'
import type { SegmentIndex } from '../format/segment-index.ts'
import { decodeSegmentIndex } from '../format/segment-object.ts'
import type { Manifest, ManifestPage, RemoteSegment, RemoteSpan } from '../format/types.ts'
import type { ManifestCache } from './manifest-cache.ts'
import { ObjectCache } from './object-cache.ts'
import { call, type Task } from './tasks.ts'
import type { RemoteLog } from './types.ts'

/** The pages and segments of a partition. */
export type Spans = Pick<Manifest, 'pages' | 'segments'>

/** Consecutive blocks of a segment. */
export interface SegmentPart {
  readonly segment: RemoteSegment
  readonly index: SegmentIndex
}

/**
 * Locates the blocks of a remote segment. A lookup goes from the partition's tier head to the manifest, a manifest page
 * and the segment index. Each object is validated against the one that refers to it.
 */
export class Catalog {
  private readonly store: ObjectStore
  private readonly manifests: ManifestCache
  private readonly indexes: ObjectCache<SegmentIndex>

  constructor(store: ObjectStore, manifests: ManifestCache) {
    this.store = store
    this.manifests = manifests
    this.indexes = new ObjectCache(store, (index) => index.tableBytes)
  }

  /**
   * Runs a task against the current manifest. Segments are immutable, so the task can continue even if a new tier head
   * is committed meanwhile. It is restarted only if it finds an object missing and the head has changed, because the
   * new head may have dropped that object.
   */
  *withSpans<T>(log: RemoteLog, task: (spans: Spans) => Task<T>): Task<T> {
    for (;;) {
      const { head } = log.bounds()
      const name = head?.manifest ?? null
      if (name === null) return yield* task({ pages: [], segments: [] })
      try {
        const manifest = yield* call<Manifest>((done) => this.manifests.manifest(log, name, done))
        if (manifest.endOffset !== head?.endOffset)
          throw new IoError(
            'EIO',
            objectKey(log, name),
            `the manifest ends at offset ${manifest.endOffset}, unlike the head`,
          )
        return yield* task(manifest)
      } catch (error) {
        const isGone = error instanceof IoError && error.code === 'ENOENT'
        if (!isGone || log.bounds().head?.manifest === name) throw error
      }
    }
  }

  *page(
    log: RemoteLog,
    { name, baseOffset, endOffset, segments: count }: ManifestPage,
  ): Task<readonly RemoteSegment[]> {
    const segments = yield* call<readonly RemoteSegment[]>((done) => this.manifests.page(log, name, done))
    const covers = (segments[0] as RemoteSegment).baseOffset <= baseOffset && segments.at(-1)?.endOffset === endOffset
    if (covers && segments.length >= count) return segments
    throw new IoError('EIO', objectKey(log, name), 'the page does not have the segments that the manifest lists')
  }

  *index(log: RemoteLog, segment: RemoteSegment): Task<SegmentIndex> {
    const key = objectKey(log, segment.name)
    const range = { at: segment.bytes, bytes: segment.indexBytes }
    const expected = { ...segment, topicId: log.topicId, partition: log.partition }
    const decode = (trailer: Uint8Array): SegmentIndex => decodeSegmentIndex(trailer, expected, key)
    return yield* call<SegmentIndex>((done) => this.indexes.get({ key, range, decode }, done))
  }

  /** Downloads blocks, and verifies them. */
  *download(log: RemoteLog, { segment, index }: SegmentPart, into?: Uint8Array): Task<Uint8Array> {
    const key = objectKey(log, segment.name)
    const bytes = yield* call<Uint8Array>((done) => this.store.get(key, { ...index.range, into }, done))
    const damage = index.findCorruption(bytes, key)
    if (damage !== null) throw damage
    return bytes
  }

  *batches(log: RemoteLog, { segment, index }: SegmentPart, block: number): Task<Uint8Array[]> {
    return splitBatches(yield* this.download(log, { segment, index: index.slice(block, block + 1) }))
  }

  /**
   * Finds the chunk that contains the offset, or the next chunk if the offset is in a hole. A segment is divided into
   * fixed-size byte ranges, and a chunk consists of the blocks that start in one such range.
   */
  *chunkAt(log: RemoteLog, offset: number): Task<SegmentPart> {
    const { segment, index } = yield* this.withSpans(log, (spans) => this.segmentAt(log, spans, offset))
    const size = LIMITS.remoteChunkBytes
    const stretch = Math.floor(index.positionOf(index.blockAt(offset)) / size) * size
    return { segment, index: index.slice(index.blockFrom(stretch), index.blockFrom(stretch + size)) }
  }

  private *segmentAt(log: RemoteLog, spans: Spans, offset: number): Task<SegmentPart> {
    const page = spanAt(spans.pages, offset)
    const segment = spanAt(page === undefined ? spans.segments : yield* this.page(log, page), offset)
    if (segment === undefined)
      throw new IoError('EIO', objectKey(log, ''), `the manifest has no segment for offset ${offset}`)
    return { segment, index: yield* this.index(log, segment) }
  }
}

function spanAt<Span extends RemoteSpan>(spans: readonly Span[], offset: number): Span | undefined {
  return spans[firstIndex(spans.length, (at) => (spans[at] as Span).endOffset > offset)]
}
