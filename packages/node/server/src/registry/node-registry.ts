import type { IncomingMessage, ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Address,
  formatAddress,
  type Exposition,
  gauge,
  type Logger,
  type MetricFamily,
  SCHEMAS_TOPIC,
  VERSION,
  type World,
} from '@millrace/base'
import type { Client } from '@millrace/client'
import {
  type Registry,
  type RegistryAccess,
  listenerAccess,
  type Serve,
  startRegistry,
  subjectAuthorizer,
  topicLog,
} from '@millrace/registry-server'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import { HttpConnections, type HttpLimits } from '../http/connections.ts'
import type { HealthReason } from '../http/health.ts'
import { StreamServer } from '../http/stream-server.ts'
import type { StreamSocket } from '../http/stream-socket.ts'
import type { NodeService, ServiceDeps } from '../service-host.ts'
import { fromCallback } from '../from-callback.ts'
import { RegistryChanges } from './registry-changes.ts'
import { LazyLog } from './lazy-log.ts'

/** How many requests got which kind of status. */
type StatusCounts = Map<string, number>

/** Clients keep their connections open. The registry itself limits what it does at a time. */
const LIMITS: HttpLimits = { connections: 1000, answers: Infinity }
/** Shorter than the timeout of clients, so that they receive the reason. */
const RESPONSE_TIMEOUT_MS = 8_000
/** How long the client retries a failed request. Shorter than `RESPONSE_TIMEOUT_MS`, so that the response can give the reason. */
const RETRY_MS = 4_000
/** A request that waits for the cluster must not block shutdown. */
const SHUTDOWN_GRACE_MS = 1_000

interface Started {
  readonly client: Client
  readonly registry: Registry
  readonly answers: StatusCounts
  readonly log: Logger
}

/** The schema registry of a node. It uses the cluster as a client, by the connections between nodes. */
export class NodeRegistry implements NodeService {
  private readonly client: Client
  private readonly registry: Registry
  private readonly answers: StatusCounts
  private readonly log: Logger

  private constructor({ client, registry, answers, log }: Started) {
    this.client = client
    this.registry = registry
    this.answers = answers
    this.log = log
  }

  /** Rejects if it cannot listen. */
  static async start(deps: ServiceDeps): Promise<NodeRegistry> {
    const { world, at } = deps
    const cluster = await deps.openCluster()
    const { image } = cluster.broker.context
    const { clock } = cluster
    const client = cluster.client({ clientId: 'schema-registry', retryTimeoutMs: RETRY_MS })
    // Opened without waiting for the cluster, so that each request gets the reason why its schemas cannot be read.
    const times = { timeoutMs: RESPONSE_TIMEOUT_MS, openTimeoutMs: 0 }
    const log = new LazyLog(topicLog({ ...times, client, clock, topic: SCHEMAS_TOPIC, log: world.log }))
    const answers: StatusCounts = new Map()
    const nodeId = cluster.broker.context.config.nodeId
    const changes = deps.changed === null ? null : new RegistryChanges({ world, nodeId, changed: deps.changed })
    try {
      const registry = await startRegistry({
        ...at,
        topic: async (...listener) => {
          const started = await log.start(...listener)
          return changes?.wrap(started) ?? started
        },
        log: world.log,
        info: { clusterId: image.clusterId ?? '', version: VERSION },
        access: createAccess(cluster, changes),
        serve: serveBy(cluster, { world, answers, changes }),
      })
      world.log.info({ url: registry.url }, 'schema registry ready')
      // Problems with its records are known then before anybody asks for them.
      if (image.topicByName(SCHEMAS_TOPIC) !== null)
        await log
          .open()
          .catch((error: unknown) => world.log.warn({ error }, 'the schema registry cannot use its topic'))
      return new NodeRegistry({ client, registry, answers, log: world.log })
    } catch (error) {
      await client.close({ timeoutMs: 0 })
      throw error
    }
  }

  get problems(): readonly HealthReason[] {
    const { brokenRecords } = this.registry
    const [first] = brokenRecords
    if (first === undefined) return []
    const records = brokenRecords.length === 1 ? 'a record' : `${brokenRecords.length} records`
    const message = `The schema registry cannot use ${records} of the topic ${SCHEMAS_TOPIC}, the first at offset ${first.offset}. See the log of the node for the reason. All other schemas are served.`
    return [{ reason: 'schema-registry', message }]
  }

  metrics(into: Exposition): void {
    into.add(BROKEN, [], this.registry.brokenRecords.length)
    for (const [status, count] of this.answers) into.add(REQUESTS, [status], count)
  }

  async stop(): Promise<void> {
    const end = this.registry.close().catch((error: unknown) => {
      this.log.warn({ error }, 'the schema registry stopped with an error')
    })
    await Promise.race([end, sleep(SHUTDOWN_GRACE_MS, undefined, { ref: false })])
    await this.client.close({ timeoutMs: 0 })
  }
}

/** Null if neither authentication nor authorization is required. */
function createAccess(
  { broker, protection, security, httpAuthenticator }: NodeCluster,
  changes: RegistryChanges | null,
): RegistryAccess | null {
  const { config, image } = broker.context
  const authorizer = subjectAuthorizer(config.properties, image.acls)
  const isOpen = authorizer === null && security.authenticator === null && !protection.needsCertificate
  return isOpen ? null : listenerAccess(httpAuthenticator, authorizer, (user) => changes?.loggedIn(user))
}

interface Noted {
  readonly world: World
  readonly answers: StatusCounts
  readonly changes: RegistryChanges | null
}

function serveBy({ protection, security }: NodeCluster, { world, answers, changes }: Noted): Serve {
  return async (server, at) => {
    const connections = new HttpConnections(world, LIMITS)
    server.keepAliveTimeout = 0
    server.prependListener('request', (request: IncomingMessage, response: ServerResponse) => {
      const socket = request.socket as unknown as StreamSocket
      connections.begin(socket, false)
      changes?.begin(socket.remoteAddress, request.headers['user-agent'] ?? null)
      response.once('close', () => {
        connections.endRequest(socket, false)
        const status = `${Math.floor(response.statusCode / 100)}xx`
        answers.set(status, (answers.get(status) ?? 0) + 1)
      })
    })
    const listener = new StreamServer({ streams: security.streams, server, connections })
    const bound = await fromCallback<Address>((done) => listener.listen(at, done))
    const scheme = protection.tls === null ? 'http' : 'https'
    return { url: `${scheme}://${formatAddress(bound)}`, close: (answered) => listener.close(answered) }
  }
}

const BROKEN = gauge(
  'millrace_schema_registry_broken_records',
  [],
  'Records of the topic _schemas that the schema registry of this node cannot use.',
)
const REQUESTS: MetricFamily = {
  name: 'millrace_schema_registry_requests_total',
  type: 'counter',
  help: 'Requests to the schema registry of this node, by the first digit of the response status.',
  labels: ['status'],
}
