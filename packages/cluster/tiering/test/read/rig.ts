import {
  type DirEntry,
  type Done,
  Draw,
  type File,
  concatBytes,
  IoError,
  type ObjectStore,
  type OpenMode,
  withDeadlines,
  type ReadMemory,
} from '@millrace/base'
import { NO_TIER_HEAD, type TierHead } from '@millrace/metadata'
import { encodeBatch, type TimestampHit } from '@millrace/records'
import { MemoryDisk, SeededRandom } from '@millrace/runtime'
import { SimBucket, type TestWorld, testWorld, VirtualTime } from '@millrace/sim-world'
import { newObjectName, objectKey, type ObjectKind } from '../../src/format/keys.ts'
import { totalSpanBytes, encodeManifest, encodePage, manifestExtent } from '../../src/format/manifest.ts'
import type { AbortedRange } from '../../src/format/segment-index.ts'
import { SegmentObjectWriter } from '../../src/format/segment-object.ts'
import type { ManifestPage, RemoteSegment } from '../../src/format/types.ts'
import { ManifestCache } from '../../src/read/manifest-cache.ts'
import { RemoteReader } from '../../src/read/remote-reader.ts'
import type { RemoteLog, RemoteSlice } from '../../src/read/types.ts'

export const CACHE = '/cache'
export const DISK_FAULTS = ['fails', 'hangs', 'corrupts', 'full'] as const

class FaultyDisk extends MemoryDisk {
  fault: (typeof DISK_FAULTS)[number] | null = null

  override take(bytes: number): boolean {
    return !(this.fault === 'full' && bytes > 0) && super.take(bytes)
  }

  override open(path: string, how: OpenMode, done: Done<File>): void {
    const { fault } = this
    if (fault === 'hangs') return
    super.open(path, how, (error, file) => {
      if (error === null && fault === 'corrupts')
        file.read = (_, into, read) => this.turns.later(() => read(null, into.fill(7).length))
      done(fault === 'fails' ? new IoError('EIO', path, 'the disk fails') : error, file)
    })
  }
}

/** A reader with a simulated bucket and disk. */
export class Rig {
  readonly time = new VirtualTime()
  readonly disk = new FaultyDisk({
    clock: this.time,
    turns: { later: (run) => void this.time.after(this.diskCallUs, run) },
  })
  readonly world: TestWorld = testWorld({ disk: this.disk }, this.time)
  readonly draw: Draw
  readonly bucket: SimBucket
  readonly store: ObjectStore
  readonly manifests: ManifestCache
  readonly reader: RemoteReader
  bytesPerSecond = Number.POSITIVE_INFINITY
  reserveBytes = 0
  diskCallUs = 100

  constructor(seed = 1) {
    const { time, world } = this
    this.draw = new Draw(new SeededRandom(`reads/${seed}`))
    this.bucket = new SimBucket({ schedule: time.schedule, random: new SeededRandom(`bucket/${seed}`) })
    const store = withDeadlines(this.bucket.store(time.incarnation), time, 12_000_000)
    this.store = store
    this.manifests = new ManifestCache(store)
    this.reader = new RemoteReader({
      world,
      store,
      manifests: this.manifests,
      bytesPerSecond: () => this.bytesPerSecond,
    })
  }

  useDisk(maxBytes: number): void {
    this.reader.useDisk({ directory: CACHE, nodeId: 1, maxBytes, reserveBytes: () => this.reserveBytes })
  }

  until(isDone: () => boolean, seconds = 300): void {
    const deadlineUs = this.time.nowUs + seconds * 1e6
    while (!isDone())
      if (!this.time.step() || this.time.nowUs > deadlineUs)
        throw new Error(`stuck: ${JSON.stringify(this.reader.status())}`)
  }

  wait<T>(call: (done: Done<T>) => void): T | IoError {
    const results: (T | IoError)[] = []
    call((error, value) => results.push(error ?? value))
    this.until(() => results.length > 0)
    return results[0] as T | IoError
  }

  files(): readonly DirEntry[] {
    const entries = this.wait<readonly DirEntry[]>((done) => this.disk.list(CACHE, done))
    return entries instanceof IoError ? [] : entries
  }
}

/** A model partition, kept as plain lists, that can upload itself to the bucket. */
export class ModelLog implements RemoteLog {
  readonly topic = 't'
  readonly topicId = 'A'.repeat(22)
  readonly partition: number
  readonly batches: Uint8Array[] = []
  readonly records: TimestampHit[] = []
  readonly aborted: AbortedRange[] = []
  readonly watchers = new Set<() => void>()
  head: TierHead = NO_TIER_HEAD
  segments: RemoteSegment[] = []
  localStart = 0
  leaderEpoch = 0
  hasEnded = false
  private readonly rig: Rig

  constructor(rig: Rig, partition = 0) {
    this.rig = rig
    this.partition = partition
  }

  bounds(): ReturnType<RemoteLog['bounds']> {
    return { head: this.head, logStart: this.head.startOffset, localStart: this.localStart }
  }

  isOver(): boolean {
    return this.hasEnded
  }

  wake(): void {
    for (const watcher of this.watchers) this.rig.time.after(0, watcher)
    this.watchers.clear()
  }

  /** Uploads a new segment of `count` batches, and moves the local log start past it. */
  upload(count: number): this {
    const batches = Array.from({ length: count }, () => this.nextBatch())
    const writer = new SegmentObjectWriter(this)
    writer.add(batches)
    const { trailer, segment } = writer.finish(
      this.aborted.filter(({ lastOffset }) => lastOffset >= this.head.endOffset),
    )
    this.segments.push({ ...segment, uploadedMs: 0, name: this.put('segment', concatBytes([...batches, trailer])) })
    this.commit()
    return this
  }

  /** Replaces the manifest and the pages, and removes at once what the new head does not need. */
  commit(startOffset = this.head.startOffset): void {
    const { topic, topicId, partition, leaderEpoch } = this
    const { objects } = this.rig.bucket
    const { endOffset, lastEpoch } = this.segments.at(-1) ?? this.head
    this.segments = this.segments.filter((segment) => segment.endOffset > startOffset)
    for (const key of objects.keys())
      if (key.startsWith(objectKey(this, '')) && !this.segments.some(({ name }) => key.endsWith(name)))
        objects.delete(key)
    const segments = [...this.segments]
    const pages: ManifestPage[] = []
    while (segments.length > 3) pages.push(this.pageOf(segments.splice(0, 2)))
    const version = this.head.version + 1
    const manifest = {
      topic,
      topicId,
      partition,
      leaderEpoch,
      version,
      startOffset,
      endOffset,
      lastEpoch,
      pages,
      segments,
    }
    this.head = { ...manifestExtent(manifest, this.put('manifest', encodeManifest(manifest))), version, startOffset }
    this.wake()
  }

  private pageOf(segments: RemoteSegment[]): ManifestPage {
    const [{ baseOffset }, { endOffset }] = segments as [RemoteSegment, RemoteSegment]
    const maxTimestamp = Math.max(...segments.map((segment) => segment.maxTimestamp))
    return {
      name: this.put('page', encodePage(segments)),
      baseOffset,
      endOffset,
      maxTimestamp,
      bytes: totalSpanBytes(segments),
      segments: 2,
    }
  }

  private put(kind: ObjectKind, bytes: Uint8Array): string {
    const name = newObjectName(kind, { leaderEpoch: 0, version: this.head.version + 1 }, this.rig.world.random)
    this.rig.bucket.objects.set(objectKey(this, name), bytes)
    return name
  }

  private nextBatch(): Uint8Array {
    const { draw } = this.rig
    if (draw.chance(10)) this.leaderEpoch += draw.between(1, 2)
    const { localStart: baseOffset, leaderEpoch } = this
    const records = Array.from({ length: draw.between(1, 4) }, () => {
      const timestamp = draw.between(0, 200) + baseOffset
      this.records.push({ offset: this.localStart++, timestamp, leaderEpoch })
      return { timestamp, key: null, value: new Uint8Array(draw.chance(3) ? 1500 : 30).fill(this.partition) }
    })
    const lastOffset = baseOffset + draw.between(1, 40)
    if (draw.chance(20) && this.aborted.every((txn) => txn.lastOffset !== lastOffset))
      this.aborted.push({ producerId: baseOffset, firstOffset: baseOffset, lastOffset })
    const batch = encodeBatch(records, { baseOffset, leaderEpoch, codec: draw.chance(10) ? 'snappy' : 'none' })
    this.batches.push(batch)
    return batch
  }
}

interface ConsumerOptions {
  readonly offset?: number
  readonly maxBytes?: number
  /** Polls at this interval instead of waiting to be woken, like a client with `fetch.max.wait.ms=0`. */
  readonly pollUs?: number
  /** The time between a read and the next fetch. */
  readonly pauseUs?: number
  readonly memory?: ReadMemory | undefined
  readonly check?: (offset: number, slice: RemoteSlice) => void
}

/** Reads up to the local start, as fetches do. */
export function consume(
  rig: Rig,
  log: ModelLog,
  { offset = 0, maxBytes = 400, pollUs = 0, pauseUs = 1000, memory, check }: ConsumerOptions = {},
) {
  const state = { offset, errors: 0, isDone: false }
  const arrived: Done<RemoteSlice> = (error, slice) => {
    if (error !== null) state.errors++
    else if (slice.isPending !== true) {
      check?.(state.offset, slice)
      state.offset = slice.nextOffset
    }
    rig.time.after(pauseUs, fetch)
  }
  const fetch = (): void => {
    state.offset = Math.max(state.offset, log.head.startOffset)
    state.isDone ||= state.offset >= log.localStart
    if (state.isDone) return
    if (!rig.reader.prepare(log, state.offset))
      return void (pollUs > 0 ? rig.time.after(pollUs, fetch) : log.watchers.add(fetch))
    const slice = rig.reader.read(log, { offset: state.offset, maxBytes, memory }, arrived)
    if (slice !== null) arrived(null, slice)
  }
  fetch()
  return state
}
