import { ErrorCode, type IoError, type Uuid, type World } from '@millrace/base'
import { type ClusterImage, minInsyncReplicas, neededInSync } from '@millrace/metadata'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerReplica } from './replica.ts'
import type { ReplicaSlots } from './replica-slots.ts'

/**
 * After a directory becomes writable again, we keep reporting it as full for this long. This probation period keeps
 * leadership from flapping.
 */
const PROBATION_US = 10_000_000
/**
 * The longest probation period. If a disk stalls again less than `MAX_PROBATION_US` after recovering, its probation
 * doubles. Some disks stall only under load, and would otherwise keep gaining and losing leaderships.
 */
const MAX_PROBATION_US = 600_000_000

/** How long the report of a full directory waits for its leaders to hand over their acks=1 records. */
const HANDOVER_US = 5_000_000

interface Probation {
  /** The time until which the directory is reported as full. */
  readonly untilUs: number
  readonly lengthUs: number
}

export interface FullDirectoriesDeps {
  readonly world: World
  readonly directories: LogDirectories
  readonly slots: ReplicaSlots
  readonly image: ClusterImage
  /** Applies retention now, which may free disk space. */
  expediteRetention(): void
  /** Reports the full directories to the controller. */
  heartbeatSoon(): void
}

/**
 * Removes replicas from their ISRs while their disk is full or stalled. Both conditions are reported to the controller
 * as "full". The controller then moves leadership to replicas that can still append.
 */
export class FullDirectories {
  /** The directories that the controller considers full. */
  reported: readonly Uuid[] = []
  private readonly deps: FullDirectoriesDeps
  private readonly probations = new Map<LogDirectory, Probation>()
  /**
   * Replicas whose last write failed. They reject appends until the next `check`, rather than retrying the disk for
   * every batch.
   */
  private readonly refused = new Set<BrokerReplica>()
  /** The full directories that are not reported yet, each with the deadline for its handovers. */
  private readonly handingOver = new Map<LogDirectory, number>()

  constructor(deps: FullDirectoriesDeps) {
    this.deps = deps
  }

  isHandingOver(directory: LogDirectory): boolean {
    return this.handingOver.has(directory)
  }

  /** Called when a write fails for lack of disk space, file descriptors or memory. */
  writeRefused(replica: BrokerReplica, error: IoError): void {
    if (error.code !== 'ENOSPC' && !replica.directory.stalled && this.refused.size === 0) {
      const { topic, partition } = replica
      const fields = { topic, partition, reason: error.message }
      this.deps.world.log.error(fields, 'cannot append records for lack of resources: retrying in a second')
    }
    this.refused.add(replica)
    replica.setUnwritable(true)
  }

  /**
   * Updates which directories are reported as full. Call it about once a second, and whenever a directory becomes full,
   * stalled or writable again.
   */
  check(): void {
    const { directories, world } = this.deps
    const now = world.clock.monotonicUs()
    for (const directory of directories.list) {
      if (directory.unwritableReason !== null) this.extendProbation(directory, now)
      else this.endProbationIfNeeded(directory, now)
      if (directory.unwritableReason !== directory.lastUnwritableReason && directory.failure === null)
        this.notifyReplicas(directory)
    }
    for (const replica of this.refused) if (replica.directory.unwritableReason === null) replica.setUnwritable(false)
    this.refused.clear()
    this.report(now)
  }

  private extendProbation(directory: LogDirectory, now: number): void {
    const last = this.probations.get(directory)
    let lengthUs = PROBATION_US
    if (last !== undefined && now < last.untilUs) lengthUs = last.lengthUs
    else if (last !== undefined && directory.stalled && now - last.untilUs < MAX_PROBATION_US)
      lengthUs = Math.min(MAX_PROBATION_US, last.lengthUs * 2)
    this.probations.set(directory, { untilUs: now + lengthUs, lengthUs })
  }

  /**
   * Ends a probation if a partition needs its replica in this directory. That is the case if the replica is outside the
   * ISR, and the ISR is too small to accept writes.
   */
  private endProbationIfNeeded(directory: LogDirectory, now: number): void {
    const { untilUs = 0, lengthUs = 0 } = this.probations.get(directory) ?? {}
    if (now >= untilUs) return
    for (const replica of this.deps.slots.all())
      if (replica.directory === directory && this.isNeeded(replica))
        return void this.probations.set(directory, { untilUs: now, lengthUs })
  }

  private isNeeded({ image, machine }: BrokerReplica): boolean {
    if (image.leader === -1 || image.isr.includes(machine.brokerId)) return false
    return image.isr.length < neededInSync(image, minInsyncReplicas(this.deps.image, image.topic))
  }

  private notifyReplicas(directory: LogDirectory): void {
    const { unwritableReason } = directory
    directory.lastUnwritableReason = unwritableReason
    for (const replica of this.deps.slots.all()) {
      if (replica.directory !== directory) continue
      replica.setUnwritable(unwritableReason !== null)
      if (unwritableReason === 'stalled') replica.produced.failAll(ErrorCode.KAFKA_STORAGE_ERROR)
    }
    if (unwritableReason !== 'full') return
    if (!this.reported.includes(directory.directoryId) && !this.handingOver.has(directory))
      this.handingOver.set(directory, this.deps.world.clock.monotonicUs() + HANDOVER_US)
    this.deps.expediteRetention()
  }

  private awaitsSuccessor(directory: LogDirectory): boolean {
    for (const replica of this.deps.slots.all())
      if (replica.directory === directory && replica.machine.awaitsSuccessor) return true
    return false
  }

  private report(now: number): void {
    for (const [directory, deadlineUs] of this.handingOver)
      if (now >= deadlineUs || !this.awaitsSuccessor(directory)) this.handingOver.delete(directory)
    const full = [...this.probations]
      .filter(([directory]) => !this.handingOver.has(directory))
      .filter(([{ failure }, { untilUs }]) => failure === null && now < untilUs)
      .map(([{ directoryId }]) => directoryId)
    if (full.length === this.reported.length && full.every((id) => this.reported.includes(id))) return
    this.reported = full
    this.deps.heartbeatSoon()
  }
}
