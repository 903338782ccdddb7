import { type BrokerContext, type BrokerFailures, NODE_LISTENER } from '@millrace/broker'
import {
  ApiVersionsApi,
  DescribeClusterApi,
  DescribeConfigsApi,
  DescribeLogDirsApi,
  DescribeQuorumApi,
  HeartbeatApi,
  JoinGroupApi,
  ListGroupsApi,
  MetadataApi,
  OffsetCommitApi,
  OffsetFetchApi,
  ProduceApi,
  SaslAuthenticateApi,
  SaslHandshakeApi,
  SyncGroupApi,
} from '@millrace/protocol'
import type { Connection } from '../connections/connection.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { PausablePort } from './pausable-port.ts'

/** A client is assumed to have no other broker if it returns after this many redirects, at least `ATTEMPT_US` apart. */
const ATTEMPTS = 3
const ATTEMPT_US = 1_000_000
/** The time for which a client is then served grows each time, from one session timeout to this many. */
const MAX_TERM = 64
const TERM_GROWTH = 4
const FORGET_US = 60_000_000
const MAX_VISITORS = 10_000
/** The correlation id of a client's first request is at most this. */
const FIRST_ID = 1
/** A client that does not reset its correlation ids with each connection has reached this one after a few attempts. */
const RETURNED_ID = 8
/** Members of a group get NOT_COORDINATOR: after a closed connection kafkajs would retry the same coordinator. */
const MEMBER_APIS: ReadonlySet<number> = new Set(
  [HeartbeatApi, JoinGroupApi, SyncGroupApi, OffsetCommitApi, OffsetFetchApi].map(({ key }) => key),
)
/** A client needs these before it can learn the other brokers. */
const AUTHENTICATION_APIS: ReadonlySet<number> = new Set(
  [ApiVersionsApi, SaslHandshakeApi, SaslAuthenticateApi].map(({ key }) => key),
)
/** Operators need these for diagnosis. They keep no producer or consumer on this broker. */
const OPERATOR_APIS: ReadonlySet<number> = new Set(
  [DescribeClusterApi, DescribeConfigsApi, DescribeLogDirsApi, DescribeQuorumApi, ListGroupsApi].map(({ key }) => key),
)

/** The clients with one address and client id. */
interface Visitor {
  attempts: number
  attemptUs: number
  seenUs: number
  servedUntilUs: number
  /** In session timeouts. */
  nextTerm: number
  /** Its correlation ids continue over connections, as in Java and librdkafka. They then distinguish a new process from a returning one. */
  continuesIds: boolean
}

interface Visit {
  readonly visitor: Visitor
  /**
   * The correlation id of the ApiVersions request with which the connection began; null if it began with another request. A member keeps its
   * connection when it is redirected, so the id is updated with each request.
   */
  firstId: number | null
  hasMetadata: boolean
  isServed: boolean
}

/**
 * Redirects clients to other brokers while this one is isolated, because its metadata names leaders and coordinators that have been replaced. It closes their
 * connections: after an error code they would ask the same broker for metadata again. The first Metadata request of a connection is served, so that a new
 * client learns the other brokers.
 *
 * If the isolation is only suspected, the other brokers may be dead. So a client that keeps coming back is served. After a while it is redirected again,
 * because the others may have returned, or it may have been mistaken for another client with the same name.
 */
export class Referrals {
  private readonly broker: Pick<BrokerContext, 'world' | 'config' | 'failures'>
  private readonly visitors = new Map<string, Visitor>()
  private visits = new WeakMap<Connection, Visit>()
  private readonly port: Pick<PausablePort, 'pause'>
  private readonly listener: string
  private wasIsolated = false

  constructor(broker: Referrals['broker'], listener: string, port: Pick<PausablePort, 'pause'>) {
    this.broker = broker
    this.listener = listener
    this.port = port
  }

  /** Internal clients use the links between nodes, so they cannot reach brokers that do not respond to this one. */
  private get isolation(): BrokerFailures['isolation'] {
    const { isolation } = this.broker.failures
    return isolation === 'possible' && this.listener === NODE_LISTENER ? 'none' : isolation
  }

  /** False if the connection is to be closed instead of serving this request. */
  admits(exchange: Exchange): boolean {
    if (this.isolation === 'none') return true
    const visit = this.visitOf(exchange)
    const { key } = exchange.api
    if (AUTHENTICATION_APIS.has(key) || (this.isolation === 'possible' && OPERATOR_APIS.has(key))) return true
    if (key === MetadataApi.key && !visit.hasMetadata) return (visit.hasMetadata = true)
    // Members retry their other requests without rediscovering the coordinator.
    if (!this.serves(visit) && (key === JoinGroupApi.key || !MEMBER_APIS.has(key))) this.countAttempt(visit)
    visit.isServed = this.serves(visit)
    if (visit.isServed) return true
    if (MEMBER_APIS.has(key) && visit.firstId !== null) visit.firstId = exchange.correlationId
    // With acks=0 kafkajs takes no notice of a closed connection, only of a refused one.
    if (key === ProduceApi.key && visit.firstId === null && visit.visitor.attempts > 1) this.port.pause()
    return MEMBER_APIS.has(key)
  }

  /** Whether a request that was admitted must fail with NOT_COORDINATOR. */
  refers({ connection }: Exchange): boolean {
    return this.isolation !== 'none' && this.visits.get(connection)?.isServed !== true
  }

  /** Closes the connections that are no longer served: their clients may wait for a response and send nothing more. To be called every second. */
  sweep(connections: Iterable<Connection>): void {
    const isIsolated = this.isolation !== 'none'
    const begins = isIsolated && !this.wasIsolated
    this.wasIsolated = isIsolated
    if (!isIsolated) return this.forgetAll()
    for (const connection of connections) {
      const visit = this.visits.get(connection)
      if (begins || (visit?.isServed === true && !this.serves(visit))) connection.close()
    }
    for (const [name, { seenUs, servedUntilUs }] of this.visitors)
      if (this.nowUs - Math.max(seenUs, servedUntilUs) > FORGET_US) this.visitors.delete(name)
  }

  private forgetAll(): void {
    this.visitors.clear()
    this.visits = new WeakMap()
  }

  private get nowUs(): number {
    return this.broker.world.clock.monotonicUs()
  }

  private serves(visit: Visit): boolean {
    return this.isolation === 'possible' && this.nowUs < visit.visitor.servedUntilUs && !isNew(visit)
  }

  private countAttempt(visit: Visit): void {
    const { nowUs } = this
    const { visitor } = visit
    visitor.seenUs = nowUs
    if (nowUs < visitor.servedUntilUs || nowUs - visitor.attemptUs < ATTEMPT_US) return
    visitor.attemptUs = nowUs
    if (++visitor.attempts <= ATTEMPTS || isNew(visit) || this.isolation === 'certain') return
    visitor.attempts = 0
    visitor.servedUntilUs = nowUs + visitor.nextTerm * this.broker.config.sessionTimeoutMs * 1000
    visitor.nextTerm = Math.min(MAX_TERM, visitor.nextTerm * TERM_GROWTH)
  }

  private visitOf({ connection, clientId, api, correlationId }: Exchange): Visit {
    const known = this.visits.get(connection)
    if (known !== undefined) return known
    const visitor = this.visitorNamed(`${connection.caller.host} ${clientId}`)
    const firstId = api.key === ApiVersionsApi.key ? correlationId : null
    if (firstId !== null && firstId > FIRST_ID) visitor.continuesIds = true
    const visit = { visitor, firstId, hasMetadata: false, isServed: false }
    this.visits.set(connection, visit)
    return visit
  }

  /** Clients that do not fit into the table share one entry. */
  private visitorNamed(wanted: string): Visitor {
    const name = this.visitors.size < MAX_VISITORS || this.visitors.has(wanted) ? wanted : ''
    const visitor = this.visitors.get(name) ?? {
      attempts: 0,
      attemptUs: Number.NEGATIVE_INFINITY,
      seenUs: this.nowUs,
      servedUntilUs: 0,
      nextTerm: 1,
      continuesIds: false,
    }
    this.visitors.set(name, visitor)
    return visitor
  }
}

/** Whether the connection is from a process that has not tried another broker yet, whatever others with its name have done. */
function isNew({ visitor, firstId }: Visit): boolean {
  return visitor.continuesIds && firstId !== null && firstId < RETURNED_ID
}
