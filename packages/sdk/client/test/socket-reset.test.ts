import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { createCa } from '@millrace/certificates'
import { expect, it, onTestFinished } from 'vitest'
import { PROCESS } from '../src/process-world.ts'
import { tlsConnector } from '../src/security/tls.ts'

const host = '127.0.0.1'

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

it.each([false, true])('a socket can end with a TCP reset (TLS: %s)', async (isTls) => {
  const greet = (peer: Socket): void => void peer.on('error', () => undefined).write('hello')
  const pair = isTls ? createCa({ name: 'server' }) : null
  const server = pair === null ? createServer(greet) : createTlsServer({ key: pair.key, cert: pair.certificate }, greet)
  const port = await listen(server)
  const [ended, closed] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()]
  // A TCP relay observes how the connection ends, which the TLS layer would hide.
  const relay = createServer((peer) => {
    const upstream = connect(port, host)
    peer.pipe(upstream).pipe(peer)
    peer
      .on('error', ended.resolve)
      .on('end', () => ended.resolve({ code: 'FIN' }))
      .on('close', () => upstream.destroy())
  })
  const tls = isTls ? tlsConnector({ rejectUnauthorized: false }) : null
  const socket = PROCESS.connect({ host, port: await listen(relay) }, tls, {
    room: () => Buffer.alloc(100),
    take: () => socket.destroy({ reset: true }),
    opened: () => undefined,
    failed: closed.reject,
    closed: closed.resolve,
  })
  await closed.promise
  expect(await ended.promise).toMatchObject({ code: 'ECONNRESET' })
})
