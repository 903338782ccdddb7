import { MillraceError } from '@millrace/base'
import { type Client, clientConfig, createClient } from '@millrace/client'
import { ClusterAuthenticator } from '@millrace/http-auth'
import type { ConfigProblem, Connector, Properties } from './connector.ts'
import { type Registries, registryConnections } from './converters/registry-connection.ts'
import {
  CLIENT_ROLES,
  type ClientRole,
  type Login,
  loginFromOptions,
  misplacedSecurity,
  overriddenLogin,
  securitySettings,
} from './settings/client-security.ts'
import { keysWithoutEffect } from './settings/common-keys.ts'
import type { WorkerConfig } from './settings/worker-config.ts'

/**
 * A connector's connections to the cluster and the schema registry. Disposing of it closes the clients that are not
 * shared.
 */
export interface ConnectorConnection extends AsyncDisposable {
  readonly clients: Readonly<Record<ClientRole, Client>>
  readonly registries: Registries
}

type Logins = Readonly<Record<ClientRole, Login>>

/** Matches the settings that the `Principal` override policy allows, as in Kafka Connect. */
const PRINCIPAL_KEY = /^\w+\.override\.(security\.protocol|sasl\.jaas\.config|sasl\.mechanism)$/

/**
 * The clients of a worker and of its connectors. A connector's producer starts with the worker's security settings. The
 * worker's `producer.…` settings override those, and the connector's `producer.override.…` settings override both. The
 * same applies to `consumer` and `admin`.
 */
export class Connections {
  /** The worker's own client, for its group and the internal topics. */
  readonly client: Client
  private readonly config: WorkerConfig
  private readonly worker: Login
  private readonly logins: Logins
  private readonly shared: ReadonlyMap<Login, Client>

  /**
   * Creates the connections from the worker's settings. Rejects with `MillraceError` CONFIG_INVALID if they are
   * invalid.
   */
  static async read(config: WorkerConfig): Promise<Connections> {
    const worker = await workerLogin(config)
    const logins = { producer: worker, consumer: worker, admin: worker }
    for (const role of CLIENT_ROLES)
      logins[role] = (await overriddenLogin(worker, config.properties, `${role}.`)) ?? worker
    // Validate the registry settings now, so that an error stops the worker instead of failing every connector.
    await registryConnections({}, config.properties, worker.options)
    return new Connections(config, worker, logins)
  }

  private constructor(config: WorkerConfig, worker: Login, logins: Logins) {
    this.config = config
    this.worker = worker
    this.logins = logins
    this.shared = createClients([worker, ...Object.values(logins)])
    this.client = this.shared.get(worker) as Client
  }

  /**
   * Opens a connector's clients. Secret references in `properties` must already be resolved. Rejects with
   * `MillraceError` CONFIG_INVALID for invalid settings.
   */
  async open(connector: Connector, properties: Properties): Promise<ConnectorConnection> {
    const [problem] = this.problems(connector, properties)
    if (problem !== undefined) throw new MillraceError('CONFIG_INVALID', problem.message)
    const main = connector.kind === 'source' ? 'producer' : 'consumer'
    const logins = await this.connectorLogins(main, properties)
    const registries = await registryConnections(properties, this.config.properties, logins[main].options)
    const own = createClients(Object.values(logins).filter((login) => !this.shared.has(login)))
    const client = (role: ClientRole): Client => (own.get(logins[role]) ?? this.shared.get(logins[role])) as Client
    return {
      clients: { producer: client('producer'), consumer: client('consumer'), admin: client('admin') },
      registries,
      [Symbol.asyncDispose]: () => this.closeAll(own),
    }
  }

  /** Reports a connector's client settings that the override policy forbids, or that have the wrong prefix. */
  problems(connector: Connector, properties: Properties): readonly ConfigProblem[] {
    const policy = this.config['connector.client.config.override.policy']
    const isAllowed = (key: string): boolean => policy === 'All' || (policy === 'Principal' && PRINCIPAL_KEY.test(key))
    const forbidden = Object.keys(properties)
      .filter((key) => /^(producer|consumer|admin)\.override\./.test(key) && !isAllowed(key))
      .map((key) => ({
        key,
        message: `The workers have the override policy ${policy}, which does not allow a connector to set ${key}.`,
      }))
    const misplaced = misplacedSecurity(keysWithoutEffect(connector, properties), 'override.')
    return misplaced === null ? forbidden : [...forbidden, misplaced]
  }

  /**
   * Returns the authenticator that checks REST API users against the cluster, or null if authentication is disabled.
   */
  authenticator(): ClusterAuthenticator | null {
    const { options } = this.worker
    if (this.config['rest.users'].length === 0 || !options.sasl) return null
    const claim = this.config.properties['sasl.oauthbearer.sub.claim.name']
    return new ClusterAuthenticator({ connection: options, ...(claim !== undefined && { claim }) })
  }

  close(): Promise<void> {
    return this.closeAll(this.shared)
  }

  /**
   * Resolves the login for each client role. A role without its own settings uses the login of the connector's main
   * client: the producer of a source, or the consumer of a sink. So users need to override only that one login.
   */
  private async connectorLogins(main: ClientRole, properties: Properties): Promise<Logins> {
    const overridden = (role: ClientRole) => overriddenLogin(this.logins[role], properties, `${role}.override.`)
    const own = await overridden(main)
    const logins = { ...this.logins, ...(own !== null && { [main]: own }) }
    for (const role of CLIENT_ROLES.filter((other) => other !== main))
      logins[role] = (await overridden(role)) ?? (own !== null && logins[role] === this.worker ? own : logins[role])
    return logins
  }

  private async closeAll(clients: ReadonlyMap<Login, Client>): Promise<void> {
    const timeoutMs = this.config['task.shutdown.graceful.timeout.ms']
    await Promise.all([...clients.values()].map((client) => client.close({ timeoutMs })))
  }
}

function createClients(logins: readonly Login[]): ReadonlyMap<Login, Client> {
  return new Map([...new Set(logins)].map((login) => [login, createClient(login.options)]))
}

async function workerLogin(config: WorkerConfig): Promise<Login> {
  const settings = securitySettings(config.properties, '')
  const defaults = {
    bootstrap: config['bootstrap.servers'],
    clientId: config['client.id'] ?? `connect-${config['group.id']}`,
    metadataMaxAgeMs: config['metadata.max.age.ms'],
  }
  const { connection } = config
  const options = { ...defaults, ...(connection ?? (await clientConfig(settings))) }
  return connection === null ? { options, settings } : loginFromOptions(options)
}
