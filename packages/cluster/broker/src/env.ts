import type { World } from '@millrace/base'
import type { BrokerCounters } from './metrics.ts'
import type { PartitionLogger } from './partition-logger.ts'
import type { BrokerConfig } from './types.ts'

/** What any component of a broker may use. It is passed whole, never spread; collaborators are passed by name. */
export interface BrokerEnv {
  readonly world: World
  readonly config: BrokerConfig
  readonly counters: BrokerCounters
  readonly partitionLogger: PartitionLogger
  /** Schedules a run of the stages at the end of this turn: see `Turn`. */
  readonly schedule: () => void
}
