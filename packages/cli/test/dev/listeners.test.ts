import { formatAddress, type ByteStream, type ByteStreams } from '@millrace/base'
import { readNodeConfig } from '@millrace/server'
import { PassThrough } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { type CommandProcess, withCommandProcess } from '../../src/command-process.ts'
import { type DevOptions, properties } from '../../src/dev/cluster.ts'
import { devNodes } from '../../src/dev/listeners.ts'
import { parseGateways, ownNetworks, withNeighbors } from '../../src/dev/neighbors.ts'
import { freePort } from '../dev-ports.ts'

/** Plans the nodes, and also returns the last node's listeners as parsed from its properties file. */
async function planned(given: Partial<DevOptions>) {
  const options = { nodes: 1, port: 0, registry: false, ...given }
  const stderr = new PassThrough({ encoding: 'utf8' })
  const found = await withCommandProcess({ stderr } as unknown as CommandProcess, () => devNodes(options, null))
  const { config, problems } = readNodeConfig(properties(options.nodes, found.nodes, '/data'), 'machine')
  expect(problems).toEqual([])
  const listeners = config?.listeners.map(
    (listener) => `${formatAddress(listener.bind)} tells ${formatAddress(listener.advertised)}`,
  )
  return { ...found, config, listeners, said: String(stderr.read() ?? '') }
}

describe('the listeners of millrace dev', () => {
  it('default to a single listener on 127.0.0.1', async () => {
    const port = await freePort()
    expect(await planned({ port })).toMatchObject({
      listeners: [`127.0.0.1:${port} tells 127.0.0.1:${port}`],
      local: [`127.0.0.1:${port}`],
      said: '',
    })
  })

  it("include one per advertised address, and one for the command's own clients", async () => {
    const [port, further] = [await freePort(2), await freePort(2)]
    const advertise = ['[::1]:500', `kafka:${further}`]
    const { listeners, advertised, local, config } = await planned({ nodes: 2, port, host: '0.0.0.0', advertise })
    expect(listeners).toEqual([
      `0.0.0.0:${port + 1} tells [::1]:501`,
      `0.0.0.0:${further + 1} tells kafka:${further + 1}`,
      `${local[1]} tells ${local[1]}`,
    ])
    expect(advertised).toEqual(['[::1]:500,[::1]:501', `kafka:${further},kafka:${further + 1}`, local.join()])
    expect([config?.http?.bind.host, config?.peer.bind.host]).toEqual(['0.0.0.0', '127.0.0.1'])
  })

  it('include one per network of the machine if no address is given', async () => {
    const { nodes, listeners } = await planned({ host: '0.0.0.0' })
    const { client, spare } = nodes[0] ?? {}
    expect(listeners).toEqual([
      `0.0.0.0:${client} tells 127.0.0.1:${client}`,
      ...ownNetworks().map(({ address }) => `${address}:${spare} tells ${address}:${spare}`),
    ])
  })

  it('get a warning if they advertise a name to which nobody else can connect', async () => {
    const { nodes, advertised, said } = await planned({ advertise: ['kafka'] })
    expect(advertised[0]).toBe(`kafka:${nodes[0]?.client}`)
    expect(said).toContain('Use --host 0.0.0.0 to accept remote connections')
  })
})

describe('a port for the host and for other containers', () => {
  it('finds the gateways in the routing table', () => {
    const routes =
      'Iface\tDestination\tGateway \tFlags\neth0\t00000000\t010012AC\t0003\neth0\t000012AC\t00000000\t0001\n'
    expect(parseGateways(routes)).toEqual(['172.18.0.1', '0.0.0.0'])
  })

  it.each([
    ['another container', '172.18.0.3', '172.18.0.2'],
    ['another container, on a socket for IPv6', '::ffff:172.18.0.3', '172.18.0.2'],
    ['a container in a second network', '10.1.0.9', '10.1.0.2'],
    ['the gateway', '172.18.0.1', '0.0.0.0'],
    ['the host of Docker Desktop', '192.168.65.1', '0.0.0.0'],
    ['its own address', '172.18.0.2', '0.0.0.0'],
    ['loopback', '::1', '0.0.0.0'],
    ['a socket that is closed already', 'unknown', '0.0.0.0'],
  ])('gives a connection from %s (%s) to the listener on %s', (_, from, listener) => {
    const accepts: Parameters<ByteStreams['listen']>[1][] = []
    const listen = (...[, accept]: Parameters<ByteStreams['listen']>) => void accepts.push(accept)
    const sockets = { listen } as unknown as ByteStreams
    const networks = [
      { address: '172.18.0.2', prefixBits: 16 },
      { address: '10.1.0.2', prefixBits: 24 },
    ]
    const streams = withNeighbors(sockets, { port: 1, spare: 2 }, { networks, gateways: ['172.18.0.1'] })
    for (const at of [{ host: '0.0.0.0', port: 1 }, ...networks.map(({ address }) => ({ host: address, port: 2 }))])
      streams.listen(
        at,
        () => at.host as never,
        () => undefined,
      )
    expect(accepts[0]?.({ remote: `${from}:40000` } as ByteStream)).toBe(listener)
  })
})
