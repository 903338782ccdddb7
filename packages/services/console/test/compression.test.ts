import { get, type IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'
import type { Client } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Console, startConsole } from '../src/index.ts'
import { snapshot, topic, view } from './snapshot.ts'

let started: Console

beforeAll(async () => {
  const topics = Array.from({ length: 50 }, (_, at) => topic(`orders-${at}`))
  started = await startConsole({
    // These pages never call the cluster, so a stub is enough.
    cluster: {
      client: { close: async () => undefined } as unknown as Client,
      nodes: null,
      authenticator: { kind: 'open', mayChange: true },
    },
    watch: { ...view(snapshot({ topics })), start: () => undefined, stop: () => undefined },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
})
afterAll(() => started.close())

async function answer(
  path: string,
  headers = {},
): Promise<{ readonly encoding: string; readonly vary: string; readonly body: Buffer }> {
  const response = await new Promise<IncomingMessage>((resolve) => get(`${started.url}${path}`, { headers }, resolve))
  const { 'content-encoding': encoding = '', vary = '' } = response.headers
  return { encoding, vary, body: await buffer(response) }
}

it('compresses pages in the best way that the browser can read', async () => {
  const page = (await answer('/topics')).body.toString()
  const brotli = await answer('/topics', { 'accept-encoding': 'gzip, deflate, br, zstd' })
  expect(brotli).toMatchObject({ encoding: 'br', vary: 'accept-encoding' })
  expect(brotliDecompressSync(brotli.body).toString()).toBe(page)
  expect(brotli.body.length).toBeLessThan(page.length / 10)
  const gzip = await answer('/topics', { 'accept-encoding': 'gzip;q=1.0, br;q=0' })
  expect(gzip.encoding).toBe('gzip')
  expect(gunzipSync(gzip.body).toString()).toBe(page)
})

it('compresses the style sheet and the script', async () => {
  const paths = (await answer('/topics')).body.toString().match(/\/assets\/[^"]+/g) ?? []
  const answers = await Promise.all(paths.map((path) => answer(path, { 'accept-encoding': 'br' })))
  expect(answers.map(({ encoding }) => encoding)).toEqual(['br', 'br'])
})

it('does not compress short responses, or responses to clients that do not accept compression', async () => {
  const short = await answer('/topics?q=none', { accept: 'application/json', 'accept-encoding': 'br' })
  expect(JSON.parse(short.body.toString())).toMatchObject({ found: 0 })
  expect((await answer('/topics')).body.toString()).toContain('orders-49')
})
