import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import type { Config } from '../src/config.ts'
import { SearchServer } from '../src/search-server.ts'

async function connect(listener: RequestListener, login = ''): Promise<SearchServer> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const config = {
    'connection.url': [`http://${login}127.0.0.1:${(server.address() as AddressInfo).port}`],
    'connection.username': null,
    'connection.password': null,
    'api.key.value': null,
    'connection.timeout.ms': 30_000,
    'read.timeout.ms': login === '' ? 50 : 30_000,
    'max.in.flight.requests': 1,
  }
  const search = new SearchServer(config as unknown as Config, new AbortController().signal)
  onTestFinished(() => {
    search.close()
    server.close()
  })
  return search
}

it.each<[string, RequestListener]>([
  ['before', () => undefined],
  ['in the middle of', (_, response) => void response.write('{')],
])('a server that falls silent %s its response counts as busy', async (_, listener) => {
  const request = (await connect(listener)).request('GET', '/')
  await expect(request).rejects.toMatchObject({ retriable: true, message: expect.stringContaining('within 50 ms') })
})

it('sends the credentials in the URL', async () => {
  const search = await connect(({ headers }, response) => response.end(headers.authorization), 'a:b@')
  expect(await search.request('GET', '/')).toEqual({ status: 200, body: 'Basic YTpi' })
})
