import { pluralize, isoTime, MillraceError, SCHEMAS_TOPIC, type Uuid } from '@millrace/base'
import {
  automaticFactor,
  type ClusterImage,
  createImage,
  isTiered,
  targetReplicas,
  type TopicImage,
} from '@millrace/metadata'
import { mergeLayers, mirrorSource, type Properties } from '@millrace/settings'
import {
  adopt,
  type Adoption,
  type Bucket,
  type ClusterSnapshot,
  type KnownPartition,
  mapConcurrently,
  NOTHING_SAVED,
  ownerName,
  parseObjectKey,
  parseTopicPrefix,
  type RestorePoint,
  type SavedLog,
  SNAPSHOTS_PREFIX,
  type TieredTopic,
  topicPrefix,
  TOPICS_PREFIX,
  withoutObjects,
} from '@millrace/tiering'
import { changedDefaults, pinnedSettings, withoutMirroring } from './restore-settings.ts'
import { topicDefault } from '../backup/saved-state.ts'

/** The cluster to restore into. */
export interface RestoreTarget {
  /** The token that identifies the target cluster as the bucket's owner, or null if the cluster is not running yet. */
  readonly token: Uuid | null
  /** The target's broker settings, including its cluster-wide dynamic settings. */
  readonly properties: Properties
  /** The dynamic settings of each individual broker. */
  readonly overrides: readonly Properties[]
  readonly maxReplicationFactor: number
  readonly progress: (text: string) => void
}

export interface PlannedPartition extends Adoption {
  /** The saved log, if a restore point covers the partition. */
  readonly log?: SavedLog
  /** The offset at which the partition starts, if it comes back without records. */
  readonly emptyAt?: number
}

export interface PlannedTopic extends TieredTopic {
  readonly replicationFactor: number
  readonly settings: Properties
  readonly partitions: readonly PlannedPartition[]
  /**
   * Partitions that have tiered objects but are not restored, because they are newer than the restore point. This
   * includes partitions that an earlier restore abandoned.
   */
  readonly abandonedPartitions?: readonly number[]
}

/** A description of what a restore will create. Planning has no side effects. */
export interface RestorePlan {
  readonly url: string
  /**
   * The restore point, or null when restoring from the cluster snapshot. If set, `snapshot` holds this point's
   * metadata.
   */
  readonly point: RestorePoint | null
  /** How many clusters, including this one, have taken over the bucket from the cluster being restored. */
  readonly laterOwners: number
  readonly snapshot: ClusterSnapshot
  readonly lastSeenMs: number | null
  readonly topics: readonly PlannedTopic[]
  readonly damage: readonly string[]
  readonly notes: readonly string[]
}

export type FoundTopic = Omit<PlannedTopic, 'settings' | 'replicationFactor'>

/**
 * Fallback settings for a topic whose real settings are unknown, because they were set after the snapshot was taken.
 * Retention is unlimited, because a guessed limit could delete records.
 */
export const KEEP_EVERYTHING = {
  'remote.storage.enable': 'true',
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
}
/** The largest expected clock skew between machines. */
export const CLOCK_SKEW_MS = 60_000
/** An upper bound on the header overhead of a batch with one record. */
const BATCH_OVERHEAD_BYTES = 128

/** Combines the newest snapshot with the manifests, which may be newer. */
export async function planFromSnapshot(bucket: Bucket, target: RestoreTarget): Promise<RestorePlan> {
  target.progress('reading the snapshot')
  const { token } = target
  // Ignore snapshots that this cluster wrote during an interrupted restore. Only the lost cluster's snapshots show
  // which data is damaged, and which group offsets lie beyond the end of the restored logs.
  const snapshots = (await bucket.snapshots()).filter(({ owner }) => owner.token !== token)
  const prefixes = await listTopics(bucket)
  if (snapshots.length === 0 && prefixes.length === 0)
    throw new MillraceError('REQUEST_REFUSED', `${bucket.url} has no snapshot and no topics of another cluster.`, {
      fix: 'Use the remote.log.storage.url of the lost cluster, including its prefix.',
    })
  const newest = await bucket.newestSnapshot(snapshots)
  const snapshot = newest.snapshot ?? { ...NOTHING_SAVED, image: createImage() }
  const notes: string[] = []
  const found = chooseCurrent(
    await findTopics(bucket, { image: snapshot.image, prefixes, progress: target.progress }),
    snapshot,
    notes,
  )
  const defaults = lostDefaults(snapshot, target)
  const topics = found.map((topic) => planTopic(topic, { snapshot, target, defaults, notes }))
  const damage = [
    ...newest.damage,
    ...(newest.snapshot === null
      ? ['there is no intact snapshot, so only tiered topics are restored, without their settings']
      : []),
    ...topics.flatMap(({ topic, partitions }) =>
      partitions.flatMap((partition, at) => partition.damage.map((text) => `${topic}-${at}: ${text}`)),
    ),
  ]
  const lastSeenMs = await bucket.lastSeenMs(snapshot.image.tierOwner)
  return { url: bucket.url, point: null, laterOwners: 1, snapshot, lastSeenMs, topics, damage, notes }
}

/**
 * Rejects if the newest snapshots come from unrelated clusters. A cluster that takes over the bucket gets a higher
 * owner counter than its predecessor. If two clusters have the same counter, neither succeeded the other, so there is
 * no way to tell which one to restore.
 */
export async function checkOneHistory(bucket: Bucket): Promise<void> {
  const listed = await bucket.snapshots()
  const newest = listed.filter(({ owner }) => owner.counter === listed.at(-1)?.owner.counter)
  const clusters = Map.groupBy(newest, ({ owner }) => ownerName(owner))
  if (clusters.size <= 1) return
  const lines = await mapConcurrently([...clusters], async ([name, own]) => {
    const { snapshot } = await bucket.newestSnapshot(own)
    const content = snapshot && `${pluralize(snapshot.image.topics.size, 'topic')} as of ${isoTime(snapshot.takenMs)}`
    return `${SNAPSHOTS_PREFIX}${name}: ${content ?? 'no intact snapshot'}`
  })
  const title = `${bucket.url} has snapshots of unrelated clusters, with these prefixes:`
  throw new MillraceError('REQUEST_REFUSED', [title, ...lines].join('\n  '), {
    fix: 'Nodes may have started before a copy of the bucket arrived. Stop them, move all snapshots except those of the lost cluster away, and restore into nodes with empty disks.',
  })
}

/** Returns the topics in the snapshot, followed by those known only from their prefix in the bucket. */
export async function findTopics(
  bucket: Bucket,
  {
    image,
    prefixes,
    progress,
  }: Pick<RestoreTarget, 'progress'> & { image: ClusterImage; prefixes: readonly TieredTopic[] },
): Promise<readonly FoundTopic[]> {
  const stored = new Set(prefixes.map(({ topicId }) => topicId))
  const recorded = [image.topics, image.deletedTieredTopics, image.purgedTieredTopics]
  const topics = [
    ...Array.from(image.topics.values(), ({ id, name }) => ({ topicId: id, topic: name })),
    ...prefixes.filter(({ topicId }) => !recorded.some((ids) => ids.has(topicId))),
  ]
  const topicPartitions = await mapConcurrently(topics, async (topic) => {
    const numbers = new Set(stored.has(topic.topicId) ? await listPartitions(bucket, topic) : [])
    const length = [...numbers].reduce(
      (count, number) => Math.max(count, number + 1),
      image.topics.get(topic.topicId)?.partitions.length ?? 0,
    )
    return Array.from({ length }, (_, partition) => ({ ...topic, partition, hasPrefix: numbers.has(partition) }))
  })
  const all = topicPartitions.flat()
  let done = 0
  const adoptions = await mapConcurrently(all, async ({ hasPrefix, ...topicPartition }) => {
    const leaderEpoch = image.partition(topicPartition.topicId, topicPartition.partition)?.leaderEpoch ?? 0
    const known: KnownPartition = {
      ...topicPartition,
      leaderEpoch,
      head: image.tierHead(topicPartition.topicId, topicPartition.partition),
    }
    const adoption = hasPrefix ? await adopt(bucket, known) : withoutObjects(known)
    progress(`reading manifests: ${++done} of ${pluralize(all.length, 'partition')}`)
    return adoption
  })
  let from = 0
  return topics.map(({ topicId, topic }, at) => {
    const found = adoptions.slice(from, (from += topicPartitions[at]?.length ?? 0))
    // A tier head (the metadata about a partition's tiered data) does not by itself prove that the partition exists. An
    // earlier restore also records tier heads for the partitions that it chose not to restore.
    const exists = ({ head }: Adoption, partition: number): boolean =>
      image.partition(topicId, partition) !== null ||
      (head !== null && (head.manifest !== null || image.tierHead(topicId, partition) === null))
    const partitions = found.slice(0, found.findLastIndex(exists) + 1)
    const abandonedPartitions = [...found.keys()].slice(partitions.length)
    const name = partitions.find((adoption) => adoption.topic !== null)?.topic ?? topic
    return { topicId, topic: name, partitions, abandonedPartitions }
  })
}

/** The topics that have tiered objects. */
export async function listTopics(bucket: Bucket): Promise<readonly TieredTopic[]> {
  const { commonPrefixes } = await bucket.list({ prefix: TOPICS_PREFIX, delimited: true })
  return commonPrefixes.flatMap((prefix) => parseTopicPrefix(prefix) ?? [])
}

/** The partitions of a topic that have tiered objects. */
export async function listPartitions(bucket: Bucket, topic: TieredTopic): Promise<readonly number[]> {
  const { commonPrefixes } = await bucket.list({ prefix: topicPrefix(topic), delimited: true })
  return commonPrefixes.flatMap((prefix) => parseObjectKey(prefix)?.partition ?? [])
}

/**
 * If several topics have the same name, picks the most recent. The objects of the older topics are left in the bucket,
 * because nothing proves that those topics were deleted.
 */
function chooseCurrent(
  found: readonly FoundTopic[],
  { image, takenMs }: ClusterSnapshot,
  notes: string[],
): readonly FoundTopic[] {
  const existedMs = ({ topicId, partitions }: FoundTopic): number =>
    partitions.reduce(
      (last, partition) => Math.max(last, partition.lastSegment?.uploadedMs ?? -Infinity),
      image.topics.has(topicId) ? takenMs : -Infinity,
    )
  const byName = new Map<string, FoundTopic>()
  for (const topic of found.toSorted((one, other) => existedMs(other) - existedMs(one) || 0)) {
    const skip = (why: string): void =>
      void notes.push(`${topicPrefix(topic)} is not restored, and its objects stay in the bucket: ${why}.`)
    if (existedMs(topic) === -Infinity) skip('the snapshot does not know it, and no intact manifest lists a segment')
    else if (existedMs(topic) < takenMs - CLOCK_SKEW_MS) skip('it is older than the snapshot, which does not know it')
    else if (byName.has(topic.topic)) skip('the topic was deleted and created again')
    else byName.set(topic.topic, topic)
  }
  return [...byName.values()].toSorted((one, other) => (one.topic < other.topic ? -1 : 1))
}

/**
 * Returns the lost cluster's topic defaults that will differ in the target cluster, even after the cluster-wide
 * settings have been restored.
 */
export function lostDefaults(saved: Pick<ClusterSnapshot, 'image' | 'retention'>, target: RestoreTarget): Properties {
  return changedDefaults(
    saved,
    mergeLayers(saved.image.configs({ kind: 'broker', name: '' }), target.properties),
    target.overrides,
  )
}

interface Planning {
  readonly snapshot: ClusterSnapshot
  readonly target: RestoreTarget
  readonly defaults: Properties
  readonly notes: string[]
}

function planTopic(found: FoundTopic, planning: Planning): PlannedTopic {
  const { snapshot, target, notes } = planning
  const { topic, topicId, partitions } = found
  const known = snapshot.image.topics.get(topicId)
  if (partitions.length > (known?.partitions.length ?? 0))
    notes.push(
      `${topic} was ${known === undefined ? 'created' : 'expanded'} after the snapshot. It gets ${pluralize(partitions.length, 'partition')}, and may have had more that uploaded nothing.`,
    )
  for (const [at, { unlisted }] of partitions.entries())
    if (unlisted.segments > 0)
      notes.push(
        `${topic}-${at} has ${pluralize(unlisted.segments, 'segment')} without a manifest, which ${unlisted.segments === 1 ? 'stays' : 'stay'} in the bucket until the topic is deleted.`,
      )
  const first = known?.partitions[0]
  const factor =
    first === undefined
      ? Number(target.properties.get('default.replication.factor') ?? automaticFactor(snapshot.image))
      : targetReplicas(first).length
  const settings = restoredSettings(found, known, planning)
  return {
    ...found,
    settings: topic === SCHEMAS_TOPIC ? withSpaceForSchemas(writableSchemas(settings, planning), planning) : settings,
    replicationFactor: Math.min(factor, target.maxReplicationFactor),
  }
}

/**
 * Turns the schemas topic into a regular topic if it was a mirror topic. The restore could not write the saved schemas
 * to a mirror topic, and the mirror's source cluster may have been lost too.
 */
function writableSchemas(settings: Properties, { notes }: Planning): Properties {
  if (mirrorSource(settings) === null) return settings
  notes.push(
    `${SCHEMAS_TOPIC} was a mirror topic and is now a regular one. To mirror it again, delete it and run "millrace migrate start".`,
  )
  return withoutMirroring(settings)
}

/**
 * Raises the schemas topic's `max.message.bytes` so that the largest saved schema fits. A schema can exceed the limit
 * if it was originally written compressed or under a higher limit. The operator could not fix this, because settings
 * cannot be changed during a restore.
 */
function withSpaceForSchemas(settings: Properties, { snapshot, target, notes }: Planning): Properties {
  const name = 'max.message.bytes'
  const sizeOf = (text: string | null): number => Buffer.byteLength(text ?? '', 'base64')
  const largest = snapshot.schemas.reduce((max, { key, value }) => Math.max(max, sizeOf(key) + sizeOf(value)), 0)
  const needed = largest + BATCH_OVERHEAD_BYTES
  if (needed <= Number(settings.get(name) ?? topicDefault(name, snapshot.image, target.properties))) return settings
  notes.push(`${SCHEMAS_TOPIC} gets ${name}=${needed}, so that its largest record fits.`)
  return new Map([...settings, [name, String(needed)]])
}

function restoredSettings(
  { topic, partitions }: FoundTopic,
  known: TopicImage | undefined,
  { snapshot, defaults, notes }: Planning,
): Properties {
  const { image } = snapshot
  const own: Properties = known === undefined ? new Map() : image.configs({ kind: 'topic', name: topic })
  if (known !== undefined && isTiered(image, topic)) return pinnedSettings(snapshot, topic, { defaults, notes })
  if (partitions.every(({ head }) => (head?.manifest ?? null) === null)) return own
  notes.push(
    `${topic} began to use tiered storage after the snapshot, so its settings are unknown. Its retention is now unlimited: set it again.`,
  )
  // The topic has tiered data, which a mirror topic cannot have before promotion. Any mirror settings in the snapshot
  // are therefore outdated.
  return new Map([...withoutMirroring(own), ...Object.entries(KEEP_EVERYTHING)])
}
