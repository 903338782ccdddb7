import { formatAddress, canonicalAddress, propertyText } from '@millrace/base'
import type { Client } from '@millrace/client'

export interface DevOptions {
  readonly nodes: number
  /** The first node's client port, or 0 to pick free ports. */
  readonly port: number
  /** The bind address of everything except the inter-node listener. Default: 127.0.0.1. */
  readonly host?: string
  /**
   * The addresses to advertise, as `host` or `host:port`. Each gets its own listener. The first listens on
   * `DevOptions.port`, and each of the others on the port that it advertises.
   */
  readonly advertise?: readonly string[]
  /** A file that contains the first advertised address. Startup waits until the file has been written. */
  readonly advertiseFile?: string
  /** The port of the first node's HTTP endpoint. Defaults to `port` + 20,000, or a free port if that is taken. */
  readonly httpPort?: number
  /** The first node's inter-node port. Defaults to `port` + 10,000, or a free port if that is taken. */
  readonly peerPort?: number
  /** Whether to run a schema registry. */
  readonly registry: boolean
  /** The port of the schema registry. Default: 8081, or a free one. */
  readonly registryPort?: number
  /** Set to false to run without a console. */
  readonly console?: boolean
  /** The port of the console. Default: 8080, or the next free one. */
  readonly consolePort?: number
  readonly data?: string
  /** The topics to create. Default: `hello`, with a few records. */
  readonly topic?: readonly string[]
  readonly json?: boolean
  readonly verbose?: boolean
  /** Whether to run a Connect worker. A number also sets the port of its REST API. */
  readonly connect?: true | number
  /** A file with the connectors for the Connect worker. */
  readonly connectors?: string
  /** The cluster file to apply, or a directory of cluster files. */
  readonly apply?: string
  /** Settings for all nodes. They override environment variables. */
  readonly settings?: Readonly<Record<string, string>>
  /**
   * A callback that populates the cluster before anything else uses it. If the callback rejects, the cluster is
   * stopped.
   */
  readonly fill?: (client: Client) => Promise<void>
}

export interface NodePorts {
  readonly client: number
  /** The port for inter-node connections. */
  readonly peer: number
  readonly http: number
  /** The schema registry's port, or null if this node has no registry. Only the first node can have one. */
  readonly registry: number | null
  /**
   * The port of the extra listeners for clients that connect directly to one of this machine's addresses. Such clients
   * may be unable to reach the main listener's advertised address.
   */
  readonly spare?: number
  /** Settings that override the node's defaults. By default, the node listens on 127.0.0.1. */
  readonly settings?: Readonly<Record<string, string>>
}

export const LOOPBACK = '127.0.0.1'

/** Whether the host is a wildcard address, which binds all interfaces. */
export function isWildcardHost(host: string): boolean {
  return ['0.0.0.0', '::'].includes(canonicalAddress(host))
}

/** Returns the address that a local client uses to reach a server bound to `host`. */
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
  /** The data directory, or null if the data is kept in memory. */
  readonly dir: string | null
  /** Whether the data is kept when the cluster stops. */
  readonly persistent: boolean
  /** Rejects when a node cannot start. */
  readonly ready: Promise<void>
  /** Starts the Connect worker, if configured, and returns the URL of its REST API. */
  startWorker?(): Promise<string>
  /**
   * Opens the console, if configured, with the given schema registry. Returns the console's address. On failure, prints
   * the error and returns null.
   */
  openConsole?(registry?: string | null): Promise<string | null>
  /** Whether the schema registry has bound its port. Available only for an in-process node. */
  hasRegistry?(): Promise<boolean>
  /** Kills one node without a clean shutdown. Available only if the nodes are separate processes. */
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
    // The cluster has no users, so it must not enforce the ACLs that a restore brings.
    'authorizer.class.name': '',
    'num.partitions': 3,
    'auto.create.topics.enable': true,
    'group.initial.rebalance.delay.ms': 0,
    ...settings,
  }
  const lines = Object.entries(all).map(([key, value]) => `${key}=${propertyText(String(value))}\n`)
  return `# Written by millrace dev.\n${lines.join('')}`
}
