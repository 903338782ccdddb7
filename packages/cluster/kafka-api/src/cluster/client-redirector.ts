import { getOrInsert } from '@millrace/base'
import { type BrokerContext, type BrokerFailures, NODE_LISTENER } from '@millrace/broker'
import {
  ApiVersionsApi,
  DebugNodeApi,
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
import type { ClientConnection, Exchange } from '../connections/exchange.ts'
import type { PausablePort } from './pausable-port.ts'

/** A client is assumed to have no other broker if it returns after this many redirects, at least `ATTEMPT_US` apart. */
const ATTEMPTS = 3
const ATTEMPT_US = 1_000_000
/** The time for which a client is then served grows each time, from one session timeout to this many. */
const MAX_GRACE = 64
const GRACE_GROWTH = 4
const FORGET_US = 60_000_000
const MAX_CLIENTS = 10_000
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
interface ClientState {
  attempts: number
  attemptUs: number
  seenUs: number
  servedUntilUs: number
  /** In session timeouts. */
  nextGrace: number
  /** Its correlation ids continue over connections, as in Java and librdkafka. They then distinguish a new process from a returning one. */
  continuesIds: boolean
}

interface ConnectionState {
  readonly client: ClientState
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
export class ClientRedirector {
  private readonly broker: Pick<BrokerContext, 'world' | 'config' | 'failures'>
  private readonly clients = new Map<string, ClientState>()
  private states = new WeakMap<ClientConnection, ConnectionState>()
  private readonly port: Pick<PausablePort, 'pause'>
  private readonly listener: string
  private wasIsolated = false

  constructor(broker: ClientRedirector['broker'], listener: string, port: Pick<PausablePort, 'pause'>) {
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
    const state = this.connectionState(exchange)
    const { key } = exchange.api
    if (AUTHENTICATION_APIS.has(key) || (this.isolation === 'possible' && OPERATOR_APIS.has(key))) return true
    // No other broker can say what is wrong with this one.
    if (key === DebugNodeApi.key) return true
    if (key === MetadataApi.key && !state.hasMetadata) return (state.hasMetadata = true)
    // Members retry their other requests without rediscovering the coordinator.
    if (!this.serves(state) && (key === JoinGroupApi.key || !MEMBER_APIS.has(key))) this.countAttempt(state)
    state.isServed = this.serves(state)
    if (state.isServed) return true
    if (MEMBER_APIS.has(key) && state.firstId !== null) state.firstId = exchange.correlationId
    // With acks=0 kafkajs takes no notice of a closed connection, only of a refused one.
    if (key === ProduceApi.key && state.firstId === null && state.client.attempts > 1) this.port.pause()
    return MEMBER_APIS.has(key)
  }

  /** Whether a request that was admitted must fail with NOT_COORDINATOR. */
  redirects({ connection }: Exchange): boolean {
    return this.isolation !== 'none' && this.states.get(connection)?.isServed !== true
  }

  /** Closes the connections that are no longer served: their clients may wait for a response and send nothing more. To be called every second. */
  sweep(connections: Iterable<ClientConnection>): void {
    const isIsolated = this.isolation !== 'none'
    const begins = isIsolated && !this.wasIsolated
    this.wasIsolated = isIsolated
    if (!isIsolated) return this.forgetAll()
    for (const connection of connections) {
      const state = this.states.get(connection)
      if (begins || (state?.isServed === true && !this.serves(state))) connection.close()
    }
    for (const [name, { seenUs, servedUntilUs }] of this.clients)
      if (this.nowUs - Math.max(seenUs, servedUntilUs) > FORGET_US) this.clients.delete(name)
  }

  private forgetAll(): void {
    this.clients.clear()
    this.states = new WeakMap()
  }

  private get nowUs(): number {
    return this.broker.world.clock.monotonicUs()
  }

  private serves(state: ConnectionState): boolean {
    return this.isolation === 'possible' && this.nowUs < state.client.servedUntilUs && !isNew(state)
  }

  private countAttempt(state: ConnectionState): void {
    const { nowUs } = this
    const { client } = state
    client.seenUs = nowUs
    if (nowUs < client.servedUntilUs || nowUs - client.attemptUs < ATTEMPT_US) return
    client.attemptUs = nowUs
    if (++client.attempts <= ATTEMPTS || isNew(state) || this.isolation === 'certain') return
    client.attempts = 0
    client.servedUntilUs = nowUs + client.nextGrace * this.broker.config.sessionTimeoutMs * 1000
    client.nextGrace = Math.min(MAX_GRACE, client.nextGrace * GRACE_GROWTH)
  }

  private connectionState({ connection, clientId, api, correlationId }: Exchange): ConnectionState {
    const known = this.states.get(connection)
    if (known !== undefined) return known
    const client = this.clientState(`${connection.caller.host} ${clientId}`)
    const firstId = api.key === ApiVersionsApi.key ? correlationId : null
    if (firstId !== null && firstId > FIRST_ID) client.continuesIds = true
    const state = { client, firstId, hasMetadata: false, isServed: false }
    this.states.set(connection, state)
    return state
  }

  /** Clients that do not fit into the table share one entry. */
  private clientState(wanted: string): ClientState {
    const name = this.clients.size < MAX_CLIENTS || this.clients.has(wanted) ? wanted : ''
    return getOrInsert(this.clients, name, () => ({
      attempts: 0,
      attemptUs: Number.NEGATIVE_INFINITY,
      seenUs: this.nowUs,
      servedUntilUs: 0,
      nextGrace: 1,
      continuesIds: false,
    }))
  }
}

/** Whether the connection is from a process that has not tried another broker yet, whatever others with its name have done. */
function isNew({ client, firstId }: ConnectionState): boolean {
  return client.continuesIds && firstId !== null && firstId < RETURNED_ID
}
