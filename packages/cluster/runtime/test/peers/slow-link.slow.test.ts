import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import type { AcceptPeer, Listener } from '@millrace/base'
import { expect, onTestFinished, test } from 'vitest'
import { GrpcPeers } from '../../src/index.ts'

const host = '127.0.0.1'
const BYTES_PER_MS = 400
const FRAME = Buffer.alloc(256 * 1024)
/** These frames take 10 s, which includes the first keepalive ping and its timeout. */
const FRAMES = 15

/** Returns the port of a proxy that limits the rate from the server to the client. */
async function slowLink(port: number): Promise<number> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port, noDelay: true })
    let dueMs = performance.now()
    near.on('error', () => {}).pipe(far)
    far.on('error', () => {}).on('close', () => near.destroy())
    near.on('close', () => far.destroy())
    far.on('data', (chunk: Buffer) => {
      near.write(chunk)
      far.pause()
      dueMs += chunk.length / BYTES_PER_MS
      setTimeout(() => far.resume(), Math.max(0, dueMs - performance.now()))
    })
  })
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

test('a replication stream that saturates a slow link does not miss its keepalive', { timeout: 60_000 }, async () => {
  const peers = new GrpcPeers()
  const accept: AcceptPeer = (hello, _, stream) => {
    const fill = (): void => {
      while (stream.queuedBytes === 0 && stream.send(FRAME));
    }
    return { hello, handler: { opened: () => {}, frame: fill, drained: fill, closed: () => {} } }
  }
  const listener = await new Promise<Listener>((resolve) =>
    peers.listen({ host, port: 0 }, accept, (_, bound) => resolve(bound)),
  )
  onTestFinished(() => listener.close(() => {}))
  const port = await slowLink(listener.address.port)
  const end = await new Promise<string>((resolve) => {
    let received = 0
    const acknowledge = (): void => void stream.send(Buffer.of(1))
    const stream = peers.open({ host, port }, 'replication', Buffer.of(1), {
      opened: acknowledge,
      frame: () => (++received < FRAMES ? acknowledge() : stream.close('caught up')),
      drained: () => {},
      closed: (_, detail) => resolve(detail),
    })
  })
  expect(end).toBe('caught up')
})
