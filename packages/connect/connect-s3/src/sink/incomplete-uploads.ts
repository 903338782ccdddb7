import {
  AbortMultipartUploadCommand,
  ListMultipartUploadsCommand,
  type MultipartUpload,
  type S3Client,
} from '@aws-sdk/client-s3'
import type { Logger, TopicPartition } from '@millrace/connect'
import type { SinkConfig } from './sink-config.ts'

/** Where the uploads of a task may be. */
export interface Leftovers {
  readonly client: S3Client
  readonly config: SinkConfig
  readonly log: Logger
  /** The extensions of its objects, such as `.keys.avro`. Another sink may store the same topic in another format. */
  readonly endings: readonly string[]
}

/**
 * Aborts the incomplete multipart uploads of the previous owners of these partitions. Otherwise they would be paid for and never seen. A task that has lost a
 * partition without knowing it cannot complete its uploads after that.
 */
export async function abortIncompleteUploads(
  partitions: readonly TopicPartition[],
  { client, config, log, endings }: Leftovers,
): Promise<void> {
  const { 's3.bucket.name': Bucket, 'directory.delim': slash, 'file.delim': plus } = config
  const own = new Set(partitions.map(({ topic, partition }) => topic + plus + partition))
  for await (const { Key = '', UploadId } of uploadsOf(client, config)) {
    const name = Key.slice(Key.lastIndexOf(slash) + slash.length)
    if (!own.has(name.slice(0, name.lastIndexOf(plus))) || !endings.some((one) => name.endsWith(one))) continue
    await client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId }))
    log.info({ key: Key }, 'incomplete upload of an earlier task removed')
  }
}

async function* uploadsOf(client: S3Client, config: SinkConfig): AsyncGenerator<MultipartUpload> {
  const { 's3.bucket.name': Bucket, 'topics.dir': root, 'directory.delim': slash } = config
  const place = { Bucket, ...(root !== '' && { Prefix: root + slash }) }
  let after: { readonly KeyMarker?: string | undefined; readonly UploadIdMarker?: string | undefined } | null = {}
  while (after !== null) {
    const page: Awaited<ReturnType<typeof list>> = await list(client, { ...place, ...after })
    yield* page.Uploads ?? []
    after =
      page.IsTruncated === true ? { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker } : null
  }
}

function list(client: S3Client, input: ConstructorParameters<typeof ListMultipartUploadsCommand>[0]) {
  return client.send(new ListMultipartUploadsCommand(input))
}
