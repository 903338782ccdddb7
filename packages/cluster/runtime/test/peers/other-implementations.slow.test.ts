// Replication messages bypass grpc-js. These tests check that a node interoperates with stock grpc-js and with a
// scripted HTTP/2 server.
import { once } from 'node:events'
import { connect, constants, createServer, type Http2Stream, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { Client, compressionAlgorithms, credentials, Server, ServerCredentials, status } from '@grpc/grpc-js'
import type { ChannelOptions, ServerDuplexStream, StatusObject } from '@grpc/grpc-js'
import { type Address, type Listener, type PeerHandler, type Peers, RateLimitedLog } from '@millrace/base'
import { TestCa } from '@millrace/test-servers'
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest'
import { GrpcPeers, MemoryLogger, NodeTls, SeededRandom, SystemClock } from '../../src/index.ts'
import { MessageReader } from '../../src/peers/grpc-messages.ts'
import { awaitCall, untilReal } from '../contract/index.ts'
import { store, tlsSettings } from '../tls/settings.ts'

const env = { until: untilReal, end: async () => {} }
const PATH = '/millrace.Peer/Replication'
const same = (bytes: Buffer): Buffer => bytes
const HELLO = Buffer.from('hi')

const random = new SeededRandom('frames')
const FRAMES = [1, 0, 5, 16_379, 16_380, 70_000, 600_000, 3, 1_100_000, 9].map((size) => {
  const frame = Buffer.alloc(size)
  random.fill(frame)
  return frame
})
const digits = (frames: readonly Uint8Array[]): string[] => frames.map((frame) => Buffer.from(frame).toString('hex'))

const authority = new TestCa()
const node = authority.issue('/O=Example/CN=node')
const [ca, key, certificate] = [authority.certificate, node.key, node.certificate].map((pem) => Buffer.from(pem))
afterAll(() => authority.remove())

const PLAIN = {
  name: 'without TLS',
  peers: async (): Promise<Peers> => new GrpcPeers(),
  client: credentials.createInsecure(),
  server: ServerCredentials.createInsecure(),
}
const SECURE = {
  name: 'with TLS',
  peers: (): Promise<Peers> => {
    const log = new MemoryLogger()
    const settings = tlsSettings(store('keystore', 'PEM', node.path), store('truststore', 'PEM', authority.path))
    const tls = new NodeTls(log, new RateLimitedLog(log, new SystemClock()))
    return tls.peers(settings, { isNode: () => true, checkHost: true })
  },
  client: credentials.createSsl(ca, key, certificate, { checkServerIdentity: () => undefined }),
  server: ServerCredentials.createSsl(
    ca ?? null,
    [{ private_key: key as Buffer, cert_chain: certificate as Buffer }],
    true,
  ),
}

const cleanUps: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0)) await cleanUp()
})

/** Stores frames without copying them, so that tests notice if their memory is overwritten later. */
class Recorder implements PeerHandler {
  readonly frames: Uint8Array[] = []
  isOpen = false
  end = ''

  opened(): void {
    this.isOpen = true
  }

  frame(bytes: Uint8Array): void {
    this.frames.push(bytes)
  }

  drained(): void {}

  closed(why: string, detail: string): void {
    this.end = `${why}: ${detail}`
  }

  async ended(): Promise<string> {
    await untilReal(() => this.end !== '', 'the end')
    return this.end
  }
}

/** A node that sends every frame back. */
async function echoingNode(peers: Peers): Promise<{ port: number; far: Recorder }> {
  const far = new Recorder()
  const listener = await awaitCall<Listener>(env, (done) =>
    peers.listen(
      { host: '127.0.0.1', port: 0 },
      (hello, _lane, stream) => {
        const frame = (bytes: Uint8Array): void => {
          far.frame(bytes)
          stream.sendParts([bytes.subarray(0, 2), bytes.subarray(2)])
        }
        return {
          hello,
          handler: { opened() {}, drained() {}, frame, closed: (why, detail) => far.closed(why, detail) },
        }
      },
      done,
    ),
  )
  cleanUps.push(() => awaitCall<void>(env, (done) => listener.close(done)))
  return { port: listener.address.port, far }
}

/** Sends the frames from a grpc-js client to a node, and returns the responses. */
async function callWithGrpc(way: typeof PLAIN, options: ChannelOptions = {}): Promise<string[]> {
  const { port, far } = await echoingNode(await way.peers())
  const client = new Client(`127.0.0.1:${port}`, way.client, { 'grpc.ssl_target_name_override': 'node', ...options })
  cleanUps.push(() => client.close())
  const call = client.makeBidiStreamRequest(PATH, same, same)
  const answers: Buffer[] = []
  call.on('data', (answer: Buffer) => answers.push(answer))
  for (const frame of [HELLO, ...FRAMES]) call.write(frame)
  await untilReal(() => answers.length > FRAMES.length, 'all answers')
  const [end] = (await once(call.end(), 'status')) as [StatusObject]
  expect([end.code, await far.ended()]).toEqual([status.OK, 'remote: the peer closed the stream'])
  expect(digits(far.frames)).toEqual(digits(FRAMES))
  return digits(answers)
}

/** Sends the frames from a node to a grpc-js server, once before the hello and once after. Returns the responses. */
async function answerWithGrpc(way: typeof PLAIN): Promise<string[]> {
  const server = new Server()
  const echo = (call: ServerDuplexStream<Buffer, Buffer>): void => {
    call.on('data', (frame: Buffer) => call.write(frame)).on('end', () => call.end())
  }
  server.register(PATH, echo, same, same, 'bidi')
  const port = await new Promise<number>((bound) => server.bindAsync('127.0.0.1:0', way.server, (_, at) => bound(at)))
  cleanUps.push(() => server.forceShutdown())
  const near = new Recorder()
  const stream = (await way.peers()).open({ host: '127.0.0.1', port }, 'replication', HELLO, near)
  for (const round of [1, 2]) {
    for (const frame of FRAMES) stream.sendParts([frame])
    await untilReal(() => near.frames.length === round * FRAMES.length, 'all answers')
  }
  stream.close('seen')
  return digits(near.frames)
}

describe.each([PLAIN, SECURE])('$name', (way) => {
  test('a grpc-js client interoperates with a node', async () => {
    expect(await callWithGrpc(way)).toEqual(digits([HELLO, ...FRAMES]))
  })

  test('a node interoperates with a grpc-js server', async () => {
    expect(await answerWithGrpc(way)).toEqual(digits([...FRAMES, ...FRAMES]))
  })
})

test('a node understands a client that compresses its messages', async () => {
  const options = { 'grpc.default_compression_algorithm': compressionAlgorithms.gzip }
  expect(await callWithGrpc(PLAIN, options)).toEqual(digits([HELLO, ...FRAMES]))
})

test('a control lane frame does not retain the read buffer that it arrived in', async () => {
  const { port, far } = await echoingNode(new GrpcPeers())
  const near = new Recorder()
  const stream = new GrpcPeers().open({ host: '127.0.0.1', port }, 'control', HELLO, near)
  cleanUps.push(() => stream.close('done'))
  await untilReal(() => near.isOpen, 'the hello')
  for (let count = 0; count < 200; count++) stream.send(Buffer.alloc(1000, count))
  await untilReal(() => near.frames.length === 200, 'the frames')
  for (const { buffer } of [...near.frames, ...far.frames]) expect(buffer.byteLength).toBe(1000)
})

test('Node copies the bytes of a large message directly into that message', async () => {
  const receive = vi.spyOn(MessageReader.prototype, 'receive')
  cleanUps.push(() => receive.mockRestore())
  const { port } = await echoingNode(new GrpcPeers())
  const near = new Recorder()
  const stream = new GrpcPeers().open({ host: '127.0.0.1', port }, 'replication', HELLO, near)
  cleanUps.push(() => stream.close('done'))
  stream.send(Buffer.alloc(1_000_000))
  await untilReal(() => near.frames.length === 1, 'the frame')
  expect(receive.mock.calls.some(([chunk]) => chunk.buffer === near.frames[0]?.buffer)).toBe(true)
})

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
/** A hello, a frame, and the beginning of another frame. */
const BEGINNING = hex('0000000002 6869 0000000001 aa 0000000009 bb')
/** The expected error messages come from the node's own reader, so they also prove that grpc-js is bypassed. */
const INVALID = [
  ['too large', '0001000001', status.RESOURCE_EXHAUSTED, 'a message of 16777217 bytes is larger than 16777216'],
  ['compressed', '0100000001 cc', status.INTERNAL, 'a message is compressed, but its stream declares no compression'],
] as const

describe('a node that accepts a stream', () => {
  async function request(): Promise<{ far: Recorder; stream: Http2Stream }> {
    const { port, far } = await echoingNode(new GrpcPeers())
    const session = connect(`http://127.0.0.1:${port}`).on('error', () => {})
    cleanUps.push(() => session.destroy())
    const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' }
    // First open a stream that grpc-js rejects. The node must not mistake it for the stream of the real call.
    session.request({ ...headers, ':path': '/millrace.Peer/Unknown' }).end(BEGINNING)
    const stream = session.request({ ...headers, ':path': PATH }).on('error', () => {})
    stream.resume().write(BEGINNING)
    await untilReal(() => far.frames.length > 0, 'the frame')
    return { far, stream }
  }

  test('ends it with a status after a message that is too large', async () => {
    const { far, stream } = await request()
    stream.write(hex(`${'bb'.repeat(8)} 0001000001`))
    const [trailers] = (await once(stream, 'trailers')) as [Record<string, string>]
    expect(trailers['grpc-status']).toBe(String(status.RESOURCE_EXHAUSTED))
    expect(await far.ended()).toMatch(/^broken/)
  })

  test.each([
    ['the stream is reset', (stream: Http2Stream) => stream.destroy(new Error('reset'))],
    ['the connection ends', (stream: Http2Stream) => stream.session?.destroy()],
  ])('reports it as broken and drops the incomplete frame when %s', async (_what, end) => {
    const { far, stream } = await request()
    end(stream)
    expect(await far.ended()).toMatch(/^broken/)
    expect(digits(far.frames)).toEqual(['aa'])
  })
})

describe('a node that opens a stream', () => {
  async function opened(): Promise<{ near: Recorder; stream: ServerHttp2Stream }> {
    const server = createServer()
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address: Address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
    const near = new Recorder()
    new GrpcPeers().open(address, 'replication', HELLO, near)
    const [stream] = (await once(server, 'stream')) as [ServerHttp2Stream]
    const { session } = stream
    cleanUps.push(
      () => session?.destroy(),
      () => server.close(),
    )
    stream.on('error', () => {}).respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
    stream.resume().write(BEGINNING)
    await untilReal(() => near.frames.length > 0, 'the frame')
    return { near, stream }
  }

  function endWith(stream: ServerHttp2Stream, trailers: Record<string, string>): void {
    stream.once('wantTrailers', () => stream.sendTrailers(trailers)).end(hex('bb'.repeat(8)))
  }

  test.each(INVALID)('cancels it after a message that is %s', async (_what, bytes, code, details) => {
    const { near, stream } = await opened()
    stream.write(hex(`${'bb'.repeat(8)} ${bytes} 0000000001 dd`))
    expect(await near.ended()).toBe(`broken: ${details} (${status[code]})`)
    expect(digits(near.frames)).toEqual(['aa', 'bb'.repeat(9)])
    await untilReal(() => stream.closed, 'the end of the other side')
  })

  test.each([
    [{ 'grpc-status': '0', 'grpc-message': 'good%20bye' }, /^remote: good bye$/],
    [{ 'grpc-status': '14', 'grpc-message': 'busy' }, /^broken: busy \(UNAVAILABLE\)$/],
    [{ other: 'trailer' }, /^broken/],
  ])('receives the last frame, and then the trailers %j', async (trailers, end) => {
    const { near, stream } = await opened()
    endWith(stream, trailers)
    expect(await near.ended()).toMatch(end)
    expect(digits(near.frames)).toEqual(['aa', 'bb'.repeat(9)])
  })

  test('continues after a GOAWAY that lets the stream finish', async () => {
    const { near, stream } = await opened()
    stream.session?.goaway(constants.NGHTTP2_NO_ERROR, stream.id)
    await new Promise((answered) => stream.session?.ping(answered))
    endWith(stream, { 'grpc-status': '0', 'grpc-message': 'done' })
    expect([await near.ended(), digits(near.frames)]).toEqual(['remote: done', ['aa', 'bb'.repeat(9)]])
  })

  test.each([
    ['the stream is reset', (stream: Http2Stream) => stream.destroy(new Error('reset'))],
    ['a GOAWAY has an error', (stream: Http2Stream) => stream.session?.goaway(constants.NGHTTP2_PROTOCOL_ERROR)],
    ['the connection ends', (stream: Http2Stream) => stream.session?.destroy()],
  ])('reports it as broken and drops the incomplete frame when %s', async (_what, end) => {
    const { near, stream } = await opened()
    end(stream)
    expect(await near.ended()).toMatch(/^broken/)
    expect(digits(near.frames)).toEqual(['aa'])
  })
})
