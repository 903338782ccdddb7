import { once } from 'node:events'
import { createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import { expect, it } from 'vitest'
import { allocatePorts } from '../../src/dev/free-ports.ts'
import { freePort } from '../dev-ports.ts'

it('the ports for metrics and for other nodes are 20,000 and 10,000 higher, as programs expect', async () => {
  const port = await freePort(2)
  expect(await allocatePorts({ nodes: 2, port, registry: false }, null)).toEqual([
    { client: port, peer: port + 10_000, http: port + 20_000, registry: null },
    { client: port + 1, peer: port + 10_001, http: port + 20_001, registry: null },
  ])
})

it('a port that is in use is replaced by a free one', async () => {
  const port = await freePort(2)
  const blocker = createServer().listen(port + 20_000, '127.0.0.1')
  await once(blocker, 'listening')
  const [first, second] = await allocatePorts({ nodes: 2, port, peerPort: port + 20_001, registry: false }, null)
  blocker.close()
  expect([first?.peer, second?.peer]).toEqual([port + 20_001, port + 20_002])
  const http = [first?.http, second?.http]
  expect(new Set([port, port + 1, port + 20_000, port + 20_001, port + 20_002, ...http]).size).toBe(7)
})

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'))

it.each([
  '127.0.0.1',
  // A program that listens on `localhost` may bind this address.
  ...(hasIpv6 ? ['::1'] : []),
])('the first node has the schema registry, on another port if the usual one is in use at %s', async (host) => {
  const port = await freePort(2)
  // A listen error is fine: it means that another program is already blocking the port.
  const blocker = createServer()
  await new Promise<void>((resolve) => blocker.once('error', () => resolve()).listen(8081, host, resolve))
  const [first, second] = await allocatePorts({ nodes: 2, port, registry: true }, null)
  blocker.close()
  expect(first?.registry).toBeGreaterThan(1024)
  expect([8081, port, port + 1]).not.toContain(first?.registry)
  expect(second?.registry).toBeNull()
  const chosen = { nodes: 1, port, registry: true, registryPort: port + 1 }
  expect((await allocatePorts(chosen, null))[0]?.registry).toBe(port + 1)
  await expect(allocatePorts({ ...chosen, registryPort: port }, null)).rejects.toThrow(
    /--registry-port: port \d+ is already assigned/,
  )
})
