import { RateLimitedLog, type Timer, type World } from '@millrace/base'
import { type BalancerProgress, balancerSettings, balancerState, type BalancerStatus } from '@millrace/metadata'
import type { ClusterImage, ResponseOf } from '@millrace/metadata'
import { brokerConfigValue, parseBoolean, type Properties } from '@millrace/settings'
import type { Proposals } from './proposals.ts'

/**
 * The pause between steps while the balancer is looking for replicas to move. It leaves most of the time for other
 * controller work.
 */
const SEARCH_US = 10_000
/**
 * The pause between steps if the last step changed something or replicas are still moving. It limits leader changes to
 * a few hundred per second.
 */
const MOVING_US = 200_000
const IDLE_US = 1_000_000
const SLOW_MOVE_MS = 3_600_000

export interface BalancingDeps {
  readonly world: World
  readonly nodeId: number
  /** The committed metadata. */
  readonly image: ClusterImage
  readonly properties: Properties
  readonly proposals: Proposals
}

/** Runs automatic balancing one step at a time, and logs its changes. No timer runs while balancing is off. */
export class Balancing {
  private readonly deps: BalancingDeps
  private readonly warnings: RateLimitedLog
  private progress: BalancerProgress | null = null
  private logged: BalancerStatus | null = null
  private timer: Timer | null = null
  private checked: Properties | null = null
  private isEnded = false

  constructor(deps: BalancingDeps) {
    this.deps = deps
    this.warnings = new RateLimitedLog(deps.world.log, deps.world.clock)
  }

  /** Starts balancing if it is enabled. Call it at startup and after each metadata change. */
  wake(): void {
    const settings = this.deps.image.configs({ kind: 'broker', name: '' })
    if (this.timer === null && !this.isEnded && settings !== this.checked) this.schedule(IDLE_US)
  }

  end(): void {
    this.isEnded = true
    this.timer?.cancel()
  }

  private schedule(delayUs: number): void {
    const { image, properties, world } = this.deps
    this.checked = image.configs({ kind: 'broker', name: '' })
    const { status, moves } = balancerState(image)
    const isNeeded = balancerSettings(image, properties).isEnabled || status.state !== 'off' || moves.size > 0
    this.timer = isNeeded ? world.timers.after(delayUs, () => this.step()) : null
    if (!isNeeded) this.progress = null
  }

  private step(): void {
    const { world, proposals, nodeId, image } = this.deps
    const times = { nowMs: world.clock.monotonicUs() / 1000, wallMs: world.clock.wallMs() }
    const request = { ...times, progress: this.progress, controller: nodeId }
    proposals.submit({ kind: 'balanceReplicas', ...request }, (response) => {
      if (this.isEnded) return
      if (response === null) return this.schedule(IDLE_US)
      if (response.progress.isEven && this.progress?.isEven !== true) this.electPreferred()
      this.progress = response.progress
      this.log(response)
      const isMoving = balancerState(image).moves.size > 0
      if (response.changes.length > 0) this.schedule(MOVING_US)
      else this.schedule(response.hasMore ? SEARCH_US : isMoving ? MOVING_US : IDLE_US)
    })
  }

  /**
   * Elects the preferred leaders now. Replica moves do not change leaders, so a new broker would otherwise lead nothing
   * until the next periodic check.
   */
  private electPreferred(): void {
    const { world, proposals, properties } = this.deps
    if (!parseBoolean(brokerConfigValue(properties, 'auto.leader.rebalance.enable'))) return
    proposals.submit({ kind: 'balanceLeaders' }, (moved, _, postponed = []) => {
      const partitions = (moved ?? 0) - postponed.length
      if (partitions > 0) world.log.info({ partitions }, 'preferred leaders were elected again')
    })
  }

  private log({ changes }: ResponseOf<'balanceReplicas'>): void {
    const { world, image } = this.deps
    for (const { topic, partition, from, to, reason } of changes)
      world.log.info({ topic, partition, from, to, reason }, 'the balancer reassigned a partition')
    const { status, moves } = balancerState(image)
    if (status.state !== this.logged?.state || status.reason !== this.logged.reason)
      world.log[status.state === 'blocked' ? 'warn' : 'info']({ ...status }, 'the state of the balancer changed')
    this.logged = status
    const slow = [...moves.values()].find(({ sinceMs }) => world.clock.wallMs() - sinceMs > SLOW_MOVE_MS)
    if (slow === undefined) return
    this.warnings.warn(
      'slow',
      { topic: image.topics.get(slow.topicId)?.name, partition: slow.partition, to: slow.to },
      'a move of the balancer has run for over an hour: check that its replicas are running, and that auto.balance.bytes.per.second exceeds the write rate',
    )
  }
}
