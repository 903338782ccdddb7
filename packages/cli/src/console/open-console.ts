import { type Address, type Logger, MillraceError } from '@millrace/base'
import type { Client, ConnectionOptions } from '@millrace/client'
import {
  type Console,
  type ConsoleCluster,
  type ConsoleOptions,
  type ConsoleAuth,
  startConsole,
} from '@millrace/console'
import { aclMissing, ClusterWatch, missingAcls, type NodeEndpoints, watchCertificates } from '@millrace/diagnostics'
import type { SchemaRegistry } from '@millrace/registry'
import { httpAccess } from '../http-access.ts'
import { getText, type HttpEndpoint, httpEndpoints } from '../http-endpoints.ts'
import { watchOwnAcls } from '../serving/own-acls.ts'

/** How long the nodes' HTTP endpoints are cached. */
const VALID_MS = 30_000
/** The shorter cache time that applies while a node's endpoint is unknown. */
const MISSING_MS = 1_000

export interface OpenConsoleDeps extends Address, Pick<ConsoleCluster, 'authorizerProperties'> {
  /** The console takes ownership of this client and closes it. */
  readonly client: Client
  readonly connection: ConnectionOptions
  readonly authenticator: ConsoleAuth
  /** The display name of the cluster. Default: its id. */
  readonly name?: string
  /** The schema registry, or null if none is configured. */
  readonly schemas: SchemaRegistry | null
  /** See `ConsoleOptions`. */
  readonly connectUrls?: readonly string[]
  readonly log: Logger
  /** The function that serves HTTPS, or null for plain HTTP. */
  readonly serve: NonNullable<ConsoleOptions['serve']> | null
}

/** Opens a standalone console, which connects to the cluster as an ordinary client. */
export async function openConsole(options: OpenConsoleDeps): Promise<Console> {
  const { client, connection, authenticator, schemas, name, serve, authorizerProperties = new Map(), ...deps } = options
  const nodes = new ClusterEndpoints(client, connection)
  const cluster = { client, nodes, schemas, authenticator, authorizerProperties, ...(name !== undefined && { name }) }
  const watch = new ClusterWatch({ client, nodes })
  const console = await startConsole({ ...deps, cluster, watch, ...(serve !== null && { serve }) })
  const { tls } = connection
  const report = watch.report.bind(watch)
  const stopCertificates = tls ? watchCertificates({ client, tls: tls === true ? {} : tls, report }) : null
  const stopAcls = watchOwnAcls({
    log: deps.log,
    check: () => missingAcls(client.admin, { groups: true }),
    report: (missing) => report('acls', missing.map(aclMissing)),
  })
  return {
    url: console.url,
    close: () => {
      stopCertificates?.()
      stopAcls()
      return console.close()
    },
  }
}

/** Discovers the nodes' HTTP endpoints by reading the broker settings. Apache Kafka brokers have no such endpoints. */
class ClusterEndpoints implements NodeEndpoints {
  private readonly client: Client
  private readonly connection: ConnectionOptions
  private found: Promise<readonly HttpEndpoint[]> | null = null
  private foundUntilMs = 0

  constructor(client: Client, connection: ConnectionOptions) {
    this.client = client
    this.connection = connection
  }

  async get(node: number, path: string): Promise<string> {
    const endpoint = (await this.endpoints()).find((candidate) => candidate.node === node)
    // Expire the cache early, because the node may still have been starting at the last lookup.
    if (endpoint === undefined || endpoint.failure !== undefined)
      this.foundUntilMs = Math.min(this.foundUntilMs, performance.now() + MISSING_MS)
    if (endpoint === undefined) throw new MillraceError('UNREACHABLE', `Node ${node} is not a running broker.`)
    return getText(endpoint, path)
  }

  /** Whether any node has an HTTP endpoint. A node that could not be queried is assumed to have one. */
  async haveAny(): Promise<boolean> {
    const found = await this.endpoints().catch(() => null)
    return found === null || found.some(({ url, failure }) => url !== null || failure !== undefined)
  }

  private endpoints(): Promise<readonly HttpEndpoint[]> {
    const now = performance.now()
    if (this.found !== null && now < this.foundUntilMs) return this.found
    this.foundUntilMs = now + VALID_MS
    // Re-read the credentials as well, because tokens expire.
    const found = httpAccess(this.connection).then((access) => httpEndpoints(this.client, access))
    found.catch(() => (this.found = null))
    this.found = found
    return found
  }
}
