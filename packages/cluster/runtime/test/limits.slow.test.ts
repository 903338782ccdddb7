import { connect, type Socket } from 'node:net'
import { type ByteHandler, type Done, type Listener, RateLimitedLog } from '@millrace/base'
import { TestCa } from '@millrace/test-servers'
import { afterAll, afterEach, expect, test } from 'vitest'
import { GrpcPeers, MemoryLogger, NodeTls, SystemClock } from '../src/index.ts'
import { awaitCall, untilReal } from './contract/index.ts'
import { store, tlsSettings } from './tls/settings.ts'

const env = { until: untilReal, end: async () => {} }
const at = { host: '127.0.0.1', port: 0 }
const ca = new TestCa()
const node = ca.issue('/CN=node')
const sockets: Socket[] = []
let listener: Listener | null = null
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  if (listener !== null) await awaitCall<void>(env, (done) => (listener as Listener).close(done))
  listener = null
})
afterAll(() => ca.remove())

async function listen(start: (done: Done<Listener>) => void): Promise<void> {
  listener = await awaitCall<Listener>(env, start)
}

/** Opens `count` connections that send nothing, and returns how many of them the server closes. */
async function closedOf(count: number): Promise<number> {
  let [connected, closed] = [0, 0]
  const { port } = (listener as Listener).address
  for (let next = 0; next < count; next++) {
    const socket = connect(port, at.host, () => connected++).resume()
    sockets.push(socket.on('error', () => {}).on('close', () => closed++))
    // Wait after every 100 connections, because the kernel's accept queue is short.
    if (next % 100 === 99) await untilReal(() => connected > next, 'the connections')
  }
  await untilReal(() => connected === count, 'the connections')
  const last = connect(port, at.host).resume()
  sockets.push(last.on('error', () => {}))
  await untilReal(() => closed > 0 || last.closed, 'the end of one connection')
  return closed + (last.closed ? 1 : 0)
}

test('a listener allows 1,000 pending TLS handshakes, and closes a connection when another arrives', async () => {
  const log = new MemoryLogger()
  const settings = tlsSettings(store('keystore', 'PEM', node.path), store('truststore', 'PEM', ca.path))
  const streams = await new NodeTls(log, new RateLimitedLog(log, new SystemClock())).streams(settings)
  const silent: ByteHandler = { opened: () => {}, data: () => {}, drained: () => {}, closed: () => {} }
  await listen((done) => streams.listen(at, () => silent, done))
  expect(await closedOf(1000)).toBe(1)
  expect(JSON.stringify(log.lines)).toContain('1000 connections have not finished their handshakes')
})

test('the peer port accepts 2,048 connections, and closes the next one', async () => {
  await listen((done) => new GrpcPeers().listen(at, () => ({ refused: 'nobody' }), done))
  expect(await closedOf(2048)).toBe(1)
})
