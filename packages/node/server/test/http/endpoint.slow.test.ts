import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { type Address, fromCallback, type World } from '@millrace/base'
import { memoryWorld } from '@millrace/runtime'
import { afterEach, expect, test } from 'vitest'
import type { HttpCaller } from '../../src/http/access.ts'
import type { HttpResponse } from '../../src/http/routes.ts'
import { HttpEndpoint } from '../../src/http/endpoint.ts'

/** Response data that overflows the socket buffers on both ends. */
const LONG = 'x'.repeat(1024 * 1024)
const sockets: Socket[] = []
let endpoint: HttpEndpoint | null = null
let port = 0

let callers: string[] = []

async function start(world: World = memoryWorld({ name: 'n1' }), host = '127.0.0.1'): Promise<void> {
  callers = []
  const read = async (path: string, caller: HttpCaller | null): Promise<HttpResponse> => {
    callers.push(caller?.host ?? '')
    return { status: 200, type: 'text/plain', body: path === '/long' ? Array.from({ length: 20 }, () => LONG) : ['ok'] }
  }
  endpoint = new HttpEndpoint(world, world.streams, read)
  const at = { host, port: 0 }
  port = (await fromCallback<Address>((done) => endpoint?.start(at, done))).port
}

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  await endpoint?.stop()
})

/** Connects, sends this text and reads nothing. */
async function open(text: string): Promise<Socket> {
  const socket = connect(port, '127.0.0.1').pause()
  sockets.push(socket)
  socket.on('error', () => {})
  await once(socket, 'connect')
  socket.write(text)
  return socket
}

function openMany(text: string): Promise<readonly Socket[]> {
  return Promise.all(Array.from({ length: 300 }, () => open(text)))
}

async function statusOf(path: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { connection: 'close' } })
  await response.text()
  return response.status
}

test.each([
  ['say nothing', ''],
  ['have sent half a request', 'GET /livez HTTP/1.1\r\nhost: x\r\n'],
  ['wait for their next request', 'GET /livez HTTP/1.1\r\nhost: x\r\n\r\n'],
  ['send a body that does not end', 'POST /livez HTTP/1.1\r\nhost: x\r\ncontent-length: 1000000\r\n\r\nx'],
])('a probe is answered while 300 connections %s', async (_what, text) => {
  await start()
  await openMany(text)
  expect(await statusOf('/livez')).toBe(200)
})

test('a probe is answered while clients do not read their answers; other requests have to wait', async () => {
  await start()
  const slow = await openMany('GET /long HTTP/1.1\r\nhost: x\r\n\r\n')
  await expect.poll(() => statusOf('/metrics')).toBe(503)
  expect([await statusOf('/livez'), await statusOf('/readyz')]).toEqual([200, 200])
  for (const socket of slow) socket.destroy()
  await expect.poll(() => statusOf('/metrics')).toBe(200)
})

test.each([
  ['its next request does not arrive', 'GET /livez HTTP/1.1\r\nx-long: '],
  ['it does not read the answer', 'GET /long HTTP/1.1\r\nhost: x\r\n\r\nGET /'],
])('a connection is closed after 30 seconds if %s, even if it sends a byte now and then', async (_what, text) => {
  const world = memoryWorld({ name: 'n1' })
  const waiting = new Map<() => void, number>()
  const after = (delayUs: number, run: () => void) => {
    waiting.set(run, delayUs)
    return { cancel: () => void waiting.delete(run) }
  }
  await start({ ...world, timers: { after, endOfTurn: (run) => world.timers.endOfTurn(run) } })
  const socket = await open(text)
  // Once this probe returns, the node has also read what the other connection sent earlier.
  expect(await statusOf('/livez')).toBe(200)
  const [[timeout, delayUs] = []] = waiting
  expect(delayUs).toBe(30_000_000)
  socket.write('a')
  expect(await statusOf('/livez')).toBe(200)
  expect([...waiting.keys()]).toEqual([timeout])
  timeout?.()
  socket.resume()
  await once(socket, 'close')
})

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ family }) => family === 'IPv6'))

test.skipIf(!hasIpv6)('a client has the same address on a dual-stack port, so that its ACLs apply', async () => {
  await start(undefined, '::')
  expect(await statusOf('/metrics')).toBe(200)
  expect(callers).toEqual(['127.0.0.1'])
})
