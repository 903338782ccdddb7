import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type Address, fromCallback } from '@millrace/base'
import { memoryWorld } from '@millrace/runtime'
import { afterEach, describe, expect, test } from 'vitest'
import { HttpEndpoint } from '../src/http/endpoint.ts'

describe('the HTTP endpoint', () => {
  const sockets: Socket[] = []
  let endpoint: HttpEndpoint | null = null
  let port = 0

  async function start(): Promise<void> {
    const real = memoryWorld({ name: 'n1' })
    // Timers never fire, so that no connection is closed for being idle.
    const timers = { after: () => ({ cancel: () => {} }), endOfTurn: (run: () => void) => real.timers.endOfTurn(run) }
    const world = { ...real, timers }
    // A response that is too large for the socket buffers on both ends.
    const long = Array.from({ length: 20 }, () => 'x'.repeat(1024 * 1024))
    endpoint = new HttpEndpoint(world, world.streams, async (path) => {
      return { status: 200, type: 'text/plain', body: path === '/long' ? long : ['ok'] }
    })
    port = (await fromCallback<Address>((done) => endpoint?.start({ host: '127.0.0.1', port: 0 }, done))).port
  }
  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy()
    await endpoint?.stop()
  })

  /** Connects, sends a request, and reads the beginning of the response. */
  async function ask(path: string): Promise<string> {
    const socket = connect(port, '127.0.0.1')
    sockets.push(socket.on('error', () => {}))
    socket.write(`GET ${path} HTTP/1.1\r\nhost: x\r\n\r\n`)
    const [head] = (await once(socket, 'data')) as [Buffer]
    socket.pause()
    return head.toString('latin1', 0, 300)
  }

  test('allows 64 connections, and evicts the longest-idle one for a new connection', async () => {
    await start()
    for (let count = 0; count < 64; count++) await ask('/livez')
    for (const socket of sockets) socket.resume()
    await ask('/livez')
    await expect.poll(() => sockets.map(({ closed }) => closed).lastIndexOf(true), { timeout: 5000 }).toBe(0)
  })

  test('serves 32 requests at a time, and tells the next client to retry after a second', async () => {
    await start()
    for (let count = 0; count < 32; count++) expect(await ask('/long')).toContain('200 OK')
    expect(await ask('/long')).toMatch(/^HTTP\/1.1 503 [^]*retry-after: 1\r\n/i)
    sockets[0]?.destroy()
    await expect.poll(() => ask('/long')).toContain('200 OK')
  })
})
