import { join } from 'node:path'

/** The address of a node. */
export interface NodeAddress {
  readonly host: string
  /** The host for the other nodes, where it differs. */
  readonly peerHost?: string
  /** For clients. */
  readonly port: number
  /** For the other nodes. */
  readonly peerPort: number
  /** For health, metrics and groups. */
  readonly httpPort: number
}

/** What propertiesOf needs to know about the cluster. */
interface Cluster {
  /** From node 1 on. */
  readonly addresses: readonly NodeAddress[]
  readonly overrides: readonly string[]
}

/** The content of server.properties for node `id`, which is controller and broker. */
export function formatProperties(id: number, { addresses, overrides }: Cluster, data: string): string {
  const { host, peerHost = host, port, peerPort, httpPort } = addresses[id - 1] as NodeAddress
  const voters = addresses.map((node, at) => `${at + 1}@${node.peerHost ?? node.host}:${node.peerPort}`)
  const lines = [
    'process.roles=broker,controller',
    `node.id=${id}`,
    `controller.quorum.voters=${voters.join(',')}`,
    `listeners=PLAINTEXT://${peerHost}:${port},CONTROLLER://${peerHost}:${peerPort}`,
    `advertised.listeners=PLAINTEXT://${host}:${port}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    `http.listener=${peerHost}:${httpPort}`,
    // Windows backslashes would have to be escaped.
    `log.dirs=${data.replaceAll('\\', '/')}`,
    ...overrides,
  ]
  return `${lines.join('\n')}\n`
}

/** The files of a node in the directory of the environment. */
export interface NodeFiles {
  readonly directory: string
  readonly properties: string
  /** The output of all processes of the node. */
  readonly log: string
  readonly errors: string
  /** The mount point of the node's own disk, if it has one. */
  readonly disk: string
  /** `log.dirs` */
  readonly data: string
}

export function nodeFiles(environment: string, id: number): NodeFiles {
  const directory = join(environment, `n${id}`)
  const disk = join(directory, 'disk')
  return {
    directory,
    properties: join(directory, 'server.properties'),
    log: join(directory, 'node.log'),
    errors: join(directory, 'node.err'),
    disk,
    data: join(disk, 'data'),
  }
}
