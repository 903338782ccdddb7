import type { Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { Connections } from '../connections.ts'
import type { Connector } from '../connector.ts'
import type { WorkerDenials } from '../denials.ts'
import type { EffectiveConfig } from '../settings/effective-config.ts'
import type { LogLevels } from '../settings/log-levels.ts'
import type { Secrets } from '../settings/secrets.ts'
import type { WorkerConfig } from '../settings/worker-config.ts'
import type { ConfigStore } from '../state/config-store.ts'
import type { OffsetStore } from '../state/offset-store.ts'
import type { StatusStore } from '../state/status-store.ts'

/** The parts of a worker that the REST API uses. */
export interface RestWorker {
  readonly config: WorkerConfig
  readonly log: Logger
  readonly levels: Pick<LogLevels, 'all' | 'get' | 'set'>
  readonly secrets: Secrets
  readonly effectiveConfig: EffectiveConfig
  readonly plugins: RestPlugins
  /** The client for the cluster that holds the workers' internal topics. */
  readonly client: Client
  /** Provides the clients for connectors' topics and groups. */
  readonly connections: Connections
  readonly denials: Pick<WorkerDenials, 'current'>
  readonly configs: ConfigStore
  readonly statuses: StatusStore
  readonly offsets: OffsetStore
  readonly budget: { readonly usedBytes: number; readonly limit: number }
  /** Whether the worker has started to join its group, and can serve requests. */
  readonly isReady: boolean
  /** Whether the worker has left its group because of an error, and no longer runs tasks. */
  readonly hasFailed: boolean
  /** The advertised URL of this worker's REST API. */
  readonly url: string
  readonly assignments: RestAssignments
  /** Reconfigures a connector's tasks. Does nothing unless this worker is the leader. */
  plan(connector: string): void
}

interface RestPlugins {
  find(name: string): Promise<Connector | null>
  all(): Promise<readonly Connector[]>
}

/** The assignment of tasks to this worker and the other workers. */
interface RestAssignments {
  readonly isLeader: boolean
  /** The URL of the leader; null while there is none. */
  readonly leaderUrl: string | null
  readonly tasks: readonly RestTask[]
  /** Returns the URL of the worker that owns a task, or null if the task is unassigned. */
  ownerOf(connector: string, task: number): string | null
  /** Returns a task's runner, or null if another worker owns the task. */
  runner(connector: string, task: number): { restart(): void } | null
  /** Resolves when the workers have a leader, or after the timeout. */
  waitForLeader(timeoutMs: number): Promise<void>
  /** Resolves when every worker has read the config topic up to this offset, and stopped its outdated tasks. */
  everyoneHasSeen(offset: number): Promise<void>
}

interface RestTask {
  readonly connector: string
  readonly task: number
  readonly runner: {
    readonly state: string
    readonly counts: { readonly records: number; readonly failed: number; readonly skipped: number }
    readonly failures: number
    readonly gauges: ReadonlyMap<string, number>
  }
}
