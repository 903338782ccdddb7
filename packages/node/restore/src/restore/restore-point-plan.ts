import { pluralize, isoTime, RESTORE_OFFSET_GAP, type Steps, type Uuid } from '@millrace/base'
import {
  isTiered,
  NO_TIER_HEAD,
  type PartitionImage,
  partitionIdKey,
  targetReplicas,
  type TopicImage,
  topicSource,
} from '@millrace/metadata'
import {
  adopt,
  type Bucket,
  type ClusterSnapshot,
  type ListedPoint,
  mapConcurrently,
  NOTHING_SAVED,
  RESTORE_GAP,
  type RestorePoint,
  type SavedLog,
  withoutObjects,
} from '@millrace/tiering'
import { type Properties } from '@millrace/settings'
import { getsGap } from './restore-log-writer.ts'
import {
  checkOneHistory,
  listPartitions,
  listTopics,
  lostDefaults,
  planFromSnapshot,
  type PlannedPartition,
  type PlannedTopic,
  type RestorePlan,
  type RestoreTarget,
} from './restore-plan.ts'
import { choosePoint, describeUnsaved, findDamage, readPoint, refusal, relatedPoints } from './restore-points.ts'
import { pinnedSettings } from './restore-settings.ts'
import { groupInSteps } from '../backup/saved-state.ts'

/**
 * A restore point is stale if segments were uploaded this long after it. Such uploads show that the cluster kept
 * running but stopped taking restore points.
 */
const STALE_POINT_MS = 15 * 60_000
const PARTITIONS_PER_TURN = 2000

/** The operator's choice of what to restore from. */
export interface SourceChoice {
  readonly atMs: number
  readonly fromSnapshot: boolean
  /** The key of the restore point that an earlier attempt started from. */
  readonly begun?: string | undefined
}

/** Plans a restore from a restore point, or from the newest snapshot if the bucket has no restore points. */
export async function planRestore(bucket: Bucket, target: RestoreTarget, choice: SourceChoice): Promise<RestorePlan> {
  await checkOneHistory(bucket)
  const listed = await chooseSource(bucket, choice)
  const plan = await (listed === null
    ? planFromSnapshot(bucket, target)
    : planFromPoint(bucket, target, { ...choice, listed }))
  return { ...plan, topics: await bucket.runInTurns(skipLostOffsets(plan)) }
}

/**
 * Starts each partition that comes back empty one gap above its last known offset. `appendTierGaps` handles those
 * that come back with uploaded records.
 */
function* skipLostOffsets({ snapshot, topics, laterOwners }: RestorePlan): Steps<readonly PlannedTopic[]> {
  const { image } = snapshot
  const ends = yield* groupInSteps(snapshot.ends, partitionIdKey)
  return topics.map((planned) => {
    const { topic, topicId } = planned
    if (!getsGap(image, topic)) return planned
    const partitions = planned.partitions.map((entry, partition) => {
      const { startOffset, endOffset } = entry.head ?? NO_TIER_HEAD
      if (entry.log !== undefined || startOffset < endOffset) return entry
      const [seen] = ends.get(partitionIdKey({ topicId, partition })) ?? []
      const known = Math.max(seen?.offset ?? 0, startOffset, image.deletedEnd(topicId, partition))
      return { ...entry, emptyAt: known + laterOwners * RESTORE_OFFSET_GAP }
    })
    return { ...planned, partitions }
  })
}

async function planFromPoint(
  bucket: Bucket,
  target: RestoreTarget,
  { listed, ...choice }: SourceChoice & { readonly listed: ListedPoint },
): Promise<RestorePlan> {
  const reader = { bucket, progress: target.progress }
  const point = await readPoint(reader, listed)
  const snapshots = (await bucket.snapshots()).filter(({ owner }) => owner.token !== target.token)
  const { snapshot: newest } = await bucket.newestSnapshot(snapshots)
  if (newest !== null && choice.atMs < 0 && choice.begun === undefined) checkNotStale(point, newest)
  const owners = await bucket.owners()
  const laterOwners =
    (owners.findLast(({ token }) => token === target.token)?.counter ?? point.owner.counter + 1) - point.owner.counter
  const notes: string[] = []
  if (choice.atMs < 0 && (snapshots.at(-1)?.owner.counter ?? 0) > point.owner.counter)
    notes.push('Another cluster was restored from this bucket after the point was taken. Its changes are not included.')
  const planning = {
    point,
    gap: laterOwners * RESTORE_GAP,
    defaults: lostDefaults(point, target),
    maxReplicationFactor: target.maxReplicationFactor,
    notes,
  }
  const topics = await planTopics(bucket, [...point.image.topics.values()], planning)
  const { image, retention, takenMs } = point
  return {
    url: bucket.url,
    point,
    laterOwners,
    // The fields from `newest` are used only to report what was written after the restore point.
    snapshot: { ...(newest ?? NOTHING_SAVED), image, retention, takenMs, groupsMs: takenMs, schemasMs: takenMs },
    lastSeenMs: await bucket.lastSeenMs(point.owner.token),
    topics,
    damage: [...(await findDamage(reader, point)), ...describeUnsaved(point)],
    notes: [...notes, ...topics.flatMap(uncoveredLosses), ...retentionNotes(point, newest)],
  }
}

/**
 * Returns notes about records missing from tiered storage, for a topic that the restore point does not cover. Such
 * losses do not count as damage to the restore point.
 */
function uncoveredLosses({ topic, partitions }: PlannedTopic): string[] {
  return partitions.flatMap(({ damage }, at) =>
    damage.map((text) => `${topic}-${at} is not in the point, and lacks records in tiered storage: ${text}.`),
  )
}

function retentionNotes(point: RestorePoint, newest: ClusterSnapshot | null): string[] {
  const name = 'backup.retention.ms'
  const [restored, later] = [point, newest].map((saved) => saved?.image.configs({ kind: 'broker', name: '' }).get(name))
  if (later === undefined || later === restored || (newest?.takenMs ?? 0) <= point.takenMs) return []
  return [`${name} was set to ${later} after the point. Set it again to keep the other points for that long.`]
}

async function chooseSource(bucket: Bucket, { atMs, fromSnapshot, begun }: SourceChoice): Promise<ListedPoint | null> {
  if (fromSnapshot && atMs >= 0)
    throw refusal(
      'A restore from the snapshot cannot choose a time.',
      'Leave out --at, or restore a point into nodes with empty disks.',
    )
  const points = fromSnapshot ? [] : await relatedPoints(bucket)
  const newest = begun === undefined ? points.at(-1) : points.find(({ key }) => key === begun)
  const chosen = atMs < 0 ? newest : choosePoint(bucket, points, atMs)
  if (begun === undefined || chosen?.key === begun) return chosen ?? null
  throw refusal(
    `This cluster has begun to restore ${begun}, and cannot continue with anything else.`,
    'Run the restore without --at and --from-snapshot to complete it, or start the nodes with empty disks.',
  )
}

/** The first inter-node protocol version whose brokers take restore points. */
const RESTORE_POINTS_SINCE = 7

/**
 * Throws if the restore point is stale, so that the operator can decide whether to use it. A cluster can stop taking
 * restore points (for example after a rollback) and still upload segments. Restoring the stale point would eventually
 * delete those later segments.
 */
function checkNotStale({ takenMs, logs, image: saved }: RestorePoint, snapshot: ClusterSnapshot): void {
  const { image } = snapshot
  const isRolledBack =
    snapshot.takenMs > takenMs &&
    [...image.brokers.values()].some(({ protocolVersion }) => protocolVersion < RESTORE_POINTS_SINCE)
  const hasLaterUploads = ({
    topicId,
    partition,
    endOffset,
  }: Pick<SavedLog, 'topicId' | 'partition' | 'endOffset'>): boolean =>
    (image.tierHead(topicId, partition)?.endOffset ?? 0) > endOffset
  const hasNewPartitionUploads = ({ id: topicId, partitions }: TopicImage): boolean =>
    partitions.some(
      ({ partition }) =>
        saved.partition(topicId, partition) === null && hasLaterUploads({ topicId, partition, endOffset: 0 }),
    )
  const isStale =
    snapshot.takenMs > takenMs + STALE_POINT_MS &&
    (logs.some(hasLaterUploads) || [...image.topics.values()].some(hasNewPartitionUploads))
  if (!isRolledBack && !isStale) return
  throw refusal(
    `The newest restore point is that of ${isoTime(takenMs)}, but the cluster went on without points until ${isoTime(snapshot.takenMs)}.`,
    `Add --at ${isoTime(takenMs)} to restore all topics as of the point, or --from-snapshot for the later metadata and the records of tiered topics only.`,
  )
}

interface Planning {
  readonly point: RestorePoint
  /**
   * Added to the version of each restored tier head (the metadata about a partition's tiered data), to skip any
   * versions that were used after the restore point.
   */
  readonly gap: number
  /** The topic defaults at the restore point that the current brokers no longer apply. */
  readonly defaults: Properties
  readonly maxReplicationFactor: number
  readonly notes: string[]
}

/** Plans the restore of topics from a restore point, keeping their IDs and remote tiers. */
export async function planTopics(
  bucket: Bucket,
  wanted: readonly TopicImage[],
  planning: Planning,
): Promise<readonly PlannedTopic[]> {
  const { point, defaults, maxReplicationFactor, notes } = planning
  const { image } = point
  const logs = await bucket.runInTurns(groupInSteps(point.logs, partitionIdKey))
  // List the bucket, because topics may have uploaded objects after the restore point.
  const uploadedTopics = new Set((await listTopics(bucket)).map(({ topicId }) => topicId))
  const topics: PlannedTopic[] = []
  let count = 0
  for (const { id: topicId, name: topic, partitions: saved } of wanted.toSorted((one, other) =>
    one.name < other.name ? -1 : 1,
  )) {
    if (topicSource(image, topicId) !== null) {
      notes.push(`${topic} is left out, because its own restore had not ended at the point.`)
      continue
    }
    const partitions = await mapConcurrently([...saved], async (partition) => {
      if (++count % PARTITIONS_PER_TURN === 0) await bucket.sleep(0)
      return planPartition(
        bucket,
        { partition, log: logs.get(partitionIdKey(partition))?.[0] },
        { ...planning, uploadedTopics },
      )
    })
    const replicationFactor = Math.min(targetReplicas(saved[0] as PartitionImage).length, maxReplicationFactor)
    topics.push({
      topic,
      topicId,
      partitions,
      replicationFactor,
      settings: pinnedSettings(point, topic, { defaults, notes }),
    })
  }
  const excluded = topics.filter(({ partitions }) => partitions[0]?.log === undefined).map(({ topic }) => topic)
  if (excluded.length > 0)
    notes.push(
      `The point does not cover ${pluralize(excluded.length, 'topic')} (backup.enable): ${excluded.slice(0, 20).join(', ')}. Such topics keep only their records in tiered storage.`,
    )
  return mapConcurrently(topics, async (topic) => {
    const uploaded = uploadedTopics.has(topic.topicId) ? await listPartitions(bucket, topic) : []
    return { ...topic, abandonedPartitions: uploaded.filter((partition) => partition >= topic.partitions.length) }
  })
}

/**
 * Plans the restore of one partition. Leader epochs and tier head versions are never reused, even if the restore point
 * is old, because each cluster that takes over the bucket gets its own range of them.
 */
async function planPartition(
  bucket: Bucket,
  {
    partition: { topic, topicId, partition, leaderEpoch },
    log,
  }: { readonly partition: PartitionImage; readonly log: SavedLog | undefined },
  { point, gap, uploadedTopics }: Planning & { readonly uploadedTopics: ReadonlySet<Uuid> },
): Promise<PlannedPartition> {
  const known = { topic, topicId, partition, leaderEpoch, head: point.image.tierHead(topicId, partition) }
  // A topic that is excluded from backups has no saved log. If it is tiered, look for its segments in the bucket. The
  // restore point may not list them, because this topic's uploads do not trigger new restore points.
  if (log === undefined)
    return known.head === null && !isTiered(point.image, topic) ? withoutObjects(known) : adopt(bucket, known)
  // The partition may have made its first uploads after this restore point, and later restore points may need those
  // objects. The bucket cleanup would delete them as failed uploads, unless the partition has a tier head with a higher
  // version than theirs. So if no tier head was saved, use an empty one.
  const saved = log.head ?? (isTiered(point.image, topic) || uploadedTopics.has(topicId) ? NO_TIER_HEAD : null)
  const head = saved && {
    ...saved,
    version: saved.version + gap,
    startOffset: Math.max(saved.startOffset, log.startOffset),
  }
  return { ...withoutObjects({ ...known, head: null }), head, log }
}
