import type { Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { WorkerDenials } from '../denials.ts'
import type { LogLevels } from '../settings/log-levels.ts'
import type { ConfigStore } from '../state/config-store.ts'
import type { OffsetStore } from '../state/offset-store.ts'
import type { StatusStore } from '../state/status-store.ts'
import type { Assignments } from '../worker/assignments.ts'
import type { WorkerServices } from '../worker/task-context.ts'

/** The parts of a worker that the REST API uses. */
export interface RestWorker extends WorkerServices {
  readonly log: Logger
  readonly levels: Pick<LogLevels, 'all' | 'get' | 'set'>
  /** The client for the cluster that holds the workers' internal topics. */
  readonly client: Client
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
  readonly assignments: Assignments
  /** Reconfigures a connector's tasks. Does nothing unless this worker is the leader. */
  plan(connector: string): void
}
