import { everyTick, type Timer, type World } from '@millrace/base'
import type { BrokerReplica } from '../replicas/replica.ts'

const TICKS_PER_SESSION = 9

export interface SilentFollowersDeps {
  readonly world: World
  readonly config: { readonly nodeId: number; readonly sessionTimeoutMs: number }
  readonly slots: { all(): Iterable<BrokerReplica> }
  /** Closes the stream of a follower, if it has one. */
  disconnect(brokerId: number): void
}

/**
 * Removes a follower from all of this leader's ISRs if it stays silent for a session timeout while writes wait for it.
 * This covers a network partition between just the two brokers, which the controller cannot see. Slow but responsive
 * followers are handled by `replica.lag.time.max.ms`.
 *
 * Time is counted in ticks, so that a pause of this process counts as a single tick.
 */
export class SilentFollowers {
  private readonly deps: SilentFollowersDeps
  /** The number of ticks that writes have waited for each silent follower, keyed by broker ID. */
  private ticks = new Map<number, number>()
  private timer: Timer | null = null

  constructor(deps: SilentFollowersDeps) {
    this.deps = deps
  }

  start(): void {
    const { world, config } = this.deps
    this.timer = everyTick(world.timers, (config.sessionTimeoutMs * 1000) / TICKS_PER_SESSION, () => this.tick())
  }

  end(): void {
    this.timer?.cancel()
  }

  recordContact(brokerId: number): void {
    this.ticks.delete(brokerId)
  }

  private tick(): void {
    const before = this.ticks
    this.ticks = new Map()
    for (const follower of this.awaited()) {
      const ticks = (before.get(follower) ?? 0) + 1
      if (ticks <= TICKS_PER_SESSION) this.ticks.set(follower, ticks)
      else this.remove(follower)
    }
  }

  /** Returns the in-sync followers that are holding back a high watermark. */
  private awaited(): ReadonlySet<number> {
    const { slots, config } = this.deps
    const awaited = new Set<number>()
    for (const { machine, log, lag } of slots.all()) {
      if (lag === 0 || machine.role !== 'leader') continue
      for (const id of machine.isr) {
        const durableEnd = machine.followers.find(({ brokerId }) => brokerId === id)?.durableEnd ?? -1
        if (id !== config.nodeId && durableEnd < log.endOffset) awaited.add(id)
      }
    }
    return awaited
  }

  private remove(follower: number): void {
    const { world, config, slots } = this.deps
    world.log.warn(
      { follower },
      `broker ${follower} has acknowledged nothing for ${config.sessionTimeoutMs} ms: removing it from the ISRs of this leader; check it and the network between the two brokers`,
    )
    this.deps.disconnect(follower)
    for (const replica of slots.all())
      if (replica.machine.role === 'leader') replica.step({ kind: 'peerLost', peer: follower })
  }
}
