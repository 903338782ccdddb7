import dns from 'node:dns'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { afterEach, expect, it, vi } from 'vitest'
import { GrpcPeers } from '../../src/peers/grpc-peers.ts'

type Answer = (error: Error | null, addresses?: dns.LookupAddress[]) => void

const LOOPBACK = [{ address: '127.0.0.1', family: 4 }]

function resolveWith(resolver: (answer: Answer) => unknown): void {
  const lookup = (_name: string, _options: object, answer: Answer): unknown => resolver(answer)
  vi.spyOn(dns, 'lookup').mockImplementation(lookup as unknown as typeof dns.lookup)
}

afterEach(() => void vi.restoreAllMocks())

it.each<[string, (answer: Answer) => unknown]>([
  ['DNS fails', (answer) => setImmediate(answer, new Error('EAI_AGAIN'))],
  ['DNS hangs', () => {}],
  [
    'the prober is paused during the lookup',
    (answer) =>
      setImmediate(() => {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600)
        setImmediate(answer, null, LOOPBACK)
      }),
  ],
])('a probe finds a known peer alive if %s', async (_, resolver) => {
  await using server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const peers = new GrpcPeers()
  const address = { host: 'localhost', port: (server.address() as AddressInfo).port }
  const probe = (): Promise<string> => new Promise((resolve) => peers.probe(address, resolve))
  resolveWith((answer) => setImmediate(answer, null, LOOPBACK))
  expect(await probe()).toBe('alive')
  resolveWith(resolver)
  expect(await probe()).toBe('alive')
})

it.each<[string, string, (socket: Socket) => unknown]>([
  ['refused', 'closes the connection', (socket) => socket.destroy()],
  ['alive', 'keeps the connection open', (socket) => socket.resume()],
])('a probe that awaits the close reports "%s" if a proxy %s', async (expected, _, accept) => {
  await using server = createServer(accept).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  expect(await new Promise((resolve) => new GrpcPeers().probe(address, resolve, { awaitsClose: true }))).toBe(expected)
})
