import { MillraceError } from '@millrace/base'
import { createServer } from 'node:net'
import { UsageError } from '../failure.ts'
import { httpPort, peerPort, sparePort } from '../node-ports.ts'
import { startsByNpm } from '../program-name.ts'
import { CONSOLE_PORT, type DevOptions, LOOPBACK, type NodePorts, ownHost, REGISTRY_PORT } from './cluster.ts'

/** The ports of additional client listeners. */
interface ExtraPorts {
  /** The first node's extra advertised ports, as chosen by the user. */
  readonly advertised: readonly number[]
  /** Whether each node needs a spare port (see `NodePorts.spare`). */
  readonly spare: boolean
}

const OTHER_PORTS_DISTANCE = 100
const LOWEST_OTHER_PORT = 9_192

/**
 * Allocates the ports of each node. The user chooses the client ports. Every other port defaults to a fixed offset from
 * the client port, or to a free port if that one is taken. `--port 0` picks free ports throughout. `workerPort` is the
 * Connect worker's port, if any.
 *
 * Throws `MillraceError` PORT_TAKEN, with suggestions, if a port that the user chose is in use.
 */
export async function allocatePorts(
  options: DevOptions,
  workerPort: number | null,
  extra: ExtraPorts = { advertised: [], spare: false },
): Promise<readonly NodePorts[]> {
  const { port, nodes, host = LOOPBACK, registryPort, consolePort } = options
  await checkHost(host)
  const ports = new PortAllocator(host)
  if (workerPort !== null) await ports.take([workerPort], () => 'choose another port for the REST API: --connect PORT')
  if (port !== 0)
    await ports.take(portRange(port, nodes), async () => {
      return `choose other ports: ${startsByNpm() ? 'npm start -- ' : ''}--port ${await otherPort(port, nodes, host)}`
    })
  for (const first of extra.advertised) await ports.choose('--advertise', first, nodes)
  const chosenHttp = await ports.choose('--http-port', options.httpPort, nodes)
  const chosenPeers = await ports.on(LOOPBACK).choose('--peer-port', options.peerPort, nodes)
  await ports.choose('--registry-port', registryPort, 1)
  await ports.choose('--console-port', consolePort, 1)
  const usual = (portOf: (client: number) => number): readonly (number | null)[] =>
    portRange(port, nodes).map((client) => (port === 0 ? null : portOf(client)))
  const clients = port === 0 ? await ports.derive(usual(Number)) : portRange(port, nodes)
  const http = chosenHttp ?? (await ports.derive(usual(httpPort)))
  const peers = chosenPeers ?? (await ports.on(LOOPBACK).derive(usual(peerPort)))
  const spares = extra.spare ? await ports.derive(usual(sparePort)) : null
  const forRegistry = async () => ports.derive([port !== 0 && (await isAlone(REGISTRY_PORT)) ? REGISTRY_PORT : null])
  const registry = options.registry ? (registryPort ?? (await forRegistry())[0] ?? null) : null
  return clients.map((client, at) => ({
    client,
    peer: peers[at] as number,
    http: http[at] as number,
    registry: at === 0 ? registry : null,
    ...(spares !== null && { spare: spares[at] as number }),
  }))
}

/** Finds a free port for the console. Call it after the cluster has bound its own ports. */
export async function consolePort(host: string): Promise<number> {
  let port = CONSOLE_PORT
  while ((await problemAt(host, port)) !== null || !(await isAlone(port))) port++
  return port
}

/** Allocates ports on one address, never handing out a port twice. */
class PortAllocator {
  private readonly host: string
  private readonly used: number[]

  constructor(host: string, used: number[] = []) {
    this.host = host
    this.used = used
  }

  on(host: string): PortAllocator {
    return new PortAllocator(host, this.used)
  }

  /** Reserves the ports. If one is in use, throws an error with the hint that `otherwise` returns. */
  async take(ports: readonly number[], otherwise: () => string | Promise<string>): Promise<void> {
    for (const port of ports) {
      const code = await problemAt(this.host, port)
      if (code === null) continue
      const reason = code === 'EADDRINUSE' ? 'is in use by another process' : `cannot be used (${code})`
      const fix = `Stop that process, or ${await otherwise()}`
      throw new MillraceError('PORT_TAKEN', `Port ${port} on ${this.host} ${reason}.`, { fix })
    }
    this.used.push(...ports)
  }

  /**
   * Reserves `count` consecutive ports starting at `first`, which the user set with the command-line option `option`.
   * Returns null if the option was not given.
   */
  async choose(option: string, first: number | undefined, count: number): Promise<readonly number[] | null> {
    if (first === undefined) return null
    const ports = portRange(first, count)
    const double = ports.find((port) => this.used.includes(port) || port < 1 || port > 65_535)
    if (double !== undefined)
      throw new UsageError(
        `${option}: port ${double} ${this.used.includes(double) ? 'is already assigned to another listener' : 'does not exist'}.`,
        `${count > 1 ? 'Each node takes the next port. ' : ''}Choose ${count > 1 ? 'others' : 'another one'}, or omit the option.`,
      )
    await this.take(ports, () => `choose ${count > 1 ? 'other ports' : 'another port'}, or omit ${option}`)
    return ports
  }

  /** Reserves the preferred ports, substituting a free port for each one that is null or in use. */
  async derive(usual: readonly (number | null)[]): Promise<readonly number[]> {
    for (let port of usual) {
      while (port === null || this.used.includes(port) || (await problemAt(this.host, port)) !== null)
        port = (await (await import('@millrace/testing')).freePorts(1))[0] ?? null
      this.used.push(port)
    }
    return this.used.slice(-usual.length)
  }
}

async function checkHost(host: string): Promise<void> {
  const code = host === '' ? 'it is empty' : await problemAt(host, 0)
  if (code === null) return
  throw new UsageError(
    `--host: this machine cannot listen on "${host}" (${code}).`,
    'Use a local address without a port, or 0.0.0.0 for all interfaces. --advertise sets the address advertised to clients.',
  )
}

function portRange(first: number, count: number): readonly number[] {
  return Array.from({ length: count }, (_, at) => first + at)
}

async function otherPort(port: number, nodes: number, host: string): Promise<number> {
  for (let first = port; ;) {
    first = first + OTHER_PORTS_DISTANCE + nodes <= 65_536 ? first + OTHER_PORTS_DISTANCE : LOWEST_OTHER_PORT
    const problems = await Promise.all(portRange(first, nodes).map((candidate) => problemAt(host, candidate)))
    if (problems.every((code) => code === null)) return first
  }
}

/**
 * Whether the port is free on all addresses. If another server had the same port on a different address, that server's
 * clients could reach us by mistake.
 */
async function isAlone(port: number): Promise<boolean> {
  return (await listenProblem('::', port)) !== 'EADDRINUSE'
}

/**
 * Returns the error from binding the port, or null if the port is free. For a wildcard host we also try 127.0.0.1,
 * because on macOS and Windows a wildcard bind succeeds even if another process has the port on 127.0.0.1.
 */
async function problemAt(host: string, port: number): Promise<string | null> {
  return (await listenProblem(host, port)) ?? (ownHost(host) === host ? null : listenProblem(ownHost(host), port))
}

/** Tries to listen on the port. Returns the system's error code, or null if the port is free. */
function listenProblem(host: string, port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const probe = createServer()
    probe.once('error', ({ code = 'unknown' }: NodeJS.ErrnoException) => resolve(code))
    probe.listen(port, host, () => probe.close(() => resolve(null)))
  })
}
