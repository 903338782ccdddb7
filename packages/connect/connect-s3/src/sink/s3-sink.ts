import { VERSION } from '@millrace/base'
import type { S3Client } from '@aws-sdk/client-s3'
import {
  isTombstone,
  type SinkClosing,
  type SinkConnector,
  type SinkContext,
  type SinkOffset,
  type SinkRecord,
  type SinkTask,
  type TopicPartition,
  type Logger,
} from '@millrace/connect'
import { abortUpload, incompleteUploads, isRetriable, MIN_PART_BYTES } from '@millrace/s3'
import { bucketProblems, requestError, s3Client } from '../connection.ts'
import { formatLocation } from '../object-names.ts'
import { type ArchiveDeps, findArchive, withReuse } from './archive.ts'
import { isCopy } from './copies.ts'
import { createFormat, SINK_CONFIG, type SinkConfig } from './sink-config.ts'
import { type FilesDeps, PartitionFiles } from './partition-files.ts'
import { createPartitioner, timestampExtractor } from './partitioner.ts'
import { storedParts } from './record-parts.ts'
import { Rotation } from './rotation.ts'
import { KnownSchemas } from './schema-projection.ts'
import { Uploads } from './uploads.ts'
import { sinkProblems } from './validation.ts'

/** Where to look for a task's multipart uploads. */
interface UploadScope {
  readonly client: S3Client
  readonly config: SinkConfig
  readonly log: Logger
  /**
   * The file extensions of this sink's objects, such as `.keys.avro`. They distinguish this sink's uploads from those
   * of another sink that stores the same topic in another format.
   */
  readonly endings: readonly string[]
}

/** Stores records as objects in S3 and S3-compatible services. */
export const s3Sink: SinkConnector<typeof SINK_CONFIG> = {
  kind: 'sink',
  name: 's3-sink',
  aliases: ['S3SinkConnector', 'S3Sink', 'io.confluent.connect.s3.S3SinkConnector'],
  version: VERSION,
  config: SINK_CONFIG,
  async validate(config, { signal }) {
    const problems = sinkProblems(config)
    return problems.length > 0 ? problems : bucketProblems(config, signal)
  },
  createTask: () => new S3SinkTask(),
}

class S3SinkTask implements SinkTask<SinkConfig> {
  private context!: SinkContext<SinkConfig>
  private client: S3Client | null = null
  private uploads!: Uploads
  private deps!: FilesDeps
  private readonly files = new Map<TopicPartition, PartitionFiles>()
  /** The URL of the sink's directory, in the form that the S3 source puts in the headers of restored records. */
  private directory = ''
  private hasCopies = false
  /** Newly assigned partitions, whose previous owner may have left incomplete uploads. */
  private readonly opened = new Set<TopicPartition>()
  /**
   * The records that were added before a `put` failed. The worker passes them again in the retry, where they must be
   * skipped. They are tracked by object identity rather than by offset, because new records reuse offsets after a log
   * truncation.
   */
  private taken = new WeakSet<SinkRecord>()
  private archiveDeps!: ArchiveDeps

  start(context: SinkContext<SinkConfig>): void {
    const { config } = context
    const client = s3Client(config)
    const { 's3.bucket.name': bucket, 'topics.dir': root, 'directory.delim': slash } = config
    const location = formatLocation(bucket, root)
    this.directory = root === '' ? location : location + slash
    this.context = context
    this.client = client
    this.uploads = new Uploads({
      client,
      failed: (reason) => context.status(`waiting for ${location}: ${reason}`),
      recovered: () => context.status(`writing to ${location}`),
      certainty: () => context.certainty(),
    })
    this.deps = {
      config,
      format: createFormat('format.class', config),
      beside: storedParts(config),
      partitioner: createPartitioner(config),
      timeOf: timestampExtractor(config),
      rotation: new Rotation(config),
      schemas: new KnownSchemas(),
      uploads: this.uploads,
      objects: objectSettings(context),
      stored: () => context.requestCommit(),
    }
    const { creation } = this.deps.objects
    this.archiveDeps = { client, config, creation, log: context.log, searches: new Map() }
    context.status(`writing to ${location}`)
  }

  open(partitions: readonly TopicPartition[]): void {
    for (const source of partitions) {
      this.files.set(source, new PartitionFiles(source, this.deps, this.context.signal))
      this.opened.add(source)
    }
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    this.throwFailure()
    await this.clean()
    await this.freeMemory()
    await this.findAll(records)
    const added: SinkRecord[] = []
    await this.addAll(records, added).catch((error: unknown) => {
      for (const record of added) this.taken.add(record)
      throw error
    })
    this.taken = new WeakSet()
  }

  /** Adds the records that are not taken yet, and lists them in `added`. */
  private async addAll(records: readonly SinkRecord[], added: SinkRecord[]): Promise<void> {
    for (const record of records) {
      const files = this.files.get(record.source)
      if (files === undefined || this.taken.has(record)) continue
      if (record.offset < files.next) await this.rewind(record, files)
      if (!this.isCopy(record)) {
        if (files.archive === null) await this.find(record, files)
        if (record.reusesOffset === true) await this.noteReuse(record, files)
        const problem = this.add(record, files)
        if (problem !== null) await this.context.reject(record, problem)
      }
      files.next = record.offset + 1
      added.push(record)
      if (this.uploads.bytes > this.context.bufferBytes) await this.freeMemory()
    }
  }

  flush(): readonly SinkOffset[] {
    this.throwFailure()
    const nowMs = Date.now()
    for (const files of this.files.values()) files.rotateIfDue(nowMs)
    this.context.gauge('buffered_bytes', this.uploads.bytes)
    return Array.from(this.files, ([source, { stored: offset }]) => ({ ...source, offset }))
  }

  committed(offsets: readonly SinkOffset[]): void {
    for (const { topic, partition, offset } of offsets)
      for (const [source, files] of this.files)
        if (source.topic === topic && source.partition === partition) files.commit(offset)
  }

  async close(
    partitions: readonly TopicPartition[],
    { isLate, isDeleted = false }: SinkClosing,
  ): Promise<readonly SinkOffset[]> {
    const closing = partitions.map(async (source) => {
      const files = this.files.get(source)
      this.files.delete(source)
      this.opened.delete(source)
      // A deleted topic's offsets will never be committed, and its records will never be redelivered. Treat all offsets
      // as committed, so that the remaining objects are published without waiting.
      if (isDeleted) files?.commit(Number.POSITIVE_INFINITY)
      if (isLate) await files?.abort()
      return { ...source, offset: isLate ? 0 : ((await files?.close()) ?? 0) }
    })
    return Promise.all(closing)
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.files.values(), (files) => files.abort()))
    this.client?.destroy()
  }

  /** Handles a log truncation, after which new records reuse offsets that the sink has already seen. */
  private async rewind(record: SinkRecord, files: PartitionFiles): Promise<void> {
    const { source, offset } = record
    // The marker comes first, because the commit that follows hides the truncation from the next task.
    if (record.reusesOffset === true) await this.noteReuse(record, files)
    const fields = { ...source, from: files.next, to: offset }
    if (!files.rewind(offset)) throw retriable('the partition was truncated, and its older records are being stored')
    this.context.log.warn(fields, 'partition was truncated: objects may have records that the topic has lost')
  }

  private async noteReuse(record: SinkRecord, files: PartitionFiles): Promise<void> {
    if (files.archive !== null) files.archive = await withReuse(files.archive, record, this.archiveDeps)
  }

  /** Whether the S3 source restored this record from this sink's directory. Storing it again would create a loop. */
  private isCopy(record: SinkRecord): boolean {
    if (!isCopy(record, this.directory, this.context.config['directory.delim'])) return false
    if (!this.hasCopies)
      this.context.log.info(
        { ...record.source, place: this.directory },
        'skipping records that were copied from the directory of the sink',
      )
    this.hasCopies = true
    return true
  }

  /** Runs `find` for all new partitions concurrently, because there can be hundreds at startup. */
  private async findAll(records: readonly SinkRecord[]): Promise<void> {
    if (Array.from(this.files.values()).every(({ archive }) => archive !== null)) return
    const first = new Map<PartitionFiles, SinkRecord>()
    for (const record of records) {
      const files = this.files.get(record.source)
      if (files?.archive === null && !first.has(files) && !this.isCopy(record)) first.set(files, record)
    }
    await Promise.all(Array.from(first, ([files, record]) => this.find(record, files)))
  }

  /**
   * Determines how a partition's objects are named. Does nothing if no directory can be chosen for the record, because
   * `add` reports that error.
   */
  private async find(record: SinkRecord, files: PartitionFiles): Promise<void> {
    let directory: string
    try {
      directory = files.chooseDirectory(record).path
    } catch {
      return
    }
    const topic = await this.context.topic(record.source.topic)
    files.archive = await findArchive(topic, { record, directory }, this.archiveDeps)
  }

  /**
   * Adds a record. Returns the error if it has no directory or does not fit the format, and null otherwise. These are
   * the only faults of a record. No response of S3 is one: requests fail later, in `Uploads`.
   */
  private add(record: SinkRecord, files: PartitionFiles): Error | null {
    const { 'behavior.on.null.values': behavior } = this.context.config
    if (isTombstone(record) && behavior === 'ignore') return null
    if (isTombstone(record) && behavior === 'fail')
      return new Error(
        'The record has no value. Set behavior.on.null.values=ignore to skip such records, keep to back them up, or write to store only their keys.',
      )
    try {
      files.add(record)
      return null
    } catch (error) {
      return error as Error
    }
  }

  /** Uploads the largest buffers until the task's memory use is within its limit. */
  private async freeMemory(): Promise<void> {
    const { uploads, context } = this
    while (uploads.bytes > context.bufferBytes) {
      this.throwFailure()
      // Throw instead of waiting, so that the worker can commit offsets or rebalance before it retries.
      if (uploads.retriableError !== null) throw retriable(uploads.retriableError.message)
      if (uploads.sendingBytes < context.bufferBytes / 2 && this.sendLargest()) continue
      if (uploads.sendingBytes === 0) throw retriable('the memory is full until offsets are committed')
      await uploads.waitForChange()
    }
  }

  /** Uploads the largest buffer that can be sent now. Returns false if there is none. */
  private sendLargest(): boolean {
    const all = [...this.files.values()]
    const objects = all.flatMap(({ openObjects }) => openObjects).filter(({ bytes }) => bytes >= MIN_PART_BYTES)
    if (objects.toSorted((a, b) => b.bytes - a.bytes).some((object) => object.shrink())) return true
    // Buffers that are too small for a part can only be sent as whole objects.
    const bytesOf = (files: PartitionFiles): number => files.openObjects.reduce((sum, { bytes }) => sum + bytes, 0)
    const ready = all.filter((files) => files.isCommitted && files.openObjects.length > 0)
    const [fullest] = ready.toSorted((a, b) => bytesOf(b) - bytesOf(a))
    fullest?.end()
    return fullest !== undefined
  }

  private async clean(): Promise<void> {
    const { client, opened } = this
    if (client === null || opened.size === 0) return
    const { format, beside } = this.deps
    const endings = [format.extension, ...beside.map((part) => part.suffix + part.format.extension)]
    try {
      await abortIncompleteUploads([...opened], { client, config: this.context.config, log: this.context.log, endings })
    } catch (error) {
      if (isRetriable(error)) throw requestError(error)
      // Only warn, because this cleanup needs permissions that the sink does not otherwise require.
      this.context.log.warn({ error }, 'incomplete uploads of earlier tasks cannot be removed')
    }
    opened.clear()
  }

  private throwFailure(): void {
    if (this.uploads.failure !== null) throw this.uploads.failure
  }
}

function retriable(message: string): Error {
  return Object.assign(new Error(message), { retriable: true })
}

/** The part size is limited so that this many open objects can each buffer a full part within the task's memory. */
const OPEN_OBJECTS = 32

function objectSettings(context: SinkContext<SinkConfig>): FilesDeps['objects'] {
  const { config } = context
  const { 's3.ssea.name': encryption, 's3.sse.kms.key.id': key, 's3.acl.canned': acl } = config
  return {
    bucket: config['s3.bucket.name'],
    get partBytes() {
      return Math.max(MIN_PART_BYTES, Math.min(config['s3.part.size'], Math.floor(context.bufferBytes / OPEN_OBJECTS)))
    },
    tagsObjects: config['s3.object.tagging'],
    creation: {
      ...(encryption !== '' && { ServerSideEncryption: encryption }),
      ...(key !== '' && { SSEKMSKeyId: key }),
      ...(acl !== null && { ACL: acl }),
    },
  }
}

/**
 * Aborts the multipart uploads that previous owners of these partitions left incomplete. Such uploads do not appear as
 * objects, but are still billed. Aborting them also fences a previous owner that is still running, which can then no
 * longer complete its uploads.
 */
async function abortIncompleteUploads(
  partitions: readonly TopicPartition[],
  { client, config, log, endings }: UploadScope,
): Promise<void> {
  const { 's3.bucket.name': Bucket, 'topics.dir': root, 'directory.delim': slash, 'file.delim': plus } = config
  const own = new Set(partitions.map(({ topic, partition }) => topic + plus + partition))
  const location = { Bucket, ...(root !== '' && { Prefix: root + slash }) }
  for await (const { Key = '', UploadId } of incompleteUploads(client, location)) {
    const name = Key.slice(Key.lastIndexOf(slash) + slash.length)
    if (!own.has(name.slice(0, name.lastIndexOf(plus))) || !endings.some((ending) => name.endsWith(ending))) continue
    await abortUpload(client, { Bucket, Key, UploadId })
    log.info({ key: Key }, 'incomplete upload of an earlier task removed')
  }
}
