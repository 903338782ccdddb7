import { connect } from 'node:net'
import fastify from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { addForwarding } from '../src/server/forwarding.ts'

/**
 * Starts one console for each element of `logins`, with login enabled if the element is true. Returns a function that
 * sends a request to node 0. Each response names the node that rendered it.
 */
async function start(...logins: readonly boolean[]): Promise<(cookie: string) => Promise<Response>> {
  const urls: URL[] = []
  const connectTo = async (id: number) => (id < urls.length ? connect(Number(urls[id]?.port), '127.0.0.1') : null)
  for (const [nodeId, hasLogin] of logins.entries()) {
    const server = fastify({ forceCloseConnections: true })
    onTestFinished(() => server.close())
    addForwarding(server, { nodeId, connect: connectTo }, { hasLogin })
    server.get('/', async () => `node ${nodeId}`)
    urls.push(new URL(await server.listen({ host: '127.0.0.1', port: 0 })))
  }
  const url = urls[0]!
  return (value) => fetch(url, { redirect: 'manual', headers: { cookie: `millrace-console-${url.port}=${value}` } })
}

test.each([true, false])(
  'while security is rolled out, requests are forwarded only between consoles with the same login mode (login: %s)',
  async (login) => {
    const get = await start(login, login, !login)
    expect(await (await get('.1')).text()).toBe('node 1')
    const refused = await get('.2')
    expect([refused.status, await refused.text()]).toEqual([303, ''])
    expect(refused.headers.get('set-cookie')).toContain('Max-Age=0')
  },
)

test('a console without a login keeps the session of another cluster on the same host', async () => {
  const get = await start(false)
  expect((await get('secret.3')).headers.get('set-cookie')).toBeNull()
  expect((await get('.3')).headers.get('set-cookie')).toContain('=.0;')
})
