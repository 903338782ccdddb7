import { type Address, COMMIT, type Logger, MillraceError, VERSION } from '@millrace/base'
import { type AuthorizationError, type Client, type ConnectionOptions, isAccessError } from '@millrace/client'
import { processLogger } from '@millrace/runtime/logger'
import {
  authorizerSettings,
  ClusterAccess,
  missingTopicAcls,
  type Registry,
  type Serve,
  startRegistry,
  topicLog,
} from '@millrace/registry-server'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { failWith } from '../../failure.ts'
import { fitInto, memoryLimit } from '../../memory.ts'
import { hasCredentials, requiresLogin } from '../../serving/login.ts'
import { watchOwnAcls } from '../../serving/own-acls.ts'
import { checkLoginIsEncrypted, secureServe } from '../../serving/secure-serve.ts'
import { type ServerSettings, serverSettings } from '../../serving/server-settings.ts'
import { parseListener, waitForClusterId, withListenerOption } from '../../serving/beside-cluster.ts'
import { onShutdownSignal } from '../../signals.ts'

interface RegistryOptions extends ClusterOptions {
  readonly listener: string
  readonly topic: string
  readonly group: string
  /** Whether users must authenticate. Default: if the registry has credentials, and listens on a network address. */
  readonly login?: boolean
  readonly allowHttp?: boolean
  /** A file with settings of the registry itself. */
  readonly config?: string
}

/** Runs a standalone schema registry until a signal stops it. */
export async function registry(options: RegistryOptions): Promise<void> {
  const at = parseListener(options.listener, '127.0.0.1:8081')
  const log = processLogger({ pretty: options.json !== true })
  fitInto(memoryLimit(), { registries: 1 }, log)
  const settings = serverSettings(options.config)
  const serve = await secureServe(settings, log)
  let running: Registry | null = null
  onShutdownSignal((signal) => {
    log.info({ signal }, 'schema registry stopping')
    Promise.resolve(running?.close()).then(() => process.exit(0), failWith)
  })
  const run = async (client: Client, connection: ConnectionOptions): Promise<void> => {
    log.info({ bootstrap: String(connection.bootstrap), version: VERSION, commit: COMMIT }, 'schema registry starting')
    const login = requiresLogin(options, { ...at, hasCredentials: hasCredentials(connection) })
    if (login) checkCanAuthenticate(connection)
    checkLoginIsEncrypted('schema registry', { ...options, login }, { ...at, serve })
    running = await start(client, { ...options, ...at, login, log, connection, settings, serve })
    await new Promise(() => undefined)
  }
  await withClient(options, run, { outlivesReader: true })
}

interface RegistryDeps extends RegistryOptions, Address {
  readonly log: Logger
  readonly connection: ConnectionOptions
  readonly settings: ServerSettings
  readonly serve: Serve | null
}

async function start(client: Client, deps: RegistryDeps): Promise<Registry> {
  const { host, port, topic, group, log, serve } = deps
  const info = { clusterId: await waitForClusterId(client, log), version: VERSION }
  const access = deps.login === true ? await resolveAccess(client, deps) : null
  const records = topicLog({ client, topic, group, log })
  let mayRead = true
  const hasClusterAccess = (): boolean => mayRead && access?.isAvailable !== false
  const options = { topic: records, log, host, port, info, access, hasClusterAccess, ...(serve !== null && { serve }) }
  const registry = await startRegistry(options).catch((error: unknown) => {
    throw withListenerOption(error)
  })
  log.info({ url: registry.url, topic, cluster: info.clusterId }, 'schema registry ready')
  const { sasl } = deps.connection
  const principal = sasl && 'username' in sasl ? `User:${sasl.username}` : null
  const check = async (): Promise<readonly Error[]> => {
    await access?.refresh()
    const missing = await missingTopicAcls(client.admin, { topic, group, principal }).catch((error: unknown) => {
      if (isAccessError(error)) mayRead = false
      throw error
    })
    mayRead = !missing.some(deniesReading)
    return missing
  }
  watchOwnAcls({ log, check })
  return registry
}

/**
 * Whether the missing ACLs include read access. A registry that lacks only write access can still serve schemas that
 * are already registered.
 */
function deniesReading({ missing }: AuthorizationError): boolean {
  return missing.some(({ operation }) => operation === 'read')
}

function checkCanAuthenticate({ sasl }: ConnectionOptions): void {
  if (!sasl)
    throw new MillraceError('CONFIG_INVALID', 'The registry can authenticate its users only on a cluster with SASL.', {
      fix: 'Set the credentials of the registry in --command-config: security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config. To let everyone read and change schemas, pass --no-login.',
    })
}

function resolveAccess(client: Client, { log, connection, settings }: RegistryDeps): Promise<ClusterAccess> {
  const claim = settings.get('sasl.oauthbearer.sub.claim.name')
  return ClusterAccess.open({ client, log, settings: authorizerSettings(settings), claim }, connection)
}
