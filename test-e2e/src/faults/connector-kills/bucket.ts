import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  paginateListObjectsV2,
  S3Client,
} from '@aws-sdk/client-s3'
import { startServer, type TestServer } from '@millrace/test-servers'
import type { SeenChange } from './judge.ts'
import { changeIn } from './seen-changes.ts'

const NAME = 'changes'

interface ReadObject {
  readonly etag: string
  readonly changes: readonly SeenChange[]
}

/** A bucket of an S3 server that is killed while a sink writes to it. */
export class Bucket {
  readonly server: TestServer
  private readonly client: S3Client
  private readonly objects = new Map<string, ReadObject>()

  private constructor(server: TestServer) {
    const { ENDPOINT = '', REGION = '', ACCESS_KEY = '', SECRET_KEY = '' } = server.settings
    this.server = server
    this.client = new S3Client({
      endpoint: ENDPOINT,
      region: REGION,
      forcePathStyle: true,
      credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY },
    })
  }

  static async start(): Promise<Bucket> {
    const bucket = new Bucket(await startServer('s3'))
    await bucket.client.send(new CreateBucketCommand({ Bucket: NAME }))
    return bucket
  }

  /** The settings of a connector for this bucket. */
  get settings(): Readonly<Record<string, string>> {
    const { ENDPOINT = '', REGION = '', ACCESS_KEY = '', SECRET_KEY = '' } = this.server.settings
    return {
      's3.bucket.name': NAME,
      's3.region': REGION,
      'store.url': ENDPOINT,
      'aws.access.key.id': ACCESS_KEY,
      'aws.secret.access.key': SECRET_KEY,
    }
  }

  /** Whether a multipart upload is in progress. */
  async hasUploads(): Promise<boolean> {
    const { Uploads = [] } = await this.client.send(new ListMultipartUploadsCommand({ Bucket: NAME }))
    return Uploads.length > 0
  }

  /** The changes in the files of a topic, in the order of their offsets in each partition. */
  async changesIn(folder: string): Promise<readonly SeenChange[]> {
    const keys: string[] = []
    const pages = paginateListObjectsV2({ client: this.client }, { Bucket: NAME, Prefix: `${folder}/` })
    for await (const { Contents = [] } of pages)
      for (const { Key: key = '', ETag: etag = '' } of Contents) {
        keys.push(key)
        if (this.objects.get(key)?.etag !== etag) this.objects.set(key, { etag, changes: await this.read(key) })
      }
    return keys.toSorted().flatMap((key) => this.objects.get(key)?.changes ?? [])
  }

  /** Removes the files that were read from a directory. */
  async remove(folder: string): Promise<void> {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(`${folder}/`))
    await Promise.all(keys.map((key) => this.client.send(new DeleteObjectCommand({ Bucket: NAME, Key: key }))))
    for (const key of keys) this.objects.delete(key)
  }

  async close(): Promise<void> {
    this.client.destroy()
    await this.server[Symbol.asyncDispose]()
  }

  private async read(key: string): Promise<readonly SeenChange[]> {
    const { Body } = await this.client.send(new GetObjectCommand({ Bucket: NAME, Key: key }))
    const content = (await Body?.transformToString()) ?? ''
    return content.split('\n').flatMap((line) => (line === '' ? [] : [changeIn(line)]))
  }
}
