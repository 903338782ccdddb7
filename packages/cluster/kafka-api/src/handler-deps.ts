import type { ErrorCode, StateOwner } from '@millrace/base'
import type { BrokerContext, BrokerListenerConfig } from '@millrace/broker'
import type {
  ApiVersionsResponse,
  BackUpClusterRequest,
  BackUpClusterResponse,
  DebugNodeRequest,
  DebugNodeResponse,
  RestoreClusterResponse,
  RestoreOperation,
} from '@millrace/protocol'
import type { Authorizer } from '@millrace/security'
import type { LoggerName, LogLevel } from '@millrace/settings'
import type { AuditLog } from './access/audit-log.ts'
import type { ChangeObserver } from './changes/change-observer.ts'
import type { LeaderResponses } from './cluster/leader-responses.ts'
import type { ClientRedirector } from './cluster/client-redirector.ts'
import type { SortedTopics } from './cluster/sorted-topics.ts'
import type { Exchange } from './connections/exchange.ts'
import type { RequestScheduler } from './connections/request-scheduler.ts'
import type { CreationPacer } from './quotas/creation-pacer.ts'
import type { ResponseBudget } from './connections/response-budget.ts'
import type { MetadataRefresh } from '@millrace/broker'
import type { TopicCreation } from './controller/topic-creation.ts'
import type { BufferPool } from './fetch/buffer-pool.ts'
import type { FetchSessionCache } from './fetch/fetch-session-cache.ts'
import type { PartitionWatches } from './fetch/partition-watches.ts'
import type { SchemaValidator } from './produce/schema-validator.ts'
import type { ClientQuotas } from './quotas/client-quotas.ts'
import type { ConnectionQuotas } from './quotas/connection-quotas.ts'
import type { EffectiveSettings } from './settings/effective-settings.ts'
import type { ShareSessionCache } from './share/share-session-cache.ts'
import type { RecentActivity } from './traffic/recent-activity.ts'
import type { Traffic } from './traffic/traffic.ts'
import type { RequestLog } from './traffic/request-log.ts'
import type { TimingWheel } from './timing-wheel.ts'

/**
 * Serves one API in all its versions. It must finish the exchange, now or later. An error that it throws closes the
 * connection.
 */
export type Handler<Request, Response> = (exchange: Exchange<Response>, request: Request, deps: HandlerDeps) => void

/** What all listeners of a node share for fetches. */
export interface FetchResources {
  readonly buffers: BufferPool
  readonly fetchSessions: FetchSessionCache
}

interface AccessControl {
  /** The authorizer, or null if the cluster has none and allows every request. */
  readonly authorizer: Authorizer | null
  /** Whether this listener serves the nodes' internal clients, whose requests are all allowed. */
  readonly isForNodes: boolean
  readonly audit: AuditLog
}

/** The result of deleting a topic after a final restore point. */
export interface DeletionOutcome {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

/** The backups and restores that this broker runs. */
export interface Restores {
  /** One of `OWNERSHIP_STATES`, which says whether the remote storage bucket belongs to this cluster. */
  readonly ownership: string
  readonly backups: {
    /** The value of `backup.status`. */
    readonly status: object
    /** Requests a restore point, unless this request ID has been seen before, and returns its progress. */
    follow(request: BackUpClusterRequest): BackUpClusterResponse
  }
  /** Whether a deletion of the topic must wait for a final restore point. */
  needsFinalPoint(topic: string): boolean
  /**
   * Takes a final restore point and deletes the topic, or joins the deletion that is running. Applications have at most
   * `graceMs` from now to finish the records that they hold.
   */
  deleteTopic(
    topic: { readonly id: string; readonly name: string },
    options: { readonly graceMs: number },
    done: (outcome: DeletionOutcome) => void,
  ): void
  knows(restoreId: string): boolean
  /**
   * Starts the operation unless its restore ID is already known, and returns its state. A topic restore calls
   * `onChanged` once it has created the topic, which is still empty then. The `delete` action calls it when the topic
   * is deleted.
   */
  follow(restoreId: string, operation: RestoreOperation, onChanged: (pointAt: number) => void): RestoreClusterResponse
}

/** The log levels and the debug data of the node to which this broker belongs. */
export interface Debug {
  readonly log: {
    level(logger: LoggerName): LogLevel
    setLevel(logger: LoggerName, level: LogLevel | null): void
  }
  readonly requestLog: RequestLog
  serve(request: DebugNodeRequest): Promise<DebugNodeResponse>
}

/** What all listeners of a node share. Quotas are null for internal clients. */
export interface SharedDeps extends FetchResources {
  readonly clientQuotas: ClientQuotas | null
  readonly connectionQuotas: ConnectionQuotas | null
  readonly scheduler: RequestScheduler
  readonly creationPacer: CreationPacer | null
  readonly traffic: Traffic
  readonly activity: RecentActivity
  readonly shareSessions: ShareSessionCache
  /** Reports the changes that administrative requests make. Null if changes are not observed. */
  readonly changes: ChangeObserver | null
  /** The id of the source cluster of mirror topics; null if it is not known. */
  readonly sourceClusterId: () => string | null
  /** Whether the records scheduled for a topic have reached `scheduler.max.records`. */
  readonly isScheduleFull: (target: string) => boolean
  /** Whether the memory budget for schedules has room for a client's records. */
  readonly admitScheduled: (target: string, owner: StateOwner, records: number) => boolean
  /**
   * Whether this node has caught up with the metadata log since its start, and so knows the current credentials and
   * ACLs.
   */
  readonly hasCaughtUp: () => boolean
  /** Returns the backup and restore service, or null without remote storage. */
  readonly restores: () => Restores | null
  /** Returns the node's schema validator, or null if the broker was created on its own. */
  readonly schemaValidator: () => SchemaValidator | null
  /** Returns the debug interface of the node that runs this broker, or null if the broker was created on its own. */
  readonly debug: () => Debug | null
}

/** The dependencies of one listener's request handlers. */
export interface HandlerDeps extends SharedDeps, AccessControl {
  readonly broker: BrokerContext
  readonly listener: BrokerListenerConfig
  /** The APIs and versions that ApiVersions lists. */
  readonly apiVersions: ApiVersionsResponse['apiKeys']
  readonly settings: EffectiveSettings
  /** The timeouts of requests. */
  readonly wheel: TimingWheel
  readonly watches: PartitionWatches
  readonly responseBudget: ResponseBudget
  readonly leaderResponses: LeaderResponses
  readonly sortedTopics: SortedTopics
  readonly redirector: ClientRedirector
  readonly metadataRefresh: MetadataRefresh
  readonly topicCreation: TopicCreation
}
