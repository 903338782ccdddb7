import type { LedPartition } from './led-partition.ts'
import { Publisher, type PublisherEvents } from './publisher.ts'
import { Sweeper, type SweeperDeps } from './sweeper.ts'
import type { Duty } from './task.ts'
import { TierRetention } from './total-retention.ts'

/** The state machine of one partition's remote tier, for one leader epoch and mode. */
export interface PartitionTier {
  readonly duties: readonly Duty[]
  /** The duty that a sealed segment makes due. Asking it is cheap. */
  readonly publisher: Duty
  readonly sweeper: Pick<Sweeper, 'sweptUs'>
}

/** It keeps no state that a successor needs, so it can be dropped at any time. */
export function createPartitionTier(
  led: LedPartition,
  deps: SweeperDeps & { readonly events: PublisherEvents },
): PartitionTier {
  const sweeper = new Sweeper(led, deps)
  const retention = new TierRetention(led)
  const publisher = new Publisher(led, { retention, sweeper, events: deps.events })
  return { duties: [retention.local, retention.remote, publisher, sweeper], publisher, sweeper }
}
