import { getEventListeners, once } from 'node:events'
import type { RequestListener } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { createCa } from '@millrace/certificates'
import { expect, onTestFinished, test } from 'vitest'
import { createAgent } from '../src/agent.ts'
import { type HttpRequest, httpRequest } from '../src/request.ts'

const ca = createCa({ name: 'Test' })
const { certificate: cert, key } = ca.issue({ name: 'worker', hosts: ['worker.invalid'] })

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

const serve = (listener: RequestListener): Promise<number> => listen(createSecureServer({ cert, key }, listener))

async function get(url: string, options: Partial<HttpRequest>): Promise<string> {
  const { statusCode, body } = await httpRequest(new URL(url), { signal: AbortSignal.timeout(30_000), ...options })
  return `${statusCode} ${await body.text()}`
}

test('the certificate must come from a trusted CA, and have the name that the options ask for', async () => {
  const url = `https://127.0.0.1:${await serve((_, response) => response.end('ok'))}`
  const tls = { ca: ca.certificate }
  await expect(get(url, { tls: { checkName: false } })).rejects.toThrow('unable to verify')
  await expect(get(url, { tls })).rejects.toThrow('altnames')
  expect(await get(url, { tls: { ...tls, checkName: false } })).toBe('200 ok')
  expect(await get(url, { tls: { ...tls, servername: 'worker.invalid' } })).toBe('200 ok')
})

test('a request goes to the given host, under the name in its URL', async () => {
  const port = await serve(({ headers }, response) => response.end(headers.host))
  const options = { host: '127.0.0.1', tls: { ca: ca.certificate } }
  expect(await get(`https://worker.invalid:${port}`, options)).toBe(`200 worker.invalid:${port}`)
  await expect(get(`https://other.invalid:${port}`, options)).rejects.toThrow('altnames')
})

test('the error says so if the server requires a client certificate', async () => {
  const port = await listen(createSecureServer({ cert, key, ca: ca.certificate, requestCert: true }))
  const tls = { rejectUnauthorized: false }
  await expect(get(`https://127.0.0.1:${port}`, { tls })).rejects.toThrow('certificate required')
})

test('credentials follow no redirect', async () => {
  const seen: unknown[] = []
  const port = await serve(({ url, headers }, response) => {
    seen.push([url, headers.authorization])
    response.writeHead(307, { location: '/elsewhere' }).end()
  })
  expect(await get(`https://a:b@127.0.0.1:${port}/here`, { tls: { rejectUnauthorized: false } })).toBe('307 ')
  expect(seen).toEqual([['/here', 'Basic YTpi']])
})

test('the signal also ends a request whose handshake never completes', async () => {
  const abort = new AbortController()
  const port = await listen(createServer((socket) => socket.resume().once('data', () => abort.abort())))
  await expect(get(`https://127.0.0.1:${port}`, { signal: abort.signal })).rejects.toMatchObject({ name: 'AbortError' })
})

test('closed connections leave nothing on the signal of a long-lived agent', async () => {
  const port = await serve((_, response) => response.setHeader('connection', 'close').end('ok'))
  const { signal } = new AbortController()
  const agent = await createAgent({ tls: { rejectUnauthorized: false }, connectTimeoutMs: 0, signal })
  for (let count = 0; count < 3; count++) {
    const { body } = await agent.request({ origin: `https://127.0.0.1:${port}`, method: 'GET', path: '/', signal })
    await body.text()
  }
  await agent.close()
  await expect.poll(() => getEventListeners(signal, 'abort')).toEqual([])
})
