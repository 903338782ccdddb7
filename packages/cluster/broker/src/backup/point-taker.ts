import { toChunks, type Uuid, type World } from '@millrace/base'
import { type FollowedImage, topicSource, coversAllTopics, isCovered } from '@millrace/metadata'
import {
  brokerConfigValue,
  type ConfigKey,
  parseInteger,
  type Properties,
  TOPIC_KEYS,
  topicConfigValue,
} from '@millrace/settings'
import {
  AbandonedPartitions,
  type BrokerCall,
  type Bucket,
  describeIncomplete,
  expirePoints,
  type Extent,
  type KeptHeads,
  oldestHeads,
  type Owner,
  POINTS_PREFIX,
  PointWriter,
  type References,
  type SavedLog,
} from '@millrace/tiering'
import { isGap } from '@millrace/records'
import type { TrustedClock } from '../clock/trusted-clock.ts'
import { type BackupCalls, BackupError, type TakenPoint } from './backup-calls.ts'
import { ClusterCut, type ClusterCutDeps } from './cluster-cut.ts'
import { countUncovered, cutParticipants, metadataMarks, unfencedBrokers } from './coverage.ts'
import { Stragglers } from './stragglers.ts'
import { ErasedPoints } from './erased-points.ts'
import type { KnownErasures } from '../erasure/known-erasures.ts'
import type { ErasureUpdates } from '../erasure/erasure-updates.ts'

const RETENTION = ['retention.ms', 'retention.bytes', 'cleanup.policy']
const UNFINISHED_MS = 3_600_000
/**
 * Restore points are retained this much longer while a topic is being restored, so that the point being read does not
 * expire. The extension is limited, because the restore may have been abandoned.
 */
const COPY_GRACE_MS = 86_400_000
const HEADS_PER_CALL = 1000
const LISTED_MISSING = 20
const PROTECTION_ENDS =
  'the store has refused writes for longer than backup.retention.ms; deleted records of tiered topics are now removed although the newest restore point has them'

type Participants = Pick<ClusterCutDeps, 'brokers' | 'absent'>

export interface PointTakerDeps {
  readonly owner: Owner
  readonly image: FollowedImage
  readonly clock: TrustedClock
  readonly bucket: Bucket
  readonly call: BrokerCall<BackupCalls>
  readonly erasures: KnownErasures
  readonly updates: ErasureUpdates
  /** The current settings of this broker. */
  readonly properties: () => Properties
  /** Refreshes the metadata image, and rejects if this broker is no longer responsible for taking restore points. */
  readonly confirm: () => Promise<void>
}

/**
 * Takes restore points and removes expired ones. The two operations never overlap. An instance is discarded when this
 * broker stops being responsible for restore points, or when the bucket's owner changes.
 */
export class PointTaker {
  readonly writer: PointWriter
  readonly erased: ErasedPoints
  /** The cut of the latest attempt, whether running or finished. */
  cut: ClusterCut | null = null
  private readonly world: Pick<World, 'clock' | 'random' | 'log'>
  private readonly deps: PointTakerDeps
  private readonly stragglers: ClusterCutDeps['stragglers']
  private readonly abandoned: AbandonedPartitions
  /** A fingerprint of the cluster's state just before the newest restore point, used to detect changes. */
  private marks: readonly unknown[] = []
  /**
   * The time since which the object store has refused every restore point (for example, because it is full), or null.
   */
  private refusedSinceUs: number | null = null
  /** When the last successful attempt decided whether to be a full backup. */
  private decidedMs: number | null = null

  constructor(world: Pick<World, 'clock' | 'random' | 'log'>, deps: PointTakerDeps) {
    this.world = world
    this.deps = deps
    const { image, bucket, erasures, updates } = deps
    const writer = (this.writer = new PointWriter(bucket, world, deps.owner, (log, batch) =>
      isGap(erasures.erase(log, batch) ?? batch, 0),
    ))
    this.erased = new ErasedPoints({ image, bucket, writer, updates })
    this.stragglers = { unavailable: new Stragglers(world.clock), damaged: new Stragglers(world.clock) }
    this.abandoned = new AbandonedPartitions(deps.bucket, deps.image, deps.owner)
  }

  /** Takes a restore point. Returns null if nothing has changed since the last one, unless `isRequested` is set. */
  async take({ isRequested }: { isRequested: boolean }): Promise<TakenPoint | null> {
    this.cut = null
    try {
      await this.writer.open()
      await this.deps.confirm()
      const { coversAll } = this
      const { marks, ...participants } = await this.prepare({ coversAll })
      const isSame = marks.length === this.marks.length && marks.every((mark, at) => mark === this.marks[at])
      if (isRequested) await this.writer.verify()
      const nowMs = this.world.clock.wallMs()
      const fullSinceMs = this.fullPeriodStart(nowMs)
      const isFull = (this.decidedMs ?? this.writer.newest?.takenMs ?? nowMs) < fullSinceMs
      if (isFull) await this.deps.bucket.runInTurns(this.writer.dropOlderExtents())
      // What an incomplete point lacks can come back without a change of any offset.
      const isCurrent = isSame && this.writer.newest !== null && this.writer.incomplete.length === 0
      const isDue = (await this.erased.prepare()) || !isCurrent || isRequested || isFull
      const reusableSinceMs = Math.max(fullSinceMs, this.erased.cleanSinceMs)
      const point = isDue ? await this.write({ ...participants, coversAll, fullSinceMs: reusableSinceMs }) : null
      if (point !== null) await this.erased.conclude(point.key)
      this.marks = marks
      this.decidedMs = nowMs
      this.refusedSinceUs = null
      return point
    } catch (thrown) {
      const error = BackupError.from(thrown)
      this.refusedSinceUs = error.code === 'EOTHER' ? (this.refusedSinceUs ?? this.world.clock.monotonicUs()) : null
      throw error
    }
  }

  /** Makes the next restore point upload the records of corrupt extents again, even if nothing else has changed. */
  async discard(extents: readonly Pick<Extent, 'pack' | 'at'>[]): Promise<void> {
    await this.writer.open()
    if (await this.writer.discard(extents)) this.marks = []
  }

  /**
   * Removes expired restore points, and tells the brokers which tiered storage objects the remaining restore points
   * still need.
   */
  async collectGarbage(): Promise<void> {
    const { bucket, owner, clock, image } = this.deps
    const { coversAll, refusedSinceUs } = this
    await this.deps.confirm()
    await this.writer.open()
    const retentionMs = parseInteger(brokerConfigValue(this.deps.properties(), 'backup.retention.ms'))
    const corrected = clock.timestampCorrection()
    const ageMs = (takenMs: number): number =>
      takenMs > clock.wallMs() ? -1 : Math.max(0, clock.earliestMs() - Math.max(takenMs, corrected(takenMs)))
    const isCopying = [...image.topics.keys()].some((topicId) => topicSource(image, topicId) !== null)
    const keptMs = retentionMs + (isCopying ? COPY_GRACE_MS : 0)
    // A full store can deadlock. The newest restore point keeps deleted records in tiered storage until a new point is
    // written, but there is no room for a new point. After a whole retention period in this state, we allow those
    // records to be removed.
    const isStuck = refusedSinceUs !== null && clock.monotonicUs() - refusedSinceUs > retentionMs * 1000
    const { revivedPacks: spared, incomplete } = this.writer
    const expiry = {
      owner,
      retentionMs: keptMs,
      ageMs,
      isStoreFull: isStuck,
      isIncomplete: incomplete.length > 0,
      spared,
    }
    const kept = await expirePoints(bucket, expiry).catch((error: unknown) => {
      if (['EIO', 'ENOENT'].includes(BackupError.from(error).code)) this.writer.distrustNewest()
      throw error
    })
    if (isStuck) this.world.log.warn({ url: bucket.url }, PROTECTION_ENDS)
    await this.protect(isStuck ? [] : kept)
    await this.writer.verify()
    await this.abandoned.sweep(kept)
    await this.erased.collectGarbage()
    // Abort unfinished uploads, and ignore failures. We may lack the separate permission that this needs, and the
    // bucket's lifecycle rules can do the same cleanup.
    await bucket.abortUploads(POINTS_PREFIX, UNFINISHED_MS).catch(() => undefined)
    if (refusedSinceUs === null) return
    await this.writer.removeAbandoned((topicId) => {
      const topic = image.topics.get(topicId)
      return topic !== undefined && isCovered(image, topic.name, { coversAll })
    })
  }

  private get coversAll(): boolean {
    return coversAllTopics(this.deps.properties())
  }

  /**
   * Finds the brokers that can take part in a cut, so that we do not block producers by freezing high watermarks in
   * vain. `marks` is a fingerprint of the cluster's state, which shows whether anything has changed since the last
   * restore point.
   */
  private async prepare(coverage: { coversAll: boolean }): Promise<Participants & { marks: unknown[] }> {
    const { image, bucket, call } = this.deps
    const asked = await bucket.runInTurns(cutParticipants(image, coverage))
    const marks = await bucket.runInTurns(metadataMarks(image))
    const answers = await Promise.all(
      asked.map((id) => call(id, 'prepare', coverage).catch((error: unknown) => BackupError.from(error))),
    )
    const absent = new Map<number, string>()
    for (const [at, answer] of answers.entries())
      if (typeof answer === 'string') marks.push(answer)
      else if (absent.set(asked[at] as number, answer.message).size === asked.length) throw answer
    return { marks, absent, brokers: asked.filter((id) => !absent.has(id)) }
  }

  /** The first restore point in each period of `backup.full.interval.ms` is a full backup. */
  private fullPeriodStart(nowMs: number): number {
    const intervalMs = parseInteger(brokerConfigValue(this.deps.properties(), 'backup.full.interval.ms'))
    return intervalMs > 0 ? Math.floor(nowMs / intervalMs) * intervalMs : 0
  }

  private async write(plan: Participants & Pick<ClusterCutDeps, 'coversAll' | 'fullSinceMs'>): Promise<TakenPoint> {
    const { image, bucket, call, confirm } = this.deps
    const { writer, stragglers } = this
    const cut = new ClusterCut(this.world, { ...plan, image, bucket, call, writer, stragglers, refreshImage: confirm })
    this.cut = cut
    const content = await cut.run()
    const properties = this.deps.properties()
    const retention = Object.fromEntries(
      RETENTION.map((name) => [name, topicConfigValue(TOPIC_KEYS.get(name) as ConfigKey, new Map(), properties).value]),
    )
    await confirm()
    return {
      ...(await writer.write({ ...content, retention })),
      partitions: content.notes.length + content.unavailable.length,
      logBytes: writer.bytes,
      uploadedBytes: cut.uploadedBytes,
      uncoveredTopics: countUncovered(image, properties),
      incompletePartitions: writer.incomplete.length,
      missing: this.describeMissing(),
      staleTopics: [...new Set(content.unavailable.map(({ topicId }) => topicId))],
    }
  }

  private describeMissing(): string[] {
    const { topics } = this.deps.image
    const describe = (log: SavedLog): string[] =>
      describeIncomplete(log).map((text) => `${topics.get(log.topicId)?.name ?? log.topicId}-${log.partition}: ${text}`)
    return this.writer.incomplete.slice(0, LISTED_MISSING).flatMap(describe).slice(0, LISTED_MISSING)
  }

  /**
   * Tells the brokers which tiered data the restore points need. A broker that misses the call just keeps extra data
   * until the next round.
   */
  private async protect(references: readonly References[]): Promise<void> {
    const { image, call } = this.deps
    const isReferred = (topicId: Uuid): boolean => references.some(({ tieredTopics }) => tieredTopics.has(topicId))
    const purgeable = [...image.deletedTieredTopics.keys()].filter((topicId) => !isReferred(topicId))
    const inform = async (brokerId: number): Promise<void> => {
      await call(brokerId, 'protect', { kept: [], purgeable })
      for (const partitions of toChunks(image.partitionsOf(brokerId), HEADS_PER_CALL)) {
        const kept = partitions.flatMap(({ topicId, partition }): KeptHeads[] => {
          const head = image.tierHead(topicId, partition)
          // Also protect `head`, the partition's current state in tiered storage. The next restore point will refer to
          // this state or a later one.
          return head === null
            ? []
            : [{ topicId, partition, heads: [...oldestHeads(references, { topicId, partition }), head] }]
        })
        await call(brokerId, 'protect', { kept, purgeable: [] })
      }
    }
    await Promise.allSettled(unfencedBrokers(image).map(inform))
  }
}
