import { DeleteObjectCommand, paginateListObjectsV2 } from '@aws-sdk/client-s3'
import type { ObjectEntry } from '@millrace/base'
import type { NodeProgram } from '@millrace/chaos'
import { TestBucket as Bucket } from '../../../../packages/connect/connect-s3/e2e/bucket.ts'
import { MILLRACE } from './node-program.ts'

/** The bucket of the S3 connectors' tests, which nodes can use too. Tests may kill its server. */
export class TestBucket extends Bucket {
  static override async start(): Promise<TestBucket> {
    const { server, name, client } = await Bucket.start()
    client.destroy()
    return new TestBucket(server, name)
  }

  /** The value of `remote.log.storage.url`. */
  get url(): string {
    const { ENDPOINT = '', REGION = '' } = this.server.settings
    return `s3://${this.name}?endpoint=${ENDPOINT}&region=${REGION}&forcePathStyle=true`
  }

  /** The node program for a cluster that keeps its tiered storage in this bucket. */
  get program(): NodeProgram {
    const { ACCESS_KEY, SECRET_KEY } = this.server.settings
    const keys = { AWS_ACCESS_KEY_ID: ACCESS_KEY, AWS_SECRET_ACCESS_KEY: SECRET_KEY }
    return {
      ...MILLRACE,
      lines: (node) => [...(MILLRACE.lines?.(node) ?? []), `remote.log.storage.url=${this.url}`],
      env: { ...process.env, ...keys, AWS_SESSION_TOKEN: '', AWS_PROFILE: '' },
    }
  }

  /** Lists objects in the order of their keys. */
  async list(prefix = ''): Promise<(ObjectEntry & { readonly etag: string })[]> {
    const pages = paginateListObjectsV2({ client: this.client }, { Bucket: this.name, Prefix: prefix })
    const objects = []
    for await (const { Contents = [] } of pages) objects.push(...Contents)
    return objects.map(({ Key = '', Size = 0, ETag = '' }) => ({ key: Key, bytes: Size, etag: ETag }))
  }

  async remove(prefix: string): Promise<void> {
    for (const { key } of await this.list(prefix))
      await this.client.send(new DeleteObjectCommand({ Bucket: this.name, Key: key }))
  }
}
