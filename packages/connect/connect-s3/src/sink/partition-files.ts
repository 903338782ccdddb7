import { type Data, isTombstone, type Schema, type SinkRecord, type TopicPartition } from '@millrace/connect'
import { type Format, storedNull } from '../formats/format.ts'
import { objectName } from '../object-names.ts'
import { type Archive, objectMark } from './archive.ts'
import type { SinkConfig } from './sink-config.ts'
import { ObjectWriter, type ObjectSettings } from './object-writer.ts'
import type { Directory, Partitioner, TimestampExtractor } from './partitioner.ts'
import { RecordObjects, type WrittenPart } from './record-objects.ts'
import type { SidecarPart } from './record-parts.ts'
import type { Progress, Rotation } from './rotation.ts'
import { canProject, type KnownSchemas, project } from './schema-projection.ts'
import type { AbortSignals, Uploads } from './uploads.ts'

/** What all partitions of a task share. */
export interface FilesDeps {
  readonly config: SinkConfig
  readonly format: Format
  /** The record parts (keys, headers) that are stored in separate objects next to the values. */
  readonly beside: readonly SidecarPart[]
  readonly partitioner: Partitioner
  readonly timeOf: TimestampExtractor
  readonly rotation: Rotation
  readonly schemas: KnownSchemas
  readonly uploads: Uploads
  readonly objects: ObjectSettings
  /** Called when objects are complete. */
  readonly stored: () => void
}

/** Objects that are open together and are rotated together. */
interface Generation extends Progress {
  /** The offset after the last record of the previous generation. */
  readonly from: number
  records: number
  latestDirMs: number
  /** The open objects in each directory, one entry per schema. */
  readonly directories: Map<string, RecordObjects[]>
  /** The schema of the last object that was opened in each directory. */
  readonly newest: Map<string, Schema | null>
}

interface Rotated {
  /** The offset after the last record in these objects. */
  readonly end: number
  isStored: boolean
  readonly finished: Promise<void>
}

/**
 * Writes the objects of one topic partition. All open objects are rotated together, as one generation. Every record up
 * to the end of that generation is then stored, so its end offset can be committed.
 *
 * To prevent duplicates, a generation becomes visible in S3 only after the previous generation's offset is committed. A
 * crash thus leaves at most one uncommitted generation in the bucket. The next task overwrites it, because the task
 * starts at the same offset, and objects are named after their first record. A second uncommitted generation might
 * never be overwritten, because the next task may rotate at a different offset.
 */
export class PartitionFiles {
  /** The offset after the last accepted record. */
  next = 0
  /** The topic ID and name suffix for this partition's objects. Null until the first storable record. */
  archive: Archive | null = null
  private readonly source: TopicPartition
  private readonly deps: FilesDeps
  private readonly signals: AbortSignals
  private readonly retries = new AbortController()
  private readonly requests = new AbortController()
  private open: Generation | null = null
  private ended: Rotated[] = []
  private storedUpTo = 0
  private committedUpTo = 0
  /** The offset after the last rotated objects. */
  private lastEnd = 0
  private waiting: (PromiseWithResolvers<void> & { readonly offset: number })[] = []

  constructor(source: TopicPartition, deps: FilesDeps, stopSignal: AbortSignal) {
    this.source = source
    this.deps = deps
    this.signals = { retries: AbortSignal.any([stopSignal, this.retries.signal]), requests: this.requests.signal }
  }

  /** Everything before this offset is in complete objects. */
  get stored(): number {
    while (this.ended[0]?.isStored === true) this.storedUpTo = this.ended.shift()?.end ?? 0
    if (this.ended.length === 0) this.storedUpTo = this.open?.from ?? this.next
    return this.storedUpTo
  }

  get openObjects(): readonly ObjectWriter[] {
    return this.open === null ? [] : allObjects(this.open).flatMap(({ writers }) => writers)
  }

  /** Whether all rotated objects are committed, so that the next ones can be published immediately. */
  get isCommitted(): boolean {
    return this.committedUpTo >= this.lastEnd
  }

  /**
   * Returns a record's directory, relative to the topic's directory. Throws if the record lacks a field that the
   * partitioner needs.
   */
  chooseDirectory(record: SinkRecord, timeMs = this.deps.timeOf(record)): Directory {
    return this.isKeyOnly(record) ? this.tombstones : this.deps.partitioner(record, timeMs)
  }

  /** Adds a record. If it cannot be stored, this throws and changes nothing. */
  add(record: SinkRecord): void {
    const { timeOf, rotation } = this.deps
    const timeMs = timeOf(record)
    const directory = this.chooseDirectory(record, timeMs)
    const dirMs = directory.fromMs ?? -Infinity
    if (this.open !== null && rotation.rotatesBefore(this.open, timeMs, dirMs)) this.end()
    const open = this.open ?? generation(this.next, timeMs, dirMs)
    this.store(open, directory, record)
    open.latestDirMs = Math.max(open.latestDirMs, dirMs)
    this.open = open
    this.next = record.offset + 1
    if (rotation.isFull(open)) this.end()
  }

  /** Rotates the open objects if their time is up, even though no record has arrived. */
  rotateIfDue(nowMs: number): void {
    const isDue = this.open !== null && this.deps.rotation.isDue(this.open, nowMs)
    if (isDue || this.openObjects.some(({ isFull }) => isFull)) this.end()
  }

  /** Rotates the open objects. They are uploaded while the next records arrive. */
  end(): void {
    const { open, next } = this
    if (open === null) return
    this.open = null
    const finished = finish(allObjects(open), this.committed(this.lastEnd))
    const ended: Rotated = {
      end: next,
      isStored: false,
      finished: finished.then(() => {
        ended.isStored = true
        this.deps.stored()
      }),
    }
    // Avoid an unhandled rejection. `Uploads` tracks non-retriable errors.
    ended.finished.catch(() => undefined)
    this.ended.push(ended)
    this.lastEnd = next
  }

  /**
   * Rotates the open objects and moves back to an earlier offset. Returns false without moving if the rotated objects
   * are not committed yet, because new objects could overwrite them.
   */
  rewind(offset: number): boolean {
    this.end()
    if (!this.isCommitted) return false
    this.next = offset
    this.storedUpTo = offset
    this.committedUpTo = 0
    this.lastEnd = 0
    // The topic may have been undeleted, which changes the names of its objects.
    this.archive = null
    return true
  }

  /** Called when the group has committed this offset. */
  commit(offset: number): void {
    this.committedUpTo = offset
    for (const waiter of this.waiting) if (waiter.offset <= offset) waiter.resolve()
    this.waiting = this.waiting.filter((waiter) => waiter.offset > offset)
  }

  /**
   * Rotates the objects, waits for their uploads, and returns the offset up to which everything is stored. The
   * partition's next owner rereads the rest.
   */
  async close(): Promise<number> {
    const deadline = setTimeout(() => this.requests.abort(), CLOSE_MS)
    if (this.isCommitted) this.end()
    this.giveUp()
    await Promise.allSettled(this.ended.map(({ finished }) => finished))
    await this.forget()
    clearTimeout(deadline)
    return this.stored
  }

  /** Aborts all uploads, because another task may already own the partition. */
  async abort(): Promise<void> {
    this.requests.abort()
    this.giveUp()
    await this.forget()
  }

  /** Stops retrying requests and waiting for commits. */
  private giveUp(): void {
    this.retries.abort()
    for (const { reject } of this.waiting.splice(0)) reject(new Error('The task no longer has the partition.'))
  }

  private async forget(): Promise<void> {
    const objects = this.openObjects
    this.next = this.open?.from ?? this.next
    this.open = null
    await Promise.allSettled(objects.map((object) => object.abort()))
  }

  private isKeyOnly(record: SinkRecord): boolean {
    return isTombstone(record) && this.deps.config['behavior.on.null.values'] !== 'keep'
  }

  /** The directory for tombstones that are stored as keys only. */
  private get tombstones(): Directory {
    return { path: this.deps.config['tombstone.encoded.partition'] }
  }

  private store(open: Generation, { path }: Directory, record: SinkRecord): void {
    const parts = this.splitRecord(open, path, record)
    const objects = open.directories.get(path) ?? []
    const known = objects.find((object) => object.takes(parts))
    const own = known ?? this.begin(open, path, { parts, record })
    own.add(parts, record.offset)
    if (known === undefined) open.directories.set(path, [...objects, own])
    if (!this.isKeyOnly(record)) open.newest.set(path, parts[0]?.schema ?? null)
    open.records++
  }

  private splitRecord(open: Generation, path: string, record: SinkRecord): readonly WrittenPart[] {
    const { format, beside, schemas } = this.deps
    const parts = beside.map((part) => {
      const { schema: given, value } = part.dataOf(record)
      const schema = given === null ? null : schemas.find(given)
      return { ...part, data: { schema, value }, schema: part.format.hasSchema ? schema : null }
    })
    if (this.isKeyOnly(record)) return parts
    const data = this.projectValue(open, path, record)
    return [{ suffix: '', format, data, schema: data.schema }, ...parts]
  }

  /** Returns the record's value, projected to the schema that it will be written with. */
  private projectValue(open: Generation, path: string, record: SinkRecord): Data {
    const { schema: given, value } = record.value
    const schema = given && this.deps.schemas.find(given)
    const newest = open.newest.get(path) ?? null
    // Put a tombstone in the same object as the preceding record, because the order across objects can be lost.
    if (isTombstone(record)) return storedNull(this.deps.format, open.newest.has(path) ? newest : schema)
    if (schema === null || newest === null || !canProject(schema, newest, this.deps.config['schema.compatibility']))
      return { schema, value }
    return { schema: newest, value: project({ schema, value }, newest) }
  }

  /** Opens new objects that start with this record. */
  private begin(
    open: Generation,
    path: string,
    { parts, record }: { readonly parts: readonly WrittenPart[]; readonly record: SinkRecord },
  ): RecordObjects {
    const { config, uploads, objects: settings } = this.deps
    const { 'topics.dir': root, 'directory.delim': slash, 'file.delim': plus } = config
    const { topic, offset } = record
    const { topicId = '', restores = '' } = this.archive ?? {}
    const mark = this.archive === null ? '' : objectMark(this.archive, record)
    // Use the topic name from before the transformations, because they may route several topics to one directory.
    const width = config['filename.offset.zero.pad.width']
    const name = objectName({ ...this.source, offset, mark }, { plus, width })
    const directory = [...(root === '' ? [] : [root]), topic, path].join(slash)
    const common = { uploads, signals: this.signals, settings, topicId, restores }
    const writers = parts.map(({ suffix, format, data }) => {
      const key = directory + slash + name + suffix + format.extension
      const encoder = format.encoder(data.schema)
      const isBesideOthers = (): boolean => suffix === '' && (open.directories.size > 1 || allObjects(open).length > 1)
      return new ObjectWriter({ ...common, key, encoder, isBesideOthers })
    })
    return new RecordObjects(parts, writers)
  }

  /** Returns a promise that resolves when the offset is committed, or null if it already is. */
  private committed(offset: number): Promise<void> | null {
    if (offset <= this.committedUpTo) return null
    const waiting = { ...Promise.withResolvers<void>(), offset }
    // Avoid an unhandled rejection: objects that are still uploading await this promise only later.
    waiting.promise.catch(() => undefined)
    this.waiting.push(waiting)
    return waiting.promise
  }
}

async function finish(objects: readonly RecordObjects[], untilPublishable: Promise<void> | null): Promise<void> {
  const results = await Promise.allSettled(objects.map((object) => object.finish(untilPublishable)))
  const failed = results.find((result) => result.status === 'rejected')
  if (failed === undefined) return
  await Promise.allSettled(objects.map((object) => object.abort()))
  throw failed.reason
}

/** How long a task may take to store the records of a revoked partition. */
const CLOSE_MS = 20_000

function generation(from: number, firstMs: number, latestDirMs: number): Generation {
  return { from, records: 0, begunMs: Date.now(), firstMs, latestDirMs, directories: new Map(), newest: new Map() }
}

function allObjects({ directories }: Generation): readonly RecordObjects[] {
  return [...directories.values()].flat()
}
