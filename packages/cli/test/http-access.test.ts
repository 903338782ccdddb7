import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { httpGet } from '../src/http-access.ts'

// 0.0.0.0 is no loopback address, but reaches the test's own server.
it.each([
  ['0.0.0.0', 403, [undefined]],
  ['0.0.0.0', 401, [undefined, 'Basic x']],
  ['127.0.0.1', 200, ['Basic x']],
])('credentials leave loopback unencrypted only on request: %s answers %i', async (host, status, expected) => {
  const received: unknown[] = []
  const server = createServer(({ headers }, response) => {
    received.push(headers.authorization)
    response.writeHead(status, { connection: 'close' }).end()
  })
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  await httpGet(`http://${host}:${port}/`, { tls: null, authorization: 'Basic x' }, 10_000)
  expect(received).toEqual(expected)
})
