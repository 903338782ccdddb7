import type { World } from '@millrace/base'
import type { BrokerCounters } from './metrics.ts'
import type { PartitionLogger } from './partition-logger.ts'
import type { BrokerConfig } from './types.ts'

/**
 * The environment shared by all broker components. Pass it whole, never spread it, and pass collaborators separately by
 * name.
 */
export interface BrokerEnv {
  readonly world: World
  readonly config: BrokerConfig
  readonly counters: BrokerCounters
  readonly partitionLogger: PartitionLogger
  /** Schedules a run of the stages at the end of this turn: see `Turn`. */
  readonly schedule: () => void
}
