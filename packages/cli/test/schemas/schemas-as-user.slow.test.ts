import { once } from 'node:events'
import { request as requestHttp, type IncomingMessage } from 'node:http'
import { request as requestHttps } from 'node:https'
import { text } from 'node:stream/consumers'
import { aclsFor } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, freePorts, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, propertiesFile, run } from '../command.ts'
import { Running } from '../running-server.ts'

const recordOf = (name: string, field: string) => ({ type: 'record', name, fields: [{ name: field, type: 'long' }] })

let cluster: TestCluster
let nodeConsole: string
let nodeRegistry: string
let salaryId: number

/**
 * User `ada` may use only topics that start with `orders`, so she must not see the `salaries-value` schema. The setup
 * creates two possible leaks: the subject `orders-key` is an alias of that schema, and a record in `orders.odd` is
 * encoded with it.
 */
beforeAll(async () => {
  const [consolePort, registryPort] = await freePorts(2)
  nodeConsole = `https://127.0.0.1:${consolePort}`
  nodeRegistry = `https://127.0.0.1:${registryPort}`
  cluster = await createTestCluster({
    users: { ada: 'secret', console: 'its-own' },
    acls: [
      {
        resourceType: 'topic',
        resourceName: 'orders',
        patternType: 'prefixed',
        principal: 'User:ada',
        operation: 'all',
      },
      ...aclsFor({ user: 'console', kind: 'console' }),
    ],
    registry: true,
    topics: { orders: {}, 'orders.odd': {}, salaries: {} },
    properties: {
      'console.listener': new URL(nodeConsole).host,
      'schema.registry.listener': new URL(nodeRegistry).host,
    },
  })
  const registry = schemaRegistry({ url: cluster.registry, connection: cluster.connection })
  await cluster.send('orders', [{ value: { total: 1 } }], {
    value: registry.avro({ schema: recordOf('Order', 'total') }),
  })
  const salary = JSON.stringify(recordOf('Salary', 'secretBonus'))
  salaryId = await registry.admin.register('salaries-value', { schema: salary })
  await registry.admin.register(':.test:salaries-value', { schema: salary })
  await cluster.send('orders.odd', [{ value: Uint8Array.of(0, 0, 0, 0, salaryId, 2) }])
  const headers = { authorization: `Basic ${btoa('ada:secret')}`, 'content-type': 'application/json' }
  const body = JSON.stringify({ alias: 'salaries-value' })
  await fetch(`${cluster.registry}/config/orders-key`, { method: 'PUT', headers, body })
})
afterAll(() => cluster.close())

async function send(url: string, headers: Record<string, string>, form?: Record<string, string>) {
  const options = {
    method: form === undefined ? 'GET' : 'POST',
    headers: { ...headers, 'content-type': 'application/x-www-form-urlencoded' },
    ca: cluster.ca ?? '',
  }
  const request = (url.startsWith('https:') ? requestHttps : requestHttp)(url, options)
  request.end(new URLSearchParams(form).toString())
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  const { location = '', 'set-cookie': [cookie = ''] = [] } = response.headers
  return { status: response.statusCode, location, cookie: cookie.split(';')[0] ?? '', body: await text(response) }
}

describe.each(['in a node', 'standalone'])('a console %s', (where) => {
  let standalone: Running | null = null
  let url: string
  let cookie: string
  const page = (path: string) => send(`${url}${path}`, { cookie })

  beforeAll(async () => {
    const options = ['--login', '--listener', '127.0.0.1:0', '--registry', nodeRegistry]
    if (where === 'standalone') standalone = new Running('console', ...options, ...connectTo(cluster.login('console')))
    url = (await standalone?.url()) ?? nodeConsole
    cookie = (await send(`${url}/login`, {}, { user: 'ada', password: 'secret' })).cookie
  })
  afterAll(() => standalone?.end())

  it('shows a user the subjects of her topics, and decodes their records', async () => {
    await expect
      .poll(() => page('/schemas'))
      .toMatchObject({ status: 200, body: expect.stringContaining('orders-value') })
    expect((await page('/schemas')).body).not.toContain('salaries')
    expect(await page('/schemas/orders-value')).toMatchObject({ status: 200, body: expect.stringContaining('total') })
    await expect.poll(async () => (await page('/topics/orders?open=0:0')).body).toContain('orders-value, version 1')
  })

  it.each(['salaries-value', ':.test:salaries-value', 'orders-key'])(
    'names the missing ACL for %s',
    async (subject) => {
      const { status, body } = await page(`/schemas/${subject}`)
      expect(body).not.toContain('secretBonus')
      expect(body).toContain('millrace acl add --user ada --topic salaries --allow describe')
      expect(status).toBe(404)
    },
  )

  it('decodes no record with a schema that the user may not read', async () => {
    const denial = 'User:ada is not authorized'
    const query = await send(`${url}/query`, { cookie }, { sql: 'select * from "orders.odd"' })
    for (const path of ['/topics/orders.odd?open=0:0', query.location]) {
      await expect.poll(async () => (await page(path)).body).toContain(denial)
      expect((await page(path)).body).not.toMatch(/secretBonus|salaries/)
    }
  })
})

it('commands reach the cluster and its HTTPS registry with one properties file', async () => {
  const login = cluster.login('ada')
  const clientProperties = { ...login.clientProperties, 'schema.registry.url': nodeRegistry }
  const file = ['--command-config', propertiesFile({ ...login, clientProperties })]
  expect(await run(['schema', 'list', ...file])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('orders-value'),
  })
  expect(await run(['query', "select value->>'total' as total from orders", '--csv', ...file])).toMatchObject({
    code: 0,
    stdout: 'total\n1\n',
    stderr: expect.stringContaining('Read 1 of 1 record'),
  })
  const denial = { code: 1, stderr: expect.stringMatching(/User:ada is not authorized[^]*acl add --user ada/) }
  expect(await run(['schema', 'show', 'salaries-value', ...file])).toMatchObject(denial)
  expect(await run(['query', 'select * from "orders.odd"', ...file])).toMatchObject(denial)
})

it('the registry of a test cluster with ACLs requires a login, and applies a new ACL at once', async () => {
  await expect(schemaRegistry({ url: cluster.registry }).admin.subjects()).rejects.toMatchObject({ status: 401 })
  const { user, connection } = await cluster.addApplication({ kind: 'consumer', topics: ['orders'] })
  const { admin } = schemaRegistry({ url: cluster.registry, connection })
  await expect(admin.schemaWithId(salaryId)).rejects.toMatchObject({ status: 403 })
  await cluster.addApplication({ user, kind: 'consumer', topics: ['salaries'] })
  expect(await admin.versions('salaries-value')).toEqual([1])
})
