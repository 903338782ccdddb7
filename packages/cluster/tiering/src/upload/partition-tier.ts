import type { LeaderPartition } from './leader-partition.ts'
import { Publisher, type PublisherEvents } from './publisher.ts'
import { Sweeper, type SweeperDeps } from './sweeper.ts'
import type { Job } from './task.ts'
import { TierRetention } from './total-retention.ts'
import { TierEraser } from './tier-eraser.ts'

/** The state machine of one partition's remote tier, for one leader epoch and mode. */
export interface PartitionTier {
  readonly jobs: readonly Job[]
  /** The job that uploads sealed segments. Checking whether it is due is cheap. */
  readonly publisher: Job
  readonly sweeper: Pick<Sweeper, 'sweptUs'>
  readonly eraser: Readonly<Pick<TierEraser, 'finished' | 'problem'>>
}

/**
 * Creates the tiering state machine of a partition. It can be dropped at any time, because the next leader needs none
 * of its state.
 */
export function createPartitionTier(
  led: LeaderPartition,
  deps: SweeperDeps & { readonly events: PublisherEvents },
): PartitionTier {
  const sweeper = new Sweeper(led, deps)
  const retention = new TierRetention(led)
  const eraser = new TierEraser(led, sweeper)
  const publisher = new Publisher(led, { retention, sweeper, eraser, events: deps.events })
  return { jobs: [retention.local, retention.remote, publisher, sweeper], publisher, sweeper, eraser }
}
