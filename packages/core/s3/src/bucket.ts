import {
  type CompletedPart,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3'
import type { ByteRange, ObjectContent, ObjectPage, ObjectQuery } from '@millrace/base'
import { readAll, readInto } from './bodies.ts'
import { invalidResponse, isMissing, isUnsupported } from './errors.ts'
import { abortUpload, incompleteUploads, MAX_PARTS, MultipartUpload, type RequestOptions } from './multipart-upload.ts'
import { splitIntoParts } from './parts.ts'
import { stripPrefix } from './responses.ts'

const PART_BYTES = 8 * 2 ** 20
const PARTS_IN_FLIGHT = 2
const CLEANUP_MS = 5_000

/** Accesses the objects under a prefix, using a client from `createClient`. Calls reject with the SDK's errors. */
export class S3Bucket {
  private readonly client: S3Client
  private readonly name: string
  private readonly prefix: string
  private readonly closing = new AbortController()

  constructor(client: S3Client, name: string, prefix: string) {
    this.client = client
    this.name = name
    this.prefix = prefix
  }

  /** Writes an object with one request. */
  async put(key: string, Body: Uint8Array, options: RequestOptions = {}): Promise<void> {
    await this.client.send(new PutObjectCommand({ ...this.locate(key), Body }), options)
  }

  /**
   * Uploads an object of unknown size as a multipart upload. The next part is read while the earlier parts are in
   * flight. An object that fits into one part is sent with a single request instead.
   */
  async upload(key: string, content: ObjectContent, options: RequestOptions = {}): Promise<void> {
    const sent: Promise<CompletedPart>[] = []
    let upload: MultipartUpload | undefined
    try {
      for await (const { bytes, isLast } of splitIntoParts(content, PART_BYTES)) {
        if (isLast && upload === undefined) return await this.put(key, bytes, options)
        if (sent.length === MAX_PARTS) throw new RangeError(`an object cannot exceed ${MAX_PARTS * PART_BYTES} bytes`)
        upload ??= await MultipartUpload.begin(this.client, this.locate(key), options)
        await sent.at(-PARTS_IN_FLIGHT)
        const part = upload.sendPart(sent.length + 1, bytes, options)
        // Avoid an unhandled rejection if the part fails before it is awaited.
        part.catch(() => undefined)
        sent.push(part)
      }
      await upload?.complete(await Promise.all(sent), options)
    } catch (error) {
      if (upload !== undefined) void this.discard(upload, sent)
      throw error
    }
  }

  /**
   * Reads an object, or returns null if it does not exist. A range must not be empty, and is clipped to the object's
   * end.
   */
  async get(key: string, range: ByteRange | null = null, options: RequestOptions = {}): Promise<Uint8Array | null> {
    const Range = range === null ? undefined : `bytes=${range.at}-${range.at + range.bytes - 1}`
    const object = await this.client
      .send(new GetObjectCommand({ ...this.locate(key), Range }), options)
      .catch(nullIfMissing)
    if (object === null) return null
    const [, first, last] = /(\d+)-(\d+)/.exec(object.ContentRange ?? '') ?? []
    const announced = first === undefined ? object.ContentLength : Number(last) - Number(first) + 1
    const body = object.Body as AsyncIterable<Uint8Array>
    const { bytes, content } = await (range?.into === undefined ? readAll(body, announced) : readInto(body, range.into))
    if (bytes !== (announced ?? bytes)) throw invalidResponse('GetObject', `has ${bytes} bytes instead of ${announced}`)
    // SeaweedFS returns an empty body and an empty ETag for a folder. Treat that as a missing object.
    return bytes === 0 && object.ETag === '""' ? null : content
  }

  async list({ prefix, delimited, cursor }: ObjectQuery, options: RequestOptions = {}): Promise<ObjectPage> {
    const list = new ListObjectsV2Command({
      Bucket: this.name,
      Prefix: this.prefix + prefix,
      Delimiter: delimited === true ? '/' : undefined,
      ContinuationToken: cursor ?? undefined,
    })
    const {
      Contents = [],
      CommonPrefixes = [],
      NextContinuationToken,
      IsTruncated,
    } = await this.client.send(list, options)
    // Consoles and file gateways represent a folder by an empty object with a trailing slash.
    const objects = Contents.filter(({ Key = '' }) => !Key.endsWith('/'))
    return {
      objects: objects.map(({ Key = '', Size = 0 }) => ({ key: stripPrefix(this.prefix, Key) as string, bytes: Size })),
      commonPrefixes: CommonPrefixes.map(({ Prefix = '' }) => stripPrefix(this.prefix, Prefix) as string),
      cursor: IsTruncated === true ? (NextContinuationToken as string) : null,
    }
  }

  /** Deletes an object. Succeeds even if the object does not exist. */
  async remove(key: string, options: RequestOptions = {}): Promise<void> {
    await this.client.send(new DeleteObjectCommand(this.locate(key)), options).catch(nullIfMissing)
  }

  /**
   * Aborts the uploads under the prefix that are older than `ageMs` (0 means all). Does nothing if the service cannot
   * list uploads.
   */
  async abortUploads(prefix: string, ageMs: number, options: RequestOptions = {}): Promise<void> {
    const { client, name: Bucket } = this
    const uploads = incompleteUploads(client, { Bucket, Prefix: this.prefix + prefix }, options)
    // Measure the age by the S3 service's clock. The SDK learns the clock skew from each response.
    const isOld = (began?: Date): boolean => Number(began) <= Date.now() + client.config.systemClockOffset - ageMs
    try {
      for await (const { Key, UploadId, Initiated } of uploads)
        if (ageMs === 0 || isOld(Initiated)) await abortUpload(client, { Bucket, Key, UploadId }, options)
    } catch (error) {
      if (!isUnsupported(error)) throw error
    }
  }

  close(): void {
    this.closing.abort()
    this.client.destroy()
  }

  /**
   * Aborts a failed upload in the background, so that the error is reported without delay. If the abort fails too,
   * `abortUploads` frees the parts later.
   */
  private async discard(upload: MultipartUpload, sent: readonly Promise<unknown>[]): Promise<void> {
    await Promise.allSettled(sent)
    const abortSignal = AbortSignal.any([this.closing.signal, AbortSignal.timeout(CLEANUP_MS)])
    await upload.abort({ abortSignal }).catch(() => undefined)
  }

  private locate(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.name, Key: this.prefix + key }
  }
}

function nullIfMissing(error: unknown): null {
  if (isMissing(error)) return null
  throw error
}
