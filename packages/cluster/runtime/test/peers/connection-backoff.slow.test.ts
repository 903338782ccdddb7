import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import type { Address } from '@millrace/base'
import { expect, it, onTestFinished } from 'vitest'
import { GrpcPeers } from '../../src/peers/grpc-peers.ts'

/** A node that is blocked for 3 s, and then takes 100 ms for each turn of its event loop. */
const STARVED_NODE = `
  const { parentPort, workerData } = require('node:worker_threads')
  const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  const turn = () => (block(100), setImmediate(turn))
  const accept = (hello) => ({ hello, handler: { frame() {}, drained() {}, closed() {} } })
  import(workerData).then(({ GrpcPeers }) =>
    new GrpcPeers().listen({ host: '127.0.0.1', port: 0 }, accept, (_, { address }) => {
      parentPort.postMessage(address)
      block(3000)
      turn()
    }))`

/** Returns 'opened', or why the stream was closed. */
function attempt(peers: GrpcPeers, to: Address, timeoutMs: number): Promise<string> {
  return new Promise((resolve) => {
    const stream = peers.open(to, 'control', Uint8Array.of(1), {
      opened: () => resolve('opened'),
      frame: () => {},
      drained: () => {},
      closed: (_, detail) => resolve(detail),
    })
    setTimeout(() => stream.close('timed out'), timeoutMs)
  })
}

it('callers that retry faster than a starved node accepts connections all get through', async () => {
  const workerData = new URL('../../src/peers/grpc-peers.ts', import.meta.url).href
  const node = new Worker(STARVED_NODE, { eval: true, workerData })
  onTestFinished(async () => void (await node.terminate()))
  const [address] = (await once(node, 'message')) as [Address]
  const peers = new GrpcPeers()
  const caller = async (): Promise<boolean> => {
    for (let timeouts = 0; timeouts < 20; await sleep(50)) {
      const result = await attempt(peers, address, 1500)
      if (result === 'opened') return true
      if (result === 'timed out') timeouts++
    }
    return false
  }
  expect(await Promise.all(Array.from({ length: 20 }, caller))).not.toContain(false)
}, 120_000)

it('the backoff ends although a proxy never closes the marker, and the peer counts as alive meanwhile', async () => {
  const held: Socket[] = []
  const proxy = createServer({ pauseOnConnect: true }, (socket) => held.push(socket)).listen(0, '127.0.0.1')
  onTestFinished(() => {
    for (const socket of held) socket.destroy()
    proxy.close()
  })
  await once(proxy, 'listening')
  const address = { host: '127.0.0.1', port: (proxy.address() as AddressInfo).port }
  const peers = new GrpcPeers()
  const next = (): Promise<string> => attempt(peers, address, 20)
  await expect.poll(next, { timeout: 20_000 }).toMatch(/yet to accept/)
  expect(await new Promise((resolve) => peers.probe(address, resolve))).toBe('alive')
  await expect.poll(next, { timeout: 20_000 }).toBe('timed out')
})
