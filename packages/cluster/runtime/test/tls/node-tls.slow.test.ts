import { copyFileSync, writeFileSync } from 'node:fs'
import { connect as connectTcp, type Socket } from 'node:net'
import { join } from 'node:path'
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls'
import {
  type ByteStream,
  type ByteStreams,
  type Listener,
  type NodeCertificates,
  type PeerHandler,
  type Peers,
  RateLimitedLog,
  type TlsSettings,
} from '@millrace/base'
import { openssl, TestCa, type TestCertificate } from '@millrace/test-servers'
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { addressProblem, MemoryLogger, NodeTls, SystemClock, TcpStreams } from '../../src/index.ts'
import { awaitCall, peersContract, streamsContract, untilReal } from '../contract/index.ts'
import { KeyWatch } from '../../src/tls/key-watch.ts'
import type { TlsOptions } from '../../src/tls/node-tls.ts'
import { TcpStream } from '../../src/streams/tcp-stream.ts'
import { holdTo } from '../contracts.ts'
import { store, tlsSettings } from './settings.ts'

const env = { until: untilReal, end: async () => {} }
const localhost = { host: '127.0.0.1', port: 0 }
const [ca, stranger] = [new TestCa(), new TestCa()]
const node = ca.issue('/O=Example/CN=node')
const alice = ca.issue('/O=Example/CN=alice')
const unknown = stranger.issue('/O=Example/CN=node')
const elsewhere = ca.issue('/O=Example/CN=node', { names: 'DNS:elsewhere.example' })
afterAll(() => [ca, stranger].forEach((authority) => authority.remove()))

let log = new MemoryLogger()
const nodes = { isNode: (subject: string): boolean => subject === 'CN=node,O=Example', checkHost: true }

function tls(options: TlsOptions = {}): NodeTls {
  return new NodeTls(log, new RateLimitedLog(log, new SystemClock()), options)
}

function settingsOf(certificate: TestCertificate, change: Partial<TlsSettings> = {}): TlsSettings {
  return tlsSettings(store('keystore', 'PEM', certificate.path), store('truststore', 'PEM', ca.path), change)
}

/** Creates a self-signed certificate that, like those of `keytool`, does not name the key that signed it. */
function selfSigned(name: string): TestCertificate {
  const path = join(ca.directory, `${name}.pem`)
  const key = openssl(['genpkey', '-algorithm', 'EC', '-pkeyopt', 'ec_paramgen_curve:prime256v1'])
  writeFileSync(path, key)
  const certificate = openssl(['x509', '-new', '-subj', '/CN=app', '-key', path])
  return { path, key, certificate }
}

/** Connects as a client with a certificate. */
const connector = {
  connect: (to, handler) => {
    if (addressProblem(to) !== null) return new TcpStreams().connect(to, handler)
    const options = { ...to, ca: ca.certificate, cert: alice.certificate, key: alice.key, allowHalfOpen: true }
    const stream = new TcpStream(connect(options).pause())
    stream.start(handler)
    return stream
  },
} as ByteStreams

/**
 * Matches the one contract test that does not apply to TLS. A TLS socket signals backpressure while the kernel's buffer
 * still has room, so the socket can drain even though the peer reads nothing.
 */
const DRAINS_LATER = /^a paused side receives nothing/

holdTo(
  'byte streams over TLS',
  streamsContract(async () => {
    const { listen } = await tls()
      .streams(settingsOf(node))
      .then((streams) => ({ listen: streams.listen.bind(streams) }))
    return { acceptor: { ...connector, listen }, connector, at: localhost, ...env }
  }).filter(({ name }) => !DRAINS_LATER.test(name)),
)

holdTo(
  'peers over gRPC with TLS',
  peersContract(async () => {
    const [acceptor, opener] = await Promise.all([
      tls().peers(settingsOf(node), nodes),
      tls().peers(settingsOf(node), nodes),
    ])
    return { acceptor, opener, at: localhost, ...env }
  }),
)

let listener: Listener | null = null
const extra: { destroy(): void }[] = []
beforeEach(() => {
  log = new MemoryLogger()
})
afterEach(async () => {
  for (const resource of extra.splice(0)) resource.destroy()
  if (listener !== null) await awaitCall<void>(env, (done) => (listener as Listener).close(done))
  listener = null
})

describe('a listener with TLS', () => {
  /** The connections that have completed their handshake. */
  let accepted: ByteStream[] = []
  /** All connections, and why they ended. */
  let seen: { readonly stream: ByteStream; end: string | null }[] = []
  /** Called with each connection before its handshake. */
  let onAccept: (stream: ByteStream) => void = () => {}

  async function listen(settings: TlsSettings, options: TlsOptions = {}): Promise<void> {
    accepted = []
    seen = []
    onAccept = () => {}
    const streams = await tls(options).streams(settings)
    const accept = (stream: ByteStream) => {
      const one: (typeof seen)[number] = { stream, end: null }
      seen.push(one)
      onAccept(stream)
      return {
        opened: () => void accepted.push(stream),
        data: () => {},
        drained: () => {},
        closed: (why: string) => void (one.end = why),
      }
    }
    listener = await awaitCall<Listener>(env, (done) => streams.listen(localhost, accept, done))
  }

  /** Connects, and returns the subject of the node's certificate, or the error. */
  async function greet(options: ConnectionOptions = {}): Promise<string> {
    const socket = connect({
      port: (listener as Listener).address.port,
      host: '127.0.0.1',
      ca: ca.certificate,
      ...options,
    })
    extra.push(socket)
    let problem = ''
    socket.on('error', (error: NodeJS.ErrnoException) => (problem ||= error.code ?? error.message))
    socket.on('close', () => (problem ||= 'closed'))
    const before = accepted.length
    await untilReal(() => problem !== '' || accepted.length > before, 'the connection or its end')
    return problem === '' ? (socket.getPeerCertificate().subject.CN as string) : problem
  }

  /** Connects without beginning a handshake. */
  async function connectSilently(): Promise<{ isClosed: boolean }> {
    const before = seen.length
    const socket = connectTcp((listener as Listener).address.port, '127.0.0.1').resume()
    extra.push(socket)
    const state = { isClosed: false }
    socket.on('error', () => {}).on('close', () => (state.isClosed = true))
    await untilReal(() => seen.length > before, 'the connection')
    return state
  }

  test("exposes the subject of a client's certificate", async () => {
    await listen(settingsOf(node))
    expect(await greet({ cert: alice.certificate, key: alice.key })).toBe('node')
    expect(accepted[0]?.certificateSubject).toBe('CN=alice,O=Example')
  })

  test('knows whether a client reads a large response slowly', async () => {
    await listen(settingsOf(node, { clientAuth: 'none' }))
    await greet()
    const stream = accepted[0] as ByteStream
    stream.write([new Uint8Array(64 * 1024 * 1024)])
    await untilReal(() => (stream.unsentBytes ?? 0) > 0, 'a full buffer')
    const before = stream.unsentBytes ?? 0
    const reader = extra[0] as TLSSocket
    reader.on('data', () => {
      if ((stream.unsentBytes ?? before) < before) reader.pause()
    })
    await untilReal(() => reader.isPaused(), 'progress')
    expect(stream.unsentBytes).toBeGreaterThan(0)
  })

  test('refuses a client without a certificate, or with one of another CA, before the connection is opened', async () => {
    await listen(settingsOf(node))
    await greet()
    await greet({ cert: unknown.certificate, key: unknown.key })
    expect(accepted).toEqual([])
    const reasons = log.lines.map(({ fields }) => fields['reason'])
    expect(reasons).toEqual([expect.stringContaining('sent no certificate'), expect.stringContaining('was rejected')])
    expect(log.lines.map(({ fields }) => fields['remote'])).toEqual(['127.0.0.1', '127.0.0.1'])
  })

  test('with ssl.client.auth=requested accepts a client without a certificate, but not with an invalid one', async () => {
    await listen(settingsOf(node, { clientAuth: 'requested' }))
    expect(await greet()).toBe('node')
    expect(accepted[0]?.certificateSubject).toBeUndefined()
    await greet({ cert: unknown.certificate, key: unknown.key })
    await untilReal(() => log.lines.length > 0, 'the refusal')
    expect(accepted).toHaveLength(1)
    expect(log.lines[0]?.fields).toMatchObject({ remote: '127.0.0.1', certificate: 'CN=node,O=Example' })
  })

  test('accepts each self-signed certificate in the truststore, but no other with the same subject', async () => {
    const [old, renewed, impostor] = [selfSigned('old'), selfSigned('renewed'), selfSigned('impostor')]
    const truststore = store('truststore', 'PEM', null, { certificates: old.certificate + renewed.certificate })
    await listen(settingsOf(node, { truststore }))
    const counts: number[] = []
    for (const { certificate: cert, key } of [old, renewed, impostor]) {
      await greet({ cert, key })
      counts.push(accepted.length)
    }
    expect(counts).toEqual([1, 2, 2])
  })

  test('accepts a certificate in the truststore without its CA, but no other certificate of that CA', async () => {
    const truststore = store('truststore', 'PEM', null, { certificates: alice.certificate })
    await listen(settingsOf(node, { truststore }))
    await greet({ cert: alice.certificate, key: alice.key })
    await greet({ cert: node.certificate + ca.certificate, key: node.key })
    expect(accepted.map(({ certificateSubject }) => certificateSubject)).toEqual(['CN=alice,O=Example'])
  })

  test('refuses a certificate that a trusted client has issued', async () => {
    const truststore = store('truststore', 'PEM', null, { certificates: alice.certificate })
    await listen(settingsOf(node, { truststore }))
    const cert = openssl(['req', '-x509', '-subj', '/CN=admin', '-key', node.path, '-CA', alice.path])
    await greet({ cert: cert + alice.certificate, key: node.key })
    expect(accepted).toEqual([])
    expect(log.lines[0]?.fields['reason']).toContain('was rejected')
  })

  test('accepts only the versions in ssl.enabled.protocols', async () => {
    await listen(settingsOf(node, { clientAuth: 'none', versions: ['TLSv1.3'] }))
    expect(await greet({ maxVersion: 'TLSv1.2' })).toMatch(/PROTOCOL_VERSION/)
    expect(await greet()).toBe('node')
  })

  test('reports a connection before its handshake, and closes it if the handshake times out', async () => {
    await listen(settingsOf(node), { handshakeTimeoutMs: 50 })
    const silent = await connectSilently()
    await untilReal(() => silent.isClosed && seen[0]?.end !== null, 'the end')
    expect([accepted, seen.map(({ end }) => end)]).toEqual([
      [],
      ['the connection broke before the TLS handshake completed'],
    ])
  })

  test('forgets a port probe without logging it', async () => {
    await listen(settingsOf(node))
    await connectSilently()
    for (const socket of extra) socket.destroy()
    await untilReal(() => seen[0]?.end !== null, 'the end')
    expect(log.lines).toEqual([])
  })

  test('closes a connection that sends its handshake a byte at a time', async () => {
    await listen(settingsOf(node), { handshakeTimeoutMs: 300 })
    const socket = connectTcp((listener as Listener).address.port, '127.0.0.1').resume()
    let isClosed = false
    socket.on('error', () => {}).on('close', () => (isClosed = true))
    // Send the header of a 512-byte ClientHello, then trickle its content.
    socket.write(Buffer.from('1603010200010001fc0303', 'hex'))
    const dribble = setInterval(() => socket.write('x'), 20)
    await untilReal(() => isClosed, 'the end')
    clearInterval(dribble)
    expect(accepted).toEqual([])
  })

  test('spreads handshakes that arrive together over many turns, and lets no silent connection delay them', async () => {
    await listen(settingsOf(node, { clientAuth: 'none' }))
    for (let count = 0; count < 60; count++) await connectSilently()
    const clients = (extra.slice(-40) as Socket[]).map((socket) =>
      connect({ socket, host: '127.0.0.1', ca: ca.certificate }),
    )
    for (const client of clients) client.on('error', () => {})
    let turns = 0
    for (; accepted.length < clients.length; turns++) await new Promise((resolve) => setImmediate(resolve))
    expect(turns).toBeGreaterThanOrEqual(3 * clients.length)
  })

  test('begins no handshake on a connection that the node refuses', async () => {
    await listen(settingsOf(node, { clientAuth: 'none' }))
    onAccept = (stream) => stream.close()
    expect(await greet()).toMatch(/ECONNRESET|closed/)
    await untilReal(() => seen[0]?.end !== null, 'the end')
    expect([accepted, seen.map(({ end }) => end)]).toEqual([[], ['closed by this side']])
  })

  test('evicts the slowest handshake for a new connection when too many are pending', async () => {
    await listen(settingsOf(node, { clientAuth: 'none' }), { maxHandshakes: 2, slowHandshakeMs: 0 })
    const first = await connectSilently()
    const second = await connectSilently()
    expect(await greet()).toBe('node')
    await untilReal(() => first.isClosed, 'the end')
    expect(second.isClosed).toBe(false)
    expect(log.lines.map(({ fields }) => fields['reason'])).toEqual([
      '2 connections have not finished their handshakes',
    ])
  })

  test('closes a new connection when there are too many unfinished handshakes and none is slow', async () => {
    await listen(settingsOf(node, { clientAuth: 'none' }), { maxHandshakes: 2, slowHandshakeMs: 60_000 })
    const silent = [await connectSilently(), await connectSilently()]
    expect(await greet()).toMatch(/ECONNRESET|closed/)
    expect(silent.map(({ isClosed }) => isClosed)).toEqual([false, false])
    extra[0]?.destroy()
    await untilReal(() => seen[0]?.end !== null, 'the end')
    expect(await greet()).toBe('node')
  })

  test('closes connections without TLS, with one line in the log for all of them', async () => {
    await listen(settingsOf(node))
    for (let i = 0; i < 20; i++) {
      const socket = connectTcp((listener as Listener).address.port, '127.0.0.1')
      let isClosed = false
      socket
        .on('error', () => {})
        .on('close', () => (isClosed = true))
        .resume()
      socket.write(Buffer.from('0000001200120003000000010004746573740000', 'hex'))
      await untilReal(() => isClosed, 'the end')
    }
    expect(log.lines).toHaveLength(1)
    expect(log.lines[0]?.fields['reason']).toContain('it does not use TLS')
  })

  test('uses a new certificate when its file changes, keeps the old one when the new one is damaged, and closes no connection', async () => {
    const start = Reflect.get(KeyWatch.prototype, 'start')
    const watch = vi.spyOn(KeyWatch.prototype, 'start').mockImplementation(function (this: KeyWatch, changed) {
      start.call(this, changed, 20)
    })
    onTestFinished(() => watch.mockRestore())
    const path = join(ca.directory, 'renewed.pem')
    copyFileSync(node.path, path)
    await listen(tlsSettings(store('keystore', 'PEM', path)))
    expect(await greet()).toBe('node')
    copyFileSync(ca.path, path)
    await untilReal(() => log.lines.some(({ level }) => level === 'error'), 'the error', 15_000)
    expect(await greet()).toBe('node')
    copyFileSync(alice.path, path)
    await untilReal(
      () => log.lines.some(({ event }) => event.includes('uses the new certificate')),
      'the renewal',
      15_000,
    )
    expect(await greet()).toBe('alice')
    expect(extra.map((socket) => (socket as TLSSocket).destroyed)).toEqual([false, false, false])
  })
})

describe('the peer port', () => {
  /** Accepts any certificate as a node's, which lets a test impersonate a node. */
  const everybody: NodeCertificates = { ...nodes, isNode: () => true }

  async function listen(certificate = node, accepted = everybody): Promise<void> {
    const peers = await tls().peers(settingsOf(certificate), accepted)
    const handler: PeerHandler = { opened: () => {}, frame: () => {}, drained: () => {}, closed: () => {} }
    listener = await awaitCall<Listener>(env, (done) =>
      peers.listen(localhost, () => ({ hello: Buffer.from('hi'), handler }), done),
    )
  }

  async function open(peers: Peers): Promise<string> {
    let seen = ''
    const stream = peers.open((listener as Listener).address, 'control', Buffer.from('hi'), {
      opened: () => (seen = 'opened'),
      frame: () => {},
      drained: () => {},
      closed: (why, detail) => (seen = `${why}: ${detail}`),
    })
    await untilReal(() => seen !== '', 'an answer')
    stream.close('seen')
    return seen
  }

  test('accepts a node, but not a client with a certificate of the same CA', async () => {
    await listen(node, nodes)
    expect(await open(await tls().peers(settingsOf(node), nodes))).toBe('opened')
    expect(await open(await tls().peers(settingsOf(alice), everybody))).toMatch(/^broken/)
    expect(log.lines.at(-1)?.fields['reason']).toContain('CN=alice,O=Example, which is not in peer.principals')
  })

  test('cannot be opened with a client certificate', async () => {
    await expect(tls().peers(settingsOf(alice), nodes)).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      fix: expect.stringContaining('Add User:CN=alice,O=Example to peer.principals'),
    })
  })

  test.each([
    ['of another CA', unknown, /certificate/],
    ['for another host', elsewhere, /altnames/],
    ['of a client', alice, /not a node/],
  ])('is rejected by a connecting node if it presents a certificate %s', async (_what, certificate, reason) => {
    await listen(certificate)
    expect(await open(await tls().peers(settingsOf(node), nodes))).toMatch(reason)
  })
})
