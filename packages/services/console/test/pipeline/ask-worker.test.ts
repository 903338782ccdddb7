import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { requestWorker } from '../../src/connect/worker-request.ts'
import { givenAddress } from '../../src/connect/worker-addresses.ts'

/** The responses of a fake worker, keyed by path. */
const ANSWERS: Readonly<Record<string, (answer: ServerResponse, login: string) => void>> = {
  '/base/well': (answer) => answer.end('{"a":1}'),
  '/base/empty': (answer) => answer.writeHead(204).end(),
  '/base/login': (answer, login) => answer.end(JSON.stringify(Buffer.from(login.slice(6), 'base64').toString())),
  '/base/closed': (answer) => answer.writeHead(401).end('{"message":"no"}'),
  '/base/refused': (answer) => answer.writeHead(409).end('{"error_code":409,"message":"Rebalance in progress"}'),
  '/base/page': (answer) => answer.end('<html>'),
  '/base/elsewhere': (answer) => answer.writeHead(302, { location: '/base/well' }).end(),
  '/base/silent': () => undefined,
  '/base/endless': (answer) => {
    const chunk = Buffer.alloc(1 << 20, ' ')
    const write = (): void => void (answer.destroyed || answer.write(chunk, () => setImmediate(write)))
    write()
  },
}

const server = createServer(({ url = '', headers }, answer) => ANSWERS[url]?.(answer, headers.authorization ?? ''))
let base = ''

beforeAll(async () => {
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  base = `127.0.0.1:${(server.address() as AddressInfo).port}/base/`
})
afterAll(() => {
  server.closeAllConnections()
  server.close()
})

const request = (path: string, login = ''): Promise<unknown> =>
  requestWorker(givenAddress(`http://${login}${base}`), { path, ...(path === '/silent' && { timeoutMs: 50 }) })

test('a response is JSON or empty, and the credentials come from the URL', async () => {
  expect(await request('/well')).toEqual({ a: 1 })
  expect(await request('/empty')).toBeNull()
  expect(await request('/login', 'ada:p%40ss@')).toBe('ada:p@ss')
})

test.each([
  ['/closed', /rejected the request: no/],
  ['/refused', /rejected the request: Rebalance in progress/],
  ['/page', /No worker answers at .* is not JSON/],
  ['/elsewhere', /responded with status 302/],
  ['/silent', /does not respond within 0.05 s/],
  ['/endless', /its response is larger than 8 MB/],
])('the worker response at %s produces a readable error', async (path, reason) => {
  await expect(request(path, 'ada:secret@')).rejects.toThrow(reason)
  await expect(request(path, 'ada:secret@')).rejects.not.toThrow(/secret/)
})
