import type { IncomingMessage, ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { SCHEMAS_TOPIC, VERSION } from '@millrace/base'
import type { ChangeRecord } from '@millrace/kafka-api'
import {
  type Registry,
  type RegistryAccess,
  listenerAccess,
  type Serve,
  startRegistry,
  subjectAuthorizer,
  topicLog,
} from '@millrace/registry-server'
import type { HttpLimits } from '../http/connections.ts'
import type { NodeSettings } from '../services/protocol.ts'
import { ServiceCluster } from '../services/service-cluster.ts'
import type { RunningService, ServiceContext } from '../services/service.ts'
import { RegistryChanges } from './registry-changes.ts'
import { LazyLog } from './lazy-log.ts'

/**
 * The registry's HTTP limits. The connection limit is high because clients keep connections open. Requests are
 * unlimited here, since the registry limits its own concurrency.
 */
const LIMITS: HttpLimits = { connections: 1000, answers: Infinity }
/** The response deadline. It is shorter than client timeouts, so that clients receive the reason for a failure. */
const RESPONSE_TIMEOUT_MS = 8_000
/**
 * How long the registry's Kafka client retries a failed request. This is shorter than `RESPONSE_TIMEOUT_MS`, so that
 * the HTTP response can report why the request failed.
 */
const RETRY_MS = 4_000
/** How long shutdown waits for requests in progress, which may be stuck waiting for the cluster. */
const SHUTDOWN_GRACE_MS = 1_000
const REPORT_INTERVAL_MS = 500

/**
 * Starts a node's schema registry. The registry is a Kafka client that reaches the brokers over inter-node connections.
 */
export async function startNodeRegistry(context: ServiceContext, settings: NodeSettings): Promise<RunningService> {
  const { world, node } = context
  const cluster = new ServiceCluster(context, settings)
  const { clock } = cluster
  const client = cluster.client({ clientId: 'schema-registry', retryTimeoutMs: RETRY_MS })
  // With `openTimeoutMs: 0`, the registry starts without waiting for the cluster. If the schemas are unavailable, each
  // request then gets an error that says why.
  const times = { timeoutMs: RESPONSE_TIMEOUT_MS, openTimeoutMs: 0 }
  const log = new LazyLog(topicLog({ ...times, client, clock, topic: SCHEMAS_TOPIC, log: world.log }))
  const changed = (record: ChangeRecord): void => node.notify('changed', record)
  const changes = settings.hasAuditLog ? new RegistryChanges({ world, nodeId: settings.nodeId, changed }) : null
  const registry = await startRegistry({
    host: '',
    port: 0,
    topic: async (...listener) => {
      const started = await log.start(...listener)
      return changes?.wrap(started) ?? started
    },
    log: world.log,
    info: { clusterId: settings.clusterId, version: VERSION },
    access: createAccess(cluster, changes),
    serve: serveBy(context, changes),
  }).catch(async (error: unknown) => {
    await client.close({ timeoutMs: 0 })
    throw error
  })
  // Open an existing topic right away, so that broken records are detected before the first request.
  if (await node.call('hasSchemasTopic'))
    await log.open().catch((error: unknown) => world.log.warn({ error }, 'the schema registry cannot use its topic'))
  const reports = clock.every(REPORT_INTERVAL_MS, () => reportBroken(context, registry))
  return {
    async close() {
      reports.cancel()
      const grace = sleep(SHUTDOWN_GRACE_MS, undefined, { ref: false })
      try {
        await Promise.race([registry.close(), grace])
      } finally {
        await client.close({ timeoutMs: 0 })
      }
    },
  }
}

function reportBroken({ node }: ServiceContext, { brokenRecords }: Registry): void {
  node.notify('registryFoundBroken', { count: brokenRecords.length, firstOffset: brokenRecords[0]?.offset ?? -1 })
}

/** Returns the registry's access control, or null if neither authentication nor authorization is required. */
function createAccess(cluster: ServiceCluster, changes: RegistryChanges | null): RegistryAccess | null {
  const { authorizerProperties, authentication } = cluster.settings
  const authorizer = subjectAuthorizer(authorizerProperties, cluster.acls)
  const isOpen = authorizer === null && authentication === 'none'
  return isOpen ? null : listenerAccess(cluster, authorizer, (user) => changes?.loggedIn(user))
}

function serveBy({ node, serve }: ServiceContext, changes: RegistryChanges | null): Serve {
  return (server) => {
    server.prependListener('request', ({ socket, headers }: IncomingMessage, response: ServerResponse) => {
      changes?.begin(socket.remoteAddress ?? '', headers['user-agent'] ?? null)
      response.once('close', () => node.notify('registryResponded', response.statusCode))
    })
    return serve(server, { limits: LIMITS })
  }
}
