import { HeadObjectCommand, paginateListObjectsV2, type S3Client } from '@aws-sdk/client-s3'
import type { Logger, SinkRecord, TopicDescription } from '@millrace/connect'
import { isRetriable, isUnauthenticated, isUnsupported, describeError, type S3Error } from '@millrace/s3'
import { topicIdMark, parseObjectName, namePrefix, RESTORES, TOPIC_ID } from '../object-names.ts'
import type { SinkConfig } from './sink-config.ts'

/** Identifies a topic's objects, which may share a directory with those of an earlier topic of the same name. */
export interface Archive {
  readonly topicId: string
  /** The topic's numbers of restores and undeletes. */
  readonly restores: string
  /** The name suffix that distinguishes a recreated or restored topic's objects. Empty for the original topic. */
  readonly mark: string
}

export interface ArchiveDeps {
  readonly client: S3Client
  readonly config: SinkConfig
  readonly log: Logger
  /** Whether to fail if the objects of an earlier topic cannot be searched. */
  readonly isStrict: boolean
  /** The task's results of `needsRestoreMark`, which the partitions of a topic share. */
  readonly searches: Map<string, Promise<boolean>>
}

/** A partition's first record, and the directory in which the task stores it. */
interface Start {
  readonly record: SinkRecord
  readonly directory: string
}

/**
 * Checks whether the bucket has objects from an earlier topic of the same name. If so, the new object names get a
 * suffix (`mark`), so that nothing is overwritten.
 */
export async function findArchive(
  { id: topicId, restores = 0, undeletes = 0 }: TopicDescription,
  start: Start,
  deps: ArchiveDeps,
): Promise<Archive> {
  // A restored or undeleted topic reuses the offsets of lost records, whose objects may be their last copy.
  const isRestored = restores > 0 || undeletes > 0
  const counts = `${restores} ${undeletes}`
  const archive = { topicId, restores: counts, mark: isRestored ? topicIdMark(`${topicId} ${counts}`) : '' }
  const key = `${start.record.topic} ${topicId} ${counts}`
  try {
    if (isRestored && !deps.searches.has(key)) deps.searches.set(key, needsRestoreMark(archive, start, deps))
    if ((await deps.searches.get(key)) === true) return archive
    return { ...archive, mark: await findMark(topicId, start, deps) }
  } catch (error) {
    deps.searches.delete(key)
    if (isRetriable(error))
      throw Object.assign(new Error(`S3 cannot be reached: ${describeError(error)}`), { retriable: true })
    if (!isDeniedOrUnsupported(error as S3Error))
      throw new Error(`S3 rejected a request: ${describeError(error)}`, { cause: error })
    const fix = 'the sink needs s3:ListBucket and s3:GetObject to keep the objects of a recreated topic'
    if (deps.isStrict) throw new Error(`S3 rejected a request: ${describeError(error)}; ${fix}`, { cause: error })
    deps.log.warn({ topic: start.record.source.topic, error, fix }, 'cannot check for objects of an earlier topic')
    return archive
  }
}

/**
 * Whether the request was denied or is unsupported. Only these errors let the sink skip its search for an earlier
 * topic's objects. Skipping is risky, because a later upload could overwrite those objects.
 */
function isDeniedOrUnsupported(error: S3Error): boolean {
  return !isUnauthenticated(error) && (isUnsupported(error) || error.$metadata?.httpStatusCode === 403)
}

/**
 * Returns the record's directory, and then the topic's whole directory, because time-based partitioning puts older
 * objects in other subdirectories. That listing starts with the oldest subdirectories.
 */
function searchPrefixes({ record: { source, topic }, directory }: Start, config: SinkConfig): readonly string[] {
  const { 'topics.dir': root, 'directory.delim': slash, 'file.delim': plus } = config
  const inTopic = (root === '' ? '' : root + slash) + topic + slash
  return [inTopic + directory + slash + namePrefix(source, plus), inTopic]
}

/**
 * Whether an object shows that the topic's last restore or undelete came after the upgrade to 0.3. An earlier one adds
 * no suffix, because version 0.2 has stored the records after it without one, and they must be overwritten.
 */
async function needsRestoreMark(archive: Archive, start: Start, { client, config }: ArchiveDeps): Promise<boolean> {
  const { 's3.bucket.name': Bucket } = config
  for (const Prefix of searchPrefixes(start, config))
    for await (const { Contents = [] } of paginateListObjectsV2({ client }, { Bucket, Prefix })) {
      const found = Contents.flatMap(({ Key = '', LastModified }) => {
        const name = parseObjectName(Key, config)
        return name?.topic === start.record.source.topic ? [{ Key, mark: name.mark, ms: Number(LastModified) }] : []
      })
      if (found.some(({ mark }) => mark === archive.mark)) return true
      // Each suffix may belong to another topic of this name. Its newest object is the likeliest to have the entry.
      const newest = new Map(found.toSorted((a, b) => a.ms - b.ms).map(({ mark, Key }) => [mark, Key]))
      for (const Key of newest.values()) {
        const { Metadata = {} } = await client.send(new HeadObjectCommand({ Bucket, Key }))
        if (Metadata[TOPIC_ID] === archive.topicId && RESTORES in Metadata)
          return Metadata[RESTORES] !== archive.restores
      }
    }
  return false
}

async function findMark(topicId: string, start: Start, { client, config }: ArchiveDeps): Promise<string> {
  const { 's3.bucket.name': Bucket } = config
  const { source, offset } = start.record
  const own = topicIdMark(topicId)
  for (const Prefix of searchPrefixes(start, config)) {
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
    // Read the topic ID from an object without a suffix, if there is one. This matters for an undeleted topic: another
    // topic may have used the name in the meantime, and its suffixed objects may be listed before this topic's own.
    const { Key } = found.find(({ mark }) => mark === '') ?? first
    const { Metadata = {} } = await client.send(new HeadObjectCommand({ Bucket, Key }))
    const known = Metadata[TOPIC_ID]
    // Objects from older releases have no topic ID. Assume that they belong to this topic, unless the sink is starting
    // at offset 0, which suggests that the topic is new.
    return known === topicId || (known === undefined && first.mark === '' && offset > 0) ? '' : own
  }
  return ''
}
