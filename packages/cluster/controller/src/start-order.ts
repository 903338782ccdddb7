import type { World } from '@millrace/base'
import type { BrokerImage, ClusterImage } from '@millrace/metadata'

/**
 * Lets the brokers that stopped last start first. A leader that was alone in the ISR may have acks=1 records that its
 * ELR members lack. It cannot always say so, because the last nodes of a cluster stop without a quorum. It may also be
 * gone for good, so the wait has a deadline.
 */
export class StartOrder {
  private readonly world: World
  private readonly limitUs: number
  /** The brokers that are starting after a controlled shutdown, each with its deadline once it is ready. */
  private readonly deadlines = new Map<number, number | null>()

  constructor(world: World, limitMs: number) {
    this.world = world
    this.limitUs = limitMs * 1000
  }

  /** Call this with a broker's previous incarnation when a new one registers. */
  restarted(previous: BrokerImage | undefined): void {
    if (previous?.shuttingDown === true) this.deadlines.set(previous.id, null)
  }

  /** Returns the brokers for which this one may still be kept waiting. The first call starts its deadline. */
  awaitedBy(brokerId: number, { brokers }: ClusterImage, connected: { has(id: number): boolean }): readonly number[] {
    if (brokers.get(brokerId)?.fenced !== true) this.deadlines.delete(brokerId)
    if (!this.deadlines.has(brokerId)) return []
    const nowUs = this.world.clock.monotonicUs()
    const untilUs = this.deadlines.get(brokerId) ?? nowUs + this.limitUs
    this.deadlines.set(brokerId, untilUs)
    const absent = [...brokers.values()]
      .filter(({ id, fenced, shuttingDown }) => id !== brokerId && (fenced || shuttingDown || !connected.has(id)))
      .map(({ id }) => id)
    if (nowUs < untilUs) return absent
    this.deadlines.delete(brokerId)
    if (absent.length > 0)
      this.world.log.warn(
        { broker: brokerId, absent },
        'a broker no longer waits for the last leaders of its partitions: acks=1 records that only they have are lost',
      )
    return []
  }
}
