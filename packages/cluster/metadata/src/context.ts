import type { Random } from '@millrace/base'
import type { Properties } from '@millrace/settings'
import type { DecisionSplitter } from './split-decision.ts'
import type { ImageState } from './image/state.ts'

/** The settings of the controller's state machine. */
export interface MachineConfig {
  /** The source of randomness for topic ids and for breaking ties between brokers. */
  readonly random: Random
  /** The controller's server.properties as text: the defaults for settings that are not in the metadata. */
  readonly properties: Properties
  /** The maximum number of new partitions in one request; 10,000 by default. */
  readonly maxPartitionsPerRequest?: number
}

/** The context that is passed to every request handler. */
export interface MachineContext {
  readonly state: ImageState
  readonly splitter: DecisionSplitter
  readonly config: Required<MachineConfig> & {
    readonly maxPartitions: number
    readonly defaultPartitions: number
    /** The value of `default.replication.factor`, or null if it is not set. */
    readonly defaultReplicationFactor: number | null
    readonly deleteTopics: boolean
  }
}
