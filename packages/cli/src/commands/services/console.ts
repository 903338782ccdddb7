import { credentialsInUrl, isLoopback, type Logger, COMMIT, VERSION } from '@millrace/base'
import type { Client, ConnectionOptions } from '@millrace/client'
import type { Console, ConsoleAuth } from '@millrace/console'
import { processLogger } from '@millrace/runtime/logger'
import { type RegistryConnection, schemaRegistry } from '@millrace/registry'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { loginAuth } from '../../console/login-auth.ts'
import { openConsole } from '../../console/open-console.ts'
import { failWith, UsageError } from '../../failure.ts'
import { fitInto, memoryLimit } from '../../memory.ts'
import { namesRegistry, registryConnection } from '../../schemas/registry-access.ts'
import { parseListener, waitForClusterId, withListenerOption } from '../../serving/beside-cluster.ts'
import { hasCredentials, requiresLogin } from '../../serving/login.ts'
import { checkLoginIsEncrypted, secureServe } from '../../serving/secure-serve.ts'
import { serverSettings } from '../../serving/server-settings.ts'
import { onShutdownSignal } from '../../signals.ts'

interface ServeConsoleOptions extends ClusterOptions {
  readonly registry?: string
  /** Comma-separated URLs of connector workers. */
  readonly connect?: string
  readonly listener: string
  /** Whether users must log in. Default: if the console has credentials, and listens on a network address. */
  readonly login?: boolean
  /** Whether passwords may reach the console over the network without TLS. */
  readonly allowHttp?: boolean
  /** A file with settings of the console itself. */
  readonly config?: string
}

/** Runs the console until a signal stops it. It keeps serving while the cluster is unreachable. */
export async function serveConsole(options: ServeConsoleOptions): Promise<void> {
  const at = parseListener(options.listener, '127.0.0.1:8080')
  const log = processLogger({ pretty: options.json !== true })
  fitInto(memoryLimit(), { consoles: 1 }, log)
  const settings = serverSettings(options.config)
  const serve = await secureServe(settings, log)
  // Do not default to the local registry, because it may belong to another cluster.
  const registry = namesRegistry(options) ? await registryConnection(options) : null
  const schemas = registry === null ? null : schemaRegistry(registry)
  const connectUrls = parseConnectUrls(options)
  let running: Console | null = null
  onShutdownSignal((signal) => {
    log.info({ signal }, 'console stopping')
    Promise.resolve(running?.close()).then(() => process.exit(0), failWith)
  })
  const run = async (client: Client, connection: ConnectionOptions): Promise<void> => {
    const login = requiresLogin(options, {
      ...at,
      hasCredentials: hasAnyCredentials(connection, registry, connectUrls),
    })
    const authenticator: ConsoleAuth = login
      ? loginAuth(connection, registry)
      : { kind: 'open', mayChange: isLoopback(at.host) }
    checkLoginIsEncrypted('console', { ...options, login }, { ...at, serve })
    const deps = {
      ...at,
      client,
      connection,
      authenticator,
      schemas,
      connectUrls,
      log,
      serve,
      authorizerProperties: settings,
    }
    running = await openConsole(deps).catch((error: unknown) => {
      throw withListenerOption(error)
    })
    log.info(
      { url: running.url, bootstrap: String(connection.bootstrap), version: VERSION, commit: COMMIT },
      'console ready',
    )
    warnOfExposure(authenticator, log)
    log.info({ cluster: await waitForClusterId(client, log) }, 'connected to the cluster')
    await new Promise(() => undefined)
  }
  await withClient(options, run, { outlivesReader: true, clientId: 'console' })
}

/** Whether the console authenticates to the cluster, the schema registry or a Connect worker. */
function hasAnyCredentials(
  connection: ConnectionOptions,
  registry: RegistryConnection | null,
  connectUrls: readonly string[],
): boolean {
  const urls = [registry?.url ?? [], connectUrls].flat()
  return (
    hasCredentials(connection) ||
    (registry !== null && (registry.auth !== undefined || hasCredentials(registry))) ||
    urls.some((url) => credentialsInUrl(new URL(url)) !== null)
  )
}

function parseConnectUrls({ connect = '' }: ServeConsoleOptions): readonly string[] {
  const urls = connect.split(',').filter((url) => url.trim() !== '')
  const wrong = urls.find((url) => !/^https?:$/.test(URL.parse(url)?.protocol ?? ''))
  if (wrong === undefined) return urls
  throw new UsageError(`--connect: "${wrong}" is not a valid URL.`, 'Use the form --connect http://connect-1:8083.')
}

/** Warns about what the listener exposes. */
function warnOfExposure(authenticator: ConsoleAuth, log: Logger): void {
  if (authenticator.kind === 'open' && !authenticator.mayChange)
    log.info(
      {},
      'the console is read-only and requires no authentication, so anyone who can reach it can see the cluster; use --login to enable authentication',
    )
}
