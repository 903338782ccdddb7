import { ErrorCode, type LogFields, type World } from '@millrace/base'
import { mayUpload, NO_TIER_HEAD } from '@millrace/metadata'
import {
  totalSpanBytes,
  createPartitionTier,
  deletableEnd,
  type JobOwner,
  type JobRunner,
  type Inventory,
  type LeaderPartition,
  type PartitionTier,
  type RemoteSegment,
  type RunningJob,
  segmentAfter,
} from '@millrace/tiering'
import type { BrokerReplica } from '../replicas/replica.ts'
import { NO_CLEANUP, totalRetention } from '../replicas/topic-settings.ts'
import { isRetentionSuspended, retentionCorrection } from '../clock/retention-time.ts'
import type { TrustedClock } from '../clock/trusted-clock.ts'
import type { UploadBacklog, UploadCounters } from './status.ts'
import type { TierIo } from './tier-io.ts'
import type { TierProtection } from './tier-protection.ts'
import type { KnownErasures } from '../erasure/known-erasures.ts'

const SUSPECT_LEADER =
  'the leader may have an outdated copy of the log; uploads continue when it has been compared with the other replicas; start their brokers, or reassign the partition'
const HOLE = 'the remote tier lacks these offsets, because local retention deleted them before they were uploaded'

export const NO_BACKLOG: UploadBacklog = { pendingBytes: 0, pendingSegments: 0, oldestPendingMs: 0 }

/** The dependencies shared by all of a broker's tiered storage jobs. */
export interface TierTaskDeps {
  readonly world: World
  readonly io: TierIo
  readonly runner: JobRunner
  readonly inventory: Inventory
  readonly protection: TierProtection
  readonly erasures: KnownErasures
  readonly clock: TrustedClock
  readonly counters: UploadCounters
  failed(fields: LogFields, failure: string): void
}

/** Returns the replica's tiered storage mode, or null if it has no work to do in the remote tier. */
export function tierMode({ machine, outOfService, settings, tierHead }: BrokerReplica): LeaderPartition['mode'] | null {
  if (machine.role !== 'leader' || outOfService !== ErrorCode.NONE) return null
  if (!settings.config.remoteStorageEnable) return tierHead === null ? null : 'off'
  return settings.config.remoteLogCopyDisable ? 'readOnly' : 'copy'
}

/**
 * Runs the tiered storage state machine of a partition that this broker leads. It is replaced when the leader epoch or
 * mode changes.
 */
export class LeaderTier {
  readonly led: LeaderPartition
  private readonly replica: BrokerReplica
  private readonly deps: TierTaskDeps
  private readonly tier: PartitionTier
  private readonly duties: readonly RunningJob[]
  private readonly publisher: RunningJob
  private readonly unwatch: () => void
  private readonly sinceUs: number

  constructor(replica: BrokerReplica, mode: LeaderPartition['mode'], deps: TierTaskDeps) {
    const { world, io, runner, inventory, counters } = deps
    const fields = { topic: replica.topic, partition: replica.partition }
    this.replica = replica
    this.deps = deps
    this.sinceUs = world.clock.monotonicUs()
    this.led = leaderPartition(replica, mode, deps)
    this.tier = createPartitionTier(this.led, {
      sweepIntervalUs: io.setting('remote.log.sweep.interval.ms') * 1000,
      inventory,
      counters,
      events: {
        published: (segments) => this.published(segments),
        skipped: (hole) => world.log.warn({ ...fields, ...hole }, HOLE),
      },
    })
    const owner: JobOwner = {
      perform: (request, done) => io.perform(request, done, replica),
      ended: (failure) => (failure === null ? this.check() : deps.failed(fields, failure)),
    }
    this.duties = this.tier.jobs.map((job) => runner.add(job, owner))
    this.publisher = this.duties[this.tier.jobs.indexOf(this.tier.publisher)] as RunningJob
    this.unwatch = replica.watch(() => this.publisher.check())
  }

  get sweptUs(): number {
    return this.tier.sweeper.sweptUs
  }

  get eraser(): PartitionTier['eraser'] {
    return this.tier.eraser
  }

  get erasureProblem(): string | null {
    return this.tier.eraser.problem ?? this.publisher.failure
  }

  /** Starts the jobs that are due. */
  check(): void {
    for (const job of this.duties) job.check()
  }

  end(): void {
    this.unwatch()
    for (const job of this.duties) job.cancel()
  }

  /**
   * Returns the upload backlog. The waiting time is measured from when the oldest pending segment was sealed or when
   * this broker took over the uploads, whichever is later.
   */
  backlog(): UploadBacklog {
    const { segments } = this.replica.log.inspection
    const after = segmentAfter(segments, this.uploadedEnd)
    const sealedMs = segments[after]?.createdMs
    if (this.led.mode !== 'copy' || sealedMs === undefined) return NO_BACKLOG
    const pending = segments.slice(Math.max(after - 1, 0), -1)
    const { clock } = this.deps.world
    const waitedMs = Math.min(clock.wallMs() - sealedMs, (clock.monotonicUs() - this.sinceUs) / 1000)
    return {
      pendingBytes: pending.reduce((sum, { size }) => sum + size, 0),
      pendingSegments: pending.length,
      oldestPendingMs: Math.max(0, Math.round(waitedMs)),
    }
  }

  /** Returns why the partition's uploads are stuck, or null. */
  blocked(): string | null {
    const failure = this.publisher.failure ?? this.duties.find((job) => job.failure !== null)?.failure ?? null
    if (failure !== null || this.led.mode !== 'copy') return failure
    if (this.led.isSuspect()) return SUSPECT_LEADER
    const segments = this.led.segments()
    const sealedEnd = segments[segmentAfter(segments, this.uploadedEnd)]?.baseOffset ?? 0
    const { firstOpenOffset } = this.replica.producers
    return firstOpenOffset < sealedEnd ? `uploads wait for the open transaction at offset ${firstOpenOffset}` : null
  }

  private get uploadedEnd(): number {
    return Math.max(deletableEnd(this.replica.tierHead), this.replica.log.logStart)
  }

  private published(segments: readonly RemoteSegment[]): void {
    this.deps.counters.uploadedSegments += segments.length
    this.deps.counters.uploadedBytes += totalSpanBytes(segments)
  }
}

function leaderPartition(replica: BrokerReplica, mode: LeaderPartition['mode'], deps: TierTaskDeps): LeaderPartition {
  const { topic, topicId, partition, log, machine, producers } = replica
  const { world, clock } = deps
  return {
    id: { topic, topicId, partition },
    leaderEpoch: machine.leaderEpoch,
    mode,
    random: world.random,
    head: () => replica.tierHead ?? NO_TIER_HEAD,
    keptHeads: () => deps.protection.keptHeads(topicId, partition),
    isSuspect: () => !mayUpload(replica.image),
    erasure: (finished) => (mode === 'off' ? null : deps.erasures.forTier(replica, finished)),
    localStart: () => log.logStart,
    segments: () => log.inspection.segments,
    stableEnd: () => Math.min(machine.highWatermark, producers.firstUndecidedOffset(machine.highWatermark)),
    retention: () => {
      const { isLoading, config } = replica.settings
      if (isLoading) return NO_CLEANUP
      return { ...totalRetention(config), ...(isRetentionSuspended(clock, replica.settings) && { retentionMs: -1 }) }
    },
    expiredEnd: (limits) =>
      log.retention.expiredEnd(
        { ...limits, correctTimestamp: retentionCorrection(clock, replica.settings) },
        machine.highWatermark,
        clock.earliestMs(),
      ),
    // Never correct a segment's largest timestamp to an earlier time, even if it came from a clock that was ahead. The
    // segment may also hold records written after that earlier time, and they would expire too soon.
    ageMs: (timestamp) => clock.earliestMs() - Math.max(timestamp, clock.timestampCorrection()(timestamp)),
    isClockNew: () => clock.isNew,
    wasRestored: () => replica.settings.wasRestored,
    nowUs: () => world.clock.monotonicUs(),
  }
}
