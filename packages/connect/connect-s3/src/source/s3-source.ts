import { VERSION } from '@millrace/base'
import { isDeepStrictEqual } from 'node:util'
import type { S3Client } from '@aws-sdk/client-s3'
import {
  type FailureMode,
  pause,
  type SourceConnector,
  type SourceContext,
  type SourceMap,
  type SourcePosition,
  type SourceRecord,
  type SourceRemoval,
  type SourceTask,
} from '@millrace/connect'
import { isMissing, isRetriable } from '@millrace/s3'
import { bucketProblems, requestError, s3Client } from '../connection.ts'
import { SOURCE_CONFIG, type SourceConfig, sourceProblems } from './source-config.ts'
import { ObjectFiles } from './object-files.ts'
import { type FoundObject, sortObjects, listObjects, type Shard } from './object-list.ts'
import type { ObjectOffset, OpenObject } from './open-object.ts'
import type { StoredRecord } from './record-reader.ts'
import { RemovedObjects } from './removed-objects.ts'

/**
 * The setting that tells each task which share of the objects to read. For example, `0/3` is the first of three tasks.
 */
const SHARE = 'task.share'

/** Reads S3 objects into topics: backups written by the S3 sink, or arbitrary files. */
export const s3Source: SourceConnector<typeof SOURCE_CONFIG> = {
  kind: 'source',
  name: 's3-source',
  aliases: ['S3SourceConnector', 'S3Source', 'io.confluent.connect.s3.source.S3SourceConnector'],
  version: VERSION,
  config: SOURCE_CONFIG,
  async validate(config, { signal }) {
    const problems = sourceProblems(config)
    return problems.length > 0 ? problems : bucketProblems(config, signal)
  },
  taskConfigs: (_config, { most }) => Array.from({ length: most }, (_, at) => ({ [SHARE]: `${at}/${most}` })),
  exactlyOnce: () => true,
  checkPosition({ sourcePartition: { bucket, key }, sourceOffset: { etag, record } }) {
    if (typeof bucket !== 'string' || typeof key !== 'string')
      throw new Error('A partition of this connector is { "bucket": NAME, "key": KEY }.')
    if (typeof etag !== 'string' || typeof record !== 'number' || !Number.isSafeInteger(record) || record < 0)
      throw new Error('An offset of this connector is { "etag": ETAG, "record": COUNT, "complete": true or false }.')
  },
  createTask: () => new S3SourceTask(),
}

/**
 * The retry interval for archived objects. It is long because restoring takes hours and each attempt costs a request.
 */
const ARCHIVE_MS = 600_000
/** A batch is complete when its records reach this size, whatever their number. */
const MAX_BATCH_BYTES = 16 * 2 ** 20
/** The maximum number of open objects. Further objects wait their turn, even if their records interleave. */
const MAX_OPEN = 16

class S3SourceTask implements SourceTask<SourceConfig> {
  private context!: SourceContext<SourceConfig>
  private client: S3Client | null = null
  private files!: ObjectFiles
  private removed!: RemovedObjects
  private share: Shard = { number: 0, count: 1 }
  private queue: FoundObject[] = []
  /**
   * The open objects: the first entries of the queue, all from one partition. Several are open if their records
   * interleave.
   */
  private open: OpenObject[] = []
  /** The object that is being read, for error handling. */
  private reading: FoundObject | undefined
  private removals: readonly SourceRemoval[] = []
  /** The offsets that `poll` has returned but the worker has not committed yet, by object key. */
  private readonly read = new Map<string, ObjectOffset>()
  private nextSearchMs = 0
  private hasWarnedOfTombstones = false
  /** When to retry each archived object. */
  private readonly archived = new Map<string, number>()
  /** The error that ended the last batch early. */
  private problem: { readonly error: unknown } | null = null

  start(context: SourceContext<SourceConfig>): void {
    const [number = 0, count = 1] = (context.properties[SHARE] ?? '0/1').split('/').map(Number)
    this.context = context
    this.client = s3Client(context.config)
    this.files = new ObjectFiles(this.client, context)
    this.share = { number, count }
    this.removed = new RemovedObjects(context, this.share)
  }

  async poll(): Promise<readonly (SourceRecord | SourcePosition | SourceRemoval)[]> {
    const { problem } = this
    this.problem = null
    if (problem !== null) return this.handleFailure(problem.error)
    try {
      if (this.open.length === 0) await this.next()
    } catch (error) {
      return this.handleFailure(error)
    }
    const { removals } = this
    this.removals = []
    if (removals.length > 0) return removals
    return this.open.length === 0 ? [] : this.batch()
  }

  committed(positions: readonly SourcePosition[]): void {
    for (const { sourcePartition, sourceOffset } of positions) {
      const key = String(sourcePartition['key'])
      if (isDeepStrictEqual(this.read.get(key), sourceOffset)) this.read.delete(key)
    }
  }

  async stop(): Promise<void> {
    await this.closeAll()
    this.client?.destroy()
  }

  /** Opens the next object, when there is one. */
  private async next(): Promise<void> {
    const { config, signal } = this.context
    if (this.queue.length === 0) {
      const waitMs = this.nextSearchMs - performance.now()
      if (waitMs > 0) await pause(waitMs, { signal })
      if (signal.aborted) return
      this.reading = undefined
      this.queue = await this.search()
      this.nextSearchMs = performance.now() + config['s3.poll.interval.ms']
    }
    const [object] = this.queue
    if (object !== undefined) return this.begin(object)
    this.context.status(`waiting for new objects in s3://${config['s3.bucket.name']}/${config['topics.dir']}`)
  }

  private async begin(object: FoundObject): Promise<void> {
    this.reading = object
    this.context.status(`reading s3://${this.context.config['s3.bucket.name']}/${object.key}`)
    this.open.push(await this.files.open(object, await this.readOffset(object.key)))
  }

  /** Scans the bucket, and returns the objects that are not fully read, in reading order. */
  private async search(): Promise<FoundObject[]> {
    const found: FoundObject[] = []
    const keys = new Set<string>()
    const search = { share: this.share, seen: (key: string) => void keys.add(key) }
    for await (const page of listObjects(this.client as S3Client, this.context.config, search))
      for (const object of page) {
        const offset = await this.readOffset(object.key)
        const isArchived = (this.archived.get(object.key) ?? 0) > performance.now()
        if (!isArchived && (offset?.complete !== true || offset.etag !== object.etag)) found.push(object)
      }
    this.removals = await this.removed.after(keys)
    this.warnOfTombstones(keys)
    return sortObjects(found)
  }

  /**
   * Warns if the sink stored tombstones in a separate directory. These are not restored, because their offsets are
   * unknown, and a tombstone that is restored out of order could delete a newer value.
   */
  private warnOfTombstones(keys: ReadonlySet<string>): void {
    const { mode, 'directory.delim': slash } = this.context.config
    if (mode === 'GENERIC' || this.hasWarnedOfTombstones) return
    const key = [...keys].find((name) => name.includes('.keys.') && name.split(slash).at(-2) === 'tombstone')
    if (key === undefined) return
    this.hasWarnedOfTombstones = true
    const fix = 'back up the topic with behavior.on.null.values=keep'
    this.context.log.warn(
      { key, fix },
      'tombstones in a directory of their own are not restored: deleted keys reappear',
    )
  }

  private async readOffset(key: string): Promise<ObjectOffset | null> {
    return this.read.get(key) ?? ((await this.context.offset(this.toSourcePartition(key))) as ObjectOffset | null)
  }

  private toSourcePartition(key: string): SourceMap {
    return { bucket: this.context.config['s3.bucket.name'], key }
  }

  /** Reads the next batch. If an error occurs, the records before it are still returned. */
  private async batch(): Promise<readonly (SourceRecord | SourcePosition)[]> {
    const { 'record.batch.max.size': max } = this.context.config
    const batch: (SourceRecord | SourcePosition)[] = []
    let bytes = 0
    try {
      for (let isComplete = false; batch.length < max && bytes < MAX_BATCH_BYTES && !isComplete;) {
        const open = await this.earliest()
        const next = await open.peek()
        isComplete = next.done === true
        const record = next.done === true ? null : this.tryDecode(next.value, open)
        if (!isComplete) open.advance()
        bytes += estimateSize(record?.value?.value)
        batch.push(this.toSourceItem(open, record, isComplete))
        if (isComplete) this.close(open.found)
      }
    } catch (error) {
      this.problem = { error }
    }
    return batch
  }

  /**
   * Returns the open object that has the partition's next record. First opens any objects that start before that
   * record.
   */
  private async earliest(): Promise<OpenObject> {
    for (;;) {
      let first = this.open[0] as OpenObject
      for (const object of this.open) {
        this.reading = object.found
        await object.peek()
        if (object.offset < first.offset) first = object
      }
      this.reading = first.found
      const next = this.queue[this.open.length]
      if (next === undefined || this.open.length === MAX_OPEN || !beginsBefore(next, first)) return first
      await this.begin(next)
    }
  }

  private toSourceItem(
    open: OpenObject,
    record: StoredRecord | null,
    complete: boolean,
  ): SourceRecord | SourcePosition {
    const { topic, key, origin } = open.found
    const sourceOffset = open.sourceOffset({ complete })
    this.read.set(key, sourceOffset)
    const position = { sourcePartition: this.toSourcePartition(key), sourceOffset }
    if (record === null) return position
    return {
      ...position,
      topic,
      ...record,
      copiedFrom: open.location,
      ...(origin !== null && { partition: origin.partition }),
    }
  }

  /** Decodes a record. Returns null for a row that yields no record, or a corrupt record that is skipped. */
  private tryDecode(decode: () => StoredRecord | null, open: OpenObject): StoredRecord | null {
    const { key } = open.found
    try {
      return decode()
    } catch (error) {
      const problem = new Error(`record ${open.record + 1} of ${key} cannot be read: ${(error as Error).message}`, {
        cause: error,
      })
      const position = {
        sourcePartition: this.toSourcePartition(key),
        sourceOffset: open.sourceOffset({ complete: false }),
      }
      this.context.reject(position, problem, this.failureMode)
      return null
    }
  }

  private get failureMode(): FailureMode | null {
    const behavior = this.context.config['behavior.on.error']
    return behavior === null || behavior === 'fail' ? behavior : 'warn'
  }

  private close(object: FoundObject): void {
    this.open = this.open.filter(({ found }) => found !== object)
    this.queue.splice(this.queue.indexOf(object), 1)
  }

  private async closeAll(): Promise<void> {
    const { open } = this
    this.open = []
    await Promise.all(open.map((object) => object.close()))
  }

  /** Handles an error from reading an object. After a network failure, the objects are reopened. */
  private async handleFailure(error: unknown): Promise<readonly SourcePosition[]> {
    const { reading: object } = this
    const reached = this.open.find(({ found }) => found === object)?.sourceOffset({ complete: true })
    await this.closeAll()
    if ((error as Error).name === 'InvalidObjectState' && object !== undefined) return this.skipArchived(object)
    if (isNetworkError(error)) {
      if (isRetriable(error) || !isGone(error) || object === undefined) throw requestError(error)
      // If the object was replaced, the next scan finds the new version.
      this.context.log.info({ key: object.key }, 'object was deleted or replaced while it was read')
      this.close(object)
      return []
    }
    // Skip an unreadable object only if `behavior.on.error` allows it. `errors.tolerance` alone is not enough, because
    // skipping a whole object can lose many records.
    if (this.failureMode !== 'warn' || object === undefined) throw withObjectName(error, object)
    const sourceOffset = reached ?? { etag: object.etag, record: 0, complete: true }
    const position = { sourcePartition: this.toSourcePartition(object.key), sourceOffset }
    this.context.reject(position, error, 'ignore')
    this.context.log.warn({ error: withObjectName(error, object) }, 'object skipped')
    this.close(object)
    this.read.set(object.key, sourceOffset)
    return [position]
  }

  /** Skips an archived object without marking it as read, because it may be restored later. */
  private skipArchived(object: FoundObject): readonly SourcePosition[] {
    const problem = `${object.key} is in an archival storage class, such as GLACIER`
    if (this.failureMode !== 'warn')
      throw new Error(`${problem}. Restore it, or skip such objects with behavior.on.error=log.`)
    if (!this.archived.has(object.key))
      this.context.log.warn({ key: object.key }, `${problem}; it will be read once it is restored`)
    this.archived.set(object.key, performance.now() + ARCHIVE_MS)
    this.close(object)
    return []
  }
}

/** The approximate size of the strings and bytes in a value. */
function estimateSize(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length
  if (typeof value !== 'object' || value === null) return 1
  let size = 1
  for (const part of value instanceof Map ? value.values() : Object.values(value)) size += estimateSize(part)
  return size
}

/** Whether an unopened object starts before the next record of an open object. */
function beginsBefore({ origin }: FoundObject, { found, offset }: OpenObject): boolean {
  const before = found.origin
  if (origin === null || before === null || origin.offset >= offset) return false
  return origin.topic === before.topic && origin.partition === before.partition && origin.mark === before.mark
}

/** Whether an error comes from S3 or the network, rather than from an object's content. */
function isNetworkError(error: unknown): boolean {
  const { $metadata, code, name } = error as { $metadata?: object; code?: string; name?: string }
  return $metadata !== undefined || name === 'TimeoutError' || /^(E[A-Z]+|ERR_STREAM_PREMATURE_CLOSE)$/.test(code ?? '')
}

function isGone(error: unknown): boolean {
  const status = (error as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode
  return status === 412 || isMissing(error)
}

function withObjectName(error: unknown, object: FoundObject | undefined): Error {
  return new Error(`${object?.key ?? 'an object'} cannot be read: ${(error as Error).message}`, { cause: error })
}
