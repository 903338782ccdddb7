import { type ByteStreams, canonicalAddress } from '@millrace/base'
import { readFileSync } from 'node:fs'
import { BlockList } from 'node:net'
import { networkInterfaces } from 'node:os'

/** An IPv4 network of this machine or container. */
export interface Network {
  /** This machine's address in the network. */
  readonly address: string
  readonly prefixBits: number
}

type Accept = Parameters<ByteStreams['listen']>[1]

export function ownNetworks(): readonly Network[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  const own = all.filter(({ family, internal }) => family === 'IPv4' && !internal)
  const byAddress = new Map(own.map(({ address, cidr }) => [address, Number(cidr?.split('/')[1] ?? 32)]))
  return Array.from(byAddress, ([address, prefixBits]) => ({ address, prefixBits }))
}

/**
 * Parses the gateways from Linux's routing table, which writes each address as eight hex digits in little-endian order.
 */
export function parseGateways(routes: string): readonly string[] {
  const gateways = routes.matchAll(/^\S+\s+[0-9A-F]{8}\s+([0-9A-F]{8})\s/gm)
  return Array.from(gateways, ([, digits = '']) => Buffer.from(digits, 'hex').reverse().join('.'))
}

/**
 * Returns this machine's gateways. The list is empty except on Linux, the only system that runs containers natively.
 */
function ownGateways(): readonly string[] {
  try {
    return parseGateways(readFileSync('/proc/net/route', 'utf8'))
  } catch {
    return []
  }
}

/**
 * Lets one port serve both a container's host and its neighbors (other containers on the same network), which need
 * different advertised addresses.
 *
 * When a neighbor connects to `port`, we hand the connection to the listener that advertises our address on the shared
 * network. Connections through a published port stay with the main listener. We recognize those by their source: the
 * gateway, our own address, or an address outside our networks.
 */
export function withNeighbors(
  streams: ByteStreams,
  { port, spare }: { readonly port: number; readonly spare: number },
  { networks, gateways } = { networks: ownNetworks(), gateways: ownGateways() },
): ByteStreams {
  const listeners = new Map<string, Accept>()
  const listenerFor = (remote: string): Accept | undefined => {
    const from = canonicalAddress(remote.slice(0, remote.lastIndexOf(':')))
    const network = gateways.includes(from) ? undefined : networks.find((candidate) => isNeighbor(from, candidate))
    return network && listeners.get(network.address)
  }
  return {
    connect: (to, handler) => streams.connect(to, handler),
    listen(at, accept, done) {
      if (at.port === spare) listeners.set(at.host, accept)
      streams.listen(at, at.port === port ? (stream) => (listenerFor(stream.remote) ?? accept)(stream) : accept, done)
    },
  }
}

function isNeighbor(other: string, { address, prefixBits }: Network): boolean {
  const network = new BlockList()
  network.addSubnet(address, prefixBits)
  return other !== address && network.check(other)
}
