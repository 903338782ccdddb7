import { DeleteObjectCommand, ListMultipartUploadsCommand } from '@aws-sdk/client-s3'
import type { TestBucket } from '../../harness/cluster/test-bucket.ts'
import type { SeenChange } from './judge.ts'
import { parseChange } from './seen-changes.ts'

interface ReadObject {
  readonly etag: string
  readonly changes: readonly SeenChange[]
}

/** A bucket of an S3 server that is killed while a sink writes to it. */
export class Bucket {
  private readonly bucket: TestBucket
  private readonly objects = new Map<string, ReadObject>()

  constructor(bucket: TestBucket) {
    this.bucket = bucket
  }

  /** The settings of a connector for this bucket. */
  get settings(): Readonly<Record<string, string>> {
    const { ENDPOINT = '', REGION = '', ACCESS_KEY = '', SECRET_KEY = '' } = this.bucket.server.settings
    return {
      's3.bucket.name': this.bucket.name,
      's3.region': REGION,
      'store.url': ENDPOINT,
      'aws.access.key.id': ACCESS_KEY,
      'aws.secret.access.key': SECRET_KEY,
    }
  }

  /** Whether a multipart upload is in progress. */
  async hasUploads(): Promise<boolean> {
    const { Uploads = [] } = await this.bucket.client.send(
      new ListMultipartUploadsCommand({ Bucket: this.bucket.name }),
    )
    return Uploads.length > 0
  }

  /**
   * Reads the row changes from the files that the sink has written to `directory`, in offset order within each
   * partition.
   */
  async readChanges(directory: string): Promise<readonly SeenChange[]> {
    const keys: string[] = []
    for (const { key, etag } of await this.bucket.list(`${directory}/`)) {
      keys.push(key)
      if (this.objects.get(key)?.etag !== etag) this.objects.set(key, { etag, changes: await this.read(key) })
    }
    return keys.toSorted().flatMap((key) => this.objects.get(key)?.changes ?? [])
  }

  /** Removes the files that were read from a directory. */
  async remove(directory: string): Promise<void> {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(`${directory}/`))
    await Promise.all(
      keys.map((key) => this.bucket.client.send(new DeleteObjectCommand({ Bucket: this.bucket.name, Key: key }))),
    )
    for (const key of keys) this.objects.delete(key)
  }

  private async read(key: string): Promise<readonly SeenChange[]> {
    const content = String(await this.bucket.read(key))
    return content.split('\n').flatMap((line) => (line === '' ? [] : [parseChange(line)]))
  }
}
