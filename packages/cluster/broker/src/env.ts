import type { World } from '@millrace/base'
import type { BrokerCounters } from './metrics.ts'
import type { PartitionLogger } from './partition-logger.ts'
import type { BrokerConfig } from './types.ts'

/**
 * The environment shared by all broker components. Pass it as one argument, and never spread it into another object. A
 * component's other dependencies are passed separately, by name.
 */
export interface BrokerEnv {
  readonly world: World
  readonly config: BrokerConfig
  readonly counters: BrokerCounters
  readonly partitionLogger: PartitionLogger
  /**
   * Schedules the broker's batched work, such as log writes and responses, for the end of this event loop turn. See
   * `Turn`.
   */
  readonly schedule: () => void
}
