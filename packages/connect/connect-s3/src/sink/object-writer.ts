import { type CompletedPart, PutObjectCommand, PutObjectTaggingCommand } from '@aws-sdk/client-s3'
import type { Data } from '@millrace/connect'
import { MAX_PARTS, MIN_PART_BYTES, MultipartUpload } from '@millrace/s3'
import type { Encoder } from '../formats/format.ts'
import { OFFSETS, RESTORES, TOPIC_ID } from '../object-names.ts'
import { RecordOffsets } from '../record-offsets.ts'
import type { AbortSignals, Uploads } from './uploads.ts'

const LAST_PARTS = 10
/** The memory that an object needs besides its data: its writer, its encoder and the promises that await its upload. */
const OBJECT_BYTES = 6 << 10

/** What all objects of a task have in common. */
export interface ObjectSettings {
  readonly bucket: string
  /** The part size for the next upload. It varies with the task's share of memory. */
  readonly partBytes: number
  readonly tagsObjects: boolean
  /** Parameters of the requests that create an object, for example for encryption. */
  readonly creation: Readonly<Record<string, string>>
}

export interface ObjectDeps {
  readonly key: string
  readonly encoder: Encoder
  readonly uploads: Uploads
  readonly signals: AbortSignals
  readonly settings: ObjectSettings
  readonly topicId: string
  readonly restores: string
  /** Whether other objects are open at the same time, so that their records interleave with this object's. */
  readonly isBesideOthers: () => boolean
}

/** The maximum length of the offsets in the object metadata, which is limited to 2 KB. */
const MAX_METADATA = 1_500

/** Writes one S3 object, which is not visible until `finish`. */
export class ObjectWriter {
  private readonly deps: ObjectDeps
  private readonly location: { readonly Bucket: string; readonly Key: string }
  private records = 0
  private firstOffset = -1
  private lastOffset = -1
  private offsets: RecordOffsets | null = null
  /** The memory besides the data that counts toward the task's limit, until the object is stored or aborted. */
  private overheadBytes = 0
  private hasHead = false
  /** The encoded bytes that have not been uploaded yet. */
  private chunks: Uint8Array[] = []
  private chunkBytes = 0
  private upload: Promise<MultipartUpload> | null = null
  private readonly sent: Promise<CompletedPart>[] = []
  /**
   * The size of every part but the last, or null before the first part. Some services, such as Cloudflare R2, require
   * equal part sizes.
   */
  private partBytes: number | null = null

  constructor(deps: ObjectDeps) {
    this.deps = deps
    this.location = { Bucket: deps.settings.bucket, Key: deps.key }
  }

  /** The memory that this object uses, excluding uploads in flight. */
  get bytes(): number {
    return this.deps.encoder.heldBytes + this.chunkBytes
  }

  /**
   * Whether the object must be finished because it is close to S3's limit on the number of parts. The remaining parts
   * are reserved for the data that is still buffered.
   */
  get isFull(): boolean {
    return this.sent.length >= MAX_PARTS - LAST_PARTS
  }

  /** Validates a record, and returns a function that adds it. Throws if the record does not fit the format. */
  prepare(data: Data): (offset: number) => void {
    const add = this.deps.encoder.prepare(data)
    return (offset) => this.add(add, offset)
  }

  /** Tries to reduce this object's memory use. Returns false if that is not possible. */
  shrink(): boolean {
    const before = this.bytes
    this.take(() => this.deps.encoder.encode())
    this.sendParts(this.partBytes ?? MIN_PART_BYTES)
    return this.bytes < before
  }

  /** Uploads the remaining data. The object becomes visible only after `untilPublishable` resolves. */
  async finish(untilPublishable: Promise<void> | null): Promise<void> {
    const { uploads, signals, settings, encoder } = this.deps
    const offsets = this.offsetsText()
    this.take(() => encoder.end(offsets))
    if (this.upload === null) {
      await untilPublishable
      this.addHead()
      const Body = this.takeBytes(this.chunkBytes)
      const isInMetadata = encoder.storesOffsets !== true && (offsets?.length ?? 0) <= MAX_METADATA
      const input = { ...this.location, ...this.createParams(isInMetadata ? offsets : null), Body }
      await uploads.send(Body.length, (client, signal) => client.send(new PutObjectCommand(input), signal), signals)
    } else {
      this.sendParts(this.partBytes ?? settings.partBytes)
      if (this.chunkBytes > 0) this.sendPart(this.chunkBytes)
      const [upload, sent] = await Promise.all([this.upload, Promise.all(this.sent)])
      await untilPublishable
      await uploads.send(0, (_, signal) => upload.complete(sent, signal), signals)
    }
    this.upload = null
    if (settings.tagsObjects) await this.tag()
    this.setOverhead(0)
  }

  /** Aborts the upload. An incomplete object never appears in the bucket. */
  async abort(): Promise<void> {
    const { uploads, signals } = this.deps
    uploads.heldBytes -= this.bytes
    this.setOverhead(0)
    this.chunks = []
    const upload = await this.upload?.catch(() => undefined)
    await Promise.allSettled(this.sent)
    if (upload !== undefined) await uploads.send(0, (_, signal) => upload.abort(signal), signals)
  }

  private add(add: () => void, offset: number): void {
    const { encoder, settings } = this.deps
    this.trackMemory(add)
    if (this.records === 0) this.firstOffset = offset
    this.offsets ??= new RecordOffsets(offset)
    this.offsets.add(offset)
    this.setOverhead(OBJECT_BYTES + this.offsets.bytes)
    this.lastOffset = offset
    this.records++
    if (encoder.heldBytes < encoder.blockBytes) return
    this.take(() => encoder.encode())
    this.sendParts(this.partBytes ?? settings.partBytes)
  }

  /** Uploads as many full parts of this size as are buffered. */
  private sendParts(size: number): void {
    while (this.chunkBytes >= size) {
      this.partBytes = size
      this.sendPart(size)
    }
  }

  private take(encoded: () => readonly Uint8Array[]): void {
    this.trackMemory(() => {
      for (const chunk of encoded()) {
        // A view would keep its whole buffer in memory, which is 16 KiB for the smallest output of zlib.
        this.chunks.push(chunk.length < chunk.buffer.byteLength ? new Uint8Array(chunk) : chunk)
        this.chunkBytes += chunk.length
      }
    })
  }

  private setOverhead(bytes: number): void {
    this.deps.uploads.heldBytes += bytes - this.overheadBytes
    this.overheadBytes = bytes
  }

  /** Reports to the task how much memory a step has used or freed. */
  private trackMemory(step: () => void): void {
    const before = this.bytes
    step()
    this.deps.uploads.heldBytes += this.bytes - before
  }

  /**
   * Returns the serialized record offsets, from which the source restores the order of interleaved objects. Returns
   * null if the offsets are consecutive, or no other object was open at the same time.
   */
  private offsetsText(): string | null {
    const { offsets } = this
    return offsets === null || offsets.isContiguous || !this.deps.isBesideOthers() ? null : String(offsets)
  }

  private addHead(): void {
    if (this.hasHead) return
    this.hasHead = true
    this.trackMemory(() => {
      const head = this.deps.encoder.head?.(this.offsetsText()) ?? []
      this.chunks.unshift(...head)
      for (const { length } of head) this.chunkBytes += length
    })
  }

  /** The parameters of the request that creates the object. */
  private createParams(offsets: string | null) {
    const { settings, topicId, restores } = this.deps
    return {
      ...settings.creation,
      Metadata: { [TOPIC_ID]: topicId, [RESTORES]: restores, ...(offsets !== null && { [OFFSETS]: offsets }) },
    }
  }

  private sendPart(bytes: number): void {
    this.addHead()
    const upload = this.upload ?? this.begin()
    // Avoid an unhandled rejection. The part uploads await this promise and report its error.
    upload.catch(() => undefined)
    this.upload = upload
    const { uploads, signals } = this.deps
    const [PartNumber, Body] = [this.sent.length + 1, this.takeBytes(bytes)]
    const sending = uploads.send(bytes, async (_, signal) => (await upload).sendPart(PartNumber, Body, signal), signals)
    // Avoid an unhandled rejection. `finish` awaits this promise, and `Uploads` tracks any error until then.
    sending.catch(() => undefined)
    this.sent.push(sending)
  }

  private begin(): Promise<MultipartUpload> {
    const { uploads, signals } = this.deps
    const object = { ...this.location, ...this.createParams(null) }
    return uploads.send(0, (client, signal) => MultipartUpload.begin(client, object, signal), signals)
  }

  private async tag(): Promise<void> {
    const { uploads, signals } = this.deps
    const { firstOffset: startOffset, lastOffset: endOffset, records: recordCount } = this
    const TagSet = Object.entries({ startOffset, endOffset, recordCount }).map(([Key, value]) => ({
      Key,
      Value: String(value),
    }))
    const tag = new PutObjectTaggingCommand({ ...this.location, Tagging: { TagSet } })
    await uploads.send(0, (client, signal) => client.send(tag, signal), signals)
  }

  private takeBytes(bytes: number): Buffer {
    const taken: Uint8Array[] = []
    let missing = bytes
    while (missing > 0) {
      const chunk = this.chunks.shift() as Uint8Array
      taken.push(chunk.subarray(0, missing))
      if (chunk.length > missing) this.chunks.unshift(chunk.subarray(missing))
      missing -= Math.min(missing, chunk.length)
    }
    this.chunkBytes -= bytes
    this.deps.uploads.heldBytes -= bytes
    return Buffer.concat(taken)
  }
}
