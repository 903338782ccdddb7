import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers'
import * as tls from 'node:tls'
import { copyUnlessInPlace } from '@millrace/base'
import { createCa } from '@millrace/certificates'
import { describe, expect, onTestFinished, test } from 'vitest'
import { SeededRandom } from '../src/index.ts'
import { readInto } from '../src/streams/socket-reads.ts'

const host = '127.0.0.1'
const ca = createCa({ name: 'Test' })
const { certificate: cert, key } = ca.issue({ name: 'node', hosts: [host] })
const random = new SeededRandom(process.env['MILLRACE_SEED'] ?? 'reads')
const SENT = Buffer.alloc(1_000_000)
random.fill(SENT)

/** Reads all of `SENT` from the socket, using a target buffer of random size for each read. */
async function readAll(socket: Socket, shouldPause = (): boolean => false) {
  const received = Buffer.alloc(SENT.length + 1)
  const counts = { copiedChunks: 0, whilePaused: 0 }
  let at = 0
  readInto(socket, {
    readTarget: () => received.subarray(at, at + 1 + random.below(20_000)),
    receive(chunk) {
      if (socket.isPaused()) counts.whilePaused++
      if (chunk.buffer !== received.buffer) counts.copiedChunks++
      copyUnlessInPlace(chunk, received, at)
      at += chunk.length
      if (!shouldPause()) return
      socket.pause()
      setImmediate(() => socket.resume())
    },
  })
  await once(socket.resume(), 'end')
  return { ...counts, isIntact: SENT.equals(received.subarray(0, at)) }
}

describe.each(['without TLS', 'with TLS'])('an accepted socket %s', (kind) => {
  async function accept(): Promise<Socket> {
    const isPlain = kind === 'without TLS'
    const server = isPlain ? createServer({ pauseOnConnect: true }) : tls.createServer({ cert, key })
    onTestFinished(() => void server.close())
    await once(server.listen(0, host), 'listening')
    const to = { host, port: (server.address() as AddressInfo).port }
    const client = isPlain ? connect(to) : tls.connect({ ...to, ca: ca.certificate })
    const [socket] = (await once(server, isPlain ? 'connection' : 'secureConnection')) as [Socket]
    client.resume().end(SENT)
    return socket.pause()
  }

  test("reads all but the first chunk into the receiver's memory", async () => {
    expect(await readAll(await accept())).toEqual({ isIntact: true, copiedChunks: 1, whilePaused: 0 })
  })

  test('keeps the order of the bytes across pauses, and delivers none during one', async () => {
    expect(await readAll(await accept(), () => random.below(3) === 0)).toMatchObject({ isIntact: true, whilePaused: 0 })
  })

  test("falls back to data events if Node's internals differ", async () => {
    const socket = await accept()
    Object.assign((socket as unknown as { _handle: object })._handle, { useUserBuffer: undefined })
    const { isIntact, copiedChunks } = await readAll(socket)
    expect([isIntact, copiedChunks > 1]).toEqual([true, true])
  })
})
