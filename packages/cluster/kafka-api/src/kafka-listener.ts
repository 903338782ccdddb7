import {
  BUDGETS,
  LIMITS,
  RateLimitedLog,
  trackRetained,
  type Address,
  type ByteStream,
  type Done,
  type Listener,
  type Timer,
  type World,
} from '@millrace/base'
import { type BrokerContext, type BrokerListenerConfig, MetadataRefresh } from '@millrace/broker'
import { createAuthorizer, lacksAuthorizer } from '@millrace/security'
import { AuditLog } from './access/audit-log.ts'
import { API_TABLE, TIERED_API_TABLE } from './api-table.ts'
import type { ListenerSecurity } from './authentication/listener-security.ts'
import { ClientRedirector } from './cluster/client-redirector.ts'
import { LeaderResponses } from './cluster/leader-responses.ts'
import { PausablePort } from './cluster/pausable-port.ts'
import { SortedTopics } from './cluster/sorted-topics.ts'
import { Connection, type ConnectionHost } from './connections/connection.ts'
import type { Exchange } from './connections/exchange.ts'
import type { ConnectionLimits } from './connections/pending-requests.ts'
import { type BudgetWaiter, RequestBudget } from './connections/request-budget.ts'
import type { RequestScheduler } from './connections/request-scheduler.ts'
import { ResponseBudget } from './connections/response-budget.ts'
import { SaslSession } from './connections/sasl-session.ts'
import { TopicCreation } from './controller/topic-creation.ts'
import { dispatch } from './dispatch.ts'
import { PartitionWatches } from './fetch/partition-watches.ts'
import type { HandlerDeps, SharedDeps } from './handler-deps.ts'
import type { CreationPacer } from './quotas/creation-pacer.ts'
import { RefusalDelays } from './quotas/refusal-delays.ts'
import { EffectiveSettings } from './settings/effective-settings.ts'
import { TimingWheel } from './timing-wheel.ts'

/** The default of `socket.request.max.bytes`. */
const DEFAULT_MAX_REQUEST_BYTES = 100 * 1024 * 1024
const MAINTENANCE_INTERVAL_US = 1_000_000
/**
 * When waiting requests hold too much memory, only requests that have waited this long can get their connection closed.
 * Younger requests may be a short burst that will clear by itself.
 */
const LONG_WAIT_US = 2_000_000
/** Unused partition watches, quota meters and the like are cleaned up once per this many maintenance runs. */
const IDLE_INTERVAL = 10

/** One of the node's `listeners`, to which Kafka clients connect. */
export interface KafkaListener {
  /** Binds the address and returns the actual one. Fails with `IoError` when the port is in use. */
  start(done: Done<Address>): void
  /** Stops accepting connections and closes all existing ones. Responses that are not written yet are lost. */
  stop(done: Done<void>): void
  /** Closes the connections that the current metadata no longer admits. Call it whenever the metadata changes. */
  closeRevoked(): void
}

export interface ListenerDeps {
  readonly config: BrokerListenerConfig
  readonly security: ListenerSecurity
  /**
   * The kind of clients served:
   * - `external`: ordinary clients. Only these have connection quotas.
   * - `nodes`: the nodes' internal clients, which are exempt from all quotas and from authorization.
   * - `usersOfNodes`: clients that a node runs on behalf of a user.
   */
  readonly clients: 'external' | 'nodes' | 'usersOfNodes'
}

/** Accepts the connections of one address and serves their requests. */
export class ServingListener implements KafkaListener, ConnectionHost {
  readonly world: World
  readonly limits: ConnectionLimits
  readonly requestBudget: RequestBudget
  readonly responseBudget = new ResponseBudget(LIMITS.responseBudgetBytes)
  readonly log: RateLimitedLog
  readonly wheel: TimingWheel
  readonly isForNodes: boolean
  readonly scheduler: RequestScheduler
  readonly creationPacer: CreationPacer | null
  readonly refusalDelays: RefusalDelays
  private readonly config: BrokerListenerConfig
  private readonly handlerDeps: HandlerDeps
  private readonly security: ListenerSecurity
  private readonly port: PausablePort
  private readonly connections = new Set<Connection>()
  private listener: Listener | null = null
  private maintenanceTimer: Timer | null = null
  private maintenanceCount = 0
  private stopped = false

  constructor(broker: BrokerContext, shared: SharedDeps, { config, security, clients }: ListenerDeps) {
    const { world } = broker
    this.world = world
    this.config = config
    this.isForNodes = clients === 'nodes'
    this.scheduler = shared.scheduler
    this.creationPacer = shared.creationPacer
    this.refusalDelays = new RefusalDelays(world.clock)
    this.security = security
    this.port = new PausablePort(world, security.streams)
    this.limits = connectionLimits(broker)
    this.log = new RateLimitedLog(world.log, world.clock)
    const settings = new EffectiveSettings(broker)
    this.requestBudget = new RequestBudget(requestBudgetBytes(broker, settings))
    // Memory use may exceed the budget by two buffers per connection: one request, and one chunk that arrived before
    // the connection stopped reading.
    trackRetained('the requests that have not started', () => ({
      views: [...this.connections].flatMap(({ frames }) => frames.views),
      limitBytes: this.requestBudget.limit + this.connections.size * LIMITS.exemptRequestBytes,
      spareBuffers: 2 * this.connections.size,
    }))
    this.wheel = new TimingWheel(world.clock, world.timers)
    this.handlerDeps = {
      broker,
      listener: config,
      authorizer: createAuthorizer(broker.config.properties, broker.image.acls),
      isForNodes: this.isForNodes,
      audit: new AuditLog(world),
      apiVersions: (shared.restores() === null ? API_TABLE : TIERED_API_TABLE).map(
        ({ api, versions: [minVersion, maxVersion] }) => ({
          apiKey: api.key,
          minVersion,
          maxVersion,
        }),
      ),
      settings,
      wheel: this.wheel,
      watches: new PartitionWatches(),
      responseBudget: this.responseBudget,
      leaderResponses: new LeaderResponses(broker, config, this.wheel),
      sortedTopics: new SortedTopics(broker.image),
      redirector: new ClientRedirector(broker, config.name, this.port),
      metadataRefresh: new MetadataRefresh(broker),
      topicCreation: new TopicCreation(broker, settings, shared.changes),
      clientQuotas: clients === 'nodes' ? null : shared.clientQuotas,
      connectionQuotas: clients === 'external' ? shared.connectionQuotas : null,
      buffers: shared.buffers,
      fetchSessions: shared.fetchSessions,
      shareSessions: shared.shareSessions,
      scheduler: shared.scheduler,
      creationPacer: shared.creationPacer,
      traffic: shared.traffic,
      activity: shared.activity,
      changes: shared.changes,
      sourceClusterId: shared.sourceClusterId,
      schemaValidator: shared.schemaValidator,
      admitScheduled: shared.admitScheduled,
      isScheduleFull: shared.isScheduleFull,
      hasCaughtUp: shared.hasCaughtUp,
      restores: shared.restores,
      debug: shared.debug,
    }
  }

  start(done: Done<Address>): void {
    this.port.listen(
      this.config.bind,
      (stream) => this.connect(stream),
      (error, listener) => {
        if (error !== null) {
          done(error, this.config.bind)
          return
        }
        this.listener = listener
        if (this.stopped) listener.close(() => {})
        else this.scheduleMaintenance()
        done(null, listener.address)
      },
    )
  }

  stop(done: Done<void>): void {
    this.stopped = true
    this.maintenanceTimer?.cancel()
    for (const connection of this.connections) connection.stop()
    this.handlerDeps.wheel.stop()
    this.handlerDeps.watches.stop()
    if (this.listener === null) this.world.timers.endOfTurn(() => done(null, undefined))
    else this.listener.close(done)
  }

  closeRevoked(): void {
    if (this.refusesClients) for (const connection of this.connections) connection.close()
    else if (this.security.authenticator !== null) for (const { sasl } of this.connections) sasl?.closeIfRevoked()
  }

  private get refusesClients(): boolean {
    const { config, image } = this.handlerDeps.broker
    return !this.isForNodes && lacksAuthorizer(config.properties, image.acls)
  }

  accept(connection: Connection, frame: Uint8Array): void {
    if (this.refusesClients) return connection.close()
    if (connection.sasl?.admits(frame) !== false) dispatch(connection, frame, this.handlerDeps)
  }

  responded(exchange: Exchange): void {
    this.handlerDeps.traffic.responded(exchange)
    this.handlerDeps.debug()?.requestLog.responded(exchange)
  }

  closed(connection: Connection): void {
    this.handlerDeps.shareSessions.disconnected(connection)
    if (this.connections.delete(connection))
      this.handlerDeps.connectionQuotas?.closed(this.config.name, connection.caller.host)
  }

  /** Sets the principal of a new connection from its client certificate, unless the listener uses SASL. */
  opened(connection: Connection, subject: string | undefined): void {
    const { authenticator, certificates, authenticationFailures } = this.security
    if (authenticator !== null || subject === undefined) return
    const { host } = connection.caller
    const name = certificates.principalName(subject)
    if (name !== null) {
      connection.caller = { principal: { type: 'User', name }, host }
      return
    }
    const reason = 'no rule in ssl.principal.mapping.rules matches the certificate'
    authenticationFailures.add({ listener: this.config.name, host, mechanism: 'certificate', user: subject, reason })
    connection.close()
  }

  /**
   * Accepts a connection. It counts toward the connection limits even before the TLS handshake, so that a client cannot
   * evade the limits by never completing its handshakes.
   */
  private connect(stream: ByteStream): Connection {
    const connection = new Connection(stream, this)
    this.scheduler.connectionAccepted()
    this.admit(connection)
    const { authenticator, authenticationFailures } = this.security
    if (authenticator !== null)
      connection.sasl = new SaslSession(connection, { world: this.world, authenticator, authenticationFailures })
    return connection
  }

  private admit(connection: Connection): void {
    if (this.stopped) return this.world.timers.endOfTurn(() => connection.close())
    const { host } = connection.caller
    const { connectionQuotas } = this.handlerDeps
    if (this.security.authenticationFailures.blocks(host)) {
      connectionQuotas?.countRejected('failed logins')
      return this.world.timers.endOfTurn(() => connection.close())
    }
    const admission = connectionQuotas?.admit(this.config.name, host) ?? { waitMs: 0 }
    if ('refusal' in admission) {
      this.world.timers.endOfTurn(() => connection.closeWithWarning('connection-quota', admission.refusal))
      return
    }
    this.connections.add(connection)
    if (admission.waitMs > 0) connection.muteFor(admission.waitMs)
  }

  private scheduleMaintenance(): void {
    this.maintenanceTimer = this.world.timers.after(MAINTENANCE_INTERVAL_US, () => this.maintain())
  }

  private maintain(): void {
    const now = this.world.clock.monotonicUs()
    for (const connection of this.connections) {
      connection.checkTimeouts(now)
      connection.sasl?.checkTimeout()
    }
    this.closeRevoked()
    this.handlerDeps.redirector.sweep(this.connections)
    this.handlerDeps.buffers.trim()
    this.refusalDelays.removeIdle()
    this.handlerDeps.activity.sample()
    if (this.requestBudget.hasTooManyWaiting) this.closeWaiting(now - LONG_WAIT_US)
    this.closeSilent(this.requestBudget.silent())
    if (this.responseBudget.used > this.responseBudget.limit) this.closeStalled(now)
    this.unblockLargeReads(now)
    if (this.maintenanceCount++ % IDLE_INTERVAL === 0) {
      this.handlerDeps.watches.removeIdle(now)
      this.handlerDeps.shareSessions.removeUnused()
      this.handlerDeps.clientQuotas?.removeIdle()
      this.handlerDeps.connectionQuotas?.removeIdle()
      this.handlerDeps.traffic.removeDeleted()
    }
    this.scheduleMaintenance()
  }

  /**
   * Closes connections whose stalled, incomplete requests are using up the request budget. The largest are closed
   * first, until a quarter of the budget is free.
   */
  private closeSilent(silent: ReadonlySet<BudgetWaiter>): void {
    if (silent.size === 0) return
    const largestFirst = [...this.connections].filter((candidate) => silent.has(candidate))
    largestFirst.sort((a, b) => b.heldBytes - a.heldBytes)
    for (const connection of largestFirst) {
      if (this.requestBudget.used <= (this.requestBudget.limit / 4) * 3) return
      connection.closeWithWarning(
        'request-budget',
        `incomplete requests use all of the ${this.requestBudget.limit} bytes for requests; raise queued.max.request.bytes if the clients are only slow`,
      )
    }
  }

  /**
   * Closes connections if their long-waiting requests together exceed the memory allowance for waiting requests. The
   * connections that hold the most memory are closed first, until a quarter of the allowance is free.
   */
  private closeWaiting(sinceUs: number): void {
    const { waitingLimit } = this.requestBudget
    const waiting = Array.from(this.connections, (candidate) => ({
      connection: candidate,
      bytes: candidate.bytesWaitingSince(sinceUs),
    }))
    let total = waiting.reduce((sum, { bytes }) => sum + bytes, 0)
    if (total <= waitingLimit) return
    for (const { connection, bytes } of waiting.sort((a, b) => b.bytes - a.bytes)) {
      if (total <= (waitingLimit / 4) * 3) return
      total -= bytes
      const reason = `its waiting requests take ${bytes} bytes, and such requests use all of the ${waitingLimit} bytes for them; raise queued.max.request.bytes if clients need more`
      connection.disconnectWithWarning('waiting-requests', reason)
    }
  }

  /**
   * Closes connections whose unread responses are using up the response budget. The largest are closed first, until a
   * quarter of the budget is free.
   */
  private closeStalled(nowUs: number): void {
    const { responseBudget } = this
    const stalled = [...this.connections].filter((candidate) => candidate.stalledBytes(nowUs) > 0)
    for (const connection of stalled.sort((a, b) => b.stalledBytes(nowUs) - a.stalledBytes(nowUs))) {
      if (responseBudget.used <= (responseBudget.limit / 4) * 3) return
      const reason = `it did not read its responses, and such responses use all of the ${responseBudget.limit} bytes for them`
      connection.disconnectWithWarning('response-budget', reason)
    }
  }

  /** Closes connections that do not read a large response, while other clients wait for its memory. */
  private unblockLargeReads(nowUs: number): void {
    const { largeReads } = this.handlerDeps.buffers
    if (!largeReads.hasWaiting) return
    for (const connection of this.connections) {
      if (connection.stalledBytes(nowUs) <= LIMITS.fetchPieceBytes) continue
      const reason = 'it did not read a large response, and other clients are waiting for its memory'
      connection.disconnectWithWarning('response-budget', reason)
    }
    largeReads.expire()
  }
}

function requestBudgetBytes({ config }: BrokerContext, settings: EffectiveSettings): number {
  const configured = Number(settings.broker('queued.max.request.bytes'))
  if (configured > 0) return configured
  // If the operator has raised the request size limit, large requests are expected. Make the budget fit two requests of
  // the maximum size, so that they are not served strictly one at a time.
  const { maxRequestBytes } = config
  return Math.max(BUDGETS.requestBytes, maxRequestBytes > DEFAULT_MAX_REQUEST_BYTES ? 2 * maxRequestBytes : 0)
}

function connectionLimits({ config }: BrokerContext): ConnectionLimits {
  return {
    maxRequestBytes: config.maxRequestBytes,
    maxPendingRequests: LIMITS.pendingRequests,
    maxPendingBytes: LIMITS.pendingRequestBytes,
    maxUnwrittenBytes: LIMITS.unwrittenResponseBytes,
    headerTimeoutMs: 10_000,
    idleTimeoutMs: config.idleConnectionMs,
  }
}
