import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import { json } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { reservePorts } from '../src/ports.ts'
import { eventually } from './eventually.ts'

/** Reserves a free port, and returns it with the matching `console.listener` setting. */
async function consoleListener(): Promise<{ readonly port: number; readonly properties: Record<string, string> }> {
  const reserved = await reservePorts(1)
  onTestFinished(() => reserved.release())
  const port = reserved.ports[0] as number
  return { port, properties: { 'console.listener': `127.0.0.1:${port}` } }
}

const accept = 'application/json'
const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

/** Restarts the node, so that its console immediately shows what the test has created. */
async function restart(cluster: TestCluster): Promise<void> {
  await cluster.stop(1)
  await cluster.start(1)
}

test('a node without logins shows the cluster in its console, and lets nobody change it', async () => {
  const { port, properties } = await consoleListener()
  const url = `http://127.0.0.1:${port}`
  await using cluster = await createTestCluster({ secured: false, properties, topics: { orders: {} }, registry: true })
  await schemaRegistry({ url: cluster.registry }).admin.register('orders-value', { schema: '"string"' })
  await restart(cluster)
  const shown = await eventually('the topics', async () => {
    const answer = await fetch(`${url}/topics`, { headers: { accept } }).catch(() => null)
    return answer?.status === 200 ? answer.json() : null
  })
  expect(shown).toMatchObject({ topics: expect.arrayContaining([expect.objectContaining({ name: 'orders' })]) })
  expect(await (await fetch(`${url}/schemas`)).text()).toContain('href="/schemas/orders-value"')
  const change = await fetch(`${url}/groups/billing/delete`, { method: 'POST', body: new URLSearchParams() })
  expect([change.status, await change.text()]).toEqual([403, expect.stringContaining('is read-only')])
  await cluster.stop(1)
  await expect(fetch(url)).rejects.toThrow('fetch failed')
})

test('the console leads from a failed group to its record, with commands that use the client listener', async () => {
  const { port, properties } = await consoleListener()
  const topics = { orders: { partitions: 1, records: [{ value: '1' }, { value: 'not JSON' }] } }
  await using cluster = await createTestCluster({ secured: false, properties, topics })
  const consumer = cluster.client.consumer({ group: 'billing', topics: ['orders'], from: 'earliest', value: json() })
  await expect(consumer.run(() => undefined)).rejects.toThrow('cannot be decoded')
  const page = async (path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${port}${path}`, { headers: { accept: 'text/html' } })).text()
  await expect
    .poll(() => page('/groups/billing'), { interval: 500, timeout: 60_000 })
    .toMatch(/<h1>Group billing has stopped: .* failed with DecodingError at offset 1[^]*orders\?open=0%3A1/)
  expect(await page('/topics/orders?open=0%3A1')).toContain(`consume orders -b ${cluster.connection.bootstrap[0]} `)
})

test('a node with rules, but without logins, shows in its console only what everybody may see', async () => {
  const { port, properties } = await consoleListener()
  await using cluster = await createTestCluster({
    topics: { orders: {}, salaries: {} },
    registry: true,
    properties: { ...properties, ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true' },
  })
  const registry = schemaRegistry({ url: cluster.registry })
  for (const topic of ['orders', 'salaries']) await registry.admin.register(`${topic}-value`, { schema: '"string"' })
  const { acls } = cluster.client.admin
  await acls.create([{ resourceType: 'topic', resourceName: 'salaries', principal: 'User:ada', operation: 'read' }])
  await restart(cluster)
  const textAt = (path: string): Promise<string> =>
    eventually(path, async () => {
      const answer = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { accept } }).catch(() => null)
      return answer?.status === 200 ? answer.text() : null
    })
  for (const path of ['/topics', '/schemas']) {
    const shown = await textAt(path)
    expect(shown).toContain('orders')
    expect(shown).not.toContain('salaries')
  }
})

test('a node with logins lets its users into its console over HTTPS, and shows them what they may see', async () => {
  const { port, properties } = await consoleListener()
  await using cluster = await createTestCluster({
    users: { ada: 'pass:word' },
    topics: { orders: {}, salaries: {} },
    properties: { ...properties, ...AUTHORIZER },
  })
  const orders = { resourceType: 'topic', resourceName: 'orders', principal: 'User:ada' } as const
  await cluster.client.admin.acls.create([{ ...orders, operation: 'read' }])
  await restart(cluster)
  const ask = async (path: string, headers: Record<string, string>, form?: Record<string, string>) => {
    const method = form === undefined ? 'GET' : 'POST'
    const asked = request({ port, path, method, headers, host: '127.0.0.1', ca: cluster.ca ?? '' })
    if (form !== undefined) asked.setHeader('content-type', 'application/x-www-form-urlencoded')
    const [answer] = (await once(asked.end(new URLSearchParams(form).toString()), 'response')) as [IncomingMessage]
    return { status: answer.statusCode, cookie: answer.headers['set-cookie']?.[0] ?? '', body: await text(answer) }
  }
  await eventually('the console', () => ask('/login', {}).catch(() => null))
  expect(await ask('/topics', { accept })).toMatchObject({ status: 401 })
  expect(await ask('/login', {}, { user: 'ada', password: 'wrong' })).toMatchObject({ status: 401, cookie: '' })
  const { cookie } = await ask('/login', {}, { user: 'ada', password: 'pass:word' })
  expect(cookie).toMatch(/; HttpOnly; SameSite=Strict; Secure$/)
  const shown = await eventually('the topics', async () => {
    const { status, body } = await ask('/topics', { accept, cookie: cookie.split(';')[0] as string })
    return status === 200 ? (JSON.parse(body) as { readonly topics: readonly { readonly name: string }[] }) : null
  })
  expect(shown.topics.map(({ name }) => name)).toEqual(['orders'])
  const schemas = await ask('/schemas', { cookie: cookie.split(';')[0] as string })
  expect(schemas.body).toContain('No schema is registered.')
  expect((await cluster.client.admin.listTopics()).map(({ name }) => name)).not.toContain('_schemas')

  const { scram } = cluster.client.admin
  const bob = { user: 'svc:bob', mechanism: 'SCRAM-SHA-512', password: 'first' } as const
  await scram.set([bob])
  const ofBob = await eventually('the login', async () => (await ask('/login', {}, bob)).cookie || null)
  const statuses = () =>
    Promise.all([cookie, ofBob].map(async (each) => (await ask('/topics', { accept, cookie: each })).status))
  await scram.set([bob])
  expect(await statuses()).toEqual([200, 200])
  await scram.set([{ ...bob, password: 'second' }])
  await expect.poll(statuses).toEqual([200, 401])
})
