import { CreateBucketCommand, GetObjectCommand, paginateListObjectsV2, S3Client } from '@aws-sdk/client-s3'
import type { ObjectEntry } from '@millrace/base'
import type { NodeProgram } from '@millrace/chaos'
import { startServer, type TestServer } from '@millrace/test-servers'
import { MILLRACE } from './node-program.ts'

/** An empty bucket on a dedicated S3 server. Tests may kill the server. */
export class TestBucket {
  readonly name = 'millrace'
  readonly server: TestServer
  readonly client: S3Client
  /** The value of `remote.log.storage.url`. */
  readonly url: string
  /** The environment variables that a process needs to use the bucket. */
  readonly environment: Readonly<Record<string, string>>

  private constructor(server: TestServer) {
    const { ENDPOINT = '', REGION = '', ACCESS_KEY = '', SECRET_KEY = '' } = server.settings
    this.server = server
    this.url = `s3://${this.name}?endpoint=${ENDPOINT}&region=${REGION}&forcePathStyle=true`
    this.environment = {
      AWS_ACCESS_KEY_ID: ACCESS_KEY,
      AWS_SECRET_ACCESS_KEY: SECRET_KEY,
      AWS_SESSION_TOKEN: '',
      AWS_PROFILE: '',
      AWS_EC2_METADATA_DISABLED: 'true',
    }
    this.client = new S3Client({
      endpoint: ENDPOINT,
      region: REGION,
      forcePathStyle: true,
      credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY },
    })
  }

  static async start(): Promise<TestBucket> {
    const bucket = new TestBucket(await startServer('s3'))
    await bucket.client.send(new CreateBucketCommand({ Bucket: bucket.name }))
    return bucket
  }

  /** The node program for a cluster that keeps its tiered storage in this bucket. */
  get program(): NodeProgram {
    return {
      ...MILLRACE,
      lines: (node) => [...(MILLRACE.lines?.(node) ?? []), `remote.log.storage.url=${this.url}`],
      env: { ...process.env, ...this.environment },
    }
  }

  async list(prefix = ''): Promise<(ObjectEntry & { readonly etag: string })[]> {
    const pages = paginateListObjectsV2({ client: this.client }, { Bucket: this.name, Prefix: prefix })
    const objects = []
    for await (const { Contents = [] } of pages) objects.push(...Contents)
    return objects.map(({ Key = '', Size = 0, ETag = '' }) => ({ key: Key, bytes: Size, etag: ETag }))
  }

  async read(key: string): Promise<Buffer> {
    const { Body } = await this.client.send(new GetObjectCommand({ Bucket: this.name, Key: key }))
    return Buffer.from((await Body?.transformToByteArray()) ?? [])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.destroy()
    await this.server[Symbol.asyncDispose]()
  }
}
