import { once } from 'node:events'
import { type IncomingMessage, request as httpRequest } from 'node:http'
import { createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { DirectNetwork, MemoryLogger } from '@millrace/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { ClusterNode } from '../src/cluster-node.ts'
import { createTestCluster } from '../src/index.ts'
import { buildNodeConfig } from '../src/node-settings.ts'
import { reservePorts } from '../src/ports.ts'
import { TestClock } from '../src/test-clock.ts'
import { eventually } from './eventually.ts'
import { FEW_PARTITIONS } from './quick-groups.ts'

const SCHEMA = { schema: '"string"' }

interface Answer {
  readonly status: number
  readonly body: { readonly message?: string; readonly id?: number }
}

async function call(url: string, request: string, body?: object): Promise<Answer> {
  const [method = '', path = ''] = request.split(' ')
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url + path, { method, headers, ...(body && { body: JSON.stringify(body) }) })
  return { status: response.status, body: (await response.json()) as Answer['body'] }
}

/** Waits until the registry responds. The registry starts only after its node has begun to serve clients. */
function begun(url: string): Promise<Answer> {
  return eventually('an answer of the registry', () => call(url, 'GET /').catch(() => null))
}

async function freePort(): Promise<number> {
  const reserved = await reservePorts(1)
  onTestFinished(() => reserved.release())
  return reserved.ports[0] as number
}

test('a node with a schema registry reads and creates no topic before somebody uses it, and keeps the schemas', async () => {
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const properties = { 'schema.registry.listener': `127.0.0.1:${port}` }
  await using cluster = await createTestCluster({ secured: false, properties, http: true })
  await begun(url)
  expect(await cluster.client.admin.listTopics()).toStrictEqual([])
  expect(await call(url, 'POST /subjects/orders-value/versions', SCHEMA)).toMatchObject({
    status: 200,
    body: { id: 1 },
  })
  await cluster.stop(1)
  await cluster.start(1)
  await begun(url)
  expect(await call(url, 'GET /schemas/ids/1')).toMatchObject({ body: SCHEMA })
  expect(await (await fetch(`${cluster.http[0]}/metrics`)).text()).toMatch(
    /registry_requests_total{status="2xx"} [1-9]/,
  )
})

test('a node that stops lets its registry answer the requests that have begun', async () => {
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  await using cluster = await createTestCluster({
    secured: false,
    properties: { 'schema.registry.listener': `127.0.0.1:${port}` },
  })
  await begun(url)
  const headers = { 'content-type': 'application/json', 'content-length': 2, expect: '100-continue' }
  const request = httpRequest(url, { method: 'POST', headers })
  request.flushHeaders()
  await once(request, 'continue')
  const end = cluster.stop(1)
  await eventually('the end of the listener', () =>
    fetch(url).then(
      () => null,
      () => true,
    ),
  )
  request.end('{}')
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  expect([response.statusCode, await text(response)]).toStrictEqual([200, '{}'])
  await end
})

test('a record of the schemas that cannot be used is named by /readyz of the node, which stays ready', async () => {
  const port = await freePort()
  const properties = { 'schema.registry.listener': `127.0.0.1:${port}` }
  await using cluster = await createTestCluster({ secured: false, properties, http: true })
  await begun(`http://127.0.0.1:${port}`)
  await call(`http://127.0.0.1:${port}`, 'GET /subjects')
  await cluster.send('_schemas', [{ key: 'no key', value: 'no value' }])
  const ready = await eventually('the warning', async () => {
    const answer = (await (await fetch(`${cluster.http[0]}/readyz`)).json()) as {
      readonly warnings: readonly unknown[]
    }
    return answer.warnings.length > 0 ? answer : null
  })
  expect(ready).toMatchObject({
    ready: true,
    warnings: [{ reason: 'schema-registry', message: expect.stringContaining('_schemas, the first at offset 0') }],
  })
})

test('a node starts without its schema registry if another program has the port, and says so', async () => {
  const other = createServer().listen(0, '127.0.0.1')
  await once(other, 'listening')
  onTestFinished(() => void other.close())
  const { port } = other.address() as { readonly port: number }
  const properties = { 'schema.registry.listener': `127.0.0.1:${port}` }
  await using cluster = await createTestCluster({ secured: false, properties, http: true })
  const warnings = await eventually('the warning', async () => {
    const text = await (await fetch(`${cluster.http[0]}/readyz`)).text()
    return text.includes('schema-registry') ? text : null
  })
  expect(warnings).toContain(`port is in use`)
})

test('the registries of all nodes give the same answers, also after nodes were killed, and say why when they cannot', async () => {
  const reserved = await reservePorts(6)
  const network = new DirectNetwork()
  const clock = new TestClock()
  const urls = reserved.ports.slice(3).map((port) => `http://127.0.0.1:${port}`)
  const nodes = [1, 2, 3].map((id) => {
    const properties = {
      'schema.registry.listener': `127.0.0.1:${reserved.ports[id + 2]}`,
      'broker.session.timeout.ms': '1000',
      'controlled.shutdown.timeout.ms': '200',
      ...FEW_PARTITIONS,
    }
    return new ClusterNode(buildNodeConfig(id, reserved.ports.slice(0, 3), properties), new MemoryLogger(), {
      network,
      clock,
      objects: new Map(),
    })
  })
  onTestFinished(() => {
    for (const node of nodes) node.kill()
    reserved.release()
  })
  await Promise.all(nodes.map((node) => node.start()))
  await Promise.all(urls.map(begun))
  const [first = '', second = '', third = ''] = urls
  expect(await call(first, 'POST /subjects/a/versions', SCHEMA)).toMatchObject({ body: { id: 1 } })
  expect(await call(second, 'POST /subjects/b/versions', { schema: '"int"' })).toMatchObject({ body: { id: 2 } })
  expect(await call(third, 'GET /subjects')).toMatchObject({ body: ['a', 'b'] })
  nodes[0]?.kill()
  const survived = await eventually('a registration', async () => {
    const answer = await call(second, 'POST /subjects/c/versions', { schema: '"long"' })
    return answer.status === 200 ? answer : null
  })
  expect(survived).toMatchObject({ body: { id: 3 } })
  nodes[2]?.kill()
  // Fast-forward the clock, because the registry waits 8 s for the `_schemas` topic before it fails the request.
  const hurry = setInterval(() => clock.advance(500), 20)
  const refused = await call(second, 'POST /subjects/d/versions', { schema: '"float"' }).finally(() =>
    clearInterval(hurry),
  )
  expect(refused).toMatchObject({ status: 503, body: { message: expect.stringContaining('_schemas within') } })
  // The registry must not block its node's shutdown.
  const began = performance.now()
  await nodes[1]?.stop()
  expect(performance.now() - began).toBeLessThan(20_000)
})
