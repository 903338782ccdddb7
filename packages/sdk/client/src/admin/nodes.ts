import { argument, ErrorCode, MillraceError } from '@millrace/base'
import { DebugNodeApi, type DebugNodeRequest } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import type { Connection } from '../cluster/connection.ts'
import { check } from '../options.ts'
import { namedArguments, options as limits } from './arguments.ts'
import type { AdminCall, AdminCalls, CallOptions } from './calls.ts'

const { integerAtLeast, objectOf, optional, orNull, text } = argument
const POLL_MS = 250

/** A node's current logging configuration. */
export interface NodeLogging {
  /** The effective level of each logger. */
  readonly levels: Readonly<Record<string, string>>
  /** The clients whose requests are being logged, each with the remaining time. */
  readonly clients: readonly { readonly clientId: string; readonly remainingMs: number }[]
}

/** A new level for one logger of a node. */
export interface LogLevelChange {
  /** One of `root`, `broker`, `controller`, `requests` and `services`. The default is `root`. */
  readonly logger?: string
  /** One of `debug`, `info`, `warn`, `error` and `off`. Null restores the default. */
  readonly level: string | null
}

/** Selects the client whose requests a broker logs. */
export interface RequestLogging {
  readonly clientId: string
  /** How long to log the client's requests, up to an hour. 0 stops the logging. */
  readonly durationMs: number
}

/** What a node contributes to a debug bundle. It has no secrets and no records. */
export interface NodeDebugReport {
  /** The node's version, machine and readiness. The fields are meant for people, and may change. */
  readonly status: Readonly<Record<string, unknown>>
  /** The node's static and dynamic settings. Values that could be secret are null. */
  readonly settings: Readonly<Record<'static' | 'cluster' | 'broker', Readonly<Record<string, string | null>>>>
  /** The latencies and the traffic of a broker in the last 30 seconds, or null for a controller. */
  readonly activity: object | null
  /** The recent log lines as JSON, and the number of older ones that the node no longer keeps. */
  readonly log: { readonly lines: readonly string[]; readonly debugLines: readonly string[]; readonly dropped: number }
}

type Request = Pick<DebugNodeRequest, 'nodeId' | 'action'> & Partial<DebugNodeRequest>

/**
 * Inspects the brokers and controllers of a Millrace cluster, and changes their logging. Such changes last until the
 * node restarts. All calls need the `alter-configs` permission on the cluster. On Apache Kafka, they reject with
 * `MillraceError` REQUEST_REFUSED.
 */
export class NodeAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /** Returns the log levels of a node, and the clients whose requests it logs. */
  async logging(nodeId: number, options: CallOptions = {}): Promise<NodeLogging> {
    check('admin.nodes.logging', NODES.read, { nodeId, options })
    return this.calls.run(options, (call) => send(call, { nodeId, action: 'logging' }))
  }

  /** Changes the level of a logger, and returns the new state. */
  async setLogLevel(nodeId: number, change: LogLevelChange, options: CallOptions = {}): Promise<NodeLogging> {
    check('admin.nodes.setLogLevel', NODES.setLogLevel, { nodeId, change, options })
    const { logger: name = 'root', level } = change
    return this.calls.run(options, (call) => send(call, { nodeId, action: 'set-level', name, level }))
  }

  /** Makes a broker log the requests of one client for a limited time, without their payloads. */
  async logRequests(nodeId: number, client: RequestLogging, options: CallOptions = {}): Promise<NodeLogging> {
    check('admin.nodes.logRequests', NODES.logRequests, { nodeId, client, options })
    const { clientId: name, durationMs } = client
    return this.calls.run(options, (call) => send(call, { nodeId, action: 'log-requests', name, durationMs }))
  }

  /** Returns the status, settings and recent log lines of a node. */
  async report(nodeId: number, options: CallOptions = {}): Promise<NodeDebugReport> {
    check('admin.nodes.report', NODES.read, { nodeId, options })
    return this.calls.run(options, (call) => send(call, { nodeId, action: 'report' }))
  }

  /** Returns the metrics of a node in the Prometheus text format. The node needs no `http.listener`. */
  async metrics(nodeId: number, options: CallOptions = {}): Promise<string> {
    check('admin.nodes.metrics', NODES.read, { nodeId, options })
    return this.calls.run(options, (call) => send(call, { nodeId, action: 'metrics' }))
  }

  /**
   * Profiles a node for up to a minute, and returns the contents of a `.cpuprofile` file. If the node is already being
   * profiled, the call returns that profile. Starting the profiler pauses the node for a few hundred milliseconds.
   */
  async profile(nodeId: number, durationMs: number, options: CallOptions = {}): Promise<object> {
    check('admin.nodes.profile', NODES.profile, { nodeId, durationMs, options })
    return this.calls.run(options, async (call) => {
      let profile = await send<object | null>(call, { nodeId, action: 'start-profile', durationMs })
      while (profile === null) {
        await new Promise<void>((resolve) => call.cluster.world.after(POLL_MS, resolve))
        profile = await send(call, { nodeId, action: 'profile' })
      }
      return profile
    })
  }
}

function send<Result>(call: AdminCall, request: Request): Promise<Result> {
  const { nodeId } = request
  return call.retry(`node ${nodeId}`, async () => {
    const connection = await connectionFor(call, nodeId)
    const response = await connection.send(DebugNodeApi, { name: '', level: null, durationMs: 0, ...request })
    if (response.errorCode === ErrorCode.UNSUPPORTED_VERSION) throw unsupported(`Node ${nodeId}`)
    if (response.errorCode === ErrorCode.BROKER_NOT_AVAILABLE)
      throw new MillraceError('UNREACHABLE', `${response.errorMessage}`, { fix: 'Check that the node is running.' })
    checkResponse(response, `node ${nodeId}`)
    return JSON.parse(new TextDecoder().decode(response.result)) as Result
  })
}

/**
 * Returns a connection that reaches the node. Clients cannot connect to a controller or a fenced broker. For such a
 * node, the connection goes to the first reachable broker, which relays the requests.
 */
async function connectionFor(call: AdminCall, nodeId: number): Promise<Connection> {
  const { cluster } = call
  const connect = async (broker: number): Promise<Connection> => {
    const connection = await call.connection(broker)
    if (connection.supports(DebugNodeApi)) return connection
    throw unsupported(`Broker ${broker}`)
  }
  if (cluster.brokerIds.length === 0) await cluster.refreshBrokers()
  if (cluster.brokerIds.length === 0 || cluster.brokerIds.includes(nodeId)) return connect(nodeId)
  return Promise.any(cluster.brokerIds.map(connect)).catch(({ errors }: AggregateError) => Promise.reject(errors[0]))
}

function unsupported(node: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `${node} does not support this: it runs Apache Kafka.`, {
    fix: 'Upgrade Millrace. For the log levels of Apache Kafka, use kafka-configs --entity-type broker-loggers.',
  })
}

const common = { nodeId: integerAtLeast(0), options: limits }
const NODES = {
  read: namedArguments(common),
  setLogLevel: namedArguments({
    ...common,
    change: objectOf<LogLevelChange>('{ logger, level }', { logger: optional(text), level: orNull(text) }),
  }),
  logRequests: namedArguments({
    ...common,
    client: objectOf<RequestLogging>('{ clientId, durationMs }', { clientId: text, durationMs: integerAtLeast(0) }),
  }),
  profile: namedArguments({ ...common, durationMs: integerAtLeast(1) }),
}
