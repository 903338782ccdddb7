import { createServer, type IncomingMessage, type Server } from 'node:http'
import { performance } from 'node:perf_hooks'
import { text } from 'node:stream/consumers'
import { afterEach, expect, it, vi } from 'vitest'
import { clientCredentials } from '../../src/index.ts'

const servers: Server[] = []
afterEach(() => {
  for (const server of servers.splice(0)) server.close()
})

/** Starts a fake identity provider on localhost. */
async function provider(
  answer: (request: IncomingMessage, body: string) => readonly [status: number, body: object],
): Promise<string> {
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const [status, result] = answer(request, body)
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(result))
    })
  })
  servers.push(server)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return `http://127.0.0.1:${(server.address() as { readonly port: number }).port}/token`
}

const client = { clientId: 'billing', clientSecret: 'top-secret', scope: 'kafka' }

it('a token is asked for once and used again', async () => {
  const requested: string[] = []
  const url = await provider((request, body) => {
    requested.push(`${request.headers.authorization} ${body}`)
    return [200, { access_token: `token-${requested.length}`, expires_in: 3600 }]
  })
  const token = clientCredentials({ url, ...client })
  expect(await Promise.all([token(), token()])).toEqual(['token-1', 'token-1'])
  expect(await token()).toBe('token-1')
  const basic = Buffer.from('billing:top-secret').toString('base64')
  expect(requested).toEqual([`Basic ${basic} grant_type=client_credentials&scope=kafka`])
})

it('a token whose lifetime is over is replaced', async () => {
  let count = 0
  const url = await provider(() => [200, { access_token: `token-${++count}`, expires_in: 0.01 }])
  const token = clientCredentials({ url, ...client })
  expect(await token()).toBe('token-1')
  await new Promise((resolve) => setTimeout(resolve, 20))
  expect(await token()).toBe('token-2')
})

it('a token is used almost to its end when the provider cannot issue another one', async () => {
  const statuses: number[] = []
  const url = await provider(() => {
    statuses.push(statuses.length === 0 ? 200 : 503)
    return [statuses.at(-1) as number, { access_token: 'token', expires_in: 30 }]
  })
  const token = clientCredentials({ url, ...client })
  expect(await token()).toBe('token')
  const now = vi.spyOn(performance, 'now')
  try {
    const then = performance.now()
    now.mockReturnValue(then + 25_000)
    expect(await token()).toBe('token')
    await expect.poll(() => statuses).toEqual([200, 503])
    now.mockReturnValue(then + 31_000)
    await expect(token()).rejects.toMatchObject({ retriable: true })
  } finally {
    now.mockRestore()
  }
})

it.each([
  ['would end on its way to the broker', () => vi.spyOn(performance, 'now'), () => performance.now() + 3_599_500],
  ['has ended while the machine was suspended', () => vi.spyOn(Date, 'now'), () => Date.now() + 3_700_000],
])('a token that %s is replaced', async (_how, spy, later) => {
  let count = 0
  const url = await provider(() => [200, { access_token: `token-${++count}`, expires_in: 3600 }])
  const token = clientCredentials({ url, ...client })
  await token()
  const then = later()
  const now = spy().mockReturnValue(then)
  const next = token()
  now.mockRestore()
  expect(await next).toBe('token-2')
})

it.each([
  [401, false],
  [408, true],
  [503, true],
])('status %i of the provider is an error without the secret', async (status, retriable) => {
  const problem = { error: 'invalid_client', error_description: 'top-secret is wrong' }
  const url = await provider(() => [status, problem])
  const error = await clientCredentials({ url, ...client })().catch((reason: unknown) => reason)
  expect(error).toMatchObject({ retriable })
  expect((error as Error).message).toMatch(/billing.*status \d+ \(invalid_client, \(hidden\) is wrong\)/)
})

it('a truncated response is retriable', async () => {
  const url = await provider(({ socket }) => {
    socket.end('HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\n{"access_')
    return [200, {}]
  })
  await expect(clientCredentials({ url, ...client })()).rejects.toMatchObject({ retriable: true })
})

it('refuses to send the secret unencrypted to another machine, unless that is allowed', () => {
  for (const url of ['https://login.example/token', 'http://127.0.0.1:1/token', 'http://[::1]:1/token'])
    clientCredentials({ url, ...client })
  const remote = { url: 'http://login.example/token', ...client }
  expect(() => clientCredentials(remote)).toThrow('would expose the secret')
  clientCredentials({ ...remote, allowHttp: true })
})
