import { getOrInsert } from '@millrace/base'
import { type BrokerContext, type BrokerFailures, NODE_LISTENER } from '@millrace/broker'
import {
  ApiVersionsApi,
  DebugNodeApi,
  DescribeClusterApi,
  DescribeConfigsApi,
  DescribeLogDirsApi,
  DescribeQuorumApi,
  FindCoordinatorApi,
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

/**
 * If a client still comes back after this many redirects, we assume that it cannot reach any other broker. Redirects
 * less than `ATTEMPT_US` apart count as one.
 */
const ATTEMPTS = 3
const ATTEMPT_US = 1_000_000
/**
 * A client that keeps coming back is served for a grace period before it is redirected again. The period starts at one
 * session timeout and grows with each repetition, up to this many session timeouts.
 */
const MAX_GRACE = 64
const GRACE_GROWTH = 4
/**
 * How long a client cannot complete a new connection after its coordinator lookup was redirected. librdkafka reconnects
 * at once, repeats the lookup every second, and tries another broker only if it has no connection at that moment. It
 * may have two connections to this broker, so the time covers two more lookups.
 */
const HOLD_US = 2_500_000
const FORGET_US = 60_000_000
const MAX_CLIENTS = 10_000
/** The highest correlation id that a client uses for its first request. */
const FIRST_ID = 1
/**
 * A connection whose first correlation ID is at least this high comes from a reconnecting client, not a new process.
 * Some clients do not reset the ID when they reconnect, and so reach this value within a few attempts.
 */
const RETURNED_ID = 8
/**
 * The APIs that are redirected with NOT_COORDINATOR. If the connection were closed instead, kafkajs would retry the
 * same coordinator.
 */
const MEMBER_APIS: ReadonlySet<number> = new Set(
  [HeartbeatApi, JoinGroupApi, SyncGroupApi, OffsetCommitApi, OffsetFetchApi].map(({ key }) => key),
)
/** The APIs that are always served, because a client needs them before it can discover other brokers. */
const AUTHENTICATION_APIS: ReadonlySet<number> = new Set(
  [ApiVersionsApi, SaslHandshakeApi, SaslAuthenticateApi].map(({ key }) => key),
)
/**
 * The APIs that operators need for diagnosis. A broker that suspects it is isolated still serves them, because doing so
 * does not keep producers or consumers on this broker.
 */
const OPERATOR_APIS: ReadonlySet<number> = new Set(
  [DescribeClusterApi, DescribeConfigsApi, DescribeLogDirsApi, DescribeQuorumApi, ListGroupsApi].map(({ key }) => key),
)

/** The state shared by all clients with the same address and client id. */
interface ClientState {
  attempts: number
  attemptUs: number
  seenUs: number
  servedUntilUs: number
  heldUntilUs: number
  /** The length of the next grace period, in session timeouts. */
  nextGrace: number
  /**
   * Whether the client keeps counting its correlation ids across connections, as Java and librdkafka do. If so, a
   * connection's first id shows whether the client is a new process or is reconnecting.
   */
  continuesIds: boolean
}

interface ConnectionState {
  readonly client: ClientState
  /**
   * The correlation id of the connection's initial ApiVersions request, or null if the connection began with another
   * request. A low id suggests a newly started client (see `isNew`).
   *
   * When a group request is redirected, a non-null value is updated to that request's correlation id. Otherwise a group
   * member, which retries without reconnecting, would look newly started forever.
   */
  firstId: number | null
  hasMetadata: boolean
  isServed: boolean
}

/**
 * Redirects clients to other brokers while this broker is isolated and its metadata is stale. A client is redirected by
 * closing its connection, because an error code would only make it request metadata from this broker again. The first
 * Metadata request of a connection is served, so that a new client can discover the other brokers.
 *
 * Sometimes this broker cannot tell whether it is isolated or the other brokers are dead. A client that keeps coming
 * back is then served for a grace period before it is redirected again. The period is limited because the other brokers
 * may have recovered, or the attempts may have come from different clients with the same address and client id.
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

  /**
   * The broker's isolation state. Suspected isolation is ignored for internal clients. They use the same network links
   * as this broker, so they could not reach the other brokers either.
   */
  private get isolation(): BrokerFailures['isolation'] {
    const { isolation } = this.broker.failures
    return isolation === 'possible' && this.listener === NODE_LISTENER ? 'none' : isolation
  }

  /** Whether to accept this request. If false, the connection must be closed. */
  admits(exchange: Exchange): boolean {
    if (this.isolation === 'none') return true
    const state = this.connectionState(exchange)
    const { key } = exchange.api
    if (AUTHENTICATION_APIS.has(key) || (this.isolation === 'possible' && OPERATOR_APIS.has(key))) return true
    // Always serve debug requests, because no other broker can diagnose this one.
    if (key === DebugNodeApi.key) return true
    if (key === MetadataApi.key && !state.hasMetadata) return (state.hasMetadata = true)
    // Count this redirect toward `ATTEMPTS`. Of the group requests, only JoinGroup counts. Clients retry the others
    // without looking for a new coordinator, so those retries do not show that other brokers are unreachable.
    if (!this.serves(state) && (key === JoinGroupApi.key || !MEMBER_APIS.has(key))) this.countAttempt(state)
    state.isServed = this.serves(state)
    if (state.isServed) return true
    if (MEMBER_APIS.has(key) && state.firstId !== null) state.firstId = exchange.correlationId
    if (key === FindCoordinatorApi.key) state.client.heldUntilUs = this.nowUs + HOLD_US
    // With acks=0, kafkajs does not notice that its connection was closed. It does notice a failure to connect, so stop
    // listening for a moment.
    if (key === ProduceApi.key && state.firstId === null && state.client.attempts > 1) this.port.pause()
    return MEMBER_APIS.has(key)
  }

  /** Responds to ApiVersions, with a delay if the client reconnects instead of asking another broker. */
  completeHandshake<Response>(exchange: Exchange<Response>, response: Response): void {
    const { connection, correlationId } = exchange
    const state = this.isolation === 'none' ? undefined : this.states.get(connection)
    const mayBeStuck = state !== undefined && correlationId > FIRST_ID && connection.software !== 'millrace'
    const delayUs = mayBeStuck && !this.serves(state) ? state.client.heldUntilUs - this.nowUs : 0
    if (delayUs <= 0) return exchange.respond(response)
    const timer = this.broker.world.timers.after(delayUs, () => exchange.respond(response))
    exchange.onDisconnect = () => timer.cancel()
  }

  /** Whether a request that was admitted must fail with NOT_COORDINATOR. */
  redirects({ connection }: Exchange): boolean {
    return this.isolation !== 'none' && this.states.get(connection)?.isServed !== true
  }

  /**
   * Closes the connections of clients that must be redirected. This cannot be left to their next request, because a
   * client that is waiting for a response may never send one. Call this every second.
   */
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

  /** Returns the state for a client name. Once the table is full, additional clients share one entry. */
  private clientState(wanted: string): ClientState {
    const name = this.clients.size < MAX_CLIENTS || this.clients.has(wanted) ? wanted : ''
    return getOrInsert(this.clients, name, () => ({
      attempts: 0,
      attemptUs: Number.NEGATIVE_INFINITY,
      seenUs: this.nowUs,
      servedUntilUs: 0,
      heldUntilUs: 0,
      nextGrace: 1,
      continuesIds: false,
    }))
  }
}

/**
 * Whether the connection comes from a newly started client process. Such a process has not tried another broker yet, so
 * it does not share the grace period of other clients with the same address and client id.
 */
function isNew({ client, firstId }: ConnectionState): boolean {
  return client.continuesIds && firstId !== null && firstId < RETURNED_ID
}
