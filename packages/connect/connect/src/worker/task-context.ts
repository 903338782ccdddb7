import type { Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { Properties, TaskContext } from '../connector.ts'
import type { Plugins } from '../plugins.ts'
import type { EffectiveConfig } from '../settings/effective-config.ts'
import type { Secrets } from '../settings/secrets.ts'
import type { WorkerConfig } from '../settings/worker-config.ts'
import type { ConfigStore } from '../state/config-store.ts'
import type { OffsetStore } from '../state/offset-store.ts'
import type { StatusStore } from '../state/status-store.ts'
import type { ErrorCounts } from '../tasks/error-handling.ts'
import type { MemoryBudget } from '../tasks/memory-budget.ts'
import { taskStatus } from '../tasks/task-status.ts'
import type { Connections, ConnectorConnection } from '../connections.ts'

/** The parts of a worker that its tasks, its planner and its REST API all use. */
export interface WorkerServices {
  readonly config: WorkerConfig
  /** Provides the clients for connectors' topics and groups. */
  readonly connections: Connections
  readonly plugins: Plugins
  readonly effectiveConfig: EffectiveConfig
  readonly secrets: Secrets
}

/** What all tasks of a worker share. */
export interface TaskResources extends WorkerServices {
  /** The worker's own client. */
  readonly client: Client
  readonly configs: Pick<ConfigStore, 'lastReset' | 'names'>
  readonly offsets: OffsetStore
  readonly statuses: Pick<StatusStore, 'topicsOf'>
  readonly budget: MemoryBudget
}

/** The shared resources, plus the connector's own clients, for one run of a task. */
export type RunResources = TaskResources & Pick<ConnectorConnection, 'clients' | 'registries'>

export interface TaskCounts extends ErrorCounts {
  /** The number of records that a source has written, or a sink has stored. */
  records: number
}

/** One run of a task, from its start to its end or failure. */
export interface TaskRunDeps {
  readonly connector: string
  readonly task: number
  /** The task's configuration from the config topic, with secret references unresolved. */
  readonly stored: Properties
  readonly log: Logger
  readonly stopController: AbortController
  /** Returns false if another worker may own the task, for example after a process pause. */
  readonly mayWrite: () => boolean
  /** Aborted when the worker loses the task, which can also happen while the task is stopping. */
  readonly lost: AbortSignal
  readonly counts: TaskCounts
  readonly started: () => void
  readonly usedTopic: (topic: string) => void
  readonly report: Pick<TaskContext<unknown>, 'status' | 'gauge' | 'requestTaskConfigs'>
}

/** What a task gets from its worker. */
export function workerContext<Config>(
  { connector, task, log, stopController: { signal }, report }: TaskRunDeps,
  { budget, ...own }: { readonly config: Config; readonly properties: Properties; readonly budget: MemoryBudget },
): TaskContext<Config> {
  return {
    ...own,
    ...report,
    ...taskStatus(report.status, log),
    connector,
    task,
    log,
    signal,
    get bufferBytes() {
      return budget.bytesPerTask
    },
  }
}
