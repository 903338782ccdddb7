import type { Accepted, Done, Lane, PeerStream, Refusal, StateReport } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import type { Backups } from './backup/backups.ts'
import type { BrokerRequests } from './coordinators/runtime/broker-requests.ts'
import type { HealthMonitor } from './health/health-monitor.ts'
import type { BrokerInspection } from './inspection.ts'
import type { GroupLags } from './lag/types.ts'
import type { BrokerStatus } from './metrics.ts'
import type { NodeStreams } from './node-streams/node-streams.ts'
import type { StandbyQueries } from './replicas/demoted-followers.ts'
import type { BrokerTiering } from './tiering/broker-tiering.ts'
import type { BrokerContext } from './types.ts'

/** The broker role of one node. */
export interface Broker {
  /** The broker state that the Kafka API handlers use. */
  readonly context: BrokerContext
  readonly standbys: StandbyQueries
  /**
   * Recovers the logs, registers with the controller and starts following the metadata. Calls `done` once the broker
   * serves clients.
   *
   * On failure, `done` receives an `IoError` (log directories) or a `MillraceError` (registration), and the caller must
   * stop the broker.
   */
  start(done: (error: Error | null, value: void) => void): void
  /**
   * Performs a controlled shutdown. Asks the controller to move all leaderships away and waits up to the timeout. Then
   * responds to waiting clients, syncs the logs and marks them as cleanly closed. Call it once, at any time after
   * `start`.
   *
   * `silent` is called when all responses have been sent. The caller should close client connections at that point,
   * because syncing many logs takes seconds.
   */
  stop(done: Done<void>, silent?: () => void): void
  /**
   * Accepts a stream from another broker. `hello.purpose` identifies a follower (`replication`), a group coordinator
   * (`offsets`), or a client inside that node (`kafka` or `kafkaUser`).
   */
  accept(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal
  /** Carries Kafka's protocol and HTTP between nodes. */
  readonly nodeStreams: NodeStreams
  /** Lets the node's services send and serve inter-broker requests. */
  readonly requests: Pick<BrokerRequests, 'serve' | 'send'>
  /** The consumer lag of the groups that this broker coordinates. */
  readonly lags: GroupLags
  /** Returns the use of each budget for state that clients create. */
  stateReports(): readonly StateReport[]
  /** Tiered storage, or null if `remote.log.storage.url` is not set. */
  readonly tiering: BrokerTiering | null
  /** Restore points. Null without `remote.log.storage.url`. */
  readonly backups: Backups | null
  /** The current time according to a majority of the cluster's clocks; see `TrustedClock.reachedMs`. */
  reachedMs(): number
  /** Called after each metadata change. `hasNewConfigs` is true if any topic's settings may have changed. */
  readonly imageListeners: Set<(hasNewConfigs: boolean) => void>
  /** Tells the controller whether other nodes can connect to this one. */
  readonly health: Pick<HealthMonitor, 'reportReachability'>
  /** Called when the metadata has changed, before the broker acts on it, so that revoked access ends first. */
  checkAccess: () => void
  /** Returns the broker's status for health checks and metrics. */
  status(): BrokerStatus
  readonly inspection: BrokerInspection
}

/** The kinds of streams that `Broker.accept` handles. */
export const BROKER_PURPOSES: ReadonlySet<Hello['purpose']> = new Set([
  'replication',
  'offsets',
  'requests',
  'kafka',
  'kafkaUser',
  'console',
])
