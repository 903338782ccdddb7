import type { World } from '@millrace/base'
import { balancerSettings, balancerState, type ClusterImage, isLogDirCordoned, isReassigning } from '@millrace/metadata'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { ReplicaSlot, ReplicaSlots } from '../replicas/replica-slots.ts'
import { brokerProperties } from '../replicas/topic-settings.ts'
import type { BrokerConfig } from '../types.ts'
import { planDiskMoves, type PlannedDisk } from './disk-plan.ts'
import type { RequestedMove } from './move-list.ts'

/**
 * After trying to move a replica, the balancer leaves it alone for this long. A log shrinks abruptly whenever retention
 * deletes a segment, which could otherwise make the balancer move it back and forth.
 */
const COOLDOWN_US = 6 * 3_600_000_000
/** Bounds the work of one plan. */
const MAX_PLANNED_MOVES = 100

export interface DiskBalancerDeps {
  readonly world: World
  readonly config: BrokerConfig
  readonly image: ClusterImage
  readonly directories: LogDirectories
  readonly slots: ReplicaSlots
}

interface Candidate {
  readonly slot: ReplicaSlot
  readonly sizeBytes: number
}

/** Whether a replica's log is damaged or suspect, so that it cannot be copied yet. */
export function awaitsRepair({ found }: ReplicaSlot): boolean {
  return found !== null && found.directory.logs.integrity(found.log).suspects.length > 0
}

/** Decides when to balance this broker's disks, and which replicas may be moved. */
export class DiskBalancer {
  private readonly deps: DiskBalancerDeps
  private readonly excludedUntilUs = new WeakMap<ReplicaSlot, number>()
  private quietSinceUs: number

  constructor(deps: DiskBalancerDeps) {
    this.deps = deps
    this.quietSinceUs = deps.world.clock.monotonicUs()
  }

  get isEnabled(): boolean {
    return balancerState(this.deps.image).status.state !== 'off'
  }

  /** Delays the next plan by `auto.balance.delay.ms`. */
  postpone(): void {
    this.quietSinceUs = this.deps.world.clock.monotonicUs()
  }

  exclude(slot: ReplicaSlot): void {
    this.excludedUntilUs.set(slot, this.deps.world.clock.monotonicUs() + COOLDOWN_US)
  }

  /**
   * Returns the moves to start now. Returns none during reassignments between brokers, because disk usage is still
   * changing.
   */
  plan(): readonly RequestedMove[] {
    const { world, config, image, directories } = this.deps
    if (!this.isEnabled || balancerState(image).moves.size > 0) return []
    const { delayMs, maxMoves, excludedTopics } = balancerSettings(image, config.properties)
    if (world.clock.monotonicUs() - this.quietSinceUs < delayMs * 1000) return []
    this.postpone()
    const properties = brokerProperties(image, config.nodeId, config.properties)
    const minGapBytes = parseInteger(brokerConfigValue(properties, 'auto.balance.disk.min.gap.bytes'))
    const disks = directories.usable
      .filter(
        (directory) =>
          !directory.stalled && directory.logs.totalBytes > 0 && !isLogDirCordoned(image, config.nodeId, directory),
      )
      .map((directory) => ({ directory, ...this.measure(directory, excludedTopics) }))
    const limits = { maxMoves: Math.min(maxMoves, MAX_PLANNED_MOVES), minGapBytes }
    return planDiskMoves<Candidate, { directory: LogDirectory }>(disks, limits).map(({ replica: { slot }, to }) => {
      this.exclude(slot)
      const { topicId, partition } = slot.image
      return { topicId, partition, directoryId: to.directory.directoryId, isAutomatic: true }
    })
  }

  private measure(directory: LogDirectory, excludedTopics: ReadonlySet<string>): PlannedDisk<Candidate> {
    const nowUs = this.deps.world.clock.monotonicUs()
    const movable: Candidate[] = []
    let usedBytes = 0
    for (const slot of this.deps.slots.slots()) {
      const { found, image, replica } = slot
      if (found?.directory !== directory) continue
      const { sizeBytes } = found.log
      usedBytes += sizeBytes
      const isExcluded = excludedTopics.has(image.topic) || (this.excludedUntilUs.get(slot) ?? 0) > nowUs
      if (replica !== null && image.leader !== -1 && !isReassigning(image) && !isExcluded && !awaitsRepair(slot))
        movable.push({ slot, sizeBytes })
    }
    return { capacityBytes: directory.logs.totalBytes, spareBytes: directory.spareBytes, usedBytes, movable }
  }
}
