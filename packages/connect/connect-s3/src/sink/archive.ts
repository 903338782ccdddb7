import { HeadObjectCommand, paginateListObjectsV2, type S3Client } from '@aws-sdk/client-s3'
import type { Logger, SinkRecord } from '@millrace/connect'
import { isRetriable, isUnauthenticated, isUnsupported, describeError, type S3Error } from '@millrace/s3'
import { topicIdMark, parseObjectName, namePrefix, TOPIC_ID } from '../object-names.ts'
import type { SinkConfig } from './sink-config.ts'

/** Identifies a topic's objects, which may share a directory with those of an earlier topic of the same name. */
export interface Archive {
  readonly topicId: string
  /** The name suffix that distinguishes a recreated topic's objects. Empty for the original topic. */
  readonly mark: string
}

export interface ArchiveDeps {
  readonly client: S3Client
  readonly config: SinkConfig
  readonly log: Logger
}

/**
 * Checks whether the bucket has objects from an earlier topic of the same name. If so, the new object names get a
 * suffix (`mark`), so that nothing is overwritten. `directory` is where the task stores the partition's first record.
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

/**
 * Whether the request was denied or is unsupported. Any other error must not skip the check, because a later upload
 * could overwrite objects that were never seen.
 */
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
  // Also search from the topic's root: with time-based partitioning, its oldest objects are in the first directories.
  for (const Prefix of [inTopic + directory + slash + namePrefix(source, plus), inTopic]) {
    let found: readonly { readonly Key: string; readonly mark: string }[] = []
    // Keep paging, because objects of other partitions can fill many pages before this partition's first object.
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
    // Check an object without a suffix first. If this topic was undeleted, it may own those objects, even though the
    // listing starts with objects of a later topic with the same name.
    const { Key } = found.find(({ mark }) => mark === '') ?? first
    const { Metadata = {} } = await client.send(new HeadObjectCommand({ Bucket, Key }))
    const known = Metadata[TOPIC_ID]
    // Older releases did not store the topic ID. Assume that such objects belong to this topic unless it starts at
    // offset 0, as a new topic does.
    return known === topicId || (known === undefined && first.mark === '' && offset > 0) ? '' : own
  }
  return ''
}
