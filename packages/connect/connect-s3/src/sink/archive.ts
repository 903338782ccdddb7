import { HeadObjectCommand, paginateListObjectsV2 } from '@aws-sdk/client-s3'
import { RESTORE_GAP, UNDELETE_GAP } from '@millrace/base'
import type { Logger, SinkRecord, TopicDescription } from '@millrace/connect'
import { isRetriable, isUnauthenticated, isUnsupported, describeError, type S3Error } from '@millrace/s3'
import { requestError } from '../connection.ts'
import { topicIdMark, parseObjectName, namePrefix, RESTORES, TOPIC_ID } from '../object-names.ts'
import {
  type BucketDeps,
  nextReleasedObjectMs,
  readMarkers,
  type Reuse,
  reuseEpoch,
  topicDirectory,
  toReuse,
  writeMarker,
} from './reused-offsets.ts'
import type { SinkConfig } from './sink-config.ts'

/** Identifies a topic's objects, which may share a directory with those of an earlier topic of the same name. */
export interface Archive {
  readonly topicId: string
  /** The topic's numbers of restores and undeletes. */
  readonly restores: string
  /** The name suffix that distinguishes a recreated or restored topic's objects. Empty for the original topic. */
  readonly mark: string
  /** Where the partition has reused offsets. Each of these changes the suffix. */
  readonly reuses: readonly Reuse[]
}

export interface ArchiveDeps extends BucketDeps {
  readonly log: Logger
  /** The task's results of `needsRestoreMark`, which the partitions of a topic share. */
  readonly searches: Map<string, Promise<boolean | null>>
}

/** How far the clock of a producer may be ahead of S3's. */
const CLOCK_SKEW_MS = 60_000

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
  const { record } = start
  const reuses = await readMarkers(topicId, record, deps).catch((error: unknown) => {
    // The search below reports missing permissions. A sink that routes its topic may only lack them for the markers.
    if (!isDeniedOrUnsupported(error as S3Error)) warnOrThrow(error, record, deps)
    return []
  })
  const archive = { topicId, restores: counts, reuses, mark: isRestored ? topicIdMark(`${topicId} ${counts}`) : '' }
  const key = `${record.topic} ${topicId} ${counts}`
  try {
    if (isRestored && !deps.searches.has(key)) deps.searches.set(key, needsRestoreMark(archive, start, deps))
    const needsMark = await deps.searches.get(key)
    if (needsMark === true) return archive
    archive.mark = await findMark(topicId, start, deps)
    if (!isRestored || reuseEpoch(reuses, record) >= 0) return archive
    // Objects of version 0.2 do not count restores. One that lies ahead may have lost records if it is older than this
    // record, or if the sink has not yet read past the restore.
    const aheadMs = await nextReleasedObjectMs(record, { ...start, mark: archive.mark }, deps)
    const isBehind =
      needsMark === null && (record.leaderEpoch ?? Infinity) < restores * RESTORE_GAP + undeletes * UNDELETE_GAP
    if (aheadMs === null || (!isBehind && record.timestamp < aheadMs + CLOCK_SKEW_MS)) return archive
  } catch (error) {
    deps.searches.delete(key)
    warnOrThrow(error, record, deps)
    return archive
  }
  return withReuse(archive, record, deps)
}

/** Changes the suffix from a record on, unless its leader epoch has already done so. */
export async function withReuse(archive: Archive, record: SinkRecord, deps: ArchiveDeps): Promise<Archive> {
  const reuse = toReuse(record)
  if (reuseEpoch(archive.reuses, record) === reuse.epoch) return archive
  await writeMarker(archive.topicId, record, deps).catch((error: unknown) => warnOrThrow(error, record, deps))
  return { ...archive, reuses: [...archive.reuses, reuse] }
}

/** Returns the name suffix of an object that starts with this record. */
export function objectMark({ topicId, restores, mark, reuses }: Archive, record: SinkRecord): string {
  const epoch = reuseEpoch(reuses, record)
  return epoch < 0 ? mark : topicIdMark(`${topicId} ${restores} ${epoch}`)
}

function warnOrThrow(error: unknown, { source }: SinkRecord, { config, log }: ArchiveDeps): void {
  if (isRetriable(error) || !isDeniedOrUnsupported(error as S3Error)) throw requestError(error)
  const fix =
    "the sink needs s3:ListBucket and s3:GetObject, and s3:PutObject in the topic's directory, to keep the objects of a recreated or truncated topic"
  if (config['topic.id.check'])
    throw new Error(
      `S3 rejected a request: ${describeError(error)}; ${fix}. To accept that they can be overwritten, set topic.id.check=false.`,
      { cause: error },
    )
  log.warn({ topic: source.topic, error, fix }, 'cannot check for objects of an earlier topic')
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
  const { 'directory.delim': slash, 'file.delim': plus } = config
  const inTopic = topicDirectory(topic, config)
  return [inTopic + directory + slash + namePrefix(source, plus), inTopic]
}

/**
 * Whether an object shows that the topic's last restore or undelete came after the upgrade to 0.3. An earlier one adds
 * no suffix, because version 0.2 has stored the records after it without one, and they must be overwritten. Resolves
 * with null if no object tells.
 */
async function needsRestoreMark(
  archive: Archive,
  start: Start,
  { client, config }: ArchiveDeps,
): Promise<boolean | null> {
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
      for (const [mark, Key] of newest) {
        const { Metadata = {} } = await client.send(new HeadObjectCommand({ Bucket, Key }))
        if (Metadata[TOPIC_ID] !== archive.topicId || !(RESTORES in Metadata)) continue
        if (Metadata[RESTORES] !== archive.restores) return true
        // Any other suffix is that of a reuse, which hides whether the restore has one.
        if (mark === '' || mark === topicIdMark(archive.topicId)) return false
      }
    }
  return null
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
