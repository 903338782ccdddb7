import { ErrorCode, LIMITS, type LogFields, RateLimitedLog, type Timer, type Uuid } from '@millrace/base'
import { JobRunner, Inventory, type RunningJob } from '@millrace/tiering'
import { erasureProgress, uncleanTiers } from '@millrace/metadata'
import type { UpdateErasuresRequest } from '@millrace/protocol'
import type { BrokerReplica } from '../replicas/replica.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import type { TrustedClock } from '../clock/trusted-clock.ts'
import { DeletedTopics } from './deleted-topics.ts'
import { LeaderTier, NO_BACKLOG, tierMode, type TierTaskDeps } from './leader-tier.ts'
import type { TopicUploadStatus, UploadBacklog, UploadStatus } from './status.ts'
import { TierIo, type TierIoDeps } from './tier-io.ts'
import type { TierProtection } from './tier-protection.ts'
import type { KnownErasures } from '../erasure/known-erasures.ts'

const MAX_BACKOFF_US = 10_000_000
/** An upload backlog is logged once it is this old, and at most once per this interval. */
const PROGRESS_MS = 10_000

export interface UploadsDeps extends TierIoDeps {
  readonly slots: ReplicaSlots
  readonly protection: TierProtection
  readonly clock: TrustedClock
  readonly erasures: KnownErasures
}

/**
 * Drives tiered storage on this broker. It keeps a state machine for each tiered partition that the broker leads. Every
 * tiered replica is checked for due work periodically and whenever it changes.
 */
export class Uploads {
  private readonly deps: UploadsDeps
  private readonly taskDeps: TierTaskDeps
  private readonly deletedTopics: DeletedTopics
  private readonly inventory: RunningJob
  private readonly warnings: RateLimitedLog
  private readonly intervalUs: number
  /** The state machine of each tiered replica, or null for a follower. */
  private readonly tiers = new Map<BrokerReplica, LeaderTier | null>()
  private readonly unchecked = new Set<BrokerReplica>()
  private checkTimer: Timer | null = null
  private intervalTimer: Timer | null = null
  private round = { number: 0, beganUs: 0 }
  /** When progress was last logged; null while there is no backlog to report. */
  private reportedUs: number | null = null

  constructor(deps: UploadsDeps) {
    const { world, config, membership, clock } = deps
    const io = new TierIo(deps)
    this.deps = deps
    this.warnings = new RateLimitedLog(world.log, world.clock)
    this.intervalUs = io.setting('remote.log.manager.task.interval.ms') * 1000
    this.taskDeps = {
      world,
      io,
      runner: new JobRunner(world, Math.min(this.intervalUs, MAX_BACKOFF_US)),
      inventory: new Inventory(world.clock, () => [...this.tiers.values()].filter((tier) => tier !== null).length),
      protection: deps.protection,
      erasures: deps.erasures,
      clock,
      counters: { uploadedBytes: 0, uploadedSegments: 0, failures: 0, lastError: null, sweeps: 0, sweptObjects: 0 },
      failed: (fields, failure) => this.failed(fields, failure),
    }
    this.deletedTopics = new DeletedTopics(this.taskDeps, membership.image, config.nodeId)
    this.inventory = this.taskDeps.runner.add(this.taskDeps.inventory, {
      perform: (request, done) => io.perform(request, done),
      ended: (failure) => (failure === null ? this.checkAll() : this.failed({}, failure)),
    })
  }

  start(): void {
    this.intervalTimer = this.deps.world.timers.after(this.intervalUs, () => {
      this.start()
      this.checkAll()
      this.deletedTopics.check()
      this.countRound()
      this.logProgress()
    })
  }

  stop(): void {
    this.intervalTimer?.cancel()
    this.intervalTimer = null
    this.checkTimer?.cancel()
    this.deletedTopics.end()
    this.inventory.cancel()
    for (const tier of this.tiers.values()) tier?.end()
    this.tiers.clear()
  }

  /**
   * Called when a replica goes out of service, or when its role, leader epoch, remote tier state or settings may have
   * changed.
   */
  replicaChanged(replica: BrokerReplica): void {
    if (this.intervalTimer === null) return
    const mode = tierMode(replica)
    const old = this.tiers.get(replica)
    if (old?.led.mode !== mode || old.led.leaderEpoch !== replica.machine.leaderEpoch) {
      old?.end()
      const isTiered = replica.settings.config.remoteStorageEnable && replica.outOfService === ErrorCode.NONE
      if (mode === null && !isTiered) return void this.tiers.delete(replica)
      this.tiers.set(replica, mode === null ? null : new LeaderTier(replica, mode, this.taskDeps))
    }
    if (mode !== null) this.checkSoon(replica)
  }

  imageChanged(): void {
    if (this.intervalTimer !== null) this.deletedTopics.imageChanged()
  }

  /** Calls `proceed` when the broker's upload rate allows these bytes. */
  throttle(bytes: number, proceed: () => void): Timer {
    return this.taskDeps.io.throttle(bytes, proceed)
  }

  backlog(id: { readonly topicId: Uuid; readonly partition: number }): UploadBacklog {
    return this.tierOf(id)?.backlog() ?? NO_BACKLOG
  }

  status(): UploadStatus {
    const byTopic = new Map<string, TopicUploadStatus>()
    for (const [{ topic, partition }, tier] of this.tiers) {
      if (tier === null) continue
      const reason = tier.blocked()
      if (tier.led.mode === 'off' && reason === null) continue
      const before = byTopic.get(topic)
      const backlog = tier.backlog()
      if (before !== undefined && reason === null && backlog === NO_BACKLOG) continue
      const blocked = before?.blocked ?? (reason === null ? null : `partition ${partition}: ${reason}`)
      byTopic.set(topic, { topic, blocked, ...sumBacklogs(before ?? NO_BACKLOG, backlog) })
    }
    const topics = [...byTopic.values()]
    return {
      ...this.taskDeps.counters,
      ...topics.reduce(sumBacklogs, NO_BACKLOG),
      sweepRounds: this.round.number,
      topics,
    }
  }

  /** The remote tiers that this broker has erased, as far as the metadata does not know them yet. */
  erasedTiers(): UpdateErasuresRequest['tiers'] {
    const { erasures, membership } = this.deps
    return erasures.unfinished
      .filter(({ stage }) => stage === 'tiers')
      .flatMap((erasure) => {
        const { id, topicId } = erasure
        return uncleanTiers(membership.image, erasure, erasureProgress(membership.image, id)).flatMap((partition) => {
          const tier = this.tierOf({ topicId, partition })
          return tier?.eraser.finished.has(id) === true ? [{ id, partition, leaderEpoch: tier.led.leaderEpoch }] : []
        })
      })
  }

  /** Returns why the erasure of a topic's remote tier is stuck on this broker, or null. */
  erasureProblem(topicId: Uuid): string | null {
    if (this.deps.erasures.topics.get(topicId)?.hasUncleanTier !== true) return null
    const tiers = Array.from(this.deps.slots.slotsOf(topicId), ({ image }) => this.tierOf(image))
    return tiers.map((tier) => tier?.erasureProblem ?? null).find((problem) => problem !== null) ?? null
  }

  checkAll(): void {
    if (this.intervalTimer === null) return
    for (const replica of this.tiers.keys()) this.checkSoon(replica)
  }

  private tierOf({ topicId, partition }: { readonly topicId: Uuid; readonly partition: number }): LeaderTier | null {
    const replica = this.deps.slots.local(topicId, partition)
    return replica && (this.tiers.get(replica) ?? null)
  }

  private checkSoon(replica: BrokerReplica): void {
    this.unchecked.add(replica)
    this.checkTimer ??= this.deps.world.timers.after(0, () => this.checkSome())
  }

  private checkSome(): void {
    const { clock } = this.taskDeps
    this.checkTimer = null
    let count = 0
    for (const replica of this.unchecked) {
      if (count++ >= LIMITS.replicasPerTurn) return this.checkSoon(replica)
      this.unchecked.delete(replica)
      if (replica.settings.config.remoteStorageEnable)
        replica.applyRetention(clock.earliestMs(), clock.timestampCorrection())
      this.tiers.get(replica)?.check()
    }
    this.inventory.check()
  }

  private countRound(): void {
    const { number, beganUs } = this.round
    for (const tier of this.tiers.values()) if (tier !== null && tier.sweptUs < beganUs) return
    this.round = { number: number + 1, beganUs: this.deps.world.clock.monotonicUs() }
  }

  private logProgress(): void {
    const { log, clock } = this.deps.world
    if (clock.monotonicUs() - (this.reportedUs ?? -Infinity) < PROGRESS_MS * 1000) return
    const { topics, uploadedBytes, pendingBytes, pendingSegments, oldestPendingMs } = this.status()
    const oldest = topics.find((topic) => topic.oldestPendingMs >= Math.max(oldestPendingMs, PROGRESS_MS))
    if (oldest !== undefined)
      log.info(
        { uploadedBytes, pendingBytes, pendingSegments, oldest },
        'segments remain to be uploaded to remote storage',
      )
    else if (this.reportedUs !== null) log.info({ uploadedBytes }, 'uploads to remote storage have caught up')
    this.reportedUs = oldest === undefined ? null : clock.monotonicUs()
  }

  private failed(fields: LogFields, message: string): void {
    const { counters, world } = this.taskDeps
    counters.failures++
    counters.lastError = { message, atMs: world.clock.wallMs() }
    // Rate-limit by the text before the colon, which names the failed action and has few distinct values.
    this.warnings.warn(message.slice(0, message.indexOf(':')), fields, `${message}; retrying`)
  }
}

function sumBacklogs(a: UploadBacklog, b: UploadBacklog): UploadBacklog {
  return {
    pendingBytes: a.pendingBytes + b.pendingBytes,
    pendingSegments: a.pendingSegments + b.pendingSegments,
    oldestPendingMs: Math.max(a.oldestPendingMs, b.oldestPendingMs),
  }
}
