import { channel } from 'node:diagnostics_channel'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { Log } from './logger.ts'
import {
  type ClientCounts,
  type ConsumerMemory,
  type MemberLag,
  noCounts,
  RequestHistogram,
  type RequestMetrics,
} from './metrics.ts'

/** A request that completed or failed. */
export interface RequestEvent {
  /** The broker's address as `host:port`. */
  readonly broker: string
  /** Kafka's name of the API, such as `Produce`. */
  readonly api: string
  readonly apiKey: number
  readonly version: number
  readonly correlationId: number
  /** The size of the response, or 0 if there was none. */
  readonly responseBytes: number
  readonly durationMs: number
  /** Why there is no valid response. An error code within a response is not reported here. */
  readonly error: Error | null
}

/** A connection was opened or lost. A lost one is reopened with the next request. */
export interface ConnectionEvent {
  readonly broker: string
  readonly state: 'opened' | 'lost'
  readonly error: Error | null
}

/** A batch of a producer was acknowledged, or failed with an error. */
export interface ProduceEvent {
  readonly topic: string
  readonly partition: number
  readonly records: number
  /** The batch's size before compression. */
  readonly bytes: number
  readonly error: Error | null
}

/** Reports a successful or failed attempt to handle a record. */
export interface HandleEvent {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly durationMs: number
  /** What the handler threw; null after a success. */
  readonly error: unknown
}

/** Why the partitions of a group member change. */
export type RebalanceReason =
  /** The group rebalanced. */
  | 'rebalance'
  /**
   * The member has lost its partitions, and other members may already own them. Either its session has expired, or the
   * process was paused and `close` then timed out waiting for the coordinator.
   */
  | 'fenced'

export interface RebalanceEvent {
  /** Partitions that this consumer reads from now on. */
  readonly assigned: readonly TopicPartition[]
  /**
   * Partitions that this consumer no longer reads. Their handled records are committed, unless the reason is `fenced`.
   */
  readonly revoked: readonly TopicPartition[]
  readonly reason: RebalanceReason
  /** This consumer's member id, as shown in group listings and broker logs. */
  readonly memberId: string
  /** The generation of a classic group, or the member's epoch. It increases with each rebalance. */
  readonly generation: number
}

/** The partitions of a group member changed. */
export interface GroupRebalanceEvent extends RebalanceEvent {
  readonly group: string
}

/** Reports a group member's successful or failed offset commit. */
export interface CommitEvent {
  readonly group: string
  readonly offsets: readonly { readonly topic: string; readonly partition: number; readonly offset: number }[]
  readonly error: Error | null
}

/**
 * Reports that a partition is blocked, because a schema or other data needed to decode its next records cannot be
 * loaded. Other partitions continue.
 */
export interface FormatEvent {
  readonly topic: string
  readonly partition: number
  /** The offset of the first blocked record. */
  readonly offset: number
  /** Why loading failed; null when the partition resumes. */
  readonly error: Error | null
}

/** The channels of `node:diagnostics_channel` on which clients publish, with the types of their messages. */
export interface DiagnosticsChannels {
  readonly 'millrace:client:request': RequestEvent
  readonly 'millrace:client:connection': ConnectionEvent
  readonly 'millrace:client:produce': ProduceEvent
  readonly 'millrace:client:handle': HandleEvent
  readonly 'millrace:client:rebalance': GroupRebalanceEvent
  readonly 'millrace:client:commit': CommitEvent
  readonly 'millrace:client:format': FormatEvent
}

/** A channel that accepts only messages of its type. */
interface TypedChannel<T> {
  readonly hasSubscribers: boolean
  publish(message: T): void
}

function typed<N extends keyof DiagnosticsChannels>(name: N): TypedChannel<DiagnosticsChannels[N]> {
  return channel(name)
}

const REQUESTS = typed('millrace:client:request')
const CONNECTIONS = typed('millrace:client:connection')
const BATCHES = typed('millrace:client:produce')
const REBALANCES = typed('millrace:client:rebalance')
const COMMITS = typed('millrace:client:commit')
const FORMATS = typed('millrace:client:format')
/**
 * The channel for handler calls. It is exported so that callers can check for subscribers, and skip timing the handler
 * if there are none.
 */
export const HANDLED = typed('millrace:client:handle')

const HANDSHAKE: ReadonlySet<string> = new Set(['ApiVersions', 'SaslHandshake', 'SaslAuthenticate'])

/** Reports a client's activity through counters, log entries and diagnostics channels. */
export class Telemetry {
  readonly counts: ClientCounts = noCounts()
  /** The lag of each member of a group. */
  readonly lags = new Set<() => readonly MemberLag[]>()
  /** The record buffer of each consumer. */
  readonly buffers = new Set<{ readonly budget: { readonly bytes: number }; readonly blockedPartitions: number }>()
  /** The client's log, or null if no logger is configured. */
  readonly log: Log | null
  /** The number of responses, without those that a client gets before it is authenticated. */
  responses = 0
  private readonly histograms = new Map<string, RequestHistogram>()
  private readonly onRequest: ((event: RequestEvent) => void) | undefined

  constructor(log: Log | null = null, onRequest?: (event: RequestEvent) => void) {
    this.log = log
    this.onRequest = onRequest
  }

  get lag(): readonly MemberLag[] {
    return [...this.lags].flatMap((lag) => lag())
  }

  get consumerMemory(): ConsumerMemory {
    const buffers = [...this.buffers]
    return {
      prefetchedBytes: buffers.reduce((sum, { budget }) => sum + budget.bytes, 0),
      blockedPartitions: buffers.reduce((sum, buffer) => sum + buffer.blockedPartitions, 0),
    }
  }

  get requests(): readonly RequestMetrics[] {
    return [...this.histograms.values()].map(({ metrics }) => metrics)
  }

  request(event: RequestEvent): void {
    let histogram = this.histograms.get(event.api)
    if (histogram === undefined) this.histograms.set(event.api, (histogram = new RequestHistogram(event.api)))
    histogram.add(event.durationMs, event.error !== null)
    if (event.error !== null) this.log?.('debug', 'request failed', { ...event })
    else if (!HANDSHAKE.has(event.api)) this.responses++
    if (REQUESTS.hasSubscribers) REQUESTS.publish(event)
    // Defer the callback, so that application code does not run in the middle of the connection's state change.
    if (this.onRequest !== undefined) void Promise.resolve(event).then(this.onRequest)
  }

  connection(event: ConnectionEvent): void {
    if (event.state === 'opened') this.counts.connectionsOpened++
    else this.counts.connectionsLost++
    const { broker, state, error } = event
    this.log?.(state === 'opened' ? 'debug' : 'info', `connection ${state}`, { broker, error })
    if (CONNECTIONS.hasSubscribers) CONNECTIONS.publish(event)
  }

  /** Counts and publishes a batch that was acknowledged or has failed. */
  produced(event: ProduceEvent): void {
    if (event.error !== null) {
      this.counts.produceErrors += event.records
      this.log?.('error', 'records not acknowledged', { ...event })
    } else {
      this.counts.recordsProduced += event.records
      this.counts.bytesProduced += event.bytes
    }
    if (BATCHES.hasSubscribers) BATCHES.publish(event)
  }

  rebalanced(event: GroupRebalanceEvent): void {
    this.counts.rebalances++
    this.log?.('info', 'assignment changed', { ...event })
    if (REBALANCES.hasSubscribers) REBALANCES.publish(event)
  }

  committed(event: CommitEvent): void {
    if (event.error === null) this.counts.commits++
    else {
      this.counts.commitErrors++
      this.log?.('warn', 'commit failed', { group: event.group, error: event.error })
    }
    if (COMMITS.hasSubscribers) COMMITS.publish(event)
  }

  formatWaits(event: FormatEvent): void {
    if (FORMATS.hasSubscribers) FORMATS.publish(event)
  }
}
