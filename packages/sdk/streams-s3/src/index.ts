import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  type S3ClientConfig,
} from '@aws-sdk/client-s3'
import type { SnapshotStorage } from '@millrace/streams'

export interface S3Options {
  /** The bucket, which must exist. */
  readonly bucket: string
  /** The prefix of all object keys, such as `streams/`. Default: none. */
  readonly prefix?: string
  /** Settings of `S3Client` in the AWS SDK, such as the region. */
  readonly client?: S3ClientConfig
}

const CONNECT_MS = 10_000
const SILENCE_MS = 30_000
const DELETIONS_AT_ONCE = 8

/** Stores the state snapshots of a streams application in S3, or in an S3-compatible service. */
export function s3({ bucket, prefix = '', client = {} }: S3Options): SnapshotStorage {
  return new S3Storage(bucket, prefix, new S3Client(withDefaults(client)))
}

function withDefaults(given: S3ClientConfig): S3ClientConfig {
  return {
    requestHandler: { connectionTimeout: CONNECT_MS, socketTimeout: SILENCE_MS },
    // Not all S3-compatible services support the newer checksums, or virtual-hosted-style URLs.
    ...(given.endpoint !== undefined && {
      forcePathStyle: true,
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    }),
    ...given,
  }
}

/** A put is atomic in S3: the object is visible only when it is complete. */
class S3Storage implements SnapshotStorage {
  private readonly bucket: string
  private readonly prefix: string
  private readonly client: S3Client

  constructor(bucket: string, prefix: string, client: S3Client) {
    this.bucket = bucket
    this.prefix = prefix
    this.client = client
  }

  async put(name: string, content: Uint8Array): Promise<void> {
    await this.client.send(new PutObjectCommand({ ...this.place(name), Body: content }))
  }

  async get(name: string): Promise<Uint8Array | null> {
    try {
      const { Body } = await this.client.send(new GetObjectCommand(this.place(name)))
      return (await Body?.transformToByteArray()) ?? null
    } catch (error) {
      if ((error as Error).name === 'NoSuchKey') return null
      throw error
    }
  }

  async list(folder: string): Promise<readonly string[]> {
    const names: string[] = []
    const wanted = { Bucket: this.bucket, Prefix: `${this.prefix}${folder}/` }
    for (let ContinuationToken: string | undefined; ;) {
      const page = await this.client.send(new ListObjectsV2Command({ ...wanted, ContinuationToken }))
      for (const { Key = '' } of page.Contents ?? []) names.push(Key.slice(this.prefix.length))
      ContinuationToken = page.NextContinuationToken
      if (ContinuationToken === undefined) return names
    }
  }

  async delete(names: readonly string[]): Promise<void> {
    for (let at = 0; at < names.length; at += DELETIONS_AT_ONCE)
      await Promise.all(
        names
          .slice(at, at + DELETIONS_AT_ONCE)
          .map((name) => this.client.send(new DeleteObjectCommand(this.place(name)))),
      )
  }

  private place(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.bucket, Key: `${this.prefix}${name}` }
  }
}
