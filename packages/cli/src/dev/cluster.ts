import { formatAddress, canonicalAddress, propertyText } from '@millrace/base'
import type { Client } from '@millrace/client'

export interface DevOptions {
  readonly nodes: number
  /** 0: free ports. */
  readonly port: number
  /** The bind address of everything except the inter-node listener. Default: 127.0.0.1. */
  readonly host?: string
  /** Advertised addresses, as `host` or `host:port`: the first on `port`, each additional one on its own port. */
  readonly advertise?: readonly string[]
  /** A file that will have the first address to advertise. */
  readonly advertiseFile?: string
  /** The port of the first node's HTTP endpoint. Default: 20,000 above `port`, or free ones. */
  readonly httpPort?: number
  /** The port at which other nodes reach the first one. Default: 10,000 above `port`, or free ones. */
  readonly peerPort?: number
  /** False: without a schema registry. */
  readonly registry: boolean
  /** The port of the schema registry. Default: 8081, or a free one. */
  readonly registryPort?: number
  /** False: without a console. */
  readonly console?: boolean
  /** The port of the console. Default: 8080, or the next free one. */
  readonly consolePort?: number
  readonly data?: string
  /** The topics to create. Default: `hello`, with a few records. */
  readonly topic?: readonly string[]
  readonly json?: boolean
  readonly verbose?: boolean
  /** Whether to run a worker for connectors, or the port of its REST API. */
  readonly connect?: true | number
  /** A file with connectors for this worker. */
  readonly connectors?: string
  /** A cluster file, or a directory of them. */
  readonly apply?: string
  /** Settings of all nodes, which override those of the environment. */
  readonly settings?: Readonly<Record<string, string>>
  /** Runs before anything else uses the cluster. If it rejects, the cluster is stopped. */
  readonly fill?: (client: Client) => Promise<void>
}

/** The ports of one node. */
export interface NodePorts {
  readonly client: number
  /** For the other nodes. */
  readonly peer: number
  readonly http: number
  /** Of the schema registry, which only the first node has; null if there is none. */
  readonly registry: number | null
  /** Ports of listeners that advertise their own address, where `client` advertises another. */
  readonly spare?: number
  /** Settings that replace the usual ones, with which the node listens on 127.0.0.1. */
  readonly settings?: Readonly<Record<string, string>>
}

export const LOOPBACK = '127.0.0.1'

/** Whether the host means all interfaces. */
export function isWildcardHost(host: string): boolean {
  return ['0.0.0.0', '::'].includes(canonicalAddress(host))
}

/** Where this machine reaches what listens on the host. */
export function ownHost(host = LOOPBACK): string {
  return isWildcardHost(host) ? LOOPBACK : host
}

export function ownUrl(host: string | undefined, port: number): string {
  return `http://${formatAddress({ host: ownHost(host), port })}`
}

/** The default port at which clients look for a schema registry. */
export const REGISTRY_PORT = 8081

/** The default port of the console. */
export const CONSOLE_PORT = 8080

/** A cluster that `millrace dev` runs. */
export interface DevCluster {
  /** The data directory; null if it is in memory. */
  readonly dir: string | null
  /** Whether the data is kept when the cluster stops. */
  readonly persistent: boolean
  /** Rejects when a node cannot start. */
  readonly ready: Promise<void>
  /** Starts the worker for connectors, if there is to be one. Resolves with the URL of its REST API. */
  startWorker?(): Promise<string>
  /**
   * Opens the console, if there is to be one, which reads schemas from the registry at this address. Resolves with its address, or with null if it cannot be
   * opened, which is then printed.
   */
  openConsole?(registry?: string | null): Promise<string | null>
  /** Whether the schema registry has its port. Only a node in this process can say so without a request. */
  hasRegistry?(): Promise<boolean>
  /** Kills one node without a clean stop. Only where each node is a process. */
  killNode?(id: number): Promise<void>
  /** Starts a node that was killed, with its data. */
  startNode?(id: number): void
  stop(): Promise<void>
  /** Kills all nodes at once, without a clean stop. */
  kill(): void
}

/** The `server.properties` of a node with its data in `dir`. */
export function properties(id: number, ports: readonly NodePorts[], dir: string): string {
  const { client, peer, http, registry, settings } = ports[id - 1] as NodePorts
  const replicas = Math.min(3, ports.length)
  const all = {
    'process.roles': 'broker,controller',
    'node.id': id,
    'controller.quorum.voters': ports.map((each, at) => `${at + 1}@${LOOPBACK}:${each.peer}`).join(),
    listeners: `PLAINTEXT://${LOOPBACK}:${client},CONTROLLER://${LOOPBACK}:${peer}`,
    'advertised.listeners': `PLAINTEXT://${LOOPBACK}:${client}`,
    'http.listener': `${LOOPBACK}:${http}`,
    ...(registry !== null && { 'schema.registry.listener': `${LOOPBACK}:${registry}` }),
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'log.dirs': dir,
    'default.replication.factor': replicas,
    'min.insync.replicas': Math.max(1, replicas - 1),
    'num.partitions': 3,
    'auto.create.topics.enable': true,
    'group.initial.rebalance.delay.ms': 0,
    ...settings,
  }
  const lines = Object.entries(all).map(([key, value]) => `${key}=${propertyText(String(value))}\n`)
  return `# Written by millrace dev.\n${lines.join('')}`
}
