import type { Client } from '@millrace/client'
import type { SubTopology, Topology } from '../../graph/topology.ts'
import type { Store } from '../../task/store.ts'
import type { GracePeriodHistory, TaskOptions } from '../../task/task-options.ts'
import type { InputsDeps } from '../input/inputs.ts'
import type { RunSettings } from '../options.ts'
import type { Placements } from '../partitions/placements.ts'
import type { GroupOffsets } from '../partitions/group-offsets.ts'
import type { SharedReaders } from '../input/shared-readers.ts'
import type { Outputs } from '../commit/outputs.ts'
import type { BoundedRun } from '../reprocessing/bounded-run.ts'
import type { Progress } from '../resume/progress.ts'
import type { State } from '../state/state.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import type { WrittenTopics } from '../commit/written-topics.ts'
import type { World } from '../world.ts'

/** What the tasks of a worker share. */
export interface TaskDeps {
  readonly world: World
  readonly client: Client
  readonly topology: Topology
  readonly counts: PartitionCounts
  /** Without it, a task processes all records of its own partitions. */
  readonly placements?: Placements
  readonly settings: RunSettings
  /** See `StoredVersion.secret`. Without it, a dead letter can only be sent back as it is. */
  readonly secret?: string | undefined
  readonly idleMs: number
  /** A store of a global table. */
  readonly global: (store: string) => Store<unknown, unknown>
}

export interface LoopDeps extends TaskDeps, Pick<InputsDeps, 'watch'> {
  readonly subTopology: SubTopology
  readonly partition: number
  readonly state: State
  readonly outputs: Pick<Outputs, 'commit'>
  readonly progress: Progress
  /** Whether the task commits once even if its offsets do not change. */
  readonly mustCommit?: boolean
  /** What the tasks of a worker share for their inputs. */
  readonly shared?: {
    readonly readers: SharedReaders
    readonly offsets: GroupOffsets
    readonly bound?: BoundedRun | undefined
  }
  readonly gracePeriods: GracePeriodHistory
  /** The limits of the topics that the task writes to. Default: no limits. */
  readonly written?: WrittenTopics
  readonly sizes?: Pick<TaskOptions, 'cacheBytes' | 'pageSize'>
  /** Takes a snapshot of the state if one is due. */
  readonly saveState: () => Promise<void>
  /** Aborted when the task has to stop. */
  readonly ending: AbortSignal
  /** Aborted when the task has to stop without a commit. */
  readonly dropped: AbortSignal
}
