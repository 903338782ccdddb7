import { connect, createServer } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'
import { afterEach, expect, test } from 'vitest'
import { untilReal } from '../src/index.ts'
import { withSharedBuffer } from '../src/streams/shared-read-buffer.ts'

interface Inside {
  _handle: { useUserBuffer?: unknown }
}

let server: Server
afterEach(() => server.close())

/** Accepts one connection and sends `hello` over it. */
async function accept(of: (socket: Socket) => void): Promise<void> {
  server = createServer({ pauseOnConnect: true, allowHalfOpen: true }, of)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  connect((server.address() as AddressInfo).port, '127.0.0.1').end('hello')
}

test.each([
  ['reads into the shared buffer', false],
  ['uses data events in a version of Node with other internals', true],
])('an accepted socket %s, but not before resume', async (_what, otherwise) => {
  const chunks: Uint8Array[] = []
  const sockets: { accepted: Socket; shared: Socket }[] = []
  let text = ''
  let ended = false
  await accept((accepted) => {
    if (otherwise) (accepted as unknown as Inside)._handle.useUserBuffer = undefined
    const receive = (chunk: Uint8Array): void => {
      chunks.push(chunk)
      text += Buffer.from(chunk).toString()
    }
    const shared = withSharedBuffer(accepted, { receive })
    shared.on('end', () => {
      ended = true
      shared.end()
    })
    sockets.push({ accepted, shared })
  })
  await untilReal(() => sockets.length === 1, 'the connection')
  const { accepted, shared } = sockets[0] as { accepted: Socket; shared: Socket }
  await new Promise((resolve) => setTimeout(resolve, 50))
  expect(text).toBe('')
  shared.resume()
  await untilReal(() => ended, 'the end')
  expect(text).toBe('hello')
  expect(shared === accepted).toBe(otherwise)
  expect(chunks[0]?.buffer.byteLength === 64 * 1024).toBe(!otherwise)
  let counted = 1
  await untilReal(() => {
    server.getConnections((_error, count) => (counted = count))
    return counted === 0
  }, 'the server to count no connections')
})
