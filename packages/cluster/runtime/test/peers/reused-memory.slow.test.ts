// Stalls and breaks connections while streams of all lanes share the message buffer pool. No frame may be corrupted,
// either in transit or after delivery.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { Http2Stream } from 'node:http2'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { trackBorrows, Draw, RateLimitedLog, recycle } from '@millrace/base'
import type { AcceptPeer, Lane, Listener, BorrowCount, PeerHandler, Peers, PeerStream } from '@millrace/base'
import { TestCa } from '@millrace/test-servers'
import { describe, expect, onTestFinished, test } from 'vitest'
import { GrpcPeers, MemoryLogger, NodeTls, SeededRandom, SystemClock } from '../../src/index.ts'
import { awaitCall, untilReal } from '../contract/index.ts'
import { store, tlsSettings } from '../tls/settings.ts'

const env = { until: untilReal, end: async () => {} }
const HOST = '127.0.0.1'
const LANES: readonly Lane[] = ['control', 'replication', 'bulk']
/**
 * There are only a few frame sizes, so that freed buffers are soon reused. The largest exceeds the flow control window.
 */
const SIZES = [70_000, 9, 131_067, 70_001, 600_000, 65_532, 131_072]
const FRAMES = 2 * SIZES.length

function frameOf(sender: number, index: number): Buffer {
  return Buffer.alloc(SIZES[(sender + index) % SIZES.length] as number, `${sender}/${index} `)
}

/**
 * One end of a stream, which sends frames and verifies those it receives. The IDs of the two ends differ only in the
 * lowest bit.
 */
class End implements PeerHandler {
  stream: PeerStream | null = null
  received = 0
  isClosed = false
  private readonly id: number
  private readonly kept = new Map<number, Uint8Array>()
  private readonly lent = new Map<Buffer, BorrowCount>()
  private sent = 0

  constructor(id: number) {
    this.id = id
  }

  get changedFrames(): number[] {
    return [...this.kept].filter(([index, bytes]) => !frameOf(this.id ^ 1, index).equals(bytes)).map(([index]) => index)
  }

  opened(): void {
    this.drained()
  }

  drained(): void {
    this.overwriteReturned()
    for (let hasRoom = true; hasRoom && this.sent < FRAMES;) {
      const frame = frameOf(this.id, this.sent++)
      this.lent.set(frame, this.sent % 2 === 0 ? trackBorrows(frame.buffer) : { count: 0 })
      hasRoom = this.stream?.sendParts([frame.subarray(0, -3), frame.subarray(-3)]) ?? false
      this.overwriteReturned()
    }
  }

  private overwriteReturned(): void {
    for (const [frame, { count }] of this.lent) if (count === 0) this.lent.delete(frame.fill(0))
  }

  frame(bytes: Uint8Array): void {
    const index = this.received++
    if (index % 3 === 0 || !frameOf(this.id ^ 1, index).equals(bytes)) this.kept.set(index, bytes)
    else recycle(bytes.fill(0))
    if (index === 0) this.drained()
  }

  closed(): void {
    this.isClosed = true
  }
}

/** Returns the port of a proxy that stalls at random, and resets its connections after `limitBytes`. */
async function slowProxy(port: number, draw: Draw, limitBytes: number): Promise<number> {
  let bytes = 0
  const forward = (from: Socket, to: Socket): void => {
    from.on('error', () => {}).on('close', () => to.destroy())
    from.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes > limitBytes) from.resetAndDestroy()
      else to.write(chunk)
      if (!draw.chance(20)) return
      from.pause()
      setTimeout(() => from.resume(), 5)
    })
  }
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: HOST, port, noDelay: true })
    forward(near, far)
    forward(far, near)
  })
  await once(server.listen(0, HOST), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

function securePeers(): Promise<Peers> {
  const authority = new TestCa()
  onTestFinished(() => authority.remove())
  const node = authority.issue('/O=Example/CN=node')
  const log = new MemoryLogger()
  const settings = tlsSettings(store('keystore', 'PEM', node.path), store('truststore', 'PEM', authority.path))
  const tls = new NodeTls(log, new RateLimitedLog(log, new SystemClock()))
  return tls.peers(settings, { isNode: () => true, checkHost: true })
}

/** Forces one side to fall back to grpc-js, by attaching a second reader to its HTTP/2 streams. */
function forceFallback(side: string): void {
  const readToo = (created: unknown): void => {
    const { stream } = created as { stream: Http2Stream }
    stream.pause().on('data', () => {})
  }
  subscribe(`http2.${side}.stream.created`, readToo)
  onTestFinished(() => void unsubscribe(`http2.${side}.stream.created`, readToo))
}

describe.each(['without TLS', 'with TLS'])('%s', (security) => {
  test.each(['none', 'client', 'server'])('frames stay intact (fallback to grpc-js: %s)', async (side) => {
    if (side !== 'none') forceFallback(side)
    const peers = security === 'with TLS' ? await securePeers() : new GrpcPeers()
    const draw = new Draw(new SeededRandom(`${security} ${side}`))
    const ends = Array.from({ length: 4 * LANES.length }, (_, id) => new End(id))
    const unbroken = ends.slice(0, 2 * LANES.length)
    const accept: AcceptPeer = (hello, _lane, stream) => {
      const handler = ends[hello[0] as number] as End
      handler.stream = stream
      return { hello, handler }
    }
    const listener = await awaitCall<Listener>(env, (done) => peers.listen({ host: HOST, port: 0 }, accept, done))
    onTestFinished(() => {
      for (const { stream } of ends) stream?.close('done')
      return awaitCall<void>(env, (done) => listener.close(done))
    })
    for (const [at, lane] of [...LANES, ...LANES].entries()) {
      const near = ends[2 * at] as End
      const limitBytes = unbroken.includes(near) ? Infinity : draw.pick([300_000, 900_000, 2_000_000])
      const port = await slowProxy(listener.address.port, draw, limitBytes)
      near.stream = peers.open({ host: HOST, port }, lane, Uint8Array.of(2 * at + 1), near)
    }
    for (let count = 1; count <= FRAMES; count++)
      await untilReal(() => ends.every(({ isClosed, received }) => isClosed || received >= count), `frame ${count}`)
    expect(ends.flatMap(({ changedFrames }) => changedFrames)).toEqual([])
    expect(unbroken.map(({ received }) => received)).toEqual(unbroken.map(() => FRAMES))
    expect(ends.some(({ isClosed }) => isClosed)).toBe(true)
  })
})
