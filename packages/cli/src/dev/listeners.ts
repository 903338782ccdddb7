// A Kafka client uses its bootstrap address only to fetch the broker addresses, and each listener advertises one
// address. Clients that reach the machine by different addresses therefore need separate listeners.
import { type Address, formatAddress, decodeText, isLoopback, parseAddress } from '@millrace/base'
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../failure.ts'
import { printError } from '../output.ts'
import { type DevOptions, isWildcardHost, LOOPBACK, type NodePorts, ownHost } from './cluster.ts'
import { allocatePorts } from './free-ports.ts'
import { ownNetworks } from './neighbors.ts'

/** The nodes of a development cluster, and how clients reach them. */
export interface DevNodes {
  readonly nodes: readonly NodePorts[]
  /** The bootstrap addresses for clients on the same machine or in the same container, such as the console. */
  readonly local: readonly string[]
  /** The bootstrap addresses of each listener, starting with the `--port` listener. */
  readonly advertised: readonly string[]
}

interface Listener {
  readonly bind: Address
  readonly advertised: Address
}

/** An address given with `--advertise`. Port 0 means the value of `--port`. */
type Advertised = Address

const POLL_INTERVAL_MS = 50
const FILE_WAIT_MINUTES = 5

/**
 * Chooses the ports and listeners of all nodes. Throws `UsageError` for an invalid address, and passes on errors from
 * `allocatePorts`.
 */
export async function devNodes(options: DevOptions, workerPort: number | null): Promise<DevNodes> {
  const { host = LOOPBACK } = options
  const [first, ...further] = await advertisedBy(options)
  const isOwn = first?.host === ownHost(host) && [0, options.port].includes(first.port)
  const spare = first === undefined ? isWildcardHost(host) : !isOwn
  const ports = await allocatePorts(options, workerPort, { advertised: further.map(({ port }) => port), spare })
  const listeners = ports.map((node, at): readonly Listener[] => {
    const advertisedAddress = { host: first?.host ?? ownHost(host), port: first?.port ? first.port + at : node.client }
    const others = further.map((extra) => ({ ...extra, port: extra.port + at }))
    const direct = first === undefined ? ownNetworks().map(({ address }) => address) : [ownHost(host)]
    const spares = direct.flatMap((directHost) =>
      node.spare === undefined ? [] : [{ host: directHost, port: node.spare }],
    )
    return [
      { bind: { host, port: node.client }, advertised: advertisedAddress },
      ...others.map((advertised) => ({ bind: { host, port: advertised.port }, advertised })),
      ...spares.map((address) => ({ bind: address, advertised: address })),
    ]
  })
  const bootstrapOf = (at: number): string[] =>
    listeners.map((all) => formatAddress((all.at(at) as Listener).advertised))
  return {
    nodes: ports.map((node, at) => ({ ...node, settings: listenerSettings(node, host, listeners[at] ?? []) })),
    local: bootstrapOf(first !== undefined && spare ? -1 : 0),
    advertised: (listeners[0] ?? []).map((_, at) => bootstrapOf(at).join()),
  }
}

/** Returns a node's listener settings. All nodes run on one machine, so the inter-node listener stays on 127.0.0.1. */
function listenerSettings(
  { peer, http, registry }: NodePorts,
  host: string,
  listeners: readonly Listener[],
): Record<string, string> {
  const names = listeners.map((_, at) => (at === 0 ? 'PLAINTEXT' : `PLAINTEXT_${at + 1}`))
  const text = (of: keyof Listener): string =>
    listeners.map((listener, at) => `${names[at]}://${formatAddress(listener[of])}`).join()
  return {
    listeners: `${text('bind')},CONTROLLER://${LOOPBACK}:${peer}`,
    'advertised.listeners': text('advertised'),
    'listener.security.protocol.map': [...names, 'CONTROLLER'].map((name) => `${name}:PLAINTEXT`).join(),
    'http.listener': formatAddress({ host, port: http }),
    ...(registry !== null && { 'schema.registry.listener': formatAddress({ host, port: registry }) }),
  }
}

async function advertisedBy(options: DevOptions): Promise<readonly Advertised[]> {
  const { host = LOOPBACK, advertise = [], advertiseFile, nodes } = options
  const given = advertise.map((text) => parseAdvertised(text, nodes))
  const all = advertiseFile === undefined ? given : [parseAdvertised(await waitForFile(advertiseFile), nodes), ...given]
  const portless = all.slice(1).find(({ port }) => port === 0)
  if (portless !== undefined)
    throw new UsageError(
      `--advertise: ${portless.host} needs a port of its own, because each port advertises a single address.`,
      `Use the form --advertise ${formatAddress({ ...portless, port: 19_092 })}.`,
    )
  const foreign = all.find((address) => !isLoopback(address.host))
  if (foreign !== undefined && isLoopback(host))
    printError(
      `The advertised address is ${foreign.host}, but ${host} is reachable only from this machine. Use --host 0.0.0.0 to accept remote connections.\n`,
    )
  return all
}

function parseAdvertised(text: string, nodes: number): Advertised {
  const whole = parseAddress(text)
  const address = whole ?? parseAddress(`${text.trim()}:0`)
  if (address === null || address.host === '' || address.host.includes(','))
    throw new UsageError(
      `--advertise: "${text}" is not host or host:port.`,
      'Use the form --advertise kafka:9092, and repeat the option for more addresses.',
    )
  if (isWildcardHost(address.host))
    throw new UsageError(
      `--advertise: clients cannot connect to ${address.host}.`,
      `Use the host name or address by which they reach this machine. --host ${address.host} listens on all interfaces.`,
    )
  if (whole?.port === 0 || address.port + nodes > 65_536)
    throw new UsageError(
      `--advertise: there is no port ${whole?.port && address.port + nodes - 1}.`,
      'Choose another one.',
    )
  return address
}

/**
 * Waits until the file contains the address to advertise. The address is passed in a file because a random port that
 * Docker publishes is not known until the container has started.
 */
async function waitForFile(path: string): Promise<string> {
  printError(`Waiting for the address to advertise in ${path}\n`)
  for (let left = (FILE_WAIT_MINUTES * 60_000) / POLL_INTERVAL_MS; left > 0; left--) {
    const text = await readFile(path)
      .then(decodeText)
      .catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'ENOENT') return ''
        throw new UsageError(`--advertise-file: ${error.message}`, 'Name a file that this user can read.')
      })
    if (text.trim() !== '') return text.trim()
    await sleep(POLL_INTERVAL_MS)
  }
  throw new UsageError(
    `--advertise-file: ${path} has no address after ${FILE_WAIT_MINUTES} minutes.`,
    'Write host:port into it as soon as the port is known.',
  )
}
