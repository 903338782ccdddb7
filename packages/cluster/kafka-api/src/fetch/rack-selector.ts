import type { InSyncFollower, ReplicaSelector } from '@millrace/broker'
import { isDemoted } from '@millrace/metadata'
import { findEndpoint } from '../cluster/endpoints.ts'
import type { HandlerDeps } from '../handler-deps.ts'

const RACK_AWARE = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/**
 * Returns the replica selector for a consumer in this rack, according to `replica.selector.class`. Returns null if the
 * consumer should always read from the leader.
 */
export function selectorFor(deps: HandlerDeps, rack: string): ReplicaSelector | null {
  if (rack === '' || deps.settings.broker('replica.selector.class') !== RACK_AWARE) return null
  const { config, image } = deps.broker
  // A healthy broker in the consumer's rack need not look for another replica.
  return rack === config.rack && !isDemoted(image.brokers.get(config.nodeId)) ? null : new RackSelector(deps, rack)
}

/**
 * Chooses the most caught-up follower in the consumer's rack, as Kafka's selector does. The highest broker id wins a
 * tie.
 */
class RackSelector implements ReplicaSelector {
  private readonly deps: HandlerDeps
  private readonly rack: string

  constructor(deps: HandlerDeps, rack: string) {
    this.deps = deps
    this.rack = rack
  }

  choose(followers: readonly InSyncFollower[]): number {
    let best: InSyncFollower | null = null
    for (const follower of followers) {
      if (!this.isInRack(follower.brokerId) || this.avoids(follower.brokerId)) continue
      const ahead = best === null ? 1 : follower.durableEnd - best.durableEnd || follower.brokerId - best.brokerId
      if (ahead > 0) best = follower
    }
    return best?.brokerId ?? -1
  }

  avoids(brokerId: number): boolean {
    return isDemoted(this.deps.broker.image.brokers.get(brokerId))
  }

  private isInRack(brokerId: number): boolean {
    const { broker, listener } = this.deps
    const image = broker.image.brokers.get(brokerId)
    if (image === undefined || image.fenced || image.rack !== this.rack) return false
    return findEndpoint(image, listener.name) !== null
  }
}
