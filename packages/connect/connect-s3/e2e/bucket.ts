import {
  CreateBucketCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  paginateListObjectsV2,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import { startServer, type TestServer } from '@millrace/test-servers'

// Keep the AWS SDK from loading credentials or settings from outside the tests.
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
})

/** A real S3 server with an empty bucket. */
export class TestBucket implements AsyncDisposable {
  readonly server: TestServer
  readonly name: string
  readonly client: S3Client

  protected constructor(server: TestServer, name: string) {
    const { ENDPOINT = '', REGION = '', ACCESS_KEY = '', SECRET_KEY = '' } = server.settings
    this.server = server
    this.name = name
    this.client = new S3Client({
      endpoint: ENDPOINT,
      region: REGION,
      forcePathStyle: true,
      credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY },
    })
  }

  static async start(): Promise<TestBucket> {
    return new TestBucket(await startServer('s3'), 'none').another('first')
  }

  /** Creates another bucket on the same server. */
  async another(name: string): Promise<TestBucket> {
    const bucket = new TestBucket(this.server, name)
    await bucket.client.send(new CreateBucketCommand({ Bucket: name }))
    return bucket
  }

  /** The settings of a connector for this bucket. */
  get config(): Readonly<Record<string, string>> {
    const { ENDPOINT = '', REGION = '', ACCESS_KEY = '', SECRET_KEY = '' } = this.server.settings
    return {
      's3.bucket.name': this.name,
      's3.region': REGION,
      'store.url': ENDPOINT,
      'aws.access.key.id': ACCESS_KEY,
      'aws.secret.access.key': SECRET_KEY,
    }
  }

  async keys(): Promise<readonly string[]> {
    const keys: string[] = []
    for await (const { Contents = [] } of paginateListObjectsV2({ client: this.client }, { Bucket: this.name }))
      keys.push(...Contents.map(({ Key = '' }) => Key))
    return keys
  }

  async read(key: string): Promise<Buffer> {
    const { Body } = await this.client.send(new GetObjectCommand({ Bucket: this.name, Key: key }))
    return Buffer.from((await Body?.transformToByteArray()) ?? [])
  }

  async write(key: string, body: string | Buffer): Promise<void> {
    await this.client.send(new PutObjectCommand({ Bucket: this.name, Key: key, Body: body }))
  }

  /** The lines of all objects, by key. */
  async lines(): Promise<ReadonlyMap<string, readonly string[]>> {
    const keys = await this.keys()
    const found = new Map<string, readonly string[]>()
    const readNext = async (): Promise<void> => {
      for (let key = keys[found.size]; key !== undefined; key = keys[found.size]) {
        found.set(key, [])
        found.set(key, (await this.read(key)).toString().trimEnd().split('\n'))
      }
    }
    await Promise.all(Array.from({ length: 16 }, readNext))
    return found
  }

  /** Returns the IDs of the incomplete multipart uploads. */
  async uploadIds(): Promise<readonly string[]> {
    const { Uploads = [] } = await this.client.send(new ListMultipartUploadsCommand({ Bucket: this.name }))
    return Uploads.map(({ UploadId = '' }) => UploadId)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.destroy()
    await this.server[Symbol.asyncDispose]()
  }
}
