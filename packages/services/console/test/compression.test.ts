import { get, type IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'
import fastify from 'fastify'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { compressAnswers } from '../src/server/compression.ts'

const PAGE = '<td>orders</td>'.repeat(1_000)
const server = fastify()
let url: string

beforeAll(async () => {
  compressAnswers(server)
  server.get('/page', (_, reply) => reply.type('text/html').send(PAGE))
  server.get('/short', (_, reply) => reply.type('text/html').send('ok'))
  url = await server.listen({ host: '127.0.0.1', port: 0 })
})
afterAll(() => server.close())

async function answer(path: string, encodings?: string): Promise<{ readonly encoding: string; readonly body: Buffer }> {
  const headers = encodings === undefined ? {} : { 'accept-encoding': encodings }
  const response = await new Promise<IncomingMessage>((resolve) => get(`${url}${path}`, { headers }, resolve))
  return { encoding: response.headers['content-encoding'] ?? '', body: await buffer(response) }
}

it('compresses pages in the best way that the browser can read', async () => {
  const brotli = await answer('/page', 'gzip, deflate, br, zstd')
  expect(brotli.encoding).toBe('br')
  expect(brotliDecompressSync(brotli.body).toString()).toBe(PAGE)
  expect(brotli.body.length).toBeLessThan(PAGE.length / 50)
  const gzip = await answer('/page', 'gzip;q=1.0, br;q=0')
  expect(gzip.encoding).toBe('gzip')
  expect(gunzipSync(gzip.body).toString()).toBe(PAGE)
})

it('leaves short answers as they are, and all for programs that read nothing else', async () => {
  expect(await answer('/short', 'br')).toMatchObject({ encoding: '', body: Buffer.from('ok') })
  expect(await answer('/page')).toMatchObject({ encoding: '', body: Buffer.from(PAGE) })
})
