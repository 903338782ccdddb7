import { exponentialBackoff, type World } from '@millrace/base'
import { brokerConfigValue, parseInteger, type Properties } from '@millrace/settings'
import { type BrokerCall, Bucket, type Extent, ownerName, SavedCopies } from '@millrace/tiering'
import { isLoading, leaderRank, coversAllTopics, isCovered } from '@millrace/metadata'
import type { TrustedClock } from '../clock/trusted-clock.ts'
import type { Membership } from '../controller-link/membership.ts'
import { MetadataRefresh } from '../controller-link/metadata-refresh.ts'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import { brokerProperties } from '../replicas/topic-settings.ts'
import type { BrokerTiering } from '../tiering/broker-tiering.ts'
import type { BrokerConfig } from '../types.ts'
import {
  type AnnouncedStatus,
  backupCaller,
  type BackupCalls,
  BackupError,
  type BackupStatus,
  RECORDS_GONE,
  serveBackupCalls,
  type TakenPoint,
} from './backup-calls.ts'
import { closedTopics, countUncovered, unfencedBrokers } from './coverage.ts'
import { LocalCuts } from './local-cuts.ts'
import { PointTaker, type PointTakerDeps } from './point-taker.ts'
import { Withdrawals } from './withdrawals.ts'

const TICK_MS = 250
const MAX_COLLECTION_INTERVAL_MS = 600_000
/** How long an explicitly requested restore point is retried after its first failure. */
const REQUEST_RETRY_MS = 30_000
/**
 * A failed attempt to take a restore point counts as progress if it uploaded at least this many bytes. Callers that
 * requested the restore point then wait for the next attempt instead of getting an error.
 */
const PROGRESS_BYTES = 256 * 2 ** 20
/** Failures are logged only after this many in a row, because leader elections routinely abort an attempt. */
const LOGGED_STREAK = 7
const SHUTDOWN_MS = 3000
const MAX_CLOSED_TOPICS = 20
const INCOMPLETE = 'restore points go on without some records; repair these partitions or give them a leader'

export interface BackupsDeps extends Pick<PointTakerDeps, 'erasures' | 'updates'> {
  readonly config: BrokerConfig
  readonly membership: Membership
  readonly requests: BrokerRequests
  readonly slots: ReplicaSlots
  readonly tiering: BrokerTiering
  readonly clock: TrustedClock
}

/**
 * Handles restore points on one broker. The active broker with the lowest ID, called the taker, schedules them for the
 * whole cluster. Demoted and unreachable brokers are the last choice, because all writes wait for the taker during a
 * cut, and the other brokers send it their requests. A broker that has withdrawn for lack of bucket access comes after
 * even those.
 */
export class Backups {
  /** How many of this broker's attempts to take or expire restore points have failed. */
  failures = 0
  private readonly world: World
  private readonly deps: BackupsDeps
  private readonly bucket: Bucket
  private readonly call: BrokerCall<BackupCalls>
  private readonly cuts: LocalCuts
  private readonly refresh: MetadataRefresh
  private readonly withdrawals: Withdrawals
  private taker: PointTaker | null = null
  /** The requests for a restore point that are waiting for the next attempt. */
  private requests: PromiseWithResolvers<TakenPoint>[] = []
  private working: Promise<void> = Promise.resolve()
  private attemptedMs = -Infinity
  private collectedMs = -Infinity
  private failureStreak = 0
  private failure: string | null = null
  private collectionFailure: string | null = null
  /**
   * The newest restore point. `currentMs` is the last monotonic time at which it was known to match the cluster's
   * state.
   */
  private newest: Pick<BackupStatus, 'pointAt' | 'bytes' | 'incompletePartitions'> & { readonly currentMs: number }
  /** The last announced status and its recipients, serialized so that an unchanged status is not resent. */
  private announced = ''

  constructor(world: World, deps: BackupsDeps) {
    const { config, membership, requests, slots, tiering } = deps
    this.world = Object.create(world, { random: { value: world.random.fork('restore points') } }) as World
    this.deps = deps
    this.bucket = new Bucket(tiering.store, world)
    this.call = backupCaller(this.world, requests)
    const { image } = membership
    this.cuts = new LocalCuts(world, { brokerId: config.nodeId, image, slots, tiering, bucket: this.bucket })
    this.refresh = new MetadataRefresh({ controller: membership, config })
    this.withdrawals = new Withdrawals({ brokerId: config.nodeId, clock: world.clock, call: this.call })
    this.newest = { pointAt: null, bytes: 0, incompletePartitions: 0, currentMs: this.nowMs }
  }

  /**
   * Enables restore points. Call it before the broker starts. Otherwise the cleanup of tiered storage could delete
   * objects that a restore point still needs.
   */
  enable(): void {
    const { tiering, requests } = this.deps
    tiering.protection.enable()
    serveBackupCalls(this.world, requests, {
      ...this.cuts.calls,
      protect: ({ kept, purgeable }) => Promise.resolve(tiering.protection.update(kept, purgeable)),
      announce: (status) => Promise.resolve(this.adopt(status)),
      take: () => this.request(),
      progress: () => Promise.resolve(this.taker?.cut?.progress ?? 'preparing the restore point'),
      checkAccess: () => (tiering.ownership.mayWrite ? Promise.resolve() : Promise.reject(new BackupError('no lease'))),
      withdraw: ({ brokerId }) => Promise.resolve(this.withdrawals.add(brokerId)),
      discard: ({ extents }) => this.enqueue(async () => this.taker?.discard(extents)),
    })
  }

  start(): void {
    // The loop rejects when the bucket is closed at shutdown.
    this.run().catch(() => undefined)
    this.watchAccess().catch(() => undefined)
  }

  /**
   * Takes a final restore point before shutdown, if this broker is the one that takes the cluster's restore points.
   * Gives up after a few seconds.
   */
  async flush(): Promise<void> {
    if (this.taker !== null)
      await Promise.race([this.enqueue(() => this.attempt()), this.bucket.sleep(SHUTDOWN_MS)]).catch(() => undefined)
  }

  stop(): void {
    this.bucket.close()
    this.cuts.stop()
  }

  get uploadedBytes(): number {
    return this.cuts.uploadedBytes
  }

  /** Why this broker has not taken the restore point that an erasure waits for, or null. */
  get erasureProblem(): string | null {
    if (this.takerId !== this.deps.config.nodeId) return null
    return this.unavailableReason ?? this.failure ?? this.taker?.erased.problem ?? null
  }

  get status(): BackupStatus {
    const { pointAt, bytes, incompletePartitions, currentMs } = this.newest
    return {
      pointAt,
      ageMs: Math.max(0, Math.round(this.nowMs - currentMs)),
      intervalMs: this.intervalMs,
      failure: this.unavailableReason ?? this.failure ?? this.collectionFailure,
      uncoveredTopics: countUncovered(this.deps.membership.image, this.properties()),
      incompletePartitions,
      bytes,
      closedTopics: closedTopics(this.deps.membership.image).slice(0, MAX_CLOSED_TOPICS),
    }
  }

  /**
   * Whether a topic may be deleted only after a final restore point. A cluster that was started with another cluster's
   * bucket has no backups, and must be able to delete its topics before a restore.
   */
  isRequiredFor(topic: string): boolean {
    return this.deps.tiering.ownership.state !== 'foreign' && this.covers(topic)
  }

  private covers(topic: string): boolean {
    const { image } = this.deps.membership
    return isCovered(image, topic, { coversAll: coversAllTopics(this.properties()) })
  }

  /** Returns the reason why restore points cannot include this topic's records, or null if they can. */
  blockerFor(topic: string): string | null {
    const { image } = this.deps.membership
    if (this.covers(topic)) return this.unavailableReason
    return isLoading(image, topic) ? 'its restore has not ended' : 'restore points do not cover it (backup.enable)'
  }

  /** Takes a restore point that includes everything committed before this call. It can be called on any broker. */
  async takePoint(onProgress: (progress: string) => void = () => undefined): Promise<TakenPoint> {
    for (let deadlineMs = Infinity; ; await this.bucket.sleep(2 * TICK_MS))
      try {
        return await this.follow(this.takerId, onProgress)
      } catch (error) {
        deadlineMs = Math.min(deadlineMs, this.nowMs + REQUEST_RETRY_MS)
        if (this.nowMs >= deadlineMs) throw error
        onProgress(`retrying: ${(error as Error).message}`)
      }
  }

  /** Makes the next restore point replace these corrupt extents from the logs. It can be called on any broker. */
  discard(extents: readonly Pick<Extent, 'pack' | 'at'>[]): Promise<void> {
    return this.call(this.takerId, 'discard', { extents })
  }

  /** Returns a reader of the records that restore points have, for one repair. */
  savedCopies(): SavedCopies {
    return new SavedCopies(this.bucket)
  }

  private async follow(takerId: number, onProgress: (progress: string) => void): Promise<TakenPoint> {
    if (this.unavailableReason !== null) throw new BackupError(this.unavailableReason)
    const taken = this.call(takerId, 'take', null)
    for (;;) {
      const point = await Promise.race([taken, this.bucket.sleep(2 * TICK_MS)])
      if (point !== undefined) return point
      onProgress(await this.call(takerId, 'progress', null))
    }
  }

  private request(): Promise<TakenPoint> {
    const request = Promise.withResolvers<TakenPoint>()
    if (this.requests.push(request) === 1) this.enqueue(() => this.tick()).catch(() => undefined)
    return request.promise
  }

  private async run(): Promise<void> {
    for (;;) {
      await this.enqueue(() => this.tick())
      await this.bucket.sleep(Math.min(TICK_MS, this.intervalMs))
    }
  }

  /** Runs apart from the attempts, because one can hang for a long time without bucket access. */
  private async watchAccess(): Promise<void> {
    const { tiering, membership } = this.deps
    for (; ; await this.bucket.sleep(4 * TICK_MS))
      this.withdrawals.update({ mayWrite: tiering.ownership.mayWrite, brokers: unfencedBrokers(membership.image) })
  }

  private enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.working.then(work)
    this.working = done.catch(() => undefined)
    return done
  }

  private async tick(): Promise<void> {
    const taker = this.updateRole()
    const { intervalMs, failureStreak } = this
    const pauseMs =
      failureStreak === 0 ? intervalMs : exponentialBackoff({ first: TICK_MS, max: intervalMs }, failureStreak - 1)
    if (this.requests.length > 0 || this.nowMs >= this.attemptedMs + pauseMs) await this.attempt()
    if (taker === null) return
    const collectionMs = Math.min(
      MAX_COLLECTION_INTERVAL_MS,
      Math.max(intervalMs, this.setting('backup.retention.ms') / 4),
    )
    if (
      this.nowMs >=
      this.collectedMs + (this.collectionFailure === null ? collectionMs : Math.min(collectionMs, intervalMs))
    )
      await this.collectGarbage(taker)
    this.announce()
  }

  /**
   * Returns the `PointTaker` if this broker should take restore points. The instance survives controller and bucket
   * outages, so upload progress is kept.
   */
  private updateRole(): PointTaker | null {
    const { tiering, membership, clock, config } = this.deps
    const { owner } = tiering.ownership
    if (owner === null || this.takerId !== config.nodeId || this.unavailableReason !== null) return (this.taker = null)
    if (this.taker !== null && ownerName(this.taker.writer.owner) === ownerName(owner)) return this.taker
    this.attemptedMs = this.collectedMs = -Infinity
    this.failureStreak = 0
    return (this.taker = new PointTaker(this.world, {
      owner: { counter: owner.counter, token: owner.token },
      image: membership.image,
      clock,
      bucket: this.bucket,
      call: this.call,
      erasures: this.deps.erasures,
      updates: this.deps.updates,
      properties: () => this.properties(),
      confirm: () => this.confirm(),
    }))
  }

  private async attempt(): Promise<void> {
    const { taker } = this
    const requests = this.requests.splice(0)
    if (taker === null) {
      for (const { reject } of requests)
        reject(new BackupError(this.unavailableReason ?? 'no broker takes restore points yet'))
      return
    }
    const currentMs = (this.attemptedMs = this.nowMs)
    try {
      const point = await taker.take({ isRequested: requests.length > 0 })
      if (this.failureStreak >= LOGGED_STREAK) this.world.log.info({}, 'restore points are taken again')
      const { newest, bytes, incomplete } = taker.writer
      if (point !== null && incomplete.length > this.newest.incompletePartitions)
        this.world.log.warn({ partitions: incomplete.length, missing: point.missing }, INCOMPLETE)
      this.newest = { pointAt: newest?.takenMs ?? null, bytes, incompletePartitions: incomplete.length, currentMs }
      this.failure = null
      this.failureStreak = 0
      this.announce()
      if (point !== null) for (const { resolve } of requests) resolve(point)
    } catch (error) {
      this.failed(taker, error as BackupError)
      if (this.failureStreak === 0) this.requests.push(...requests)
      else for (const { reject } of requests) reject(error)
    }
  }

  private failed({ cut, writer }: PointTaker, { message, code }: BackupError): void {
    const { log, clock } = this.world
    const pointAt = writer.newest?.takenMs
    if (pointAt !== undefined && this.newest.pointAt === null)
      this.newest = {
        pointAt,
        bytes: 0,
        incompletePartitions: writer.incomplete.length,
        currentMs: this.nowMs - (clock.wallMs() - pointAt),
      }
    this.failure =
      code === 'EOTHER' ? `${message}; if the store is full, enlarge it or lower backup.retention.ms` : message
    if (cut?.isOverdue !== true) this.failures++
    const hasAdvanced = cut !== null && (cut.isOverdue || cut.uploadedBytes >= PROGRESS_BYTES)
    this.failureStreak = hasAdvanced ? 0 : this.failureStreak + 1
    // Retry immediately if the upload made progress, or if records were deleted before we could upload them. The longer
    // we wait, the more there is to upload, and the more likely retention is to delete some of it first.
    this.attemptedMs = hasAdvanced || code === RECORDS_GONE ? -Infinity : this.nowMs
    if (hasAdvanced) log.info({ progress: cut.progress }, 'the upload for a restore point continues with a new cut')
    if (this.failureStreak === LOGGED_STREAK)
      log.warn({ problem: this.failure }, 'cannot take a restore point; retrying')
  }

  private async collectGarbage(taker: PointTaker): Promise<void> {
    try {
      await taker.collectGarbage()
      this.collectionFailure = null
    } catch (error) {
      // Skip the warning if taking restore points is failing too, because that failure is already being reported.
      if (this.collectionFailure === null && this.failure === null)
        this.world.log.warn({ error }, 'cannot remove expired restore points; retrying')
      this.failures++
      this.collectionFailure = `cannot remove expired restore points: ${(error as Error).message}`
    }
    this.collectedMs = this.nowMs
  }

  private announce(): void {
    const { membership, config } = this.deps
    const others = unfencedBrokers(membership.image).filter((id) => id !== config.nodeId)
    const epochs = others.map((id) => membership.image.brokers.get(id)?.epoch)
    const announcement = JSON.stringify([epochs, this.newest, this.failure, this.collectionFailure])
    if (announcement === this.announced) return
    this.announced = announcement
    const { status } = this
    for (const id of others) this.call(id, 'announce', status).catch(() => (this.announced = ''))
  }

  private adopt({ pointAt, bytes, ageMs, failure, incompletePartitions = 0 }: AnnouncedStatus): void {
    if (this.taker !== null) return
    // If the sender knows of no restore point, keep ours. The sender may have only just become responsible for restore
    // points, and may not have read the bucket yet.
    if (pointAt !== null) this.newest = { pointAt, bytes, incompletePartitions, currentMs: this.nowMs - ageMs }
    this.failure = failure
    this.collectionFailure = null
  }

  private async confirm(): Promise<void> {
    const { nodeId } = this.deps.config
    if (!(await new Promise<boolean>((resolve) => this.refresh.refresh(resolve))))
      throw new BackupError(`broker ${nodeId} cannot reach the controller`)
    if (this.takerId !== nodeId) throw new BackupError(`broker ${nodeId} no longer takes the restore points`)
  }

  /** The cluster-wide reason why restore points cannot be taken, or null. */
  private get unavailableReason(): string | null {
    const { ownership } = this.deps.tiering
    return ownership.state === 'unconfirmed' && ownership.owner !== null ? null : ownership.problem
  }

  private get takerId(): number {
    const brokers = [...this.deps.membership.image.brokers.values()]
    const active = brokers.filter(({ fenced, shuttingDown }) => !fenced && !shuttingDown)
    const withdrawn = (id: number): number => Number(this.withdrawals.has(id))
    active.sort((a, b) => withdrawn(a.id) - withdrawn(b.id) || leaderRank(a) - leaderRank(b) || a.id - b.id)
    return active[0]?.id ?? -1
  }

  /**
   * The interval between restore points. It is `backup.interval.ms`, unless `remote.log.snapshot.interval.ms` is
   * explicitly set to less.
   */
  private get intervalMs(): number {
    const snapshots = this.deps.config.properties.get('remote.log.snapshot.interval.ms')
    return Math.min(this.setting('backup.interval.ms'), snapshots === undefined ? Infinity : parseInteger(snapshots))
  }

  private get nowMs(): number {
    return this.world.clock.monotonicUs() / 1000
  }

  private setting(name: string): number {
    return parseInteger(brokerConfigValue(this.properties(), name))
  }

  private properties(): Properties {
    const { membership, config } = this.deps
    return brokerProperties(membership.image, config.nodeId, config.properties)
  }
}
