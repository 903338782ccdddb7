import { HeadObjectCommand, paginateListObjectsV2, type S3Client } from '@aws-sdk/client-s3'
import type { Logger, SinkRecord } from '@millrace/connect'
import { isRetriable, isUnauthenticated, isUnsupported, describeError, type S3Error } from '@millrace/s3'
import { topicIdMark, parseObjectName, namePrefix, TOPIC_ID } from '../object-names.ts'
import type { SinkConfig } from './sink-config.ts'

/** The objects of a topic, which may have the directory of an earlier one with its name. */
export interface Archive {
  readonly topicId: string
  /** See `ObjectName`. */
  readonly mark: string
}

/** Where to look for an archive. */
export interface ArchiveDeps {
  readonly client: S3Client
  readonly config: SinkConfig
  readonly log: Logger
}

/**
 * Checks whether the bucket has objects of an earlier topic with the same name, which the new one must not replace: its own object names then get a mark.
 * `directory` is that of the first record that the task stores of the partition.
 */
export async function findArchive(
  topicId: string,
  { record, directory }: { readonly record: SinkRecord; readonly directory: string },
  deps: ArchiveDeps,
): Promise<Archive> {
  try {
    return { topicId, mark: await findMark(topicId, { record, directory }, deps) }
  } catch (error) {
    if (isRetriable(error))
      throw Object.assign(new Error(`S3 cannot be reached: ${describeError(error)}`), { retriable: true })
    if (!isDeniedOrUnsupported(error as S3Error))
      throw new Error(`S3 rejected a request: ${describeError(error)}`, { cause: error })
    const fix = 'the sink needs s3:ListBucket and s3:GetObject to keep the objects of a recreated topic'
    deps.log.warn({ topic: record.source.topic, error, fix }, 'cannot check for objects of an earlier topic')
    return { topicId, mark: '' }
  }
}

/** Whether the request is denied or unsupported. After any other error a later upload can succeed, and must not replace objects that were not seen. */
function isDeniedOrUnsupported(error: S3Error): boolean {
  return !isUnauthenticated(error) && (isUnsupported(error) || error.$metadata?.httpStatusCode === 403)
}

async function findMark(
  topicId: string,
  { record, directory }: { readonly record: SinkRecord; readonly directory: string },
  { client, config }: ArchiveDeps,
): Promise<string> {
  const { 's3.bucket.name': Bucket, 'topics.dir': root, 'directory.delim': slash, 'file.delim': plus } = config
  const { source, topic, offset } = record
  const own = topicIdMark(topicId)
  const inTopic = (root === '' ? '' : root + slash) + topic + slash
  // With time-based partitioning, the first directories of the topic have its oldest objects.
  for (const Prefix of [inTopic + directory + slash + namePrefix(source, plus), inTopic]) {
    let found: readonly { readonly Key: string; readonly mark: string }[] = []
    // The objects of other partitions can fill many pages before the first one of this partition.
    for await (const { Contents = [] } of paginateListObjectsV2({ client }, { Bucket, Prefix })) {
      found = Contents.flatMap(({ Key = '' }) => {
        const name = parseObjectName(Key, config)
        return name?.topic === source.topic && name.partition === source.partition ? [{ Key, ...name }] : []
      })
      if (found.length > 0) break
    }
    if (found.some(({ mark }) => mark === own)) return own
    const [first] = found
    if (first === undefined) continue
    // The objects of a later topic can come first, although the unmarked ones are those of this undeleted topic.
    const { Key } = found.find(({ mark }) => mark === '') ?? first
    const { Metadata = {} } = await client.send(new HeadObjectCommand({ Bucket, Key }))
    const known = Metadata[TOPIC_ID]
    // Older versions did not write the ID. A task that resumes in a topic has written its objects; a new topic starts at 0.
    return known === topicId || (known === undefined && first.mark === '' && offset > 0) ? '' : own
  }
  return ''
}
