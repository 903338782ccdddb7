import { type Client, type ClientConfig, clientConfig, createClient } from '@millrace/client'
import { ClusterAuthenticator } from '@millrace/http-auth'
import type { Properties } from '../connector.ts'
import type { WorkerConfig } from '../settings/worker-config.ts'

/** The clients for the connectors. They can authenticate as other users than the worker itself. */
export interface ConnectorClients {
  /** For the records of sources and dead letters, with the settings `producer.…`. */
  readonly producer: Client
  /** For the records of sinks, with the settings `consumer.…`. */
  readonly consumer: Client
  /** For the topics that connectors need, with the settings `admin.…`. */
  readonly admin: Client
}

/** How the worker and its connectors connect to the brokers. */
export interface Connections {
  readonly worker: ClientConfig
  /** Those that differ from the worker's. */
  readonly connectors: ReadonlyMap<keyof ConnectorClients, ClientConfig>
}

const PURPOSES = ['producer', 'consumer', 'admin'] as const
const SECURITY = /^(security\.protocol$|ssl\.|sasl\.)/

/**
 * Reads how the worker connects to the brokers. A purpose without settings of its own uses those of the worker, so that nothing is less secure than the
 * worker itself. Rejects with `MillraceError` CONFIG_INVALID.
 */
export async function readConnections(properties: Properties): Promise<Connections> {
  const common = securityOf(properties, '')
  const connectors = new Map<keyof ConnectorClients, ClientConfig>()
  for (const purpose of PURPOSES) {
    const own = securityOf(properties, `${purpose}.`)
    if (Object.keys(own).length > 0) connectors.set(purpose, await clientConfig({ ...common, ...own }))
  }
  return { worker: await clientConfig(common), connectors }
}

function securityOf(properties: Properties, prefix: string): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(properties)
      .filter(([key]) => key.startsWith(prefix) && SECURITY.test(key.slice(prefix.length)))
      .map(([key, value]) => [key.slice(prefix.length), value]),
  )
}

export function workerClient(config: WorkerConfig, { worker }: Connections): Client {
  return createClient({ ...worker, ...placeOf(config) })
}

export function connectorClients(config: WorkerConfig, own: Client, { connectors }: Connections): ConnectorClients {
  const clientOf = (purpose: keyof ConnectorClients): Client => {
    const connection = connectors.get(purpose)
    return connection === undefined ? own : createClient({ ...connection, ...placeOf(config) })
  }
  return { producer: clientOf('producer'), consumer: clientOf('consumer'), admin: clientOf('admin') }
}

/** Authenticates users of the cluster at the REST API; null if authentication is disabled. */
export function authenticatorOf(config: WorkerConfig, { worker }: Connections): ClusterAuthenticator | null {
  const { sasl } = worker
  if (config['rest.users'].length === 0 || !sasl) return null
  return new ClusterAuthenticator({
    connection: { ...worker, ...placeOf(config), sasl },
    claim: config.properties['sasl.oauthbearer.sub.claim.name'] ?? 'sub',
  })
}

function placeOf(config: WorkerConfig) {
  return {
    bootstrap: config['bootstrap.servers'],
    clientId: config['client.id'] ?? `connect-${config['group.id']}`,
    metadataMaxAgeMs: config['metadata.max.age.ms'],
  }
}
