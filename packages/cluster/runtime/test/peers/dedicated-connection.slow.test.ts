import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  type AcceptPeer,
  type Listener,
  type PeerHandler,
  type Peers,
  type PeerStream,
  RateLimitedLog,
} from '@millrace/base'
import { TestCa } from '@millrace/test-servers'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { GrpcPeers, MemoryLogger, NodeTls, SeededRandom, SystemClock } from '../../src/index.ts'
import { untilReal } from '../contract/index.ts'
import { store, tlsSettings } from '../tls/settings.ts'

const host = '127.0.0.1'
const SEEDS = Array.from({ length: 36 }, (_, seed) => seed)
const CONTENT = Buffer.alloc(3 * 2 ** 20)
new SeededRandom('content').fill(CONTENT)
const ca = new TestCa()
const node = ca.issue('/CN=node')
afterAll(() => ca.remove())

async function tlsPeers(): Promise<Peers> {
  const log = new MemoryLogger()
  const settings = tlsSettings(store('keystore', 'PEM', node.path), store('truststore', 'PEM', ca.path))
  const tls = new NodeTls(log, new RateLimitedLog(log, new SystemClock()))
  return tls.peers(settings, { checkHost: false, isNode: () => true })
}

/** One end of a stream. It sends from within its callbacks, so that writes happen during reads. */
class End implements PeerHandler {
  readonly sent: Buffer[] = []
  readonly received: Uint8Array[] = []
  readonly closes: string[] = []
  stream: PeerStream | null = null
  readonly #random: SeededRandom
  readonly #closesAfter: number

  constructor(seed: number, closesAfter: number) {
    this.#random = new SeededRandom(String(seed))
    this.#closesAfter = closesAfter
  }

  send(length = this.#random.below(2 ** this.#random.below(20))): void {
    const frame = CONTENT.subarray(this.sent.length, this.sent.length + length)
    this.sent.push(frame)
    this.stream?.send(frame)
  }

  opened(): void {
    this.send()
  }

  frame(bytes: Uint8Array): void {
    if (this.received.push(bytes) < this.#closesAfter) return this.send()
    this.send(CONTENT.length)
    this.stream?.close('done')
  }

  drained(): void {}

  closed(why: string): void {
    this.closes.push(why)
  }
}

/** Forwards bytes in chunks of random sizes, and cuts the connection after `leftBytes`. */
function forward(from: Socket, to: Socket, random: SeededRandom, leftBytes: number): void {
  const resets = random.below(2) === 0
  let total = 0
  let queue = Promise.resolve()
  const pass = async (bytes: Buffer): Promise<void> => {
    for (let at = 0; at < bytes.length && to.writable; await nextTurn()) {
      const length = Math.min(1 + random.below(2 ** random.below(total < 200 ? 6 : 20)), leftBytes - total)
      if (length === 0) return void (resets ? to.resetAndDestroy() : to.end())
      const chunk = bytes.subarray(at, at + length)
      to.write(chunk)
      at += chunk.length
      total += chunk.length
    }
  }
  from.on('error', () => {})
  from.on('data', (bytes: Buffer) => void (queue = queue.then(() => pass(bytes))))
  from.on('close', () => void queue.then(() => to.end()))
}

async function startProxy(port: number, seed: number, limits: readonly [up: number, down: number]) {
  const sockets: Socket[] = []
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port, noDelay: true })
    sockets.push(near, far)
    forward(near, far, new SeededRandom(`up ${seed}`), limits[0])
    forward(far, near, new SeededRandom(`down ${seed}`), limits[1])
  })
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return { sockets, address: { host, port: (server.address() as AddressInfo).port } }
}

describe.each(['plaintext', 'TLS'])('replication through a proxy that splits and cuts, over %s', (protocol) => {
  test.each(SEEDS)('frames arrive intact and in order, and everything closes (seed %i)', async (seed) => {
    const random = new SeededRandom(String(seed))
    const peers = protocol === 'TLS' ? await tlsPeers() : new GrpcPeers()
    const [openerCloses, count] = [seed % 2 === 0, 1 + random.below(40)]
    const near = new End(seed + 1000, openerCloses ? count : Infinity)
    const far = new End(seed + 2000, openerCloses ? Infinity : count)
    const accept: AcceptPeer = (hello, _, stream) => {
      far.stream = stream
      far.send()
      return { hello, handler: far }
    }
    const listener = await new Promise<Listener>((resolve) =>
      peers.listen({ host, port: 0 }, accept, (_, bound) => resolve(bound)),
    )
    onTestFinished(() => listener.close(() => {}))
    const limit = (turn: number): number => (seed % 3 === turn ? random.below(2 ** (6 + random.below(16))) : Infinity)
    const proxy = await startProxy(listener.address.port, seed, [limit(1), limit(2)])
    near.stream = peers.open(proxy.address, 'replication', Buffer.of(1), near)
    near.send()

    await untilReal(() => near.closes.length > 0 && proxy.sockets.every(({ closed }) => closed), 'closed sockets')
    await untilReal(() => far.stream === null || far.closes.length > 0, 'the end of the accepted stream')
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      expect(to.received.findIndex((frame, at) => from.sent[at]?.equals(frame) !== true)).toBe(-1)
      expect(to.closes).toHaveLength(to.stream === null ? 0 : 1)
    }
    // An opener cancels a close that takes long, so its last frames may be lost on a busy machine.
    if (seed % 3 !== 0 || openerCloses) return
    expect([near.closes, near.received.length]).toEqual([['remote'], far.sent.length])
  })
})
