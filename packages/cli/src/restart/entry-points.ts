// Finds the brokers through which a rolling restart reaches its cluster, even if it has left one of them down.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { formatAddress, MillraceError } from '@millrace/base'
import { givenSettings } from '../client-settings.ts'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { RestartMarker } from './restart-marker.ts'

/** The container port of the listener for clients on the Docker host. */
const HOST_LISTENER_PORT = 19092

interface ComposeService {
  readonly ports?: readonly { readonly target: number; readonly published?: string; readonly host_ip?: string }[]
}

export type ComposeServices = Readonly<Record<string, ComposeService>>

/** Returns the services of these Compose files, merged and with their variables replaced. */
export async function composeServices(files: readonly string[]): Promise<ComposeServices> {
  const args = ['compose', ...files.flatMap((file) => ['-f', file]), 'config', '--format', 'json']
  const { stdout } = await promisify(execFile)('docker', args).catch((cause: Error & { stderr?: string }) => {
    throw new MillraceError(
      'CONFIG_INVALID',
      `Compose cannot read the files: ${cause.stderr?.trim() || cause.message}`,
      {
        cause,
        fix: 'No node was stopped. Correct the files, and check that "docker compose" works.',
      },
    )
  })
  return (JSON.parse(stdout) as { readonly services?: ComposeServices }).services ?? {}
}

/** Throws if a node has no service, because the restart would stop halfway. */
export function requireServices(services: ComposeServices, ids: readonly number[]): void {
  const missing = ids.filter((id) => !Object.hasOwn(services, `n${id}`))
  if (missing.length > 0)
    throw new UsageError(
      `The Compose files have no service ${missing.map((id) => `n${id}`).join(', ')}. No node was stopped.`,
      'Repeat --compose for each file of the cluster, or list the IDs of the nodes to restart.',
    )
}

/** Returns the options with the published ports of all nodes as the bootstrap servers, unless the user has set any. */
export function withPublishedPorts<T extends ClusterOptions>(options: T, services: ComposeServices): T {
  const given = givenSettings(options.commandConfig)
  if ((options.bootstrap ?? given['bootstrap.servers'] ?? given['metadata.broker.list']) !== undefined) return options
  const addresses = Object.entries(services)
    .flatMap(([name, { ports = [] }]) => (/^n\d+$/.test(name) ? ports : []))
    .filter(({ target, published = '' }) => target === HOST_LISTENER_PORT && /^\d+$/.test(published))
    .map(({ host_ip: host = '', published }) =>
      formatAddress({ host: ['', '0.0.0.0', '::'].includes(host) ? '127.0.0.1' : host, port: Number(published) }),
    )
  return addresses.length === 0 ? options : { ...options, bootstrap: addresses.join() }
}

/** The brokers that an unfinished restart has seen. They lead to the cluster if the bootstrap servers are down. */
export class KnownBrokers {
  private readonly options: ClusterOptions
  private readonly marker: RestartMarker

  constructor(options: ClusterOptions, template: string) {
    this.options = options
    this.marker = new RestartMarker(['brokers', options.bootstrap, options.commandConfig, template])
  }

  remember(clusterId: string | null, addresses: readonly string[]): void {
    this.marker.write(`${clusterId} ${addresses.join()}`)
  }

  forget(): void {
    this.marker.remove()
  }

  /** Returns the remembered addresses if only they reach the cluster, and otherwise null. */
  async fallback(): Promise<string | null> {
    const [clusterId, bootstrap] = this.marker.text().split(' ')
    if (!bootstrap || (await clusterIdAt(this.options)) !== null) return null
    return (await clusterIdAt({ ...this.options, bootstrap })) === clusterId ? bootstrap : null
  }
}

function clusterIdAt(options: ClusterOptions): Promise<string | null> {
  const ask = withClient(options, async ({ admin }) => (await admin.describeCluster()).clusterId, {
    outlivesReader: true,
  })
  return ask.catch(() => null)
}
