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

/** The lines of server.properties that place and connect node `id`, which is controller and broker. */
export function wiring(id: number, addresses: readonly NodeAddress[], data: string): readonly string[] {
  const { host, peerHost = host, port, peerPort } = addresses[id - 1] as NodeAddress
  const voters = addresses.map((node, at) => `${at + 1}@${node.peerHost ?? node.host}:${node.peerPort}`)
  return [
    'process.roles=broker,controller',
    `node.id=${id}`,
    `controller.quorum.voters=${voters.join(',')}`,
    `listeners=PLAINTEXT://${peerHost}:${port},CONTROLLER://${peerHost}:${peerPort}`,
    `advertised.listeners=PLAINTEXT://${host}:${port}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    // Use forward slashes, because backslashes would need escaping in a properties file.
    `log.dirs=${data.replaceAll('\\', '/')}`,
  ]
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
