import { join } from 'node:path'

export interface NodeAddress {
  readonly host: string
  /** The host that other nodes connect to, if it differs from `host`. */
  readonly peerHost?: string
  /** The port for Kafka clients. */
  readonly port: number
  /** The port for connections from other nodes. */
  readonly peerPort: number
  /** The HTTP port for health checks, metrics and groups. */
  readonly httpPort: number
}

/** The cluster-wide inputs of `formatProperties`. */
interface Cluster {
  /** The node addresses, starting with node 1. */
  readonly addresses: readonly NodeAddress[]
  readonly overrides: readonly string[]
}

/** The content of server.properties for node `id`, which is controller and broker. */
export function formatProperties(id: number, { addresses, overrides }: Cluster, data: string): string {
  const { host, peerHost = host, port, peerPort } = addresses[id - 1] as NodeAddress
  const voters = addresses.map((node, at) => `${at + 1}@${node.peerHost ?? node.host}:${node.peerPort}`)
  const lines = [
    'process.roles=broker,controller',
    `node.id=${id}`,
    `controller.quorum.voters=${voters.join(',')}`,
    `listeners=PLAINTEXT://${peerHost}:${port},CONTROLLER://${peerHost}:${peerPort}`,
    `advertised.listeners=PLAINTEXT://${host}:${port}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    // Use forward slashes, because backslashes would need escaping in a properties file.
    `log.dirs=${data.replaceAll('\\', '/')}`,
    ...overrides,
  ]
  return `${lines.join('\n')}\n`
}

/** The files of a node in the directory of the environment. */
export interface NodeFiles {
  readonly directory: string
  /** The mount point of the node's own disk, if it has one. */
  readonly disk: string
  /** The node's `log.dirs` directory. */
  readonly data: string
}

export function nodeFiles(environment: string, id: number): NodeFiles {
  const directory = join(environment, `n${id}`)
  const disk = join(directory, 'disk')
  return { directory, disk, data: join(disk, 'data') }
}
