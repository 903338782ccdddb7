import type { S3ClientConfig } from '@aws-sdk/client-s3'
import { createClient, S3Bucket } from '@millrace/s3'
import type { SnapshotStorage } from '@millrace/streams'

export interface S3Options {
  /** The bucket, which must exist. */
  readonly bucket: string
  /** The prefix of all object keys, such as `streams/`. Default: none. */
  readonly prefix?: string
  /** Settings of `S3Client` in the AWS SDK, such as the region. */
  readonly client?: S3ClientConfig
}

const DELETE_CONCURRENCY = 8

/**
 * Stores the state snapshots of a streams application in S3, or in an S3-compatible service.
 *
 * @example
 * const to = s3({ bucket: 'state', client: { region: 'eu-central-1' } })
 * await app.run({ bootstrap: ['127.0.0.1:9092'], stateDir: 'state', snapshots: { to } })
 */
export function s3({ bucket, prefix = '', client = {} }: S3Options): SnapshotStorage {
  const objects = new S3Bucket(createClient(client), bucket, prefix)
  return {
    // No temporary name is needed, because S3 makes an object visible only when its upload is complete.
    put: (name, content) => objects.put(name, content),
    get: (name) => objects.get(name),
    list: (directory) => listNames(objects, directory),
    delete: async (names) => {
      for (let at = 0; at < names.length; at += DELETE_CONCURRENCY)
        await Promise.all(names.slice(at, at + DELETE_CONCURRENCY).map((name) => objects.remove(name)))
    },
  }
}

async function listNames(bucket: S3Bucket, directory: string): Promise<readonly string[]> {
  const names: string[] = []
  for (let cursor: string | null = null; ;) {
    const page = await bucket.list({ prefix: `${directory}/`, cursor })
    names.push(...page.objects.map(({ key }) => key))
    cursor = page.cursor
    if (cursor === null) return names
  }
}
