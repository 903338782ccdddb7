import type { S3Client } from '@aws-sdk/client-s3'
import type { Logger, TopicPartition } from '@millrace/connect'
import { abortUpload, incompleteUploads } from '@millrace/s3'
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
  const { 's3.bucket.name': Bucket, 'topics.dir': root, 'directory.delim': slash, 'file.delim': plus } = config
  const own = new Set(partitions.map(({ topic, partition }) => topic + plus + partition))
  const place = { Bucket, ...(root !== '' && { Prefix: root + slash }) }
  for await (const { Key = '', UploadId } of incompleteUploads(client, place)) {
    const name = Key.slice(Key.lastIndexOf(slash) + slash.length)
    if (!own.has(name.slice(0, name.lastIndexOf(plus))) || !endings.some((one) => name.endsWith(one))) continue
    await abortUpload(client, { Bucket, Key, UploadId })
    log.info({ key: Key }, 'incomplete upload of an earlier task removed')
  }
}
