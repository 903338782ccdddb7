import { UsageError } from '../failure.ts'
import { httpPort, peerPort, servicePorts } from '../node-ports.ts'

/** Where one node listens, and how others reach it. */
export interface NodeLayout {
  readonly id: number
  /** The client listeners. `bind` goes into `listeners`, and `advertised` into `advertised.listeners`. */
  readonly clients: readonly { readonly listener: string; readonly bind: string; readonly advertised: string }[]
  readonly peers: { readonly bind: string; readonly advertised: string }
  readonly http: string
  /** The addresses of the schema registry and the console, if the node runs them. */
  readonly registry: string
  readonly console: string
  readonly data: string
  /** The host names and IP addresses in the node's certificate. */
  readonly hosts: readonly string[]
}

const LOCAL = ['localhost', '127.0.0.1', '::1']
const FIRST_PORT = 9092
/** The name of the container's listener for clients on the host machine. */
export const HOST = 'HOST'
/** The listener for clients in another network, such as outside of a Kubernetes cluster. */
export const EXTERNAL = 'EXTERNAL'
const EXTERNAL_PORT = 9094
const IMAGE_DATA = '/var/lib/millrace/data'

/** Lays out a cluster whose nodes all run on this machine. */
export function localLayouts(nodes: number, dir: string, firstPort = FIRST_PORT): readonly NodeLayout[] {
  return ids(nodes).map((id) => {
    const port = firstPort + id - 1
    const [client, peer, http] = [port, peerPort(port), httpPort(port)].map((localPort) => `127.0.0.1:${localPort}`)
    return {
      id,
      clients: [{ listener: 'CLIENTS', bind: client as string, advertised: client as string }],
      peers: { bind: peer as string, advertised: peer as string },
      http: http as string,
      registry: `127.0.0.1:${servicePorts(port).registry}`,
      console: `127.0.0.1:${servicePorts(port).console}`,
      data: `${dir}/data/node-${id}`,
      hosts: LOCAL,
    }
  })
}

/** Lays out a cluster with one node per host. */
export function hostLayouts(hosts: readonly string[]): readonly NodeLayout[] {
  const wrong = hosts.find((host) => !/^[\w.-]+$/.test(host))
  if (wrong !== undefined)
    throw new UsageError(`--hosts: "${wrong}" is not a host`, 'Give names or IPv4 addresses, separated by commas.')
  return hosts.map((host, at) => ({
    id: at + 1,
    clients: [{ listener: 'CLIENTS', bind: ':9092', advertised: `${host}:9092` }],
    peers: { bind: ':9093', advertised: `${host}:9093` },
    http: ':8080',
    registry: ':8081',
    console: ':8082',
    data: IMAGE_DATA,
    hosts: [host, ...LOCAL],
  }))
}

/**
 * Adds an external listener to each node. The operator must forward the node's address in `addresses` to that listener.
 */
export function withExternal(layouts: readonly NodeLayout[], addresses: readonly string[]): readonly NodeLayout[] {
  const fix = `Give HOST:PORT for each of the ${layouts.length} nodes, separated by commas. The default port is ${EXTERNAL_PORT}.`
  if (addresses.length !== layouts.length)
    throw new UsageError(`--external: the number of addresses is ${addresses.length}, not ${layouts.length}`, fix)
  const taken = new Set<string>()
  return layouts.map((layout, at) => {
    const [, host, port = EXTERNAL_PORT] = /^([\w.-]+)(?::([1-9]\d*))?$/.exec(addresses[at] ?? '') ?? []
    if (host === undefined || Number(port) > 65_535)
      throw new UsageError(`--external: "${addresses[at]}" is not an address`, fix)
    const advertised = `${host}:${port}`
    if (taken.has(advertised)) throw new UsageError(`--external: two nodes have the address ${advertised}`, fix)
    taken.add(advertised)
    return {
      ...layout,
      clients: [...layout.clients, { listener: EXTERNAL, bind: `:${EXTERNAL_PORT}`, advertised }],
      hosts: [...new Set([...layout.hosts, host])],
    }
  })
}

/** Lays out a cluster for the containers in `deploy/compose.secure.yaml`. */
export function containerLayouts(nodes: number): readonly NodeLayout[] {
  return hostLayouts(ids(nodes).map((id) => `n${id}`)).map((layout) => ({
    ...layout,
    http: `:${httpPort(FIRST_PORT + layout.id - 1)}`,
    console: ':8080',
    clients: [
      ...layout.clients,
      { listener: HOST, bind: ':19092', advertised: `127.0.0.1:${FIRST_PORT + layout.id - 1}` },
    ],
  }))
}

function ids(count: number): readonly number[] {
  return Array.from({ length: count }, (_, at) => at + 1)
}
