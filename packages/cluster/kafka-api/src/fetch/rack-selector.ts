import type { InSyncFollower, ReplicaSelector } from '@millrace/broker'
import { endpointOf } from '../cluster/endpoints.ts'
import type { Services } from '../services.ts'

const RACK_AWARE = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/**
 * Selects the replica that a consumer in this rack reads from, according to `replica.selector.class`; null when it is always
 * the leader.
 */
export function selectorFor(services: Services, rack: string): ReplicaSelector | null {
  if (rack === '' || services.settings.broker('replica.selector.class') !== RACK_AWARE) return null
  // No follower is closer than a leader in the same rack.
  return rack === services.broker.config.rack ? null : new RackSelector(services, rack)
}

/**
 * Like Kafka's selector: the follower in the consumer's rack that has the most records; with equal logs, the one with
 * the largest id.
 */
class RackSelector implements ReplicaSelector {
  private readonly services: Services
  private readonly rack: string

  constructor(services: Services, rack: string) {
    this.services = services
    this.rack = rack
  }

  choose(followers: readonly InSyncFollower[]): number {
    let best: InSyncFollower | null = null
    for (const one of followers) {
      if (!this.isInRack(one.brokerId)) continue
      const ahead = best === null ? 1 : one.durableEnd - best.durableEnd || one.brokerId - best.brokerId
      if (ahead > 0) best = one
    }
    return best?.brokerId ?? -1
  }

  private isInRack(brokerId: number): boolean {
    const { broker, listener } = this.services
    const image = broker.image.brokers.get(brokerId)
    if (image === undefined || image.fenced || image.rack !== this.rack) return false
    return endpointOf(image, listener.name) !== null
  }
}
