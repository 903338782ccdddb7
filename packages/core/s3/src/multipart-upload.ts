import { randomUUID } from 'node:crypto'
import {
  AbortMultipartUploadCommand,
  type AbortMultipartUploadRequest,
  CompleteMultipartUploadCommand,
  type CompletedPart,
  CreateMultipartUploadCommand,
  type CreateMultipartUploadRequest,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  type ListMultipartUploadsRequest,
  type MultipartUpload as ListedUpload,
  type S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3'
import { sendsChecksums } from './client.ts'
import { isRetriable } from './errors.ts'

/** The minimum part size of S3, except for the last part of an object. */
export const MIN_PART_BYTES = 5 << 20
/** The most parts that an object can have. */
export const MAX_PARTS = 10_000
/** The object metadata key that records which upload created an object. */
const TOKEN = 'millrace-upload'

/** The options of a request. */
export interface RequestOptions {
  readonly abortSignal?: AbortSignal
}

/** The requests of one multipart upload. Each can be retried. */
export class MultipartUpload {
  private readonly client: S3Client
  private readonly target: AbortMultipartUploadRequest
  private readonly token: string

  private constructor(client: S3Client, target: AbortMultipartUploadRequest, token: string) {
    this.client = client
    this.target = target
    this.token = token
  }

  static async begin(
    client: S3Client,
    object: CreateMultipartUploadRequest,
    options: RequestOptions,
  ): Promise<MultipartUpload> {
    const token = randomUUID()
    const create = new CreateMultipartUploadCommand({
      ...object,
      Metadata: { ...object.Metadata, [TOKEN]: token },
      // Declare the parts' checksum algorithm, as AWS's own uploader does. Some bucket configurations require it.
      ...((await sendsChecksums(client)) && { ChecksumAlgorithm: 'CRC32' }),
    })
    const { UploadId } = await client.send(create, options)
    return new MultipartUpload(client, { Bucket: object.Bucket, Key: object.Key, UploadId }, token)
  }

  /** Uploads one part. Part numbers start at 1. */
  async sendPart(PartNumber: number, Body: Uint8Array, options: RequestOptions): Promise<CompletedPart> {
    const part = new UploadPartCommand({ ...this.target, PartNumber, Body })
    const { ETag, ChecksumCRC32 } = await this.client.send(part, options)
    return { ETag, PartNumber, ...(ChecksumCRC32 !== undefined && { ChecksumCRC32 }) }
  }

  /** Completes the upload. Resolves only if the uploaded object exists. */
  async complete(Parts: CompletedPart[], options: RequestOptions): Promise<void> {
    try {
      await this.client.send(
        new CompleteMultipartUploadCommand({ ...this.target, MultipartUpload: { Parts } }),
        options,
      )
    } catch (error) {
      // If the upload no longer exists, it was either aborted, or completed by an earlier attempt whose response was
      // lost. Look for the object to tell the two cases apart.
      if (!isGone(error) || !(await this.isStored(options))) throw error
    }
  }

  abort(options: RequestOptions): Promise<void> {
    return abortUpload(this.client, this.target, options)
  }

  /**
   * Whether this upload's object exists. Compares the upload token, because an older object can have the same key and
   * size.
   */
  private async isStored(options: RequestOptions): Promise<boolean> {
    const { Bucket, Key } = this.target
    try {
      const { Metadata } = await this.client.send(new HeadObjectCommand({ Bucket, Key }), options)
      return Metadata?.[TOKEN] === this.token
    } catch (error) {
      if (isRetriable(error)) throw error
      return false
    }
  }
}

/** Aborts an upload, which frees its parts. Also succeeds if the upload was already completed or aborted. */
export async function abortUpload(
  client: S3Client,
  upload: AbortMultipartUploadRequest,
  options: RequestOptions = {},
): Promise<void> {
  await client.send(new AbortMultipartUploadCommand(upload), options).catch((error: unknown) => {
    if (!isGone(error)) throw error
  })
}

/** The uploads that were neither completed nor aborted. */
export async function* incompleteUploads(
  client: S3Client,
  target: ListMultipartUploadsRequest,
  options: RequestOptions = {},
): AsyncGenerator<ListedUpload> {
  for (let input = target; ;) {
    const page = await client.send(new ListMultipartUploadsCommand(input), options)
    yield* page.Uploads ?? []
    if (page.IsTruncated !== true) return
    input = { ...target, KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker }
  }
}

function isGone(error: unknown): boolean {
  return (error as Error).name === 'NoSuchUpload'
}
